# shellcheck shell=sh
# Arguments: timeout, the API server's manifest, static pod resources, etcd's certificates, the node's name (may
# be empty). Shows why the API server of this host does not serve. The queries run side by side, so each line
# starts with its keyword. No private key is read, except by oc.

. ./common.sh
. ../common/crictl.sh
. ./say.sh
. ../common/openssl.sh
. ../common/container_logs.sh

limit=$1 manifest=$2 resources=$3 etcd=$4 node=${5:-$(name | head -n 1)}
secrets=$resources/kube-apiserver-certs/secrets

# containers NAME COUNT: the newest containers of that name, as NAME:0, NAME:1 and so on.
containers() {
  ids=$(list_containers "$limit" -a -q --label io.kubernetes.pod.namespace=openshift-kube-apiserver \
    --label "io.kubernetes.container.name=$1" 2>/dev/null) || return
  echo "listed $1"
  number=0
  for id in $(printf '%s\n' "$ids" | grep -E '^[0-9a-f]{6,64}$' | head -n "$2"); do
    echo "container $1:$number"
    [ "$(date +%s)" -lt "$deadline" ] || return
    run_crictl "$limit" inspect "$id" 2>/dev/null |
      grep -E '^ {2,8}"(attempt|createdAt|exitCode|state|reason|message)": ' | head -n 12 |
      say "inspect:$1:$number"
    if log=$(run_crictl "$limit" logs --tail 2000 "$id" 2>&1); then
      printf '%s\n' "$log" | choose_error_line | say "output:$1:$number"
      echo "output:$1:$number-status 0"
    fi
    number=$((number + 1))
  done
}
# ready NAME [KUBECONFIG PATH]: what PATH, or /readyz, says at the address in that kubeconfig, or in NAME's.
ready() {
  kubeconfig=$secrets/node-kubeconfigs/${2:-$1}.kubeconfig
  have oc && [ -f "$kubeconfig" ] || return
  output=$(timeout -k 1 "$((limit + 1))" oc --kubeconfig="$kubeconfig" --request-timeout="${limit}s" \
    get --raw="${3:-/readyz}" 2>&1)
  echo "ready:$1-status $?"
  printf '%s\n' "$output" | grep -oE '\[-\][A-Za-z0-9/_.-]+ failed' | head -n 20 | say "failed:$1"
  printf '%s\n' "$output" | tail -n 1 | say "ready:$1"
}
# verify KEYWORD CERTIFICATE CA
verify() {
  [ -f "$2" ] && [ -f "$3" ] || return
  printf '%s\n' "$2" | say "$1-path"
  printf '%s\n' "$3" | say "$1-ca"
  openssl x509 -noout -enddate -in "$2" 2>/dev/null | say "$1-date"
  openssl verify -no-CApath -CAfile "$3" "$2" 2>&1 | grep -E '^error [0-9]+ at' | head -n 1 | say "$1-error"
}
certificates() {
  have openssl || return
  for file in "$secrets"/*-serving-cert*/tls.crt; do
    [ -f "$file" ] || continue
    printf '%s %s\n' "$(openssl x509 -noout -enddate -in "$file" 2>/dev/null)" "$file" | say serving
  done
  revision=$(grep -o 'kube-apiserver-pod-[0-9][0-9]*' "$manifest" 2>/dev/null | head -n 1)
  [ -n "$revision" ] || return
  ca=$etcd/configmaps/etcd-all-bundles/server-ca-bundle.crt
  [ -f "$ca" ] || ca=$etcd/configmaps/etcd-serving-ca/ca-bundle.crt
  verify client "$resources/$revision/secrets/etcd-client/tls.crt" "$ca"
  for file in "$etcd"/secrets/etcd-all-*/etcd-serving-"$node".crt; do
    verify etcd "$file" "$resources/$revision/configmaps/etcd-serving-ca/ca-bundle.crt"
  done
}

printf 'etcdtui api\n'
date +%s | say date
if [ -f "$manifest" ]; then echo 'manifest yes'; else echo 'manifest no'; fi
# One crictl at a time, because the host may be overloaded. What is not read in time is unknown.
deadline=$(($(date +%s) + 2 * limit))
{ containers kube-apiserver 2 && containers setup 1; } &
ready localhost &
ready etcd localhost /healthz/etcd &
ready lb-ext &
ready lb-int &
certificates &
wait
printf 'end\n'
