# shellcheck shell=sh
# Arguments: etcd's data directory, the root directory. Lists the databases in and next to the former, and where
# OpenShift's manual procedures put them, the most recently written first.
. ../common/begin.sh
. ../common/moved_data.sh

{
  printf '%s\n' "$1"/member*/snap/db "$1"-*/snap/db "$1"-*/member*/snap/db
  documented_data "$2"
} | tr '\n' '\000' | xargs -0 ls -td -- 2>/dev/null
. ../common/end.sh
