# shellcheck shell=sh disable=SC2046
# Arguments: DIRECTORY ID REST THEIRS STALE SIZE MODE MARK
# Replaces the lock of run THEIRS, if it has been silent for more than STALE seconds; without STALE always.
# It need not be silent while its progress contains MARK.
# Only one process at a time, so that none removes a lock that another has just taken. One that was killed
# does not block others for long.
# In MODE heir, run ID continues THEIRS, which must still have the lock and can never take it again.
# In MODE borrow, THEIRS gets the lock back when run ID releases it.
# overwrite: replaces the lock within its own disk block, which needs no free space. The padding covers a
# longer text. A loan needs a second file, so it fails. The lock is checked before and after, because a process
# that has found space may rename another file over it.
. ./common.sh

overwrite() {
  [ "$mode" != borrow ] && regular "$f" && full || failed
  excess=$(($(wc -c <"$f") - $(compose '' | wc -c)))
  padding=
  [ "$excess" -le 0 ] || padding=$(printf "%${excess}s" '')
  exec 9<>"$f"
  is "$theirs" "$f" || answer held
  [ "$mode" != heir ] || ln -f "$f" "$f.lost.$theirs" || failed
  compose "$padding" >&9 || failed
  is "$id" "$f" || answer held
  share
  answer taken
}

d=$1; id=$2; rest=$3; theirs=$4; stale=$5; size=$6; mode=$7; mark=$8
ours
f=$d/lock
[ "$mode" != heir ] || there || answer gone
# The record comes first, so that a lost connection leaves THEIRS as it was.
trap '[ -z "$s" ] || rm -f "$s"' EXIT
receive
b=$f.breaking
if mkdir "$b" 2>/dev/null; then
  trap 'rmdir "$b"; [ -z "$s" ] || rm -f "$s"' EXIT
elif there && [ ! -e "$b" ] && full; then
  exec 8<"$d"
  flock -w 5 8 || failed
else
  if there; then
    if [ -n "$(find "$b" -prune -mmin +1 2>/dev/null)" ]; then rmdir "$b"; fi
    answer held
  fi
  take
fi
if there; then
  is "$theirs" "$f" || answer held
  set -- $(stamp | cut -d ' ' -f 1,2)
  if [ -n "$mark" ]; then case $(stamp) in *"$mark"*) stale=;; esac; fi
  [ -z "$stale" ] || [ $(($1 - $2)) -gt "$stale" ] || answer held
  # A lock that names its run is a file: replaced in one step, it is never free.
  if [ -n "$theirs" ]; then
    new || overwrite
    case $mode in
      heir) ln -f "$n" "$f.lost.$theirs";;
      borrow) rm -f "$f.paused"; ln "$f" "$f.paused";;
    esac || { rm -f "$n"; failed; }
    mv -f "$n" "$f" || { rm -f "$n"; exit 1; }
    share
    answer taken
  fi
  remove "" || { there && answer held; }
fi
[ "$mode" != heir ] || answer gone
take
