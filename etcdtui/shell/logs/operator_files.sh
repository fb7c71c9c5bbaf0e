# shellcheck shell=sh
# Arguments: directory of the pods' logs. Prints the etcd operator's last two log files on this host, newest first.

# shellcheck disable=SC2012 # The kubelet chooses these names, and only ls sorts by time.
ls -t "$1"/openshift-etcd-operator_etcd-operator-*/etcd-operator/*.log 2>/dev/null | head -n 2
