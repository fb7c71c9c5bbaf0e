# shellcheck shell=sh

# Running jobs, the lock and the reservation in the directory $jobs, and the boot ID below $proc.
working() {
  for job in "$jobs"/*; do
    case $job in *"$nl"*) continue;; esac
    [ -d "$job" ] && [ ! -L "$job" ] && [ -f "$job/start" ] && [ ! -p "$job/pid" ] || continue
    [ -e "$job/rc" ] && continue
    j=$job
    state
    if [ "$state" = running ]; then printf 'job %s %s\n' "$start" "${job##*/}"; fi
  done
  f=$jobs/lock
  if [ -f "$f" ]; then stamp | sed 's/^/lock /'; fi
  f=$jobs/reservation
  if regular "$f"; then
    # The version comes first, so that it is never newer than what is judged with it.
    version=$(version_of "$f")
    printf 'reservation %s %s %s ' "$(date +%s)" "$(stat -c %Y "$f")" "$version"
    head -c 2000 "$f" | tr '\r\n' '  '
    echo
  fi
  if read -r boot_id 2>/dev/null <"$proc/sys/kernel/random/boot_id"; then printf 'boot %s\n' "$boot_id"; fi
}
