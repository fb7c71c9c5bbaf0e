# shellcheck shell=sh
# Arguments: directory of the static pods' resources, pod, then possible locations of its manifest, the most
# likely first. Prints "manifest" if there is one, and "pruned" if the files of its revision are gone.
. ../common/begin.sh

resources=$1 pod=$2; shift 2
for manifest; do
  [ -e "$manifest" ] || continue
  echo manifest
  directory=$(grep -o "static-pod-resources/$pod-pod-[0-9][0-9]*" "$manifest" | head -n 1)
  [ -z "$directory" ] || [ -f "$resources/${directory##*/}/$pod-pod.yaml" ] || echo pruned
  break
done
. ../common/end.sh
