# shellcheck shell=sh
# Arguments: the manifest, its target. Copied via a hidden file, which the kubelet ignores, so that it sees
# only complete files.

[ ! -e "$2" ] || { echo "$2 already exists" >&2; exit 1; }
part=${2%/*}/.${2##*/}.etcdtui-part
cp -p -- "$1" "$part" && mv -n -T -- "$part" "$2"
