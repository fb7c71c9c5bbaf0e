# shellcheck shell=sh
# Argument: etcd's data directory.

LC_ALL=C; export LC_ALL
printf 'etcdtui database\n'
f=$1/member/snap/db
if [ -f "$f" ]; then
  printf 'db '; stat -L -c '%s %Y' "$f" 2>/dev/null || stat -L -f '%z %m' "$f"
fi
printf 'end\n'
