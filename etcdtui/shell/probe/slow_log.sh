# shellcheck shell=sh
# Arguments: timeout, seconds and lines of etcd's log to read, pattern of the messages to keep. Of similar
# messages in the same second, only the count and the slowest leave the host.

. ./common.sh
. ./etcd_container.sh

limit=$1 seconds=$2 lines=$3 pattern=$4
container=$(find_container)
[ -n "$container" ] || exit 3
# shellcheck disable=SC2016
fold='
  function find(name) {
    if (!match($0, "\"(" name ")\":\"[^\"]*\"")) return ""
    value = substr($0, RSTART, RLENGTH - 1); sub(/.*"/, "", value)
    return value
  }
  { number = $0 + 0; sub(/^[0-9]+:/, "") }
  /^status [0-9]+$/ { status = $0; next }
  { message = find("msg"); gsub(/[0-9]/, "", message)
    took = find("took|duration|exceeded-duration")
    if (took ~ /^[0-9.]+ms$/) took /= 1000; else if (took ~ /^[0-9]+m/) took *= 60; else took += 0
    key = substr(find("ts"), 1, 19) message ($0 ~ /"error":"/) ($0 ~ / size:[0-9][0-9][0-9][0-9][0-9][0-9][0-9]/)
    if (!(key in count)) order[++n] = key
    if (!count[key]++ || took > worst[key]) { worst[key] = took; line[key] = $0 } }
  END {
    for (i = (n > 900 ? n - 899 : 1); i <= n; i++) print "log", count[order[i]], substr(line[order[i]], 1, 1000)
    if (n > 900 || number > lines) print "truncated yes"
    print status
  }'
{
  run_crictl "$limit" logs "--since=${seconds}s" "--tail=$lines" "$container" 2>&1
  printf '\nstatus %s\n' "$?"
} | grep -anE "^status |$pattern" | awk -v lines="$lines" "$fold"
{ date +%s.%N; date +%s; } | told date
