# shellcheck shell=sh
# Arguments: SNAPSHOT TAR. etcdctl appends the SHA-256 of the database to it.
. ../common/digest.sh

n=$(($(wc -c <"$1") - 32))
made=$(head -c "$n" "$1" | sum | cut -c 1-64)
kept=$(tail -c 32 "$1" | od -An -v -tx1 | tr -d ' \n')
echo "sum $made $kept"
if names=$(tar -tzf "$2" 2>&1); then echo "tar $(printf '%s\n' "$names" | grep -c .)"
else echo "broken $(printf '%s\n' "$names" | grep -E '^(tar|gzip)[: ]' | head -n 1)"; fi
