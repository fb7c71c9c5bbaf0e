# shellcheck shell=sh
# Arguments: timeout, root directory, manifest, directory of the revisions, data directory. Collects general
# evidence from the host of a failed member. The queries run side by side, so each line is written separately
# and starts with its keyword. A query that does not end with "KEYWORD-status 0" counts as not checked.

. ./common.sh
. ../common/crictl.sh
. ./say.sh
. ../common/pod_label.sh
. ../common/moved_data.sh

limit=$1 root=$2 manifest=$3 resources=$4 data=$5
# query KEYWORD COMMAND...: the command's output, and its exit status. A part of the output would be taken for
# all of it, so a long one is dropped.
query() {
  keyword=$1; shift
  output=$(timeout -k 1 "$limit" "$@" 2>&1)
  status=$?
  [ "$(printf '%s\n' "$output" | wc -l)" -le 200 ] || output='' status=truncated
  printf '%s\n' "$output" | say "$keyword"
  echo "$keyword-status $status"
}
# read_journal KEYWORD COUNT OPTION...: sets $lines to the newest entries, and says when they start if there
# may be more. With --since, journalctl would return the oldest ones.
read_journal() {
  keyword=$1 count=$2; shift 2
  lines=$(timeout -k 1 "$limit" journalctl -q --no-pager -o short-unix -n "$count" "$@" 2>/dev/null) || return
  printf '%s\n' "$lines" | awk -v count="$count" 'NR == 1 { first = $1 } NR == count { print first }' |
    say "$keyword-since"
}
# find_pull_error: prints the time and the error of the last failed pull, unless a download has begun since.
# The digests would fill the line.
find_pull_error() {
  sed 's/\\//g; s/@\{0,1\}sha256:[0-9a-f]*//g' | awk '
    /Copying blob/ { last = "" }
    match($0, /initializing source docker:|failed to pull image|(copying|reading|parsing) .* docker:/) {
      last = $1 " " substr($0, RSTART)
    }
    END { if (last != "") print last }'
}

kernel() {
  # Every boot logs something, so no output means that the kernel's log is not available.
  read_journal kernel 3000 -k && [ -n "$lines" ] || return
  printf '%s\n' "$lines" | grep -a 'Killed process .*(etcd)' | tail -n 1 | say kernel
  printf '%s\n' "$lines" | grep -aiE -e 'out of memory|oom-kill|page allocation failure|I/O error' \
    -e 'EXT4-fs error|XFS .*(error|corrupt|shut)|remounting .*read-only|blocked for more than' \
    -e 'nvme.*(timeout|reset)' | tail -n 5 | say kernel
  echo 'kernel-status 0'
}
kubelet() {
  # A unit that does not exist, or whose journal is gone, has no lines, which says nothing about errors.
  read_journal kubelet 2000 -u kubelet.service && [ -n "$lines" ] || return
  # A healthy kubelet logs these when a container that it asks about has just come or gone.
  errors=$(printf '%s\n' "$lines" | grep -aE ': [EF][0-9]{4} |: [Ee]rror|Failed (to|with) ' | grep -avE \
    -e 'Failed to process watch event|RemoveStaleState: removing container|Partial failure issuing cadvisor' \
    -e '(ContainerStatus|DeleteContainer|RemoveContainer|ExecSync).*code = NotFound' \
    -e 'Error getting data for .* because of race condition|Unable to get network stats from pid')
  # It logs these whenever the API is slow or down, so they say nothing about its own host.
  routine='Failed to (ensure lease exists|update lease|get status for pod|update status for pod|watch)'
  routine="$routine|Failed (creating a|deleting a?) ?mirror pod|(Server rejected|Unable to write) event"
  routine="$routine|(Error updating|Unable to update) node status"
  printf '%s\n' "$errors" | grep -aiE "$routine" | tail -n 1 | say kubelet-routine
  errors=$(printf '%s\n' "$errors" | grep -aivE "$routine")
  printf '%s\n' "$errors" | grep -E 'openshift-etcd/etcd|etcd-pod\.yaml' | tail -n 20 | say kubelet-etcd
  printf '%s\n' "$errors" | tail -n 20 | say kubelet
  # One long line can name several containers. The fields are the name, the time and the reason.
  printf '%s\n' "$errors" | tr -d '\\"' | host=$(uname -n) awk '
    BEGIN { host = tolower(ENVIRON["host"]); sub(/[.].*/, "", host) }
    $0 ~ "pod=openshift-etcd/etcd-" host "([. ]|$)" {
      for (i = 1; i < NF - 3; i++) if ($i == "StartContainer" && $(i + 3) == "with") last[$(i + 2)] = $1 " " $(i + 4)
    }
    END { for (name in last) print name, last[name] }' | say start-failure
  # Nothing is logged when that pull succeeds at last, and etcd's own image may then take minutes.
  sandbox=$(printf '%s\n' "$errors" | grep -a 'CreatePodSandboxError.*openshift-etcd/etcd-' | tail -n 1)
  image=$(printf '%s\n' "$sandbox" | tr -d '\\"' |
    sed -nE 's#.*(source docker://|failed to pull image )([A-Za-z0-9][^ ]*): .*#\2#p')
  { [ -n "$image" ] && run_crictl "$limit" inspecti "$image" >/dev/null 2>&1; } ||
    printf '%s\n' "$sandbox" | find_pull_error | say sandbox-pull
  echo 'kubelet-status 0'
}
services() {
  for unit in crio containerd; do
    query "service-$unit" systemctl show -p LoadState -p ActiveState "$unit.service"
  done
}
# A runtime whose start is still queued is "inactive", like one that was stopped.
boot() {
  queue=$(timeout -k 1 "$limit" systemctl list-jobs --no-legend --full --no-pager 2>/dev/null) || return
  printf '%s\n' "$queue" | awk '
    $2 ~ /^(crio|containerd)[.]service$/ && $3 == "start" && $4 == "waiting" { is_queued = 1 }
    $3 == "start" && $4 == "running" { units = units $2 "\n" }
    END { if (is_queued) printf "%s", units }' | head -n 3 | while read -r unit; do
    printf '%s\n' "$unit" | say awaited
    read_journal awaited 10 -u "$unit" </dev/null || continue
    printf '%s\n' "$lines" | tail -n 1 | say awaited-output
    printf '%s\n' "$lines" | find_pull_error | say awaited-pull
  done
  echo 'awaited-status 0'
}
# The newest container of each name in etcd's pod. The namespace also has installers, pruners, guards and
# backup jobs. The kubelet names a static pod after its node. If that is not the host's name, the pod is
# recognized by an init container that only it has.
containers() {
  printf '%s\n' "$listed" | host=$(uname -n) awk -F '"' '
    function short(text) { sub(/[.].*/, "", text); return tolower(text) }
    $2 == "id" { id = $4; name = pod = "" }
    $2 == "io.kubernetes.container.name" { name = $4 }
    $2 == "io.kubernetes.pod.name" { pod = $4 }
    id ~ /^[0-9a-f]+$/ && name ~ /^[a-z0-9-]+$/ && pod != "" {
      count++; ids[count] = id; names[count] = name; pods[count] = pod
      if (named == "" && (pod == "etcd" || short(pod) == "etcd-" short(ENVIRON["host"]))) named = pod
      if (recognized == "" && pod ~ /^etcd-/ && name == "etcd-ensure-env-vars") recognized = pod
      id = ""
    }
    END {
      own = named != "" ? named : recognized
      for (i = 1; i <= count; i++) if (pods[i] == own && !seen[names[i]]++) print ids[i], names[i]
    }' | head -n 12 | {
    # One at a time, the newest first, because the host may be overloaded. What is not read in time is unknown.
    deadline=$(($(date +%s) + 2 * limit))
    while read -r id name; do
      echo "container $name"
      [ "$(date +%s)" -lt "$deadline" ] || continue
      fields=$(run_crictl "$limit" inspect "$id" 2>/dev/null </dev/null |
        grep -E '^ {2,8}"(attempt|createdAt|exitCode|state|reason|message)": ' | head -n 12)
      printf '%s\n' "$fields" | say "inspect:$name"
      case $name:$fields in etcd:*) ;; *'"reason": "Completed"'*) continue;; esac
      [ "$(date +%s)" -ge "$deadline" ] ||
        query "output:$name" crictl "--timeout=${limit}s" logs --tail 5 "$id" </dev/null
    done
  }
}
# The last warnings and the last line of etcd's log before the boot, which removed its container.
before_boot() {
  uptime=$(cut -d . -f 1 /proc/uptime 2>/dev/null) || return
  file=$(timeout -k 1 "$limit" stat -c '%Y %n' "$root"/var/log/pods/openshift-etcd_etcd-*/etcd/*.log 2>/dev/null |
    awk -v boot="$(($(date +%s) - uptime))" '$1 < boot' | sort -n | tail -n 1)
  [ -n "$file" ] || return
  # A power cut can leave zeros at the end of a file.
  timeout -k 1 "$limit" tail -n 2000 "${file#* }" | tr -d '\000' | awk '
    /ignoring common name|"rejected connection.*"error":"EOF"/ || NF < 4 { next }
    /"level":"(warn|error|panic|fatal)"| F (panic|fatal error): / { print; last = ""; next }
    { last = $0 }
    END { if (last != "") print last }' | tail -n 4 | say before-boot
}
mounts() {
  target=$(timeout -k 1 "$limit" readlink -m "$data" 2>/dev/null) || target=$data
  printf '%s\n' "$target" | say data-path
  target=$target awk '$1 !~ /^#/ && $2 ~ /^\// && $4 !~ /noauto/ && index(ENVIRON["target"] "/", $2) { print $2 }' \
    "$root/etc/fstab" 2>/dev/null | say fstab
  # The fields are the mount point, its type, and the options of the mount and of its filesystem.
  # shellcheck disable=SC2016
  query mounted env target="$target" awk '{ path = ENVIRON["target"] "/"; point = $5 == "/" ? "/" : $5 "/" }
    index(path, point) == 1 || index(point, path) == 1 {
      for (i = 7; i < NF && $i != "-"; i++) continue
      print $5, $(i + 1), substr($6, 1, 2), substr($NF, 1, 2)
    }' /proc/self/mountinfo
  depth=0
  while [ "${#target}" -gt "$((${#root} + 1))" ] && [ $depth -lt 8 ]; do
    query "mount-unit:$depth" systemctl show -p LoadState -p ActiveState -p UnitFileState -p FragmentPath \
      "$target" &
    printf '%s\n' "$depth $target" | say mount-point
    target=${target%/*} depth=$((depth + 1))
  done
  wait
}
configuration() {
  stat -c %Y "$manifest" 2>/dev/null | say manifest-changed
  result=
  for copy in "$resources"/etcd-pod-*/etcd-pod.yaml; do
    if [ ! -f "$copy" ] || [ ! -f "$manifest" ]; then continue; fi
    result=edited
    # A quorum restore resets the label.
    if [ "$(print_with_label "$copy" 0 | cksum)" = "$(print_with_label "$manifest" 0 | cksum)" ]; then
      result=installed; break
    fi
  done
  [ -z "$result" ] || echo "manifest-state $result"
}
files() {
  query mode stat -L -c '%U %a' "$data"
  {
    timeout -k 1 "$limit" stat -c '%Y %n' "$data"/*/snap/db "$data"?*/member/snap/db "$data"?*/snap/db
    documented_data "$root" | while read -r file; do stat -c '%Y %n' "$file"; done
  } 2>/dev/null | sort -n | tail -n 100 | say database
  for folder in "$root/tmp" "$data-backup" "$root/root/manifests-backup" "$root/home/core/assets/manifests-stopped"; do
    for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do
      [ -f "${manifest%/*}/$pod-pod.yaml" ] || [ ! -f "$folder/$pod-pod.yaml" ] || printf '%s\n' "$folder/$pod-pod.yaml"
    done
  done | say moved-manifest
}

printf 'etcdtui failure\n'
date +%s | say date
cut -d ' ' -f 1 /proc/uptime 2>/dev/null | say uptime
grep -E '^Mem(Total|Available):' /proc/meminfo 2>/dev/null | say memory
# This goes first, because on a busy host the other queries would make the runtime look hung.
listed=$(list_containers "$limit" -a -o json --label io.kubernetes.pod.namespace=openshift-etcd \
  2>/dev/null)
echo "containers-status $?"
query units systemctl list-units --failed --no-legend --plain --no-pager &
if have ip; then
  query addresses ip -o address show scope global &  # Each pod adds a link-local address.
else
  query addresses sh -c 'hostname -I | tr " " "\n"' &
fi
kernel &
kubelet &
services &
boot &
containers &
before_boot &
mounts &
configuration &
files &
wait
printf 'end\n'
