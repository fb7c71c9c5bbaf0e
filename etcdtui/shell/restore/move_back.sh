# shellcheck shell=sh
# Arguments: target, then possible sources, the most likely first.
# Never overwrites anything. A rename creates no file, so it works on a full disk. Between mounts, mv itself would
# copy to the final name. After a copy the source is kept under another name.
. ../common/mount.sh

identify() { mount_of "$1"; stat -L -c %d -- "$1"; }
umask 077
to=$1 part=${1%/*}/.${1##*/}.etcdtui-part; shift
# Outside a job, an attempt whose connection was lost may still be copying.
exec 8<"${to%/*}"
if command -v flock >/dev/null 2>&1; then flock 8; fi
if [ -e "$to" ]; then
  [ -e "$part" ] || exit 0
  echo "both $to and the incomplete copy $part exist: check which of them is correct" >&2
  exit 1
fi
rm -rf -- "$part" || exit 1
for from; do
  [ -e "$from" ] || continue
  if [ "$(identify "${from%/*}")" = "$(identify "${to%/*}")" ]; then
    echo "moving $from to $to"
    mv -n -T -- "$from" "$to" && [ ! -e "$from" ]; exit
  fi
  echo "copying $from to $to"
  cp -a --reflink=auto -- "$from" "$part" && sync && mv -n -T -- "$part" "$to" || exit 1
  if [ -e "$part" ]; then echo "$to appeared during the copy and was not overwritten" >&2; exit 1; fi
  [ -e "$from.put-back" ] || mv -n -T -- "$from" "$from.put-back"
  exit 0
done
echo "nothing to move back to $to: none of these exists: $*" >&2
exit 1
