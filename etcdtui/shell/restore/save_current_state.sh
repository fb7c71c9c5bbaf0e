# shellcheck shell=sh
# Arguments: cluster-backup.sh, directory, manifests, static pods' resources, etcd.env, etcd-common-tools,
# the member's client URL. The backup script fails if a manifest is missing or names no revision, as that of a
# restore pod does. This then saves the same two files itself.

. ./resources_archive.sh
umask 077
script=$1 backup=$2 manifests=$3 resources=$4 environment=$5 tools=$6 url=$7
unnamed=
for pod in etcd kube-apiserver kube-controller-manager kube-scheduler; do
  revision=$(grep -so "static-pod-resources/$pod-pod-[0-9][0-9]*" "$manifests/$pod-pod.yaml" | head -n 1)
  [ -n "$revision" ] && [ -d "${resources%/*}/$revision" ] || unnamed=$pod
done
if [ -z "$unnamed" ]; then
  # Since 4.6 it refuses while the API does not report the state of operators.
  if grep -v '^[[:space:]]*#' "$script" | grep -q -e --force; then exec "$script" --force "$backup"; fi
  exec "$script" "$backup"
fi
echo "no manifest names a revision of $unnamed, so etcdctl saves the snapshot"
name=$(date +%F_%H%M%S)__POSSIBLY_DIRTY__
archive=$backup/static_kuberesources_$name.tar.gz
(pack_resources "$archive" "$resources" "$manifests"/*-pod.yaml) || exit 1
# etcd.env names the certificates by their path inside the pod.
bash -c '. "$1" && . "$2" && dl_etcdctl || exit 1
  for name in ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY; do
    export "$name=${!name/static-pod-certs/static-pod-resources/etcd-certs}"
  done
  ETCDCTL_API=3 ETCDCTL_ENDPOINTS=$3 etcdctl snapshot save "$4"' \
  bash "$environment" "$tools" "$url" "$backup/snapshot_$name.db" && exit 0
rm -f -- "$archive"
exit 1
