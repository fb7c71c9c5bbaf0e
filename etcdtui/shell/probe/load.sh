# shellcheck shell=sh
# Arguments: timeout, seconds between the two readings, data directory, then the peers' ports. It only reads
# counters of the kernel, and does without /proc/pressure, which OpenShift switches off. Command lines may hold
# secrets and are not read.

. ./common.sh
. ./etcd_container.sh

limit=$1 seconds=$2 data=$3; shift 3
printf 'etcdtui load\n'
# The metrics proxy is named etcd as well, and so are those of other pods: the member has the database open.
find_process() {
  grep -lx etcd /proc/[0-9]*/comm 2>/dev/null | cut -d / -f 3 | while read -r number; do
    for file in "/proc/$number"/fd/*; do
      # shellcheck disable=SC3013
      if [ "$file" -ef "$data/member/snap/db" ]; then echo "$number"; return; fi
    done
  done
}
# On a starved host the container runtime is late, too. It is asked only if no process has the database.
pid=$(find_process)
[ -n "$pid" ] || pid=$(run_crictl "$limit" inspect "$(find_container)" 2>/dev/null |
  sed -n 's/^ \{2,8\}"pid": \([0-9][0-9]*\).*/\1/p' | head -n 1)
[ "${pid:-0}" -gt 1 ] || pid=none
device=$(stat -Lc %d "$(near "$data")" 2>/dev/null) || device=0
device="$((device >> 8 & 4095)) *$((device & 255 | device >> 12 & 1048320))"
group=$(sed -n 's|^[0-9]*:\(cpu\(,[a-z]*\)*\):|/sys/fs/cgroup/\1|p; s|^0::|/sys/fs/cgroup|p' \
  "/proc/$pid/cgroup" 2>/dev/null | head -n 1)

read_counters() {
  printf 'uptime %s\n' "$(cut -d ' ' -f 1 /proc/uptime)"
  head -n 1 /proc/stat
  grep -E "^ *$device " /proc/diskstats | told disk
  cat "/proc/$pid"/task/*/schedstat | awk '{ r += $1; w += $2 } END { if (NR) printf "sched %.0f %.0f\n", r, w }'
  grep -E '^nr_(periods|throttled) ' "$group/cpu.stat"
  grep -H '' /proc/[0-9]*/stat
  grep -HE '^(read|write)_bytes' /proc/[0-9]*/io
}
# For each process: number, ticks, bytes written, pages in memory, major faults, bytes read, how often it was
# seen waiting for a disk, name. A parent inherits the counters of a child that ends, also what that did
# earlier. Kernel threads work for others.
# shellcheck disable=SC2016
subtract='
  /^uptime / { n++ }
  !/^\/proc\// { print; next }
  { split($1, path, "/"); p = path[3] }
  /^\/proc\/[0-9]+\/io:read/ { got[n, p] = $2; next }
  /^\/proc\/[0-9]+\/io:/ { io[n, p] = $2; next }
  { name[p] = $0; sub(/^[^(]*\(/, "", name[p]); sub(/\) [^)]*$/, "", name[p]); sub(/.*\) /, "")
    seen[n, p] = 1; up[p] = $2; kernel[p] = int($7 / 2097152) % 2; faults[n, p] = $10
    cpu[n, p] = $12 + $13 + $14 + $15; pages[p] = $22; blocked[p] += ($1 == "D") }
  END {
    for (p in name) if (!((2, p) in seen)) {
      cpu[1, up[p]] += cpu[1, p]; io[1, up[p]] += io[1, p]; got[1, up[p]] += got[1, p]
    }
    for (p in name) if ((2, p) in seen && !kernel[p])
      printf "process %s %.0f %.0f %s %.0f %.0f %d %s\n", p, cpu[2, p] - cpu[1, p], io[2, p] - io[1, p],
        pages[p], faults[2, p] - faults[1, p], got[2, p] - got[1, p], blocked[p], name[p]
  }'
found=$({ read_counters; sleep "$seconds"; read_counters; } 2>/dev/null | awk "$subtract")
printf '%s\n' "$found" | grep -v '^process ' | head -n 60
printf '%s\n' "$found" | sed -n "s/^process $pid /etcd $pid /p"
# The kernel's round trip to each peer in ms. That of an idle connection is outdated, and the lowest has the
# fewest delayed acknowledgements.
for port in "$@"; do ss -Htin state established "dport = :$port"; done 2>/dev/null | awk '
  /^[0-9]/ { peer = $4 }
  match($0, / rtt:[0-9.]+/) && !/ lastsnd:[0-9][0-9][0-9][0-9]/ {
    ms = substr($0, RSTART + 5, RLENGTH - 5) + 0
    if (!(peer in lowest) || ms < lowest[peer]) lowest[peer] = ms }
  END { for (peer in lowest) print "rtt", peer, lowest[peer] }'
printf 'units %s %s\n' "$(getconf CLK_TCK)" "$(getconf PAGESIZE)"
grep -E '^Mem(Total|Available):' /proc/meminfo
for column in 3 4 5 7; do
  printf '%s\n' "$found" | grep '^process ' | sort -k "$column,${column}nr" | head -n 5
done | sort -u | while read -r word number rest; do
  printf '%s %s %s\n' "$word" "$number" "$rest"
  groups=$(cat "/proc/$number/cgroup" 2>/dev/null)
  container=$(printf '%s\n' "$groups" | grep -oE '[0-9a-f]{64}' | head -n 1)
  for log in /var/log/containers/*-"${container:-none}".log; do
    [ ! -L "$log" ] || printf 'pod %s %s\n' "$number" "${log##*/}"
  done
  printf '%s\n' "$groups" | grep -oE '[^/]+\.service$' | head -n 1 | told "unit $number"
done
printf 'end\n'
