# shellcheck shell=sh disable=SC2016
# Arguments: timeout, openssl (may be empty), CA, certificate, key; then a label, an address and a port for each
# peer. Only the TCP connection is judged. TLS is tried first, because etcd logs every connection without it.

LC_ALL=C; export LC_ALL
limit=$1 openssl=$2 ca=$3 cert=$4 key=$5; shift 5
connect() {
  if [ -n "$openssl" ]; then
    case $1 in *:*) target="[$1]:$2";; *) target="$1:$2";; esac
    if timeout -k 1 1 "$openssl" s_client -connect "$target" -cert "$cert" -key "$key" -CAfile "$ca" \
      -no-CApath </dev/null >/dev/null 2>&1; then
      echo open; return
    fi
  fi
  output=$(timeout -k 1 "$limit" bash -c 'echo trying; exec 3<>"/dev/tcp/$1/$2"' bash "$1" "$2" 2>&1 </dev/null)
  case $?:$output in
    0:*) echo open;;
    124:trying*) echo timeout;;
    *'Connection refused'*) echo refused;;
    *'No route to host'* | *'Network is unreachable'* | *'not permitted'*) echo unreachable;;
    *) echo unknown;;
  esac
}
printf 'etcdtui peers\n'
while [ $# -ge 3 ]; do
  { printf '%s %s\n' "$1" "$(connect "$2" "$3")"; } &
  shift 3
done
wait
