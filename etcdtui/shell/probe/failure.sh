# shellcheck shell=sh
# Arguments: timeout, root directory, manifest, directory of the revisions, data directory. Collects general
# evidence from the host of a failed member. The queries run side by side, so each line is written separately
# and starts with its keyword. A query that does not end with "KEYWORD-status 0" counts as not checked.

. ./common.sh

limit=$1 root=$2 manifest=$3 resources=$4 data=$5
say() { cut -c 1-600 | while IFS= read -r line; do printf '%s %s\n' "$1" "$line"; done; }
# query KEYWORD LINES COMMAND...: the last lines of the command's output, and its exit status.
query() {
  keyword=$1 count=$2; shift 2
  { timeout -k 1 "$limit" "$@" 2>&1; printf '\n%s\n' $?; } | grep -v '^ *$' | tail -n "$((count + 1))" |
    cut -c 1-600 | sed -e "\$!s/^/$keyword /" -e "\$s/^/$keyword-status /" |
    while IFS= read -r line; do printf '%s\n' "$line"; done
}
journal() { timeout -k 1 "$limit" journalctl -q --no-pager -o short-unix "$@" 2>/dev/null; }

kernel() {
  # Every boot logs something, so no output means that the kernel's log is not available.
  lines=$(journal -k -n 3000) && [ -n "$lines" ] || return
  printf '%s\n' "$lines" | grep -iE -e 'out of memory|oom-kill|page allocation failure|I/O error' \
    -e 'EXT4-fs error|XFS .*(error|corrupt|shut)|remounting .*read-only|blocked for more than' \
    -e 'nvme.*(timeout|reset)' | tail -n 5 | say kernel
  echo 'kernel-status 0'
}
kubelet() {
  lines=$(journal -u kubelet.service --since=-15min -n 2000) || return
  errors=$(printf '%s\n' "$lines" | grep -E ': [EF][0-9]{4} |: [Ee]rror|Failed (to|with) ')
  printf '%s\n' "$errors" | grep -E 'openshift-etcd/etcd|etcd-pod\.yaml' | tail -n 20 | say kubelet-etcd
  printf '%s\n' "$errors" | tail -n 20 | say kubelet
  echo 'kubelet-status 0'
}
services() {
  for unit in crio containerd; do
    query "service-$unit" 2 systemctl show -p LoadState -p ActiveState "$unit.service"
  done
}
# The newest container of each name in etcd's pod. The namespace also has installers, pruners, guards and
# backup jobs. The kubelet names a static pod after its node. If that is not the host's name, the pod is
# recognized by an init container that only it has.
containers() {
  listed=$(timeout -k 1 "$limit" crictl ps -a -o json --label io.kubernetes.pod.namespace=openshift-etcd \
    2>/dev/null)
  echo "containers-status $?"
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
    while read -r id name; do
      echo "container $name"
      timeout -k 1 "$limit" crictl inspect "$id" 2>/dev/null </dev/null |
        grep -E '^ {2,8}"(attempt|createdAt|exitCode|state|reason|message)": ' | head -n 12 |
        say "inspect:$name" &
      query "output:$name" 5 crictl logs --tail 5 "$id" </dev/null &
    done
    wait
  }
}
mounts() {
  target=$(timeout -k 1 "$limit" readlink -m "$data" 2>/dev/null) || target=$data
  printf '%s\n' "$target" | say data-path
  awk '$1 !~ /^#/ && $2 ~ /^\// && $4 !~ /noauto/ { print $2 }' "$root/etc/fstab" 2>/dev/null |
    head -n 100 | say fstab
  # The fields are the mount point, its type, and the options of the mount and of its filesystem.
  table=$(target=$target awk '{ path = ENVIRON["target"] "/"; point = $5 == "/" ? "/" : $5 "/" }
    index(path, point) == 1 || index(point, path) == 1 {
      for (i = 7; i < NF && $i != "-"; i++) continue
      print $5, $(i + 1), substr($6, 1, 2), substr($NF, 1, 2)
    }' /proc/self/mountinfo 2>/dev/null)
  status=$?
  printf '%s\n' "$table" | tail -n 30 | say mounted
  echo "mounted-status $status"
  depth=0
  while [ "${#target}" -gt "$((${#root} + 1))" ] && [ $depth -lt 8 ]; do
    query "mount-unit:$depth" 4 systemctl show -p LoadState -p ActiveState -p UnitFileState -p FragmentPath \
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
    if [ "$(cksum <"$copy")" = "$(cksum <"$manifest")" ]; then result=installed; break; fi
  done
  [ -z "$result" ] || echo "manifest-state $result"
}
files() {
  query mode 1 stat -L -c '%U %a' "$data"
  timeout -k 1 "$limit" stat -c '%Y %n' "$data"/*/snap/db "$data"?*/member/snap/db "$data"?*/snap/db \
    2>/dev/null | sort -n | tail -n 10 | say database
}

printf 'etcdtui failure\n'
date +%s | say date
cut -d ' ' -f 1 /proc/uptime 2>/dev/null | say uptime
grep -E '^Mem(Total|Available):' /proc/meminfo 2>/dev/null | say memory
query units 20 systemctl list-units --failed --no-legend --plain --no-pager &
if have ip; then query addresses 200 ip -o address show & else query addresses 1 hostname -I & fi
kernel &
kubelet &
services &
containers &
mounts &
configuration &
files &
wait
printf 'end\n'
