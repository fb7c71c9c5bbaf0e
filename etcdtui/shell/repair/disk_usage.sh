# shellcheck shell=sh
# Arguments: etcd's data directory, the directory to measure.
. ../common/begin.sh
. ../common/largest.sh

for old in "$1"-replaced-*; do
  [ -d "$old" ] && [ ! -L "$old" ] && timeout -k 1 5 du -sk -- "$old" 2>/dev/null | sed 's/^/old /'
done
largest 12 "$1" "$2"

. ../common/end.sh
