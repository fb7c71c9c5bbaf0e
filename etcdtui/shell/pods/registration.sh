# shellcheck shell=sh
# Prints the kubelet's last message about registering its Node, which it repeats until it has reached the API.
. ../common/begin.sh

lines=$(timeout -k 1 5 journalctl -q --no-pager -n 2000 -u kubelet.service 2>/dev/null) || exit 1
[ -n "$lines" ] || exit 1
printf '%s\n' "$lines" | awk '
  /(Attempting|Unable) to register node/ { state = "unregistered" }
  /Successfully registered node/ { state = "registered" }
  END { if (state != "") print state }'
. ../common/end.sh
