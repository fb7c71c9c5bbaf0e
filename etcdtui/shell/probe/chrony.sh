# shellcheck shell=sh

# chrony: what sets the clock, each question within $1 seconds. Under PTP phc2sys does, and chronyd is
# disabled.
chrony() {
  have chronyc || return 0
  said=$(timeout -k 1 "$1" chronyc -n tracking 2>&1)
  case $said in *': Normal'*) ;; *)
    said="$said${nl}Unit: $(timeout -k 1 "$1" systemctl is-enabled chronyd.service 2>/dev/null)"
    if pgrep -x phc2sys >/dev/null 2>&1; then said="$said${nl}phc2sys: runs"; fi;;
  esac
  printf '%s\n' "$said" | while read -r line; do printf 'chrony %s\n' "$line"; done
}
