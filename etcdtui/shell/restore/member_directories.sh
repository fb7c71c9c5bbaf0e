# shellcheck shell=sh
# Arguments: a member directory, then the paths to which it may have been moved. Prints the host's name and time, and
# for each directory its times and whether etcd has it open. A container that only waits to be added has not.
. ../common/begin.sh
. ./data_times.sh

printf 'host %s\n' "$(hostname 2>/dev/null || uname -n)"
printf 'now %s\n' "$(date +%s)"
for directory in "$@" "$1"-removed-archive-*; do
  [ -d "$directory" ] || continue
  use=closed
  # etcd locks its database for as long as it runs.
  if [ -f "$directory/snap/db" ] && ! flock -n -s 8 2>/dev/null 8<"$directory/snap/db"; then use=open; fi
  printf 'data %s %s %s\n' "$(times_of "$directory")" "$use" "$directory"
done
. ../common/end.sh
