# shellcheck shell=sh
# Arguments: MANIFEST FILE... Removes the manifest if none of the files exists.

manifest=$1; shift
for f in "$@"; do [ ! -e "$f" ] || exit 3; done
rm -f -- "$manifest"
