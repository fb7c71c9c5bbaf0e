# shellcheck shell=sh
# Arguments: DIRECTORY ID OFFSET_OUT OFFSET_ERR LIMIT PREFIX
# Prints one line of numbers, followed by as many bytes of out and err as that line says.
. ./common.sh

d=$1; id=$2; oo=$3; oe=$4; limit=$5; prefix=$6
size() { if [ -f "$1" ]; then echo $(($(wc -c <"$1"))); else echo 0; fi; }
add() {
  for f do
    if [ -d "$f" ] && [ ! -L "$f" ]; then add "$f"/*; elif [ -f "$f" ]; then t=$((t + $(wc -c <"$f"))); fi
  done
}
ours
j=$d/$id
state
no=$(($(size "$j/out") - oo)); ne=$(($(size "$j/err") - oe)); more=0
if [ "$no" -lt 0 ]; then no=0; fi
if [ "$ne" -lt 0 ]; then ne=0; fi
if [ "$no" -gt "$limit" ]; then no=$limit; more=1; fi
if [ "$ne" -gt $((limit - no)) ]; then ne=$((limit - no)); more=1; fi
measured=-
if [ -n "$prefix" ]; then measured=$(exec 2>/dev/null; t=0; add "$prefix"*; echo "$t") || measured=-; fi
echo "etcdtui-job 1 $state $status $start $now $end $no $ne $more ${measured:--}"
if [ "$no" -gt 0 ]; then tail -c +$((oo + 1)) "$j/out" | head -c "$no"; fi
if [ "$ne" -gt 0 ]; then tail -c +$((oe + 1)) "$j/err" | head -c "$ne"; fi
exit 0
