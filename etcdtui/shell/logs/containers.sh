# shellcheck shell=sh
# Arguments: timeout, directory of the pods' logs. Prints "running ID START" or "exited ID START" for the member's
# last two containers, newest first. If the runtime does not respond, it prints "file PATH" for their log files.

limit=$1 pods=$2
list() {
  timeout -k 1 "$limit" crictl ps "$@" -q --label io.kubernetes.pod.namespace=openshift-etcd \
    --label io.kubernetes.container.name=etcd
}
if all=$(list -a) && running=$(list); then
  for id in $(printf '%s\n' "$all" | grep -E '^[0-9a-f]{6,64}$' | head -n 2); do
    start=$(timeout -k 1 2 crictl inspect "$id" 2>/dev/null </dev/null |
      sed -n 's/^ *"startedAt": "\([^"]*\)".*/\1/p' | head -n 1)
    case $running in *"$id"*) echo "running $id $start" ;; *) echo "exited $id $start" ;; esac
  done
  exit 0
fi
# shellcheck disable=SC2012 # The kubelet chooses these names, and only ls sorts by time.
ls -t "$pods"/openshift-etcd_etcd-*/etcd/*.log 2>/dev/null | head -n 2 | sed 's/^/file /' | grep .
