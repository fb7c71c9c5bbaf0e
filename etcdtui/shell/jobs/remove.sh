# shellcheck shell=sh
# Arguments: DIRECTORY ID
. ./common.sh

d=$1; id=$2
ours
j=$d/$id
state
if [ "$state" = running ]; then echo "etcdtui-job 1 running"; exit 0; fi
rm -rf "$j" && echo "etcdtui-job 1 gone"
