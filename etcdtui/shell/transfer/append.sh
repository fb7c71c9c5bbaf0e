# shellcheck shell=sh
# Arguments: FILE OFFSET BYTES CODECS. Writes input to FILE.part from OFFSET on. The position is fixed, so that late
# data from a lost connection only repeats what the next attempt writes.
# Without CODECS, the input is BYTES plain bytes. Otherwise, this prints the chosen compressor and reads frames, each
# after a line with its length, until that is 0. It confirms each frame with an empty line.
. ./common.sh

umask 077
exec 3<>"$1.part"
dd bs=1 seek="$2" count=0 conv=notrunc </dev/null >&3 2>/dev/null || exit
[ -n "$4" ] || exec head -c "$3" >&3
choose_codec "$4"
echo "$codec"
while read -r length && [ "$length" != 0 ]; do
  dd bs="$length" count=1 iflag=fullblock 2>/dev/null | run_codec -d >&3 || exit
  echo
done
