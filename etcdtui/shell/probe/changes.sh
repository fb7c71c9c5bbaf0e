# shellcheck shell=sh

# Digest of names, times and sizes in the directories $manifests, $backups, $also and $host (certificates),
# and of the file $former.
# The time of the last change also covers a copy that keeps its modification time, and a change of mode.
changes() {
  stat -L -c '%n %y %z %s' "$manifests"/* "$host"/*/* "$host"/*/*/*.crt "$script" "$former" \
    "$backups" "$backups"/* "$backups"/*/* ${also:+"$also" "$also"/* "$also"/*/*} 2>/dev/null | cksum
}
