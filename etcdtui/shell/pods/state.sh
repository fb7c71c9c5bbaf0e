# shellcheck shell=sh
# Arguments: manifests. Prints when each was put there, the kubelet's state, and the control plane's containers.
# A copy keeps its modification time, so the time of the last change is used.
. ../common/begin.sh

for manifest; do
  [ ! -e "$manifest" ] || stat -c 'manifest %.9Z %n' -- "$manifest" || exit 1
done
printf 'kubelet %s\n' "$(timeout -k 1 5 systemctl is-active kubelet.service 2>/dev/null)"
since=$(timeout -k 1 5 systemctl show --value -p ActiveEnterTimestampMonotonic kubelet.service 2>/dev/null)
printf 'clock %s %s %s\n' "$(date +%s.%N)" "$(cut -d ' ' -f 1 /proc/uptime 2>/dev/null)" "$since"
. ../common/runtime.sh

listing=$(list_containers 10 -a -o json 2>/dev/null) || { report_runtime $?; echo end; exit 0; }
case $listing in '{'*'}') ;; *) echo no-runtime; echo end; exit 0;; esac
# The order of the keys depends on crictl's version, so a container ends where a key comes again.
printf '%s\n' "$listing" | tr '{,' '[\n*]' | awk -F '"' '
  function flush() {
    if ("id" in f && !("state" in f)) print "no-runtime"
    if (f["pod.namespace"] ~ /^openshift-(etcd|kube-)/)
      print "container", f["id"], f["state"], f["createdAt"], f["pod.namespace"], f["pod.name"],
        f["container.name"], f["pod.terminationGracePeriod"]
    split("", f)
  }
  { key = $2; sub(/^io\.kubernetes\./, "", key) }
  key ~ /^(id|state|createdAt|container\.name|pod\.(name|namespace|terminationGracePeriod))$/ {
    if (key in f) flush()
    f[key] = $4
  }
  END { flush() }' || exit 1
. ../common/end.sh
