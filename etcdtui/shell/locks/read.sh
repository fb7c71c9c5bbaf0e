# shellcheck shell=sh
# Arguments: DIRECTORY ID LIMIT
# Changes nothing. If run ID has the lock, at most LIMIT bytes of its shared file follow the answer.
. ./common.sh

d=$1; id=$2; limit=$3
ours
f=$d/lock
fence
there || answer gone
is "$id" "$f" || answer held
(answer mine)
if [ -f "$f.run" ] && [ ! -L "$f.run" ]; then head -c "$limit" "$f.run"; fi
