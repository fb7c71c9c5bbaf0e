# shellcheck shell=sh
# Mount ID of a directory. Device numbers do not distinguish bind mounts, and a rename between these fails as
# well. Empty on systems without /proc, where a lab may run.

mount_of() { sed -n 's/^mnt_id:[[:space:]]*//p' /proc/self/fdinfo/0 2>/dev/null <"$1"; }
