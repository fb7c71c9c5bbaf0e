# shellcheck shell=sh
# Reads from this host's own API server, four paths at a time, and prints the answers in order, gzipped.
# Arguments: those of common.sh, the path below which secrets lose their data, and the paths to read.
. ./common.sh
. ./curl.sh

secrets=$1
shift
# Passes on the answers before its own, so a pipeline of these runs side by side and prints in order.
fetch() {
  [ -n "$1" ] || { cat; return; }
  answer=$(get "$1" </dev/null)
  cat
  case $1 in
    "$secrets"/*) printf '%s\n' "$answer" | sed 's/"data": *{[^}]*}/"data":{}/g';;
    *) printf '%s\n' "$answer";;
  esac
}
while [ $# -gt 0 ]; do
  fetch "$1" </dev/null | fetch "${2-}" | fetch "${3-}" | fetch "${4-}"
  shift $(($# < 4 ? $# : 4))
done | if command -v gzip >/dev/null 2>&1; then gzip -4; else cat; fi
