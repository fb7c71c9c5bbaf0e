# shellcheck shell=sh
# Argument: etcd's manifest. Prints when it was put there, and when the newest etcd container started, if there
# is one. A copy keeps its modification time, so the time of the last change is used.
. ../common/begin.sh

written=$(stat -c %Z -- "$1") || exit 1
ids=$(timeout -k 1 10 crictl ps -a -q --label io.kubernetes.pod.namespace=openshift-etcd \
  --label io.kubernetes.container.name=etcd) || exit 1
printf 'written %s\n' "$written"
if [ -n "$ids" ]; then
  printf 'started %s\n' "$(timeout -k 1 10 crictl inspect "$(printf '%s\n' "$ids" | head -n 1)" |
    sed -n 's/.*"startedAt": *"\([^"]*\)".*/\1/p' | head -n 1)"
fi
. ../common/end.sh
