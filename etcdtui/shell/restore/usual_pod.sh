# shellcheck shell=sh
# Arguments: etcd's manifest, directory of the static pods' resources, the manifest from before the restore.
# Replaces the pod of quorum-restore.sh with the revision that ran before, or else with the newest one. Any
# other manifest stays, so it is safe to repeat. The pod keeps its label, because the restored operator may
# not have reached that revision yet.
. ../common/pod_label.sh

manifest=$1 resources=$2 part=${1%/*}/.${1##*/}.etcdtui-part
grep -q -e --force-new-cluster "$manifest" || exit 0
directory=$(grep -o 'static-pod-resources/etcd-pod-[0-9][0-9]*' "$3" 2>/dev/null | head -n 1)
usual=$resources/${directory##*/}/etcd-pod.yaml
[ -f "$usual" ] || usual=$(printf '%s\n' "$resources"/etcd-pod-[0-9]*/etcd-pod.yaml | sort -V | tail -n 1)
[ -f "$usual" ] || { echo "$resources has no revision of etcd" >&2; exit 1; }
echo "copying $usual to $manifest"
label=$(print_label "$manifest")
cp -p -- "$usual" "$part" && print_with_label "$usual" "${label:-0}" >"$part" && sync || exit 1
# An installer may have written a newer revision in the meantime.
if grep -q -e --force-new-cluster "$manifest"; then mv -f -- "$part" "$manifest"; else rm -f -- "$part"; fi
