# shellcheck shell=sh
# Arguments: the file in the restored member directory, then the IDs to add to it. etcd ignores that file.
file=$1; shift
umask 077
printf '%s\n' "$@" >>"$file"
