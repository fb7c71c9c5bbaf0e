# shellcheck shell=sh
# print_crash_before_boot TIMEOUT POD_LOGS_DIRECTORY
#   A boot removes etcd's containers, but leaves the log files of its last two runs. If the first of them
#   served and was not asked to stop, this prints its file's name and time, when both runs started, when the
#   second ended, and when the host had booted before. A power cut ends a run in the same way.

print_crash_before_boot() (
  limit=$1
  up=$(cut -d . -f 1 /proc/uptime 2>/dev/null) && [ "$up" -lt 90000 ] || exit 0
  timeout -k 1 "$limit" stat -c '%Y %n' "$2"/openshift-etcd_etcd-*/etcd/*.log 2>/dev/null |
    awk -v boot="$(($(date +%s) - up))" '$1 < boot' | sort -n | tail -n 2 | {
    read -r ended file && read -r next_ended next_file || exit 0
    timeout -k 1 "$limit" grep -aq 'ready to serve client requests' "$file" || exit 0
    timeout -k 1 "$limit" grep -aq 'signal[;,] shutting down' "$file"
    [ $? = 1 ] || exit 0
    first_word() { head -c 100 | awk '{ print $1; exit }'; }
    booted=$(timeout -k 1 "$limit" journalctl -q --no-pager -o short-unix -b -1 2>/dev/null | first_word)
    printf 'crash-before-boot %s %s %s %s %s %s\n' "${file##*/}" "$ended" "$(first_word <"$file")" \
      "$(first_word <"$next_file")" "$next_ended" "$booted"
  }
)
