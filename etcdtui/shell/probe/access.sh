# shellcheck shell=sh
# Arguments: etcd.env, host certificates, pod certificates, the same below the root, manifest, client tools,
# the directory of the node's kubeconfigs.
. ./common.sh
. ../common/crictl.sh

env=$1 host=$2 pod=$3 rooted=$4 manifest=$5 tools=$6 kubeconfigs=$7
printf 'etcdtui access\n'
# The first verdict waits for this script, so it avoids starting programs.
print_first_line() { [ -z "$2" ] || printf '%s %s\n' "$1" "${2%%"$nl"*}"; }
node=$(name)
node=${node%%"$nl"*}
print_first_line hostname "$node"
for address in $(hostname -I 2>/dev/null); do print_first_line address "$address"; done
if [ -r "$env" ]; then
  { head -c 200000 "$env"; echo; } | told env
else
  printf '%s\n' "$env" | told noenv
fi
value() {
  [ -r "$env" ] || return 0
  sed -n "s/^[[:space:]]*export[[:space:]][[:space:]]*$1=//p; s/^$1=//p" "$env" |
    sed '$!d; s/[[:space:]]*$//; s/^"\(.*\)"$/\1/; s/^'"'"'\(.*\)'"'"'$/\1/'
}
first() {
  tag=$1 asked=$2; shift
  for one; do
    case $one in ''|*"$nl"*) continue;; esac
    if [ -r "$one" ]; then print_first_line "$tag" "$one"; return; fi
  done
  printf '%s\n' "$asked" | told "no$tag"
}
onhost() {
  case $1 in
    "$rooted"/*) printf '%s' "$host/${1#"$rooted"/}";;
    "$pod"/*) printf '%s' "$host/${1#"$pod"/}";;
    *) printf '%s' "$1";;
  esac
}
ca=$(value ETCDCTL_CACERT) cert=$(value ETCDCTL_CERT) key=$(value ETCDCTL_KEY)
first ca "$(onhost "$ca")" "$ca" "$host/configmaps/etcd-all-bundles/server-ca-bundle.crt" \
  "$host/configmaps/etcd-serving-ca/ca-bundle.crt"
first cert "$(onhost "$cert")" "$cert" "$host/secrets/etcd-all-certs/etcd-peer-$node.crt" \
  "$host/secrets/etcd-all-peer/etcd-peer-$node.crt"
first key "$(onhost "$key")" "$key" "$host/secrets/etcd-all-certs/etcd-peer-$node.key" \
  "$host/secrets/etcd-all-peer/etcd-peer-$node.key"
if have openssl; then print_first_line openssl "$(command -v openssl)"
elif have python3; then print_first_line python "$(command -v python3)"; fi
if have oc && { [ -f "$kubeconfigs/localhost-recovery.kubeconfig" ] || [ -f "$kubeconfigs/localhost.kubeconfig" ]; }; then
  printf 'api\n'
fi
# The API's address names the cluster. A new host has only the file with which its kubelet joined.
for file in "$kubeconfigs/lb-ext.kubeconfig" "${manifest%/*/*}/kubeconfig"; do
  [ -r "$file" ] || continue
  print_first_line server "$(sed -n '/server"*:/s|.*server"*: *"*\(https://[^" ]*\).*|\1|p' "$file")"
  break
done
PATH=$PATH:$tools
print_first_line etcdctl "$(command -v etcdctl)"
if have crictl; then
  # The static pod of a restore has no etcdctl container, but its etcd container has the program.
  for inside in etcdctl etcd; do
    id=$(list_containers 4 -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \
      --label "io.kubernetes.container.name=$inside" 2>/dev/null) || break
    if [ -n "$id" ]; then print_first_line container "$id"; break; fi
  done
fi
if [ -r "$manifest" ]; then
  printf 'manifest\n'
  grep -o 'listen-client-http-urls[^[:space:]]*[[:space:]]*[^[:space:]]*' "$manifest" | head -n 4 | told http
fi
printf 'end\n'
