# shellcheck shell=sh
# Arguments: DIRECTORY ID GRACE_SECONDS
# Terminates the process group, and kills it after GRACE_SECONDS seconds. Prints the result.
. ./common.sh

d=$1; id=$2; patience=$3
ours
j=$d/$id
state
if [ "$state" = running ] && [ -n "$pid" ]; then
  for how in TERM KILL; do
    { kill -s "$how" -- "-$pid" || kill -s "$how" "$pid"; } 2>/dev/null
    i=0
    while [ "$i" -lt $((patience * 10)) ]; do
      state
      if [ "$state" != running ]; then break 2; fi
      if sleep 0.1 2>/dev/null; then i=$((i + 1)); else sleep 1; i=$((i + 10)); fi
    done
  done
  if [ "$state" = vanished ]; then
    printf '137 %s\n' "$(date +%s)" >"$j/rc.killed" && mv -f "$j/rc.killed" "$j/rc"
    state
  fi
fi
echo "etcdtui-job 1 $state"
