# shellcheck shell=sh
# Arguments: DIRECTORY ID REST SIZE
. ./common.sh

d=$1; id=$2; rest=$3; size=$4
case $d in ?*/*) (umask 077; mkdir -p "${d%/*}") || failed;; esac
said=$(mkdir -m 700 "$d" 2>&1)
ours
f=$d/lock
if [ ! -d "$d" ]; then echo "$said" >&2; failed; fi
fence
take
