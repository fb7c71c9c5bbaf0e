# shellcheck shell=sh
# run_crictl SECONDS ARGUMENT...
#   crictl gives up after 2 s unless it is told otherwise. Its own limit comes first, because it then says why.
# list_containers SECONDS OPTION...
#   crictl ps, which exits with 124 if the runtime is late, whichever of the two limits was reached.
# report_runtime STATUS
#   Says that this listing has failed, and whether the runtime was only late.

run_crictl() {
  crictl_seconds=$1; shift
  timeout -k 1 "$crictl_seconds" crictl "--timeout=$((crictl_seconds * 1000 - 300))ms" "$@"
}
list_containers() {
  crictl_seconds=$1; shift
  { crictl_error=$(run_crictl "$crictl_seconds" ps "$@" 2>&1 >&3 3>&-); } 3>&1 && return
  crictl_status=$?
  case $crictl_status:$crictl_error in 124:*|137:*|*DeadlineExceeded*) return 124;; esac
  printf '%s\n' "$crictl_error" >&2
  return "$crictl_status"
}
report_runtime() {
  echo no-runtime
  [ "$1" != 124 ] || echo late-runtime
}
