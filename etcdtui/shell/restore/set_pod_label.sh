# shellcheck shell=sh
# Arguments: the manifest of a pod, a number for its label "revision". Replaces the file in one step, so it is
# safe to interrupt and to repeat.
. ../common/pod_label.sh

part=${1%/*}/.${1##*/}.etcdtui-part
trap 'rm -f -- "$part"' EXIT
[ -n "$(print_label "$1")" ] || { echo "$1 has no label with a revision" >&2; exit 1; }
cp -p -- "$1" "$part" && print_with_label "$1" "$2" >"$part" && sync && mv -f -- "$part" "$1"
