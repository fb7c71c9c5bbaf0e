# shellcheck shell=sh
# Argument: FILE. Prints "whole", or the number of bytes received so far.

umask 077
mkdir -p -- "${1%/*}" || exit 1
if [ -e "$1" ]; then echo whole; exit; fi
[ -f "$1.part" ] || : >"$1.part" || exit 1
wc -c <"$1.part"
