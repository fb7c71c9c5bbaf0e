# shellcheck shell=sh
# Arguments: data, backups, manifests, host certificates, backup script, jobs, client tools, node, maximum
# number of certificates, maximum number of files, another directory of backups, the configuration of
# corosync, static pod resources, the directory of OpenShift's own backups, the digest at which the
# certificates were last read, the directory /proc, the file of former members, the file of the chassis ID.
# A run repeats this on every host before each step, so it avoids starting programs where the shell can do.
. ./common.sh
. ../common/crictl.sh
. ../jobs/space.sh
. ../jobs/state.sh
. ../locks/stamp.sh
. ../common/mount.sh
. ../common/openssl.sh
. ./changes.sh
. ./chrony.sh
. ./running_jobs.sh

data=$1 backups=$2 manifests=$3 host=$4 script=$5 jobs=$6 tools=$7 node=$8 most=$9
shift; files=$9; shift; also=$9; shift; corosync=$9; shift; resources=$9; shift; updates=$9
shift; last_digest=$9; shift; proc=$9; shift; former=$9; shift; chassis=$9
# report: prints each line of the text $2 after the keyword $1.
report() {
  rest=${2:+$2$nl}
  while [ -n "$rest" ]; do printf '%s %s\n' "$1" "${rest%%"$nl"*}"; rest=${rest#*"$nl"}; done
}
printf 'etcdtui look\n'
digest=$(changes)
report changes "$digest"
date '+date %s.%N%ndate %s%nzone %z'
read -r uptime _ 2>/dev/null <"$proc/uptime" && report uptime "$uptime"
chrony 2
hostname=$(name); hostname=${hostname%%"$nl"*}
report hostname "$hostname"
near_data=$(near "$data") near_backups=$(near "$backups")
# disks: prints a row of df $2 for each of the two directories, after a keyword that starts with $1.
disks() {
  if second=$(exec df "$2" "$near_data" "$near_backups"); then first=${second%"$nl"*}
  else first=$(exec df "$2" "$near_data") second=$(exec df "$2" "$near_backups"); fi
  report "$1-data" "${first##*"$nl"}"
  report "$1-backups" "${second##*"$nl"}"
} 2>/dev/null
disks df -Pk
disks di -Pi
report data "$data"
if [ -d "$data" ]; then
  [ "$(mount_of "$data")" = "$(mount_of "${data%/*}")" ] || printf 'mounted\n'
  # A restore moves revision.json itself, and deletes files left by a disk test. The operator creates
  # revision.json.tmp briefly every 10 s.
  remaining=50
  for file in "$data"/.* "$data"/*; do
    case ${file##*/} in .|..|member|revision.json|revision.json.tmp|etcd_perf*) continue;; esac
    [ -e "$file" ] || [ -L "$file" ] || continue
    entry=${file##*/}
    # A part of a name could be taken for another file.
    case $entry in *"$nl"*) entry=$(printf %s "$entry" | tr '\n' '?');; esac
    report leftover "$entry"
    [ $((remaining -= 1)) -gt 0 ] || break
  done
fi
[ ! -f "$former" ] || report former "$(tail -n 40 "$former")"
read -r chassis_id 2>/dev/null <"$chassis" && report chassis "$chassis_id"
pods='etcd kube-apiserver kube-controller-manager kube-scheduler'
set --
for file in "$manifests"/*; do
  case $file in *"$nl"*) continue;; esac
  [ -f "$file" ] || continue
  printf 'manifest %s\n' "${file##*/}"
  for pod in $pods; do [ "${file##*/}" != "$pod-pod.yaml" ] || continue 2; done
  set -- "$@" "$file"
done
# The kubelet reads these too, whatever their names. They are JSON or YAML.
[ $# -eq 0 ] || pods=$pods awk '
  function has(key, value) { return $0 ~ "(^|[{, \t])\"?" key "\"?: *[\"\047]?" value "([\"\047,} \t\r]|$)" }
  BEGIN { count = split(ENVIRON["pods"], pods, " ") }
  !/^[ \t]*#/ {
    for (i = 1; i <= count; i++) {
      copy = pods[i] " " FILENAME
      if (has("name", "(openshift-)?" pods[i])) named[copy] = 1
      if (has("namespace", "openshift-" pods[i])) placed[copy] = 1
    }
  }
  END { for (copy in named) if (copy in placed) print "manifest-copy", copy }' "$@" 2>/dev/null
# The kubelet recreates a pruned revision's directory, but leaves it empty.
set --
for pod in $pods; do [ -f "$manifests/$pod-pod.yaml" ] && set -- "$@" "$manifests/$pod-pod.yaml"; done
paths=$(exec grep -o 'static-pod-resources/[a-z-]*-pod-[0-9][0-9]*' /dev/null "$@" 2>/dev/null)
for pod in $pods; do
  revision=${paths#*"/$pod-pod.yaml:static-pod-resources/$pod-pod-"}
  [ "$revision" = "$paths" ] || [ -f "$resources/$pod-pod-${revision%%"$nl"*}/$pod-pod.yaml" ] || report pruned "$pod"
done
restores=$(exec grep -o -e 'snapshot restore' -e --force-new-cluster "$manifests/etcd-pod.yaml" 2>/dev/null)
report restore-pod "${restores%%"$nl"*}"
if stat -c %s / >/dev/null 2>&1; then gnu=y; else gnu=; fi
list() {
  [ $# -gt 0 ] || return 0
  if [ -n "$gnu" ]; then stat -L -c 'file %s %Y %a %n' "$@" 2>/dev/null
  else stat -L -f 'file %z %m %Lp %N' "$@" 2>/dev/null; fi
}
report backups "$backups"
report searched "$backups$nl$also$nl$updates"
# Names start with the time. If there are too many, files in subdirectories are skipped first, then the
# oldest.
for pattern in snapshot_ static_kuberesources_; do
  # As text first: a shell copies all its arguments for each one that is added.
  found=$(for folder in "$also" "$backups" "$updates"; do
    [ -n "$folder" ] || continue
    for file in "$folder"/*/"$pattern"* "$folder/$pattern"*; do
      case $file in (*"$nl"*) continue;; esac
      [ -f "$file" ] && printf '%s\n' "$file"
    done
  done)
  set -f; IFS=$nl
  # shellcheck disable=SC2086
  set -- $found
  set +f; unset IFS
  if [ $# -gt "$files" ]; then
    printf 'cut %s\n' $(($# - files))
    shift $(($# - files))
  fi
  list "$@"
done
if [ -f "$script" ] && [ -x "$script" ]; then printf 'script\n'; fi
if [ -f "$corosync" ]; then printf 'pacemaker\n'; fi
working
printf 'job-directory %s %s\n' "$(space "$jobs" 2>/dev/null)" "$jobs"
# ends: prints the expiry dates in the file $1. An exit code above 1 is not the fault of that file.
ends() {
  case $1 in
    "$host"/configmaps/*) awk -v end='openssl x509 -noout -enddate 2>/dev/null; [ $? -le 1 ] || echo unread' '
      /-----BEGIN/ { on = 1 }
      on { print | end }
      /-----END/ { on = 0; close(end); if (++n == 16) exit }' "$1";;
    *) openssl x509 -noout -enddate -in "$1" 2>/dev/null;;
  esac
  [ $? -le 1 ] || echo unread
}
if have openssl && [ -n "$last_digest" ] && [ "$last_digest" = "$digest" ]; then
  printf 'openssl\nsame-certificates\n'
elif have openssl; then
  printf 'openssl\n'
  [ -n "$node" ] || node=$hostname
  set --
  for file in "$host"/secrets/etcd-all-*/*-"$node".crt; do [ -f "$file" ] && set -- "$@" "$file"; done
  if [ $# -eq 0 ]; then
    for file in "$host"/secrets/etcd-all-*/*.crt; do [ -f "$file" ] && set -- "$@" "$file"; done
  fi
  for file in "$host"/configmaps/etcd-serving-ca/ca-bundle.crt \
    "$host"/configmaps/etcd-metrics-proxy-serving-ca/ca-bundle.crt; do
    # Files of older releases may stay behind after an update.
    [ -f "$file" ] && [ ! -d "$host"/configmaps/etcd-all-bundles ] && set -- "$file" "$@"
  done
  for file in "$host"/configmaps/etcd-all-bundles/*-ca-bundle.crt; do [ -f "$file" ] && set -- "$file" "$@"; done
  for file; do
    case $file in *"$nl"*) continue;; esac
    [ "$most" -gt 0 ] || break
    most=$((most - 1))
    ends "$file" | while read -r end; do printf 'certificate %s %s\n' "$end" "$file"; done
  done
fi
PATH=$PATH:$tools
if have etcdctl; then printf 'etcdctl path\n'
elif have crictl && [ -n "$(list_containers 4 -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \
  --label io.kubernetes.container.name=etcdctl 2>/dev/null)" ]; then printf 'etcdctl container\n'
fi
date '+ended %s.%N%nended %s'
printf 'end\n'
