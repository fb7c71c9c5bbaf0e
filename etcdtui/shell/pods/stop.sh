# shellcheck shell=sh
# Arguments: pairs of a grace period in seconds and a container's ID. Stops them all at the same time, because
# several containers of a pod use their whole grace period. It writes no file, so it works on a full disk.
. ../common/crictl.sh

while [ "$#" -gt 1 ]; do
  run_crictl "$(($1 + 20))" stop "--timeout=$1" "$2" >/dev/null &
  shift 2
done
wait
