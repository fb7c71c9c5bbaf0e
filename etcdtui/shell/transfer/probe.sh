# shellcheck shell=sh
# Arguments: CODECS FILE. Prints the host's compressor, and the plain and compressed sizes of a sample of FILE.
# Then, for each line "UP DOWN" of input, it reads UP bytes and prints DOWN random ones. The last is a newline,
# because the reader holds back anything that may begin its end marker.
. ./common.sh

sample() {
  for i in 1 3 5 7 9 11 13 15; do dd if="$1" bs=131072 skip=$((size * i / 16 / 131072)) count=1 2>/dev/null; done
}
choose_codec "$1"
if [ -f "$2" ] && size=$(wc -c <"$2") && [ "$size" -ge 1048576 ]; then
  echo "$codec $(sample "$2" | wc -c) $(sample "$2" | run_codec -1 | wc -c)"
else
  echo "$codec 0 0"
fi
while read -r up down; do
  [ "$up" = 0 ] || head -c "$up" >/dev/null
  head -c $((down - 1)) /dev/urandom || exit
  echo
done
