"""The control plane's static pods on one host, as its container runtime lists them. No I/O."""

import math
import posixpath
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

KUBELET_UNIT: Final = "kubelet.service"
API_SERVER: Final = "kube-apiserver"  # the pod, and its main container
DEFAULT_GRACE_SECONDS: Final = 30  # Kubernetes' default
MAX_GRACE_SECONDS: Final = 300  # the API server has up to 194


@dataclass(frozen=True, slots=True)
class StaticContainer:
    id: str
    state: str
    created_at: float
    namespace: str
    pod: str
    name: str
    grace_seconds: int

    @property
    def is_running(self) -> bool:
        return self.state == "CONTAINER_RUNNING"


@dataclass(frozen=True, slots=True)
class HostPods:
    """Pods are named as in their manifests, such as "etcd". Times are epoch seconds on the host's clock."""

    manifest_times: Mapping[str, float]
    containers: tuple[StaticContainer, ...]
    kubelet: str  # systemd's word for its state, or "" if unknown
    kubelet_started_at: float  # 0 if unknown
    now: float

    @property
    def is_kubelet_stopped(self) -> bool:
        return self.kubelet in ("inactive", "failed")

    def list_containers(self, pod: str) -> list[StaticContainer]:
        """Leave out the guards, installers and debug copies that share the pod's namespace."""
        candidates = [
            container
            for container in self.containers
            if container.namespace == f"openshift-{pod}"
            and container.pod.removeprefix("openshift-").startswith(f"{pod}-")
            and not re.search(r"-debug(-[a-z0-9]{5})?$", container.pod)
        ]
        names = {container.pod for container in candidates if container.name.startswith(pod)}
        return [container for container in candidates if container.pod in names]

    def list_outdated_containers(self, pods: Iterable[str]) -> list[StaticContainer]:
        """List the running containers whose manifest has been removed or replaced."""
        return [
            container
            for pod in pods
            for container in self.list_containers(pod)
            if container.is_running and container.created_at < self.manifest_times.get(pod, math.inf)
        ]

    def is_starting_removed_pod(self, pods: Iterable[str]) -> bool:
        removed = (pod for pod in pods if pod not in self.manifest_times)
        return any(c.state == "CONTAINER_CREATED" for pod in removed for c in self.list_containers(pod))

    def list_unstarted_pods(self, pods: Iterable[str]) -> list[str]:
        """List the pods with a manifest, for which the kubelet has not even started an init container."""
        return [
            pod
            for pod in pods
            if pod in self.manifest_times
            and not any(
                c.is_running or c.created_at >= self.manifest_times[pod] for c in self.list_containers(pod)
            )
        ]

    def find_running(self, pod: str) -> StaticContainer | None:
        """Return the pod's main container, if that is running."""
        return next((c for c in self.list_containers(pod) if c.name == pod and c.is_running), None)

    def is_awaiting_container(self, pod: str) -> bool:
        """Return whether the pod has its manifest, but the kubelet has yet to start its main container."""
        return pod in self.manifest_times and not (self.find_running(pod) or self.has_exited(pod))

    def has_exited(self, pod: str) -> bool:
        """Return whether the main container has run and exited since the pod got its manifest."""
        since = self.manifest_times.get(pod, math.inf)
        return any(
            c.name == pod and c.state == "CONTAINER_EXITED" and c.created_at >= since
            for c in self.list_containers(pod)
        )

    def list_latest_runs(self, pod: str) -> list[StaticContainer]:
        """List the last two runs of the main container under the present manifest, newest first.

        Until it has run, they are those of the latest init container.
        """
        since = self.manifest_times.get(pod, math.inf)
        current = [c for c in self.list_containers(pod) if c.created_at >= since]
        current.sort(key=lambda container: container.created_at, reverse=True)
        if not current:
            return []
        name = pod if any(c.name == pod for c in current) else current[0].name
        return [c for c in current if c.name == name][:2]

    def has_new_kubelet(self, pods: Iterable[str], max_age_seconds: float) -> bool:
        """Return whether the kubelet has only just started, and found these manifests when it did."""
        is_recent = self.kubelet == "active" and self.now - self.kubelet_started_at < max_age_seconds
        return is_recent and all(self.manifest_times.get(pod, 0.0) <= self.kubelet_started_at for pod in pods)


def build_state_command(layout: Layout, pods: Iterable[str]) -> tuple[str, ...]:
    manifests = (f"{layout.resolve(layout.manifests)}/{pod}-pod.yaml" for pod in pods)
    return (*layout.sudo, "sh", "-c", load_script("pods/state"), "etcdtui-pod-state", *manifests)


def build_container_command(layout: Layout, container_id: str, pod: str) -> tuple[str, ...]:
    return (*layout.sudo, "sh", "-c", load_script("pods/container"), "etcdtui-container", container_id, pod)


def build_registration_command(layout: Layout) -> tuple[str, ...]:
    return (*layout.sudo, "sh", "-c", load_script("pods/registration"), "etcdtui-kubelet-registration")


def build_stop_command(layout: Layout, containers: Iterable[StaticContainer]) -> tuple[str, ...]:
    arguments = (word for container in containers for word in (str(container.grace_seconds), container.id))
    return (*layout.sudo, "sh", "-c", load_script("pods/stop"), "etcdtui-stop-containers", *arguments)


def build_start_kubelet_command(layout: Layout, *, running: bool) -> tuple[str, ...]:
    """Return the command that starts the kubelet.

    A kubelet that is running but starts nothing is restarted, which does not affect containers.
    """
    return (*layout.sudo, "systemctl", "restart" if running else "start", KUBELET_UNIT)


def parse_host_pods(sections: Mapping[str, Sequence[str]]) -> HostPods | None:
    """Return None unless the runtime has listed its containers, and every line can be read."""
    if "no-runtime" in sections:
        return None
    try:
        now, *uptimes = sections["clock"][0].split()
        manifests = (line.split(" ", 1) for line in sections.get("manifest", ()))
        return HostPods(
            {posixpath.basename(path).removesuffix("-pod.yaml"): float(time) for time, path in manifests},
            tuple(map(_parse_container, sections.get("container", ()))),
            sections["kubelet"][0].strip(),
            _compute_kubelet_start(float(now), uptimes),
            float(now),
        )
    except LookupError, ValueError:
        return None


def _compute_kubelet_start(now: float, uptimes: Sequence[str]) -> float:
    """``uptimes`` has the uptime in seconds, and what it was at the kubelet's start in microseconds."""
    if len(uptimes) != 2 or not uptimes[1].isdecimal():
        return 0.0
    return now - float(uptimes[0]) + int(uptimes[1]) / 1e6


def _parse_container(line: str) -> StaticContainer:
    container_id, state, nanoseconds, namespace, pod, name, *grace = line.split()
    if not container_id.isalnum():
        raise ValueError(container_id)
    seconds = min(max(int(grace[0]), 1), MAX_GRACE_SECONDS) if grace else DEFAULT_GRACE_SECONDS
    return StaticContainer(container_id, state, int(nanoseconds) / 1e9, namespace, pod, name, seconds)
