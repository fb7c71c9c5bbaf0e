# shellcheck shell=sh
# Arguments: a member directory, its target next to the data directory, its target if that is a mount point, and when
# it was created. Other data stays: the operator may just have given the host a new member.
. ../common/mount.sh
. ./data_times.sh

[ -d "$1" ] || exit 0
times=$(times_of "$1")
[ "${times% *}" = "$4" ] || exit 0
if [ "$(mount_of "${1%/*}")" = "$(mount_of "${2%/*}")" ]; then target=$2; else target=$3; fi
if [ -e "$target" ]; then echo "$target already exists" >&2; exit 1; fi
mv -n -T -- "$1" "$target"
