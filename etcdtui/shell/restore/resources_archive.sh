# shellcheck shell=sh
# Defines pack_resources, which takes the arguments of pack_resources.sh. It changes the directory, and exits.

pack_resources() {
  archive=$1 resources=$2; shift 2
  [ ! -e "$archive" ] || exit 0
  named=$(cat -- "$@" 2>/dev/null | grep -o 'static-pod-resources/[a-z-]*-pod-[0-9][0-9]*')
  cd "${resources%/*}" || exit 1
  set --
  for pod in kube-apiserver kube-controller-manager kube-scheduler etcd; do
    directory=$(printf '%s\n' "$named" | grep "/$pod-pod-" | head -n 1)
    if [ ! -f "./$directory/$pod-pod.yaml" ]; then
      manifest=$(printf '%s\n' "${resources##*/}/$pod"-pod-[0-9]*/"$pod-pod.yaml" | sort -V | tail -n 1)
      [ -f "$manifest" ] || { echo "$resources has no revision of $pod" >&2; exit 1; }
      directory=${manifest%/*}
    fi
    set -- "$@" "$directory"
  done
  mkdir -p -- "${archive%/*}" && tar -cpzf "$archive.part" "$@" && mv -- "$archive.part" "$archive"
}
