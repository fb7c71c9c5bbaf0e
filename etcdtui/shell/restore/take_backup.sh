# shellcheck shell=sh
# Arguments: cluster-backup.sh, directory. Since 4.6 it refuses while the API does not report the state of
# operators.

umask 077
if grep -v '^[[:space:]]*#' "$1" | grep -q -e --force; then exec "$1" --force "$2"; fi
exec "$1" "$2"
