# shellcheck shell=sh
# Arguments: timeout, lines to print, bytes to print, a second as two digits (may be empty), and the command that
# prints a log. Prints the end of its output, and then its exit code. etcd logs a line for each query from etcdtui.
# Such a line is only kept if it shows where the log begins or ends, or is from the second where the last read ended.

limit=$1 lines=$2 bytes=$3 second=$4
shift 4
# Without --foreground, timeout leaves the process group that is killed when the reader disconnects.
{ timeout --foreground -k 1 "$limit" "$@" 2>&1; printf '\netcdtui-exit %s\n' $?; } | awk -v second=":$second" '
  NR > 1 && /ignoring common name/ && substr($0, 17, 3) != second { skipped = $0; next }
  /^etcdtui-exit / && skipped != "" { print skipped }
  $0 != "" { skipped = ""; print substr($0, 1, 17000) }' | tail -n "$((lines + 1))" | tail -c "$bytes"
