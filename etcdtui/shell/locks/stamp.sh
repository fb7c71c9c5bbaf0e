# shellcheck shell=sh
# stamp: prints the present time, the lock's modification time, its text and its run's progress in one line.
# Symbolic links are not followed and pipes not opened, because root may read another user's directory.

stamp() {
  if [ -L "$f" ] || [ ! -f "$f" ]; then return 0; fi
  changed=$(stat -c %Y "$f" 2>/dev/null || stat -f %m "$f" 2>/dev/null)
  printf '%s %s ' "$(date +%s)" "${changed:-0}"
  head -c 4000 "$f" 2>/dev/null | tr '\r\n' '  '
  if [ -f "$f.run" ] && [ ! -L "$f.run" ]; then
    head -c 4000 "$f.run" 2>/dev/null | { read -r progress && printf '%s' "$progress"; }
  fi
  echo
}
