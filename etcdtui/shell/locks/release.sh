# shellcheck shell=sh
# Arguments: DIRECTORY ID
. ./common.sh

d=$1; id=$2
ours
f=$d/lock
if is "$id" "$f"; then rm -f "$f.run"; remove "$id"; fi
if there; then answer held; fi
answer gone
