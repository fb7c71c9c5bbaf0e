# shellcheck shell=sh
# Argument: a database or another file. Prints its size and mtime, if it exists.

LC_ALL=C; export LC_ALL
printf 'etcdtui database\n'
if [ -f "$1" ]; then
  printf 'db '; stat -L -c '%s %Y' "$1" 2>/dev/null || stat -L -f '%z %m' "$1"
fi
printf 'end\n'
