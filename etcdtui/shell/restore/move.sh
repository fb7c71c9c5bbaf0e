# shellcheck shell=sh
# Arguments: pairs of source and target. After an interruption some may already have been moved.

while [ $# -gt 1 ]; do
  [ ! -e "$1" ] || mv -n -T -- "$1" "$2"
  if [ -e "$1" ]; then echo "$1 was not moved: $2 already exists or cannot be written" >&2; exit 1; fi
  shift 2
done
