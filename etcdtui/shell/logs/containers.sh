# shellcheck shell=sh
# Arguments: timeout, directory of the pods' logs. Prints "running ID" or "exited ID" for the member's last two
# containers, newest first. If the runtime does not respond, it prints "file PATH" for their log files instead.

limit=$1 pods=$2
list() {
  timeout -k 1 "$limit" crictl ps "$@" -q --label io.kubernetes.pod.namespace=openshift-etcd \
    --label io.kubernetes.container.name=etcd
}
if all=$(list -a) && running=$(list); then
  for id in $(printf '%s\n' "$all" | grep -E '^[0-9a-f]{6,64}$' | head -n 2); do
    case $running in *"$id"*) echo "running $id" ;; *) echo "exited $id" ;; esac
  done
  exit 0
fi
# shellcheck disable=SC2012 # The kubelet chooses these names, and only ls sorts by time.
ls -t "$pods"/openshift-etcd_etcd-*/etcd/*.log 2>/dev/null | head -n 2 | sed 's/^/file /' | grep .
