# shellcheck shell=sh disable=SC2010
# Arguments: data, backups, manifests, host certificates, backup script, jobs, client tools, node, maximum
# number of certificates, maximum number of files, another directory of backups, the configuration of
# corosync, static pod resources, the directory of OpenShift's own backups.
. ./common.sh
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
printf 'etcdtui look\n'
changes | told changes
{ date +%s.%N; date +%s; } | told date
date +%z | told zone
cut -d ' ' -f 1 /proc/uptime 2>/dev/null | told uptime
chrony 2
name | head -n 1 | told hostname
for one in data backups; do
  case $one in data) folder=$(near "$data");; *) folder=$(near "$backups");; esac
  df -Pk "$folder" 2>/dev/null | tail -n 1 | told "df-$one"
  df -Pi "$folder" 2>/dev/null | tail -n 1 | told "di-$one"
done
printf '%s\n' "$data" | told data
if [ -d "$data" ]; then
  [ "$(mount_of "$data")" = "$(mount_of "${data%/*}")" ] || printf 'mounted\n'
  # A restore moves revision.json itself, and deletes files left by a disk test. The operator creates
  # revision.json.tmp briefly every 10 s.
  ls -A "$data" 2>/dev/null | grep -vx -e member -e revision.json -e revision.json.tmp -e 'etcd_perf.*' |
    head -n 50 | told leftover
fi
for file in "$manifests"/*; do
  case $file in *"$nl"*) continue;; esac
  [ -f "$file" ] && printf 'manifest %s\n' "${file##*/}"
done
# The kubelet recreates a pruned revision's directory, but leaves it empty.
for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  [ -f "$manifests/$pod-pod.yaml" ] || continue
  revision=$(grep -o "static-pod-resources/$pod-pod-[0-9][0-9]*" "$manifests/$pod-pod.yaml" 2>/dev/null)
  revision=${revision%%"$nl"*}
  [ -z "$revision" ] || [ -f "$resources/${revision#*/}/$pod-pod.yaml" ] || printf 'pruned %s\n' "$pod"
done
grep -o -e 'snapshot restore' -e --force-new-cluster "$manifests/etcd-pod.yaml" 2>/dev/null | head -n 1 |
  told restore-pod
if stat -c %s / >/dev/null 2>&1; then gnu=y; else gnu=; fi
list() {
  [ $# -gt 0 ] || return 0
  if [ -n "$gnu" ]; then stat -L -c '%s %Y %a %n' "$@" 2>/dev/null
  else stat -L -f '%z %m %Lp %N' "$@" 2>/dev/null; fi
}
printf '%s\n' "$backups" | told backups
printf '%s\n' "$backups" "$also" "$updates" | told searched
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
  list "$@" | told file
done
if [ -f "$script" ] && [ -x "$script" ]; then printf 'script\n'; fi
if [ -f "$corosync" ]; then printf 'pacemaker\n'; fi
working
printf 'job-directory %s %s\n' "$(space "$jobs" 2>/dev/null)" "$jobs"
ends() {
  case $1 in
    "$host"/configmaps/*) awk -v end='exec openssl x509 -noout -enddate 2>/dev/null' '
      /-----BEGIN/ { on = 1 }
      on { print | end }
      /-----END/ { on = 0; close(end); if (++n == 16) exit }' "$1";;
    *) openssl x509 -noout -enddate -in "$1" 2>/dev/null;;
  esac
}
if have openssl; then
  printf 'openssl\n'
  [ -n "$node" ] || node=$(name | head -n 1)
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
elif have crictl && [ -n "$(crictl ps -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \
  --label io.kubernetes.container.name=etcdctl 2>/dev/null)" ]; then printf 'etcdctl container\n'
fi
{ date +%s.%N; date +%s; } | told ended
printf 'end\n'
