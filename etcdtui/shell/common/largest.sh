# shellcheck shell=sh
# largest SECONDS DATA VAR: prints the largest directories on the disk of etcd's data, and "unmeasured" if the
# time ran out. Logs and backups come first, because the containers' files can take minutes. du counts nothing
# twice, and sort gets enough memory to need no temporary file.

largest() (
  seconds=$1 data=$2 var=$3
  device=$(stat -L -c %d -- "$data" || stat -L -c %d -- "$var")
  set --
  for path in "$var/log" "$var/home" "$var/tmp" "$data"* "$var"/lib/* "$var"/*; do
    if [ "$(stat -c %d -- "$path")" = "$device" ]; then set -- "$@" "$path"; fi
  done
  [ $# -gt 0 ] || exit 0
  exec 3>&1
  { timeout -k 1 "$seconds" du -xk --max-depth=3 -- "$@" 3>&-; [ $? -lt 124 ] || echo unmeasured >&3; } |
    sort -S 64M -rn | head -n 40 | sed 's/^/folder /'
) 2>/dev/null
