# shellcheck shell=sh
# Arguments: timeout, directory of the pods' logs. Prints "running ID START" or "exited ID START" for the member's
# last two containers, newest first. CRI-O removes all containers at a reboot but keeps their log files, so
# "removed WRITTEN PATH" follows for the last two other files. If the runtime does not respond, it prints only
# "file PATH" for the last two files.
. ../common/crictl.sh

limit=$1 pods=$2
list() {
  list_containers "$limit" "$@" -q --label io.kubernetes.pod.namespace=openshift-etcd \
    --label io.kubernetes.container.name=etcd
}
# Before the containers, so that the file of one that starts meanwhile is not taken for a removed one's.
files=$(timeout -k 1 2 ls -t "$pods"/openshift-etcd_etcd-*/etcd/*.log 2>/dev/null)
field() { printf '%s\n' "$inspected" | sed -n 's/^ *"'"$1"'": "\([^"]*\)".*/\1/p' | head -n 1; }
if all=$(list -a) && running=$(list); then
  for id in $(printf '%s\n' "$all" | grep -E '^[0-9a-f]{6,64}$' | head -n 2); do
    inspected=$(run_crictl 2 inspect "$id" 2>/dev/null </dev/null)
    start=$(field startedAt) path=$(field logPath)
    # Without a path, its file is taken to be the newest that is left.
    path=${path:-$(printf '%s\n' "$files" | head -n 1)}
    files=$(printf '%s\n' "$files" | grep -vF -e "${path##*/openshift-etcd_}")
    case $running in *"$id"*) echo "running $id $start" ;; *) echo "exited $id $start" ;; esac
  done
  printf '%s\n' "$files" | head -n 2 | while IFS= read -r file; do
    [ ! -s "$file" ] || stat -c 'removed %Y %n' "$file"
  done
  exit 0
fi
printf '%s\n' "$files" | grep . | head -n 2 | sed 's/^/file /' | grep .
