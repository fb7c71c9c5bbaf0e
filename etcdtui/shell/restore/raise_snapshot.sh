# shellcheck shell=sh
# Arguments: snapshot, new snapshot, amount, directory of etcd's tools, etcd.env, etcd-common-tools.
# Writes a copy of the snapshot whose revision is higher by that amount, and marked as compacted. Exits with
# code 3 if the host's etcd cannot do that, or 4 if its tools cannot and could not be refreshed. Safe to
# repeat: only a complete copy gets its final name.

. ./append_digest.sh

umask 077
snapshot=$1 raised=$2 amount=$3 work=${2%/*}.raising-$$
PATH=$4:$PATH
# As cluster-restore.sh does, take the tools out of etcd's image: the host's are as old as its last backup. If
# that fails they may still do, but they then say nothing about etcd's version.
without_tool=3
if ! bash -e -c '. "$1"; . "$2"; dl_etcdctl' bash "$5" "$6" >&2; then
  without_tool=1
  command -v etcdctl >/dev/null && without_tool=4
fi
tool=
for name in etcdctl etcdutl; do
  "$name" snapshot restore --help 2>&1 | grep -q -e --bump-revision && tool=$name
done
[ -n "$tool" ] || exit "$without_tool"
set -e
# An earlier attempt that is still running loses its files, and so cannot finish.
rm -rf -- "${work%-*}"-*
trap 'rm -rf -- "$work"' EXIT
"$tool" snapshot restore "$snapshot" --data-dir "$work" --bump-revision "$amount" --mark-compacted >&2
database=$work/member/snap/db
append_digest "$database"
sync
mv -f -- "$database" "$raised"
