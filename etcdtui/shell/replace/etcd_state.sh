# shellcheck shell=sh
# Arguments: manifest, its target, data, its target. Prints one keyword on each line.
. ../common/begin.sh
. ../common/mount.sh

[ -e "$1" ] && echo manifest
[ -e "$2" ] && echo manifest-kept
[ -e "$3" ] && echo data
[ -e "$4" ] && echo data-kept
data=${3%/*} aside=$4
. ../common/same_filesystem.sh
. ../common/runtime.sh

ids=$(list_containers 10 -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \
  --label io.kubernetes.container.name=etcd 2>/dev/null) || report_runtime $?
[ -n "$ids" ] && echo running
. ../common/end.sh
