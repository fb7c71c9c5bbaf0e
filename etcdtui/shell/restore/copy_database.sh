# shellcheck shell=sh
# Arguments: a database that etcd may have open, its copy. A copy during which etcd wrote may be torn, so it
# counts only if both are equal afterwards. Exits with code 3 if etcd keeps writing. An earlier copy is kept
# if it is still equal, so that its download can continue. Otherwise it prints "new".

. ../common/digest.sh

umask 077
mkdir -p -- "${2%/*}" || exit 1
is_equal() { digest=$(sum <"$2") && [ "$digest" = "$(sum <"$1")" ]; }
[ -f "$2" ] && is_equal "$@" && exit 0
echo new
for _ in 1 2 3; do
  rm -f -- "$2"
  cp --reflink=auto -- "$1" "$2" || { rm -f -- "$2"; exit 1; }
  is_equal "$@" && exit 0
done
rm -f -- "$2"
exit 3
