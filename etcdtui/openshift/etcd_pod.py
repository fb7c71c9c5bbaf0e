"""The etcd pod on a node as an access path: its etcdctl container has the client, the certificates and etcd's
data, and shares network and host name with the node."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.model.cluster.platform import HostFacts
from etcdtui.openshift.paths import Layout

NAMESPACE = "openshift-etcd"
CONTAINER = "etcdctl"
RESTORE_CONTAINER = "etcd"  # the pod of a restore has no etcdctl container; this one has the same contents
_CERTIFICATES = "/etc/kubernetes/static-pod-certs"
_ABSENT = "/nonexistent"  # exists only on the host


def pod_on(node: str) -> str:
    """Name of the etcd pod on ``node``."""
    return f"etcd-{node}"


def exec_words(pod: str) -> tuple[str, ...]:
    """Command prefix that runs a command in this pod."""
    return ("oc", "exec", "-i", "-n", NAMESPACE, pod, "-c", CONTAINER, "--")


def is_exec(words: Sequence[str]) -> bool:
    """Whether a command starts with the prefix from ``exec_words``."""
    return tuple(words[:5]) == ("oc", "exec", "-i", "-n", NAMESPACE) and tuple(words[6:9]) == (
        "-c",
        CONTAINER,
        "--",
    )


def entered(words: Sequence[str]) -> str:
    """Command that opens a shell in the container of ``exec_words``."""
    return f"oc rsh -n {NAMESPACE} -c {CONTAINER} {words[5]}"


def of_pod(facts: HostFacts) -> HostFacts:
    """Facts without those that are misleading in a pod, which has few of the host's disks and files."""
    return replace(facts, backup_directory="", searched=(), backup_disk=None, whole=False)


def inside(pod: str) -> Layout:
    """Paths inside the pod, for the scripts that read a host's state."""
    return Layout(
        etcd_scripts=f"{_CERTIFICATES}/configmaps/etcd-scripts",
        pod_certificates=_CERTIFICATES,
        host_certificates=_CERTIFICATES,
        client_tools=_ABSENT,
        backup_script=_ABSENT,
        restore_script=_ABSENT,
        backups=_ABSENT,
        other_backups="",
        jobs=_ABSENT,
        sudo=exec_words(pod),
    )
