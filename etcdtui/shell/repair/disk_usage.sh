# shellcheck shell=sh
# Arguments: etcd's data directory, the directory to measure. If du exceeds its timeout, its partial results
# are printed.
. ../common/begin.sh

for old in "$1"-replaced-*; do
  [ -d "$old" ] && [ ! -L "$old" ] && timeout -k 1 5 du -sk -- "$old" 2>/dev/null | sed 's/^/old /'
done
timeout -k 1 12 du -xk --max-depth=4 -- "$2" 2>/dev/null | sort -rn | head -n 40 | sed 's/^/folder /'

. ../common/end.sh
