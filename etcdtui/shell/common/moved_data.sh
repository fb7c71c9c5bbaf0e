# shellcheck shell=sh

# documented_data ROOT: prints the databases where OpenShift's manual procedures put them. Anybody can write to
# /tmp, so a directory counts only if it belongs to this user, who is root.
documented_data() {
  for place in "$1/tmp/etcd" "$1/home/core/assets/old-member-data"; do
    [ -f "$place/member/snap/db" ] || continue
    case $place in */tmp/etcd) owned=$place;; *) owned=$place/member;; esac
    [ -z "$(find "$owned" -prune -type d -user "$(id -u)")" ] || printf '%s\n' "$place/member/snap/db"
  done
}
