# shellcheck shell=sh

LC_ALL=C; export LC_ALL
nl='
'
told() { sed "s/^/$1 /"; }
have() { command -v "$1" >/dev/null 2>&1; }
name() { hostname 2>/dev/null || uname -n; }
# near: the directory $1, or the nearest one above it that exists.
near() {
  at=$1
  while [ ! -d "$at" ]; do
    case $at in ?*/*) at=${at%/*};; *) at=/; break;; esac
  done
  printf '%s' "$at"
}
