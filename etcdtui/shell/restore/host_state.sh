# shellcheck shell=sh disable=SC2010
# Arguments: data folder, moved data, safety copy, folder of the script's own copy, then pairs of manifest and
# its target, "--", containers. Every output line starts with a keyword.
. ../common/begin.sh
. ../common/mount.sh

data=$1 aside=$2 safe=$3 kept=$4; shift 4
[ -e "$data/member" ] && echo data
[ -e "$aside" ] && echo data-aside
[ -d "$safe/member" ] && echo safe
[ -e "$kept/member" ] && echo kept
. ../common/apart.sh

ls -A "$data" 2>/dev/null | grep -vx member | sed 's/^/stray /'
while [ "$1" != -- ]; do
  [ -e "$1" ] && printf 'manifest %s\n' "$1"
  [ -e "$2" ] && printf 'aside %s\n' "$2"
  shift 2
done
shift
. ../common/runtime.sh

for name; do
  label=io.kubernetes.container.name=$name
  ids=$(timeout -k 1 10 crictl ps -q --state Running --label "$label" 2>/dev/null) ||
    { echo no-runtime; break; }
  [ -n "$ids" ] || continue
  printf 'running %s\n' "$name"
  timeout -k 1 10 crictl ps --state Running --label "$label" 2>/dev/null | tail -n +2 | sed 's/^/seen /'
done
. ../common/end.sh
