# shellcheck shell=sh
# Arguments: DIRECTORY LIMIT
# Prints the record of each finished run on one line, cut to LIMIT bytes.
. ../jobs/common.sh

d=$1; limit=$2
ours
for f in "$d"/finished.*; do
  if [ -f "$f" ]; then head -c "$limit" "$f"; echo; fi
done
