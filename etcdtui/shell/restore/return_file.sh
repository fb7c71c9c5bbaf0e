# shellcheck shell=sh
# Arguments: target, where to move a newer file that is there, then possible sources, the most likely first.
# Safe to repeat. Without any source nothing is moved.

to=$1 newer=$2; shift 2
for from; do
  [ -e "$from" ] || continue
  [ ! -e "$to" ] || mv -n -T -- "$to" "$newer"
  mv -n -T -- "$from" "$to"
  if [ -e "$from" ]; then echo "$from was not moved: $to exists and cannot be moved to $newer" >&2; exit 1; fi
  exit 0
done
exit 0
