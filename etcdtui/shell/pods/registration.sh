# shellcheck shell=sh
# Prints whether the kubelet has reached the API since its start, if its journal shows that. It repeats the
# attempt to register its Node until then. It also sees no pod of the API until its watch has begun.
. ../common/begin.sh

lines=$(timeout -k 1 5 journalctl -q --no-pager -n 2000 -u kubelet.service 2>/dev/null) || exit 1
[ -n "$lines" ] || exit 1
printf '%s\n' "$lines" | awk '
  /(Attempting|Unable) to register node/ { state = "unregistered" }
  /Successfully registered node/ { state = "registered" }
  /Waiting for node sync before watching apiserver pods/ { awaits_watch = 1 }
  /"Watching apiserver"/ { awaits_watch = 0 }
  END { if (awaits_watch && state != "unregistered") print "not-watching"; else if (state != "") print state }'
. ../common/end.sh
