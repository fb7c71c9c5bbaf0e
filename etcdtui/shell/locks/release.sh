# shellcheck shell=sh
# Arguments: DIRECTORY ID
# A borrowed lock goes back to its run in one step, with the time of that run's last refresh.
. ./common.sh

d=$1; id=$2
ours
f=$d/lock
if paused "$id"; then rm -f "$f.paused" "$f.run"; fi
if is "$id" "$f"; then
  rm -f "$f.repair"
  if regular "$f.paused" && paused "$(cut -d '"' -f 4 "$f.paused")" && mv -f "$f.paused" "$f"; then answer held; fi
fi
# Checked again, because somebody else may just have put a borrowed lock back.
if is "$id" "$f"; then rm -f "$f.run" "$f.paused"; remove "$id"; fi
if there; then answer held; fi
answer gone
