# shellcheck shell=sh
# stamp: prints the present time, the lock's modification time, its text and its run's progress in one line.
# After a tab, the same follows for a paused lock.
# Symbolic links are not followed and pipes not opened, because root may read another user's directory.

regular() { [ -f "$1" ] && [ ! -L "$1" ]; }
version_of() { cksum <"$1" | cut -d ' ' -f 1; }
# locate_shared: sets $r to the shared file of lock file $1.
locate_shared() {
  r=$f.run
  if regular "$f.repair" || regular "$f.paused"; then if grep -qF ', "paused": "' "$1"; then r=$f.repair; fi; fi
}
stamp_file() {
  changed=$(stat -c %Y "$1" 2>/dev/null || stat -f %m "$1" 2>/dev/null)
  printf '%s %s ' "$(date +%s)" "${changed:-0}"
  head -c 4000 "$1" 2>/dev/null | tr '\r\n\t' '   '
  locate_shared "$1"
  if regular "$r"; then
    head -c 4000 "$r" 2>/dev/null | { read -r progress && printf '%s' "$progress"; }
  fi
}
stamp() {
  regular "$f" || return 0
  stamp_file "$f"
  if regular "$f.paused"; then printf '\t'; stamp_file "$f.paused"; fi
  echo
}
