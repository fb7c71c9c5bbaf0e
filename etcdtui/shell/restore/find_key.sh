# shellcheck shell=sh
# Arguments: DATABASE KEY. Prints the last places where the key occurs: its offset, and the 48 bytes from its
# end in hexadecimal. etcd has no index of keys on disk, so the whole file is searched.

LC_ALL=C; export LC_ALL
# -z ends grep's lines at zero bytes, which keeps them short.
offsets=$({ grep -abozF -e "$2" -- "$1"; [ $? -le 1 ] || echo failed; } | tr '\0' '\n' | tail -n 64 | cut -d : -f 1)
case $offsets in *failed*) exit 1;; esac
printf 'state\n'
for offset in $offsets; do
  printf '%s %s\n' "$offset" "$(od -An -v -tx1 -j $((offset + ${#2})) -N 48 -- "$1" | tr -d ' \n')"
done
printf 'end\n'
