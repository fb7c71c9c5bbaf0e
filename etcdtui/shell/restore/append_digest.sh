# shellcheck shell=sh
# Defines append_digest, which turns the database $1 into a snapshot.
. ../common/digest.sh

append_digest() {
  digest=$(sum <"$1")
  bash -c 'printf %b "$1"' bash "$(printf '%.64s\n' "$digest" | sed 's/../\\x&/g')" >>"$1"
}
