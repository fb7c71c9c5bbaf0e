# shellcheck shell=sh
# Arguments: DIRECTORY ID BY COMMAND...
# rc.new and pid.new are created first, so that they can be written even to a full disk. The traps let the
# wrapper survive the signal that cancel sends to the group; the command gets the default actions.
. ./common.sh

d=$1; id=$2; by=$3; shift 3
way=
for w in setsid perl python3; do if command -v $w >/dev/null 2>&1; then way=$w; break; fi; done
# Without its own session a job could not be identified, nor cancelled with all its processes.
if [ -z "$way" ]; then echo 'cannot detach a job without setsid, perl or python3' >&2; exit 1; fi
case $d in ?*/*) (umask 077; mkdir -p "${d%/*}") || failed;; esac
said=$(mkdir -m 700 "$d" 2>&1)
ours
if [ ! -d "$d" ]; then echo "$said" >&2; failed; fi
# Two backups that start in the same second write to one file, and both fail.
exec 8<"$d"
if command -v flock >/dev/null 2>&1; then flock 8; fi
[ -d "$d/$id" ] || for j in "$d"/*; do
  [ -f "$j/argv" ] && [ ! -e "$j/rc" ] && printf '%s\0' "$@" | cmp -s - "$j/argv" || continue
  state
  if [ "$state" = running ]; then echo "the same command is already running as ${j##*/}; wait for it to finish" >&2; exit 1; fi
done
j=$d/$id
if ! mkdir -m 700 "$j" 2>/dev/null; then
  if [ -d "$j" ]; then echo already; exit 0; fi
  mkdir -m 700 "$j" || failed
fi
printf '%s\n' "$(date +%s)" >"$j/start" && printf '%s\0' "$@" >"$j/argv" && printf '%s\n' "$by" >"$j/by" &&
printf '%20s\n' '' >"$j/rc.new" && echo >"$j/pid.new" && true >"$j/out" && true >"$j/err" ||
  { rm -rf "$j"; failed; }
run='j=$1; shift; trap : HUP INT TERM
"$@" </dev/null >"$j/out" 2>"$j/err"; s=$?
printf "%s %s\n" "$s" "$(date +%s)" 1<>"$j/rc.new"; mv -f "$j/rc.new" "$j/rc"'
case $way in
setsid) set -- setsid sh -c "$run" sh "$j" "$@";;
perl) set -- perl -MPOSIX -e 'POSIX::setsid(); exec @ARGV' sh -c "$run" sh "$j" "$@";;
python3)
  set -- python3 -c 'import os,sys; os.setsid(); os.execvp("sh", sys.argv[1:])' sh -c "$run" sh "$j" "$@";;
esac
"$@" </dev/null >/dev/null 2>&1 8<&- &
p=$!
printf '%s %s\n' "$p" "$(token "$p")" 1<>"$j/pid.new"; mv "$j/pid.new" "$j/pid"
echo started
