# shellcheck shell=sh
# Arguments: timeout, manifest, data directory, number of log lines, number of log lines to search, /var.
# If etcd was restarted repeatedly, the kubelet's journal shows when a failed probe stopped it, and when the
# kubelet started.

. ./common.sh
. ../common/crictl.sh
. ./chrony.sh
. ../common/largest.sh
. ../common/container_logs.sh
. ../common/crash_before_boot.sh

limit=$1 manifest=$2 data=$3 lines=$4 tail=$5
# shellcheck disable=SC2016
find_kills='
  / systemd\[1\]: Started / { print "kubelet-started " $1 }
  !/pod="openshift-etcd\/etcd-/ || !/containerName="etcd"/ { next }
  /"Probe failed" probeType="Liveness"/ { probe = "liveness"; failed = $1 }
  /"Probe failed" probeType="Startup"/ { probe = "startup"; failed = $1 }
  /"Killing container with a grace period/ {
    if (probe != "" && $1 - failed < 60) print "probe-kill " $1 " " probe
    probe = ""
  }'
printf 'etcdtui member\n'
{ date +%s.%N; date +%s; } | told date
chrony "$limit"
name | head -n 1 | told hostname
if [ -f "$manifest" ]; then printf 'manifest yes\n'; else printf 'manifest no\n'; fi
stat -c %Z "$manifest" 2>/dev/null | told placed
{ cut -d ' ' -f 1 /proc/loadavg && getconf _NPROCESSORS_ONLN; } 2>/dev/null | told load
cut -d ' ' -f 1 /proc/uptime 2>/dev/null | told uptime
print_crash_before_boot "$limit" "$6/log/pods"
folder=$(near "$data")
blocks=$(timeout -k 1 "$limit" df -Pk "$folder" 2>/dev/null | tail -n 1)
printf 'df %s\n' "$blocks"
case $blocks in *' 9'[89]'% '*|*' 100% '*) largest 2 "$data" "$6";; esac
timeout -k 1 "$limit" df -Pi "$folder" 2>/dev/null | tail -n 1 | told di
if [ -d "$data/member" ]; then
  printf 'data\n'
  stat -c %s "$data/member/snap/db" 2>/dev/null | told database
  stat -c %Y "$data/member/snap/db" 2>/dev/null | told written
  stat -c %Y "$data"/member/snap/db.tmp* 2>/dev/null | sort -n | tail -n 1 | told rewritten
  stat -c %W "$data"/member/snap/db.tmp* 2>/dev/null | sort -n | tail -n 1 | told born
  set -- "$data"/member/wal/*.wal
  if [ -e "$1" ]; then printf 'wal %s\n' $#; else printf 'wal 0\n'; fi
fi
if have systemctl; then
  timeout -k 1 "$limit" systemctl show -p LoadState -p ActiveState -p SubState kubelet.service 2>/dev/null |
    told unit
fi
if have crictl; then
  ids=$(list_containers "$limit" -a -q --label io.kubernetes.pod.namespace=openshift-etcd \
    --label io.kubernetes.container.name=etcd 2>&1)
  status=$?
  printf 'runtime %s\n' $status
  [ $status = 0 ] || [ $status = 124 ] || printf '%s\n' "$ids" | tail -n 1 | cut -c 1-600 | told runtime-error
  is_restarted=
  for id in $(printf '%s\n' "$ids" | grep -E '^[0-9a-f]{6,64}$' | head -n 2); do
    printf 'container %s\n' "$id"
    # The container's status comes first, with the smallest indentation.
    inspected=$(run_crictl "$limit" inspect "$id" 2>/dev/null |
      grep -E '^ {2,8}"(attempt|createdAt|startedAt|finishedAt|exitCode|state|reason|pid)": ' | head -n 24)
    printf '%s\n' "$inspected" | told inspect
    if printf '%s\n' "$inspected" | grep -qE '"attempt": ([3-9]|[0-9]{2})'; then is_restarted=y; fi
    pid=$(printf '%s\n' "$inspected" | sed -n 's/.*"pid": \([0-9][0-9]*\).*/\1/p' | head -n 1)
    if [ "${pid:-0}" -gt 1 ] && [ -r "/proc/$pid/stat" ]; then
      sed 's/.*) //' "/proc/$pid/stat" | cut -c 1 | told process
      tr '\0' '\n' <"/proc/$pid/cmdline" | sed -n 's/^--initial-advertise-peer-urls=/url /p' | head -n 1
    fi
    print_etcd_log "$limit" "$id" "$tail" "$lines"
  done
  if [ -n "$is_restarted" ] && have journalctl; then
    timeout -k 1 "$limit" journalctl -q --no-pager -o short-unix -n 5000 -u kubelet.service 2>/dev/null |
      awk "$find_kills" | tail -n 100
  fi
fi
{ date +%s.%N; date +%s; } | told ended
printf 'end\n'
