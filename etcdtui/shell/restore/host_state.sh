# shellcheck shell=sh disable=SC2010
# Arguments: data directory, moved data, safety copy, directory of the script's own copy, then pairs of
# manifest and its target, "--", containers, or "-" to leave the runtime unread. Every output line starts with a
# keyword.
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
[ "$1" != - ] || { echo no-runtime; echo end; exit 0; }
. ../common/runtime.sh

# One call serves all names. Other pods may use the same ones, so the namespace must match too.
listing=$(list_containers 10 --state Running -o json 2>/dev/null) || { report_runtime $?; echo end; exit 0; }
case $listing in '{'*'}') ;; *) echo no-runtime; echo end; exit 0;; esac
printf '%s\n' "$listing" | tr '{,' '[\n*]' | awk -F '"' -v wanted=" $* " '
  $2 == "id" { id = substr($4, 1, 16) }
  $2 == "labels" { name = space = pod = "" }
  $2 == "io.kubernetes.container.name" { name = $4 }
  $2 == "io.kubernetes.pod.namespace" { space = $4 }
  $2 == "io.kubernetes.pod.name" { pod = $4 }
  name != "" && space != "" && pod != "" {
    print "container", name, space, pod
    if (space == "openshift-" (name ~ /^(etcd|installer$)/ ? "etcd" : name)) {
      if (name == "installer") print "installer"
      else if (index(wanted, " " name " ")) { print "running", name; print "seen", id, "Running", name }
    }
    name = ""; count++
  }
  END { if (id != "" && !count) print "no-runtime" }' || exit 1
. ../common/end.sh
