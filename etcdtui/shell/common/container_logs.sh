# shellcheck shell=sh
# The caller includes crictl.sh.
# print_etcd_log TIMEOUT ID SEARCHED_LINES PRINTED_LINES
#   Of a panic only the message and the top of the first stack are kept. etcd's start, its readiness and
#   a stop signal are kept however many lines follow them. "logged" shows whether the log is complete: a
#   truncated one would end with old lines.
# choose_error_line
#   Prints the line of a Kubernetes program's log that says why it exited. A wrapper logs after the API server
#   has exited, and a panic is followed by its stack.

# shellcheck disable=SC2016
keep_last='
  /^(panic|fatal error): / { goroutines = frames = 0 }
  /^goroutine / { goroutines++; next }
  /^(created by |panic\(|[a-z][A-Za-z0-9_]*[.\/][^ ]*\()/ { if (goroutines > 1 || ++frames > 30) next }
  { kept[++n] = substr($0, 1, 1500); delete kept[n - lines - 1] }
  /^[+] exec / { mark[1] = kept[n]; number[1] = n }
  /ready to serve client requests/ { mark[2] = kept[n]; number[2] = n }
  /signal[;,] shutting down/ { mark[3] = kept[n]; number[3] = n }
  END {
    for (i = 1; i <= 3; i++) if (number[i] && number[i] < n - lines) print "log " mark[i]
    for (i = (n > lines ? n - lines : 1); i < n; i++) print "log " kept[i]
    print kept[n]
  }'
print_etcd_log() {
  { run_crictl "$1" logs --tail "$3" "$2" 2>&1; printf '\nlogged %s\n' $?; } |
    grep -av -e 'ignoring common name' -e '"rejected connection.*"error":"EOF"' -e "^$(printf '\t')" \
      -e '^ *member={' -e '^ *$' | awk -v lines="$4" "$keep_last"
}
choose_error_line() {
  awk '
    /^(Error: |F[0-9][0-9][0-9][0-9] |panic: |fatal error: )|"command failed"/ { fatal = $0 }
    /^E[0-9][0-9][0-9][0-9] / { error = $0 }
    /[^ ]/ { last = $0 }
    END { print (fatal != "" ? fatal : error != "" ? error : last) }'
}
