# shellcheck shell=sh
# is: whether the lock file $2 belongs to run $1; an empty run stands for an unreadable lock.
# answer: prints the result and the present lock, and ends the script.
. ../jobs/common.sh
. ./stamp.sh

is() {
  case $(head -c 400 "$2" 2>/dev/null) in
    "{\"run\": \"$1\","*) [ -n "$1" ];;
    '{"run": "'*) false;;
    *) [ -z "$1" ];;
  esac
}
there() { [ -e "$f" ] || [ -L "$f" ]; }
answer() { printf 'etcdtui-lock 1 %s ' "$1"; stamp; exit 0; }
# fence: ends the script if run $id was taken over, with the lock of its successor as the answer.
fence() { if [ -f "$f.lost.$id" ]; then f=$f.lost.$id; answer lost; fi; }
# receive: writes the $size bytes of standard input into the file $s, unless that has been tried already.
s=
receive() {
  [ "${size:-0}" -gt 0 ] && [ -z "$s" ] || return 0
  s=$f.run.$$
  if ! (umask 077; head -c "$size" >"$s"); then rm -f "$s"; return 0; fi
  # Short input means a lost connection, so that the run does not count this host as confirmed.
  [ $(($(wc -c <"$s"))) -eq "$size" ] || { rm -f "$s"; exit 1; }
}
# share: stores that input beside the lock. After a failure, no file is safer than an outdated one.
share() {
  receive
  if is "$id" "$f"; then locate_shared "$f"; elif paused "$id"; then r=$f.run; else rm -f "$s"; return 0; fi
  if [ -f "$s" ]; then mv -f "$s" "$r"; elif [ -n "$s" ]; then rm -f "$r"; fi
}
# paused: whether a repair has borrowed the lock of run $1.
paused() { regular "$f" && regular "$f.paused" && is "$1" "$f.paused" && grep -qF "\"paused\": \"$1\"" "$f"; }
# keep: if run $id has the lock or has lent it, refreshes it and ends the script.
keep() {
  if is "$id" "$f" && touch -c "$f" 2>/dev/null; then share; answer mine; fi
  if paused "$id" && touch -c "$f.paused"; then share; answer held; fi
}
# remove: removes the lock of run $1; fails if it belongs to another one meanwhile.
remove() {
  g=$f.gone.$$
  mv -f "$f" "$g" 2>/dev/null || return 1
  if is "$1" "$g"; then rm -f "$g"; return 0; fi
  ln "$g" "$f" 2>/dev/null
  rm -f "$g"
  return 1
}
full() { [ "$(space "$d" 2>/dev/null)" = full ]; }
# compose: prints a lock of run $id, with the padding $1.
compose() { printf '{"run": "%s", "since": %s, %s%s\n' "$id" "$(date +%s)" "$1" "$rest"; }
# new: writes a lock of run $id into the file $n.
new() {
  n=$f.$id.$$
  (umask 077; compose '' >"$n") || { rm -f "$n"; return 1; }
}
take() {
  if ! new; then
    # A lock that exists still counts on a full disk.
    if full && there; then keep; answer held; fi
    failed
  fi
  # Repeated in case a lock is just being removed.
  for try in 1 2 3; do
    if why=$(ln "$n" "$f" 2>&1); then rm -f "$n"; share; answer taken; fi
    if there; then break; fi
  done
  rm -f "$n"
  keep
  if there; then answer held; fi
  echo "${why:-it cannot be linked}" >&2
  exit 1
}
