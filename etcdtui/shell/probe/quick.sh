# shellcheck shell=sh
# Arguments: manifests, host certificates, backup script, backups, another directory of backups, jobs, the file of
# former members, the directory /proc, and the mounts whose free space is needed.

. ./common.sh
. ../jobs/state.sh
. ../locks/stamp.sh
. ./changes.sh
. ./chrony.sh
. ./running_jobs.sh

manifests=$1 host=$2 script=$3 backups=$4 also=$5 jobs=$6 former=$7 proc=$8
shift 8
printf 'etcdtui glance\nchanges '
changes
date '+date %s.%N%ndate %s%nzone %z'
[ $# -eq 0 ] || df -Pk "$@" 2>/dev/null | while read -r line; do printf 'df %s\n' "$line"; done
chrony 2
working
printf 'end\n'
