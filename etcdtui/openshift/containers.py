"""Parses a host's running containers, and finds those that do not belong to the control plane. No I/O.

A name does not identify a container: a hosted control plane also has ``etcd`` and ``kube-apiserver``.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from etcdtui.text import sanitize

ETCD_POD_FILTER = "--label io.kubernetes.pod.namespace=openshift-etcd"  # for crictl ps
_STATIC_POD_NAMESPACES = frozenset(
    f"openshift-{pod}" for pod in ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
)


@dataclass(frozen=True, slots=True)
class RunningContainer:
    name: str
    namespace: str
    pod: str


def parse_containers(lines: Iterable[str]) -> tuple[RunningContainer, ...]:
    """Parse the lines of shell/common/containers.sh, without their keyword; invalid ones are skipped."""
    rows = (line.split() for line in lines)
    return tuple(RunningContainer(*fields) for fields in rows if len(fields) == 3)


def list_foreign_pods(containers: Iterable[RunningContainer], names: Collection[str]) -> list[str]:
    """Return ``namespace/pod`` for each pod outside the control plane with a container in ``names``."""
    pods = {
        sanitize(f"{container.namespace}/{container.pod}", 320)
        for container in containers
        if container.name in names and container.namespace not in _STATIC_POD_NAMESPACES
    }
    return sorted(pods)
