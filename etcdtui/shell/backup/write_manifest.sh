# shellcheck shell=sh
# Arguments: FILE SHA256. Writes standard input to the file, completely or not at all; replaces an older
# manifest of the same backup.
. ../common/digest.sh

set -e
umask 077
case "$1" in *.manifest.json) ;; *) echo "$1 is not a manifest" >&2; exit 64 ;; esac
rm -f -- "$1.part"
cat >"$1.part"
made=$(sum <"$1.part" | cut -c 1-64)
if [ "$made" != "$2" ]; then rm -f -- "$1.part"; echo "the received file does not match its checksum" >&2; exit 65; fi
sync -- "$1.part" 2>/dev/null || sync
mv -f -- "$1.part" "$1"
