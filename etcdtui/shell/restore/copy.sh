# shellcheck shell=sh
# Arguments: file, directory, and optionally the copy's name. Copies within this host.

umask 077
mkdir -p -- "$2" || exit 1
to=$2/${3:-${1##*/}}
[ -e "$to" ] && exit 0
cp -- "$1" "$to.part" && sync && mv -n -- "$to.part" "$to"
