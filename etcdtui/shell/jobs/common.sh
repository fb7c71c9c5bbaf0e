# shellcheck shell=sh
# ours: continues only if the directory $d is missing, or no unprivileged user can write to it. A single lstat
# returns type, mode and owner, so that nothing can change in between. In a sticky parent directory others
# cannot replace it. For a missing one $d becomes a path that cannot exist: anyone could make it the next
# moment.
# trusts: whether user $1 is this one, or may run a shell as root anyway. Such a user keeps the directory,
# because a job that runs under that ID has yet to write its exit code there.
# failed: ends the script after a failed write, with an exit code for the cause. dash calls a full disk an
# "I/O error".
. ./space.sh
. ./state.sh

directory=$1
failed() { case $(space "$directory" 2>/dev/null) in full) exit 75;; unwritable) exit 73;; *) exit 1;; esac; }
trusts() {
  me=$(id -u)
  if [ "$1" = "$me" ]; then return 0; fi
  [ "$me" = 0 ] || return 1
  [ "$1" = "${SUDO_UID-}" ] || { owner=$(id -nu "$1") && sudo -n -U "$owner" -l sh; }
} >/dev/null 2>&1
ours() {
  set -- $(LC_ALL=C ls -ldn "$d" 2>/dev/null)
  case $1 in
    '') if [ ! -e "$d" ] && [ ! -L "$d" ]; then d=/dev/null/missing; return 0; fi; why='it cannot be inspected';;
    l*) why='it is a symbolic link';;
    d????-??-*) if trusts "$3"; then return 0; fi; why="it belongs to user $3";;
    d*) why='others may write into it';;
    *) why='it is not a directory';;
  esac
  echo "$why" >&2
  exit 77; }
