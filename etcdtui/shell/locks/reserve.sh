# shellcheck shell=sh
# Arguments: DIRECTORY ID VERSION TEXT
# Replaces the reservation with TEXT, or removes it if that is empty. It must be missing, belong to run ID, or
# still have this VERSION. Prints "done" or "kept".
. ../jobs/common.sh
. ./stamp.sh

d=$1; id=$2; version=$3; text=$4
case $d in ?*/*) (umask 077; mkdir -p "${d%/*}") || failed;; esac
output=$(mkdir -m 700 "$d" 2>&1)
ours
if [ ! -d "$d" ]; then echo "$output" >&2; failed; fi
exec 8<"$d"
flock 8 || exit 1
f=$d/reservation
if regular "$f" && ! grep -qF "{\"run\": \"$id\"," "$f" && [ "$(version_of "$f")" != "$version" ]; then
  echo kept
  exit 0
fi
if [ -z "$text" ]; then
  rm -f "$f" || failed
elif ! { (umask 077; printf '%s\n' "$text" >"$f.new") && mv -f -T "$f.new" "$f"; }; then
  rm -f "$f.new"
  failed
fi
echo 'done'
