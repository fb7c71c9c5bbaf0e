# shellcheck shell=sh
# Arguments: a container's ID, and its pod, such as etcd. Prints its state and the end of its log.
. ../common/begin.sh
. ../common/crictl.sh
. ../common/container_logs.sh

limit=10 id=$1
printf 'container %s\n' "$id"
run_crictl "$limit" inspect "$id" 2>/dev/null |
  grep -E '^ {2,8}"(attempt|createdAt|startedAt|finishedAt|exitCode|state|reason)": ' | head -n 24 |
  sed 's/^/inspect /'
if [ "$2" = etcd ]; then
  print_etcd_log "$limit" "$id" 2000 30
elif log=$(run_crictl "$limit" logs --tail 2000 "$id" 2>&1); then
  printf 'log %s\nlogged 0\n' "$(printf '%s\n' "$log" | choose_error_line | cut -c 1-1500)"
fi
. ../common/end.sh
