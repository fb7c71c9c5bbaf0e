# shellcheck shell=sh
# Argument: etcd's data directory. Lists the databases in and next to it, the most recently written first.
. ../common/begin.sh

ls -td -- "$1"/member*/snap/db "$1"-*/snap/db "$1"-*/member*/snap/db 2>/dev/null
. ../common/end.sh
