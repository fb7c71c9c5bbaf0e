# shellcheck shell=sh disable=SC2012,SC2046
# Arguments: directory of manifests, directory of revisions, then directories to which users move manifests. A
# moved manifest must belong to root and be writable by nobody else, because it runs as root.
. ../common/begin.sh
. ../common/crictl.sh

manifests=$1 resources=$2; shift 2
[ -e "$manifests/etcd-pod.yaml" ] && echo manifest
printf 'kubelet %s\n' "$(systemctl is-active kubelet.service 2>/dev/null)"
if command -v crictl >/dev/null 2>&1; then
  list_containers 10 -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \
    --label io.kubernetes.container.name=etcd 2>/dev/null | head -n 1 | sed 's/^/container /'
fi
revision() {
  grep -o '"\{0,1\}revision"\{0,1\}: *["'"'"']\{0,1\}[0-9][0-9]*' "$1" 2>/dev/null |
    head -n 1 | grep -o '[0-9]*$'
}
told() {
  case $2 in *'
'*) return;; esac
  [ -f "$2" ] && [ ! -L "$2" ] || return
  set -- "$1" "$2" $(ls -ldn "$2" | cut -c 1-10) $(ls -ldn "$2" | awk '{ print $3 }')
  case $3 in -????-??-?) ;; *) return;; esac
  [ "$4" = "$(id -u)" ] && printf '%s %s %s\n' "$1" "$(revision "$2")" "$2"
}
for file in "$resources"/etcd-pod-*/etcd-pod.yaml; do told revision "$file"; done
for folder; do
  for file in "$folder"/etcd-pod*.yaml* "$folder"/.etcd-pod.yaml*; do told moved "$file"; done
done

. ../common/end.sh
