# shellcheck shell=sh
# Arguments: DIRECTORY ID SIZE
. ./common.sh

d=$1; id=$2; size=$3
ours
f=$d/lock
fence
keep
if there; then answer held; fi
answer gone
