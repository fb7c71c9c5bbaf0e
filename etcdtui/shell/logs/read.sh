# shellcheck shell=sh
# Arguments: timeout, lines to print, bytes to print, and the command that prints a log. Prints the end of its
# output, and then its exit code. etcd logs a line for each query from etcdtui. Such a line is only kept if it is
# the last one, whose time shows where to continue.

limit=$1 lines=$2 bytes=$3
shift 3
{ timeout -k 1 "$limit" "$@" 2>&1; printf '\netcdtui-exit %s\n' $?; } | awk '
  /ignoring common name/ { skipped = $0; next }
  /^etcdtui-exit / && skipped != "" { print skipped }
  $0 != "" { skipped = ""; print substr($0, 1, 17000) }' | tail -n "$((lines + 1))" | tail -c "$bytes"
