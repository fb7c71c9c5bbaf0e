# shellcheck shell=sh
# Arguments: DIRECTORY
# Could a job be started there? Writes nothing. A missing directory is judged by the one it would be made in.
. ./common.sh

d=$1; near=$1
ours
while [ ! -e "$near" ]; do near=$(dirname "$near"); done
if [ ! -d "$near" ] || [ ! -w "$near" ]; then echo unwritable; exit 0; fi
if ! free=$(df -Pk "$near" | awk 'NR == 2 { print $4 }') || [ -z "$free" ]; then exit 1; fi
# Some filesystems count no inodes.
inodes=$(df -Pi "$near" 2>/dev/null | awk 'NR == 2 && $2 > 0 { print $4 }')
if [ "$free" -lt 1024 ] || [ "${inodes:-16}" -lt 16 ]; then echo full; else echo usable; fi
