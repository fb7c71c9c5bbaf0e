# shellcheck shell=sh

. ../common/crictl.sh
# find_container: the ID of the member's running container. The caller sets $limit, a timeout in seconds.
find_container() {
  # shellcheck disable=SC2154
  list_containers "$limit" -q --label io.kubernetes.pod.namespace=openshift-etcd \
    --label io.kubernetes.container.name=etcd 2>/dev/null | grep -E '^[0-9a-f]{6,64}$' | head -n 1
}
