"""The output of cluster-restore.sh at three stages of a run."""

OUTPUT_WHILE_STOPPING = """\
{"hash":3582676845,"revision":38858,"totalKey":11627,"totalSize":89231360}
...stopping kube-apiserver-pod.yaml
...stopping kube-controller-manager-pod.yaml
...stopping kube-scheduler-pod.yaml
Waiting for container kube-controller-manager to stop
.complete
Waiting for container kube-apiserver to stop
.............................."""
OUTPUT_AFTER_MOVE = (
    OUTPUT_WHILE_STOPPING
    + """complete
Waiting for container kube-scheduler to stop
complete
...stopping etcd-pod.yaml
Waiting for container etcd to stop
......complete
Moving etcd data-dir /var/lib/etcd/member to /var/lib/etcd-backup
"""
)
OUTPUT_AFTER_START = (
    OUTPUT_AFTER_MOVE + "starting restore-etcd static pod\nstarting kube-apiserver-pod.yaml\n"
)
