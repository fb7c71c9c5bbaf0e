# shellcheck shell=sh
# Arguments: a member's data, its target next to the data directory, and its target if that is a mount point.
. ../common/mount.sh

if [ "$(mount_of "${1%/*}")" = "$(mount_of "${2%/*}")" ]; then target=$2; else target=$3; fi
mv -n -T -- "$1" "$target"
