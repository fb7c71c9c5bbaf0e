# shellcheck shell=sh
. ../common/begin.sh
hostname 2>/dev/null || uname -n
. ../common/end.sh
