# shellcheck shell=sh
# Arguments: DIRECTORY ID HELD COMMAND...
# Runs the command, unless run ID was taken over. With HELD, that run must also have this host's lock.
# It writes nothing, so that it works on a full disk.
refuse() { echo 'etcdtui: the run has lost its lock' >&2; exit 79; }
[ ! -f "$1/lock.lost.$2" ] || refuse
if [ -n "$3" ]; then
  [ -f "$1/lock" ] || refuse
  read -r etcdtui_lock <"$1/lock"
  case $etcdtui_lock in "{\"run\": \"$2\","*) ;; *) refuse;; esac
fi
shift 3
exec "$@"
