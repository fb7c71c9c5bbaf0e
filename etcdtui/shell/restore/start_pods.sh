# shellcheck shell=sh
# Arguments: directory of the stopped manifests, the kubelet's directory, manifests. They are copied, so that
# an undo finds the originals where every script leaves them. The kubelet ignores hidden files, so it sees
# only complete manifests. Nothing is overwritten.
# etcdtui moves manifests next to the kubelet's directory, also in an earlier attempt. The one that was moved
# last is taken.

from=$1 to=$2; shift 2
for pod; do
  # shellcheck disable=SC2012
  source=$(ls -tcd -- "$from/$pod" "${to%/*}/${pod%.yaml}".restore-*.yaml 2>/dev/null | head -n 1)
  [ -e "$to/$pod" ] || [ -z "$source" ] || {
    echo "copying $pod to $to"
    part=$to/.$pod.etcdtui-part
    cp -p -- "$source" "$part" && mv -n -T -- "$part" "$to/$pod" && rm -f -- "$part" || exit 1
  }
done
