# shellcheck shell=sh
# Prints how many entries of its WAL the running etcd has discarded at its start, if it has logged that.
. ../common/begin.sh
. ../common/crictl.sh

id=$(list_containers 5 -q --label io.kubernetes.pod.namespace=openshift-etcd \
  --label io.kubernetes.container.name=etcd 2>/dev/null | head -n 1)
[ -n "$id" ] || exit 1
run_crictl 5 logs "$id" 2>&1 |
  sed -n '/discarding uncommitted WAL entries/s/.*"number-of-discarded-entries": *\([0-9]\{1,9\}\).*/\1/p' | head -n 1
. ../common/end.sh
