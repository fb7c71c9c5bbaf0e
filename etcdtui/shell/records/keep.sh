# shellcheck shell=sh
# Arguments: DIRECTORY ID SIZE COUNT
# Stores SIZE bytes of standard input as the record of a finished run, and keeps the newest COUNT records.
. ../jobs/common.sh

d=$1; id=$2; size=$3; count=$4
ours
cd "$d" || exit 1
n=.finished.$$
if ! { (umask 077; head -c "$size" >"$n") && [ $(($(wc -c <"$n"))) -eq "$size" ] && mv -f "$n" "finished.$id"; }; then
  rm -f "$n"; failed
fi
# The new one stays even if the clock was set back.
ls -td finished.* | while read -r name; do
  [ "$name" != "finished.$id" ] || continue
  count=$((count - 1))
  [ "$count" -gt 0 ] || rm -f "$name"
done
