"""The startup script of OpenShift's etcd container. It requests the member list, then waits for its ports.

Its messages are the real ones. Two things are faster than on a real host. The lab's kubelet decides how long
the ports stay in use. And a member that is missing from the list keeps querying, whereas the real script
exits after ten attempts and is restarted.
"""

DISCOVERY_DONE_MESSAGE = "Waiting for ports"
# A template for str.format. The discovery is skipped when a new cluster starts, but not after a restart.
# OpenShift's pod never founds a cluster, so this one does not once ``paths.FOUNDED_MARKER`` exists.
START_SCRIPT_TEMPLATE = """\
set -eu
export ETCD_NAME="${{NODE_{shell}_ETCD_NAME}}"
[ ! -e /var/log/etcd/founded ] || ETCD_INITIAL_CLUSTER_STATE=existing
scaling="check operator logs for possible scaling problems"
list=""
members() {{ etcdctl member list --command-timeout="$patience" 2>/dev/null; }}
shown() {{
  printf '%s\\n' "$list" | awk -F', ' -v word="$1" -v url="$2" 'url == "" || $4 == url {{
    printf "      %s={{name=\\"%s\\", peerURLs=[%s}}, clientURLs=[%s]\\n", word, $3, $4, $5 }}'
}}
discover() {{
  data=no patience=3s
  if [ -d /var/lib/etcd/member/snap ]; then
    echo "dataDir is present on $ETCD_NAME"
    data=yes patience=1s
  fi
  attempt=0
  while :; do
    list=$(members) || list=""
    if [ -z "$list" ]; then
      why="context deadline exceeded"
      if [ "$data" = yes ]; then
        printf '%s' "failed to create etcd client, but the server is already initialized as member " \\
          "\\"$ETCD_NAME\\" before, starting as etcd member: $why"
        return 0
      fi
      [ "$ETCD_INITIAL_CLUSTER_STATE" != new ] || return 0
      printf '%s' "failed to create etcd client: $why"
      return 1
    fi
    echo "#### attempt $attempt"
    shown member ""
    shown target {peer}
    state=$(printf '%s\\n' "$list" | awk -F', ' -v url={peer} '$4 == url {{ print $2 }}')
    case $state,$data in
      unstarted,yes)
        archive=/var/lib/etcd/member-removed-archive-$(date +%F-%H%M%S)
        mv /var/lib/etcd/member "$archive"
        printf '%s' "member \\"{peer}\\" is unstarted but previous members dataDir exists: " \\
          "archiving to \\"$archive\\""
        return 1 ;;
      started,no)
        printf '%s' "member \\"{peer}\\" dataDir has been destroyed and must be removed from the cluster"
        return 1 ;;
      ,yes) echo "      member \\"{peer}\\" not found in member list but dataDir exists, $scaling" ;;
      ,no) echo "      member \\"{peer}\\" not found in member list, $scaling" ;;
      unstarted,no) ETCD_INITIAL_CLUSTER_STATE=existing; return 0 ;;
      *) return 0 ;;
    esac
    echo "#### sleeping..."
    attempt=$((attempt + 1))
    sleep 0.3
  done
}}
if [ "$ETCD_INITIAL_CLUSTER_STATE" != new ] || [ "${{LAB_RESTARTS:-0}}" != 0 ]; then
  discover >&2
fi
if [ -n "$list" ]; then
  ETCD_INITIAL_CLUSTER=$(printf '%s\\n' "$list" | awk -F', ' -v url={peer} -v me="$ETCD_NAME" \\
    '{{ printf "%s%s=%s", (NR > 1 ? "," : ""), ($4 == url ? me : $3), $4 }}')
  export ETCD_INITIAL_CLUSTER
fi
printf '%s' "Waiting for ports 2379, 2380 and 9978 to be released."
taken=${{LAB_PORTS_TAKEN:-0}}
while [ "$taken" -gt 0 ]; do
  printf .
  sleep 1
  taken=$((taken - 1))
done
echo
env | grep ETCD | grep -v NODE
set -x
"""
