# shellcheck shell=sh
# Arguments: target, then possible sources, the most likely first.
# Never overwrites anything. A hard link shows whether a rename is possible: mv itself would copy to the final
# name, and device numbers do not distinguish bind mounts. After a copy the source is kept under another name.

umask 077
to=$1 part=${1%/*}/.${1##*/}.etcdtui-part; shift
if [ -e "$to" ]; then
  [ -e "$part" ] || exit 0
  echo "both $to and the incomplete copy $part exist: check which of them is correct" >&2
  exit 1
fi
rm -rf -- "$part" || exit 1
for from; do
  [ -e "$from" ] || continue
  here=${from%/*}/.etcdtui-one-filesystem-$$ there=${to%/*}/.etcdtui-one-filesystem-$$
  : >"$here" || exit 1
  if ln -- "$here" "$there" 2>/dev/null; then one=yes; else one=; fi
  rm -f -- "$here" "$there"
  if [ -n "$one" ]; then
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
