# shellcheck shell=sh
# Arguments: directory of the stopped manifests, the kubelet's directory, manifests. They are copied, so that
# an undo finds the originals where every script leaves them. The kubelet ignores hidden files, so it sees
# only complete manifests. Nothing is overwritten.

from=$1 to=$2; shift 2
for name; do
  pod=${name%%.*}.yaml
  [ -e "$to/$pod" ] || [ ! -e "$from/$name" ] || {
    echo "copying $pod to $to"
    part=$to/.$pod.etcdtui-part
    cp -p -- "$from/$name" "$part" && mv -n -T -- "$part" "$to/$pod" && rm -f -- "$part" || exit 1
  }
done
