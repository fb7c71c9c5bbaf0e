# shellcheck shell=sh
# Arguments: database, snapshot, the snapshot's size and SHA-256. Pads a copy of the database, and appends the
# digest that etcd requires. It gets its final name only if it is the verified file.

. ./append_digest.sh

set -e
umask 077
work=${2%/*}.preparing-$$
mkdir -p -- "${2%/*}"
rm -f -- "${work%-*}"-*
trap 'rm -f -- "$work"' EXIT
cp --reflink=auto -- "$1" "$work"
chmod 600 "$work"
truncate -s $(($3 - 32)) "$work"
append_digest "$work"
case $(sum <"$work") in "$4"*) ;; *) echo "$1 is not the verified database" >&2; exit 1;; esac
sync
mv -f -- "$work" "$2"
