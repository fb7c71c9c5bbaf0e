# shellcheck shell=sh
# Reads a path from this host's own API server. Arguments: the host's kubeconfig, the path, seconds to wait.

command -v oc >/dev/null 2>&1 || { echo 'oc is not installed' >&2; exit 127; }
[ -f "$1" ] || { echo 'localhost.kubeconfig is missing' >&2; exit 127; }
exec oc --kubeconfig="$1" --request-timeout="$3s" get --raw="$2"
