# shellcheck shell=sh disable=SC2154
# Defines "get PATH", which prints what "request get --raw=PATH" does. Include it after common.sh.
# It uses curl if it can, because starting oc takes many times the CPU. Credentials pass only through pipes.
# Only a kubeconfig with one server and one login is understood. For any other, and after any error that the
# credentials or this version of curl could explain, oc sends the request.

server='' name='' authority='' certificate='' key='' token='' found=''
set -f
for entry in $(tr -d '" ' <"$kubeconfig" | tr '{},' '[\n*]'); do
  case $entry in
    server:https://*) server=${entry#server:https://};;
    tls-server-name:*) name=${entry#*:};;
    certificate-authority-data:*) authority=${entry#*:};;
    client-certificate-data:*) certificate=${entry#*:};;
    client-key-data:*) key=${entry#*:};;
    token:*) token=${entry#*:};;
  esac
  case $entry in
    server:*/*/*/* | proxy-url:* | as:*) found=${found}other;;
    server:*) found=${found}server;;
    client-key-data:* | token:*) found=${found}login;;
  esac
done
set +f
decode() { printf %s "$1" | base64 -d 2>/dev/null; }
print_login() {
  if [ -n "$token" ]; then
    printf 'header="Authorization: Bearer %s"\n' "$token"
  else
    printf 'cert=/dev/fd/5\nkey=/dev/fd/6\n'
  fi
}
# With curl's own user agent, the server would spread its JSON over many lines.
run_curl() {
  case $1 in
    *includeObject=None*) types='application/json;as=Table;v=v1;g=meta.k8s.io,application/json';;
    *) types='*/*';;
  esac
  decode "$authority" | { decode "$certificate" | { decode "$key" | { print_login |
    curl -q -sSig -K - -A etcdtui -m "$seconds" --http1.1 --noproxy '*' --cacert /dev/fd/4 \
      -H "Accept: $types" --connect-to "::$server" "https://${name:-$server}$1"
  } 6<&0; } 5<&0; } 4<&0
}
print_body() {
  read -r _ code _ || return
  while read -r header && [ ${#header} -gt 1 ]; do :; done
  [ "$code" != 200 ] || { cat; return 0; }
  printf 'HTTP %s\n%s\n' "$code" "$(cat)" >&2
  return 1
}
get() {
  if [ "$found" = serverlogin ] && [ -n "$server" ]; then
    { errors=$({ run_curl "$1" | print_body >&3; } 2>&1); status=$?; } 3>&1
    case $status:$errors in
      0:*'curl: ('* | *'curl: (7)'* | *'curl: (28)'* | '1:HTTP 404'* | '1:HTTP 5'*) status=1;;
      0:*) ;;
      *) status='';;
    esac
    [ -z "$status" ] || { print_result; return; }
  fi
  request get --raw="$1"
}
