# shellcheck shell=sh
# Defines append_digest, which turns the database $1 into a snapshot, and print_digest, which prints the output
# of sum as bytes.
. ../common/digest.sh

print_digest() {
  bash -c 'printf %b "$1"' bash "$(printf '%.64s\n' "$1" | sed 's/../\\x&/g')"
}

append_digest() {
  digest=$(sum <"$1")
  print_digest "$digest" >>"$1"
}
