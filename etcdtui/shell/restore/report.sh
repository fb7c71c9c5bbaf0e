# shellcheck shell=sh
# Arguments: restore script, common tools, data, backup directory, host certificates, node, its address, the
# configuration of corosync, the job directory.

. ../probe/common.sh
. ../common/openssl.sh
. ../jobs/space.sh

script=$1 tools=$2 data=$3 folder=$4 host=$5 node=$6 address=$7
printf 'etcdtui restore\n'
name | head -n 1 | told hostname
for one in script tools; do
  case $one in script) file=$script;; *) file=$tools;; esac
  [ -f "$file" ] && { printf 'has %s\n' "$one"; head -c 60000 "$file" | told "$one"; printf '\n'; }
done
for beside in disable-etcd.sh quorum-restore.sh; do
  grep -q 'Created by cluster-etcd-operator' "${script%/*}/$beside" 2>/dev/null &&
    printf 'beside %s\n' "$beside"
done
[ -f "$8" ] && printf 'beside %s\n' "${8##*/}"
pod=quorum-restore-pod.yaml
[ -f "$host/configmaps/restore-etcd-pod/$pod" ] && printf 'beside %s\n' "$pod"
disk() { df -Pk "$(near "$2")" 2>/dev/null | tail -n 1 | awk -v w="$1" '{ print "disk " w, $4, $1 }'; }
disk data "$data"
disk parent "${data%/*}"
disk folder "$folder"
printf 'job-directory %s %s\n' "$(space "$9" 2>/dev/null)" "$9"
held() { [ -e "$2" ] && printf '%s %s\n' "$1" "$(du -sk -- "$2" 2>/dev/null | cut -f 1)"; }
held size "$data/member"
for one in "$data"/* "$data"/.[!.]*; do
  case ${one##*/} in member) ;; *) held beside-size "$one";; esac
done
kept=$(sed -nE 's/^(export )?ETCD_DATA_DIR_BACKUP="?(\/[^"$]*)"?$/\2/p' "$tools" 2>/dev/null)
if [ -n "$kept" ]; then
  disk kept "$kept"
  held kept-size "$kept/member"
fi
# The pod of a restore raises the revision by what it finds here.
for one in "$data" "$kept"; do
  [ -f "$one/revision.json" ] || continue
  printf 'raft-index %s\n' "$(sed -n 's/.*"maxRaftIndex": *\([0-9]*\).*/\1/p' "$one/revision.json")"
  break
done
[ ! -d "$data/member/snap" ] || [ -n "$(find "$data/member/snap" -name '*.snap')" ] || printf 'no-raft-snapshot\n'
ls -A "$data" 2>/dev/null | told entry
for kind in peer serving; do
  for file in "$host"/secrets/etcd-all-*/"etcd-$kind-$node.crt"; do
    [ -f "$file" ] || continue
    have openssl || { printf 'certificate %s unchecked\n' "$kind"; continue; }
    state=valid
    if [ -n "$address" ]; then
      openssl x509 -noout -checkip "$address" -in "$file" 2>/dev/null | grep -q 'does match' || state=other
    fi
    printf 'certificate %s %s\n' "$kind" "$state"
  done
done
have crictl && printf 'crictl\n'
. ../common/containers.sh
printf 'end\n'
