# shellcheck shell=sh

# Running jobs and the lock in the directory $jobs.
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
}
