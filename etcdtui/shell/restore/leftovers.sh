# shellcheck shell=sh
# Arguments: data directory, then the entries to move out of it.
. ../common/begin.sh
. ../common/mount.sh

data=$1 aside=$1-; shift
. ../common/same_filesystem.sh

for one; do [ ! -e "$one" ] || echo left; done
. ../common/end.sh
