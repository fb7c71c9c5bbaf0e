"""Running containers of a host, and which of them belong to other pods than the control plane's. Pure.

A name does not identify a container: a hosted control plane has ``etcd`` and ``kube-apiserver`` as well.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from etcdtui.text import clean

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
    return tuple(RunningContainer(*words) for words in rows if len(words) == 3)


def list_foreign_pods(containers: Iterable[RunningContainer], names: Collection[str]) -> list[str]:
    """``namespace/pod`` of each pod outside the control plane that has a container with one of ``names``."""
    pods = {
        clean(f"{container.namespace}/{container.pod}", 320)
        for container in containers
        if container.name in names and container.namespace not in _STATIC_POD_NAMESPACES
    }
    return sorted(pods)
