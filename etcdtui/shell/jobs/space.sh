# shellcheck shell=sh
# space: prints whether the directory $1 is usable, full or unwritable, and fails if that is unknown. Writes
# nothing. A missing directory is judged by the one it would be made in.

space() {
  at=$1
  while [ ! -e "$at" ]; do
    case $at in ?*/*) at=${at%/*};; *) at=/;; esac
  done
  if [ ! -d "$at" ] || [ ! -w "$at" ]; then echo unwritable; return; fi
  if ! free=$(df -Pk "$at" | awk 'NR == 2 { print $4 }') || [ -z "$free" ]; then return 1; fi
  # Some filesystems count no inodes.
  inodes=$(df -Pi "$at" 2>/dev/null | awk 'NR == 2 && $2 > 0 { print $4 }')
  if [ "$free" -lt 1024 ] || [ "${inodes:-16}" -lt 16 ]; then echo full; else echo usable; fi
}
