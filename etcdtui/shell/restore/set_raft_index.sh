# shellcheck shell=sh
# Arguments: revision.json, number. A restore pod reads only maxRaftIndex, and etcd's usual pod rewrites the
# file every 10 seconds.

set -eu
mkdir -p -- "${1%/*}"
printf '{"maxRaftIndex":%s}\n' "$2" >"$1"
sync
