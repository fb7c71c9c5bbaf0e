# shellcheck shell=sh
# Arguments: database or snapshot, its length without a digest, seconds for etcd's check, directory of etcd's
# tools, etcd.env, etcd-common-tools. Prints the digest of the database, that of the snapshot with this digest,
# and the exit code and output of etcd's check, which never ends on some damaged files.

. ./append_digest.sh

file=$1 length=$2
PATH=$4:$PATH
export ETCDCTL_API=3
try_tool() { tool=$1; timeout 15 "$tool" version 2>&1; }
# As cluster-restore.sh does, take the tools out of etcd's image. That needs no running container.
# shellcheck disable=SC2016 # bash expands them
try_tool etcdutl >/dev/null || download=$(timeout 120 bash -e -c '. "$1"; . "$2"; dl_etcdctl' bash "$5" "$6" 2>&1)
exec 3>&1
read_database() { head -c "$length" -- "$file" || echo unreadable >&3; }
database=$(read_database | sum)
output=$(
  exec 2>&1
  if try_tool etcdutl >/dev/null || try_tool etcdctl >/dev/null; then
    timeout "$3" "$tool" snapshot status "$file" -w json
  else
    printf '%s\n' "${download-}" | sed -n "s/^Error: /etcd's image is not available: /p" | head -n 1
    echo "the tool does not start: $(try_tool "$(command -v etcdutl || echo etcdctl)" | head -n 1)"
    exit 127
  fi
)
status=$?
snapshot=$({ read_database; print_digest "$database"; } | sum)
printf 'checked %.64s %.64s %s\n%.8000s\n' "$database" "$snapshot" "$status" "$output"
