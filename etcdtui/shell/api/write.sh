# shellcheck shell=sh
# Sends standard input to this host's own API server.
# Arguments: those of common.sh, "create", "replace" or "delete", and the path.
. ./common.sh

request "$1" --raw="$2" -f -
