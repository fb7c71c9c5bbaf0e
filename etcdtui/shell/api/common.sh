# shellcheck shell=sh
# Takes the first arguments: the directory of the node's kubeconfigs, a marker, and seconds to wait.

kubeconfig=$1/localhost-recovery.kubeconfig marker=$2 seconds=$3
[ -f "$kubeconfig" ] || kubeconfig=$1/localhost.kubeconfig
shift 3
command -v oc >/dev/null 2>&1 || { echo 'oc is not installed' >&2; exit 127; }
[ -f "$kubeconfig" ] || { echo "$kubeconfig is missing" >&2; exit 127; }
# Errors may quote the object, so they go to standard output too, which the command log does not keep.
print_result() { printf '\n%s %s\n%s\n%s end\n' "$marker" "$status" "$errors" "$marker"; }
request() {
  { errors=$(oc --kubeconfig="$kubeconfig" --request-timeout="${seconds}s" "$@" 2>&1 >&3); status=$?; } 3>&1
  print_result
}
