# shellcheck shell=sh disable=SC2217
# Arguments: timeout, openssl, CA, certificate, key; then for each attempt a label, address:port, the kind of
# check and the expected name. The key stays on this host. Certificate and HTTP responses need two
# connections: openssl mixes their output, and prints the first one's session secrets, so only known lines are
# passed on. For the peer port TLS is enough.
. ../common/openssl.sh

LC_ALL=C; export LC_ALL
limit=$1 openssl=$2 ca=$3 cert=$4 key=$5; shift 5
client() {
  timeout -k 1 "$limit" "$openssl" s_client -nocommands "$@" -connect "$target" -cert "$cert" -key "$key" \
    -CAfile "$ca" -no-CApath "$check" "$name" ${sni:+-servername "$sni"} 2>&1
}
ask() {
  printf 'GET /health HTTP/1.1\r\nHost: etcd\r\n\r\n'
  printf 'GET /readyz HTTP/1.1\r\nHost: etcd\r\nConnection: close\r\n\r\n'
}
filter='
  function say(word) { print word " " substr($0, 1, 300) }
  /^-----BEGIN CERT/ { pem = 1 }
  pem { if (/^-----END/) pem = 0; next }
  pages && /^ended [0-9]+$/ { print "ended " $2; next }
  pages && /^HTTP\/1/ { http = 1 }
  http { sub(/\r$/, ""); say("http"); next }
  /^CONNECTED/ { print "tcp" }
  /^ *Verify return code:|^verify error|:error:|errno|[Aa]lert |[Cc]ould not|[Cc]annot / { say("line") }
  /[Cc]an.t open|gethostbyname|getaddrinfo|not known|[Ee]rror opening|unable to load/ { say("line") }
'
# openssl does not report a connection before TLS, so a frozen process would look like lost packets. But etcd
# logs every connection without TLS, so a plain one is only tried if TLS is late.
connected() {
  sleep 1 </dev/null >/dev/null 2>&1
  exec timeout -k 1 "$((limit > 1 ? limit - 1 : 1))" \
    bash -c 'exec 3<>"/dev/tcp/$1/$2" && echo tcp' bash "$name" "${target##*:}" 2>/dev/null
}
shown() {
  connected &
  late=$!
  said=$(sleep 0.3 | client)
  code=$?
  [ $code -ge 124 ] || kill $late 2>/dev/null
  printf 'code %s\n' "$code"
  printf '%s\n' "$said" | awk "$filter" | head -n 60
  case $said in *'BEGIN CERTIFICATE'*) ;; *) return;; esac  # openssl is expensive to start
  printf '%s\n' "$said" | "$openssl" x509 -noout -subject -issuer -startdate -enddate \
    -ext subjectAltName 2>/dev/null | sed 's/^/cert /' | head -n 12
}
answered() {
  said=$(ask | { client -quiet; printf '\nended %s\n' $?; } | head -c 8000)
  printf '%s\n' "$said" | awk -v pages=1 "$filter" | head -n 60
}
told() { lines=$("$@"); [ -z "$lines" ] || printf '%s\n' "$lines" | sed "s/^/$word /"; }
printf 'etcdtui try\n'
while [ $# -ge 4 ]; do
  word=$1 target=$2 check=$3 name=$4 sni=
  [ "$check" = -verify_hostname ] && sni=$name
  told shown &
  [ "$word" = client ] && told answered &
  shift 4
done
wait
printf 'end\n'
