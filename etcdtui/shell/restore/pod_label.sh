# shellcheck shell=sh
# Argument: the manifest of a pod. Prints its label "revision", which may be empty, or "missing".
. ../common/begin.sh
. ../common/pod_label.sh

if [ -e "$1" ]; then printf 'label %s\n' "$(print_label "$1")"; else echo missing; fi
. ../common/end.sh
