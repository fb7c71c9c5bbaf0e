# shellcheck shell=sh

# Digest of names, times and sizes in the directories $manifests, $backups, $also and $host (certificates).
changes() {
  stat -L -c '%n %y %s' "$manifests"/* "$host"/*/* "$script" "$backups" "$backups"/* "$backups"/*/* \
    ${also:+"$also" "$also"/* "$also"/*/*} 2>/dev/null | cksum
}
