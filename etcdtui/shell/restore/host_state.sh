# shellcheck shell=sh disable=SC2010
# Arguments: data directory, moved data, safety copy, directory of the script's own copy, then pairs of
# manifest and its target, "--", containers. Every output line starts with a keyword.
. ../common/begin.sh
. ../common/mount.sh

data=$1 aside=$2 safe=$3 kept=$4; shift 4
[ -e "$data/member" ] && echo data
[ -e "$aside" ] && echo data-aside
[ -d "$safe/member" ] && echo safe
[ -e "$kept/member" ] && echo kept
. ../common/same_filesystem.sh

ls -A "$data" 2>/dev/null | grep -vx member | sed 's/^/stray /'
while [ "$1" != -- ]; do
  [ -e "$1" ] && printf 'manifest %s\n' "$1"
  [ -e "$2" ] && printf 'aside %s\n' "$2"
  shift 2
done
shift
. ../common/runtime.sh

# Arguments: the name of a container of the control plane, then options. Other pods may use the same name.
list_running() {
  container=$1; shift
  case $container in etcd* | installer) namespace=openshift-etcd;; *) namespace=openshift-$container;; esac
  timeout -k 1 10 crictl ps "$@" --state Running --label "io.kubernetes.pod.namespace=$namespace" \
    --label "io.kubernetes.container.name=$container" 2>/dev/null
}
for name in "$@" installer; do
  ids=$(list_running "$name" -q) || { echo no-runtime; echo end; exit 0; }
  [ -n "$ids" ] || continue
  if [ "$name" = installer ]; then echo installer; continue; fi
  printf 'running %s\n' "$name"
  list_running "$name" | tail -n +2 | sed 's/^/seen /'
done
. ../common/containers.sh
. ../common/end.sh
