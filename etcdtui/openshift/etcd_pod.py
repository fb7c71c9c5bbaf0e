"""Access to a node through its etcd pod.

The pod's etcdctl container has the client, the certificates and etcd's data, and shares its network and host
name with the node.
"""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.model.cluster.platform import HostFacts
from etcdtui.openshift.paths import Layout

NAMESPACE = "openshift-etcd"
CONTAINER = "etcdctl"
# The restore pod has no etcdctl container, but this one has the same contents.
RESTORE_CONTAINER = "etcd"
_CERTIFICATES = "/etc/kubernetes/static-pod-certs"
_ABSENT_PATH = "/nonexistent"  # stands for paths that exist only on the host


def format_pod_name(node: str) -> str:
    """Return the name of the etcd pod on ``node``."""
    return f"etcd-{node}"


def build_exec_prefix(pod: str) -> tuple[str, ...]:
    """Return the command prefix that runs a command in this pod."""
    return ("oc", "exec", "-i", "-n", NAMESPACE, pod, "-c", CONTAINER, "--")


def has_exec_prefix(args: Sequence[str]) -> bool:
    """Return whether a command starts with the prefix from ``build_exec_prefix``."""
    before_pod, after_pod = tuple(args[:5]), tuple(args[6:9])
    return before_pod == ("oc", "exec", "-i", "-n", NAMESPACE) and after_pod == ("-c", CONTAINER, "--")


def format_rsh_command(args: Sequence[str]) -> str:
    """Return the command that opens a shell in the container that an exec prefix refers to."""
    pod = args[5]  # its position in build_exec_prefix()
    return f"oc rsh -n {NAMESPACE} -c {CONTAINER} {pod}"


def drop_host_only_facts(facts: HostFacts) -> HostFacts:
    """Remove the facts that are misleading in a pod, which sees few of the host's disks and files."""
    return replace(
        facts,
        backup_directory="",
        searched_directories=(),
        backup_disk=None,
        job_directory_fault="",
        data_is_mount_point=None,
        pods_without_resources=(),
        has_host_access=False,
    )


def build_pod_layout(pod: str) -> Layout:
    """Return the paths inside the pod, for the scripts that read a host's state."""
    return Layout(
        etcd_scripts=f"{_CERTIFICATES}/configmaps/etcd-scripts",
        pod_certificates=_CERTIFICATES,
        host_certificates=_CERTIFICATES,
        client_tools=_ABSENT_PATH,
        backup_script=_ABSENT_PATH,
        restore_script=_ABSENT_PATH,
        backups=_ABSENT_PATH,
        other_backups="",
        jobs=_ABSENT_PATH,
        sudo=build_exec_prefix(pod),
    )
