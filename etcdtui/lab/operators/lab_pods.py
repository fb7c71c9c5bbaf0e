"""The static pods on the lab's hosts, as their simulated operators see and install them."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdtui.lab import host_files
from etcdtui.lab.hosts import etcd_start
from etcdtui.lab.hosts.fleet import Fleet, LabHost, PowerState
from etcdtui.lab.hosts.kubelet import ContainerState
from etcdtui.lab.members import ReadinessProbe
from etcdtui.lab.operators.environment import NodeState
from etcdtui.lab.operators.secrets import CertificateSecrets
from etcdtui.lab.paths import LabLayout, LabNode


class CompanionPods:
    """A static pod that has no process and is ready as soon as it exists.

    ``pod`` is the name of its manifest without ``.yaml``.
    """

    def __init__(
        self,
        fleet: Fleet,
        get_layout: Callable[[], LabLayout],
        access: host_files.LabApiCredentials,
        pod: str,
    ) -> None:
        self._fleet = fleet
        self._get_layout = get_layout
        self._access = access
        self._pod = pod

    def read_nodes(self) -> tuple[NodeState, ...]:
        hosts = (self._fleet.get_host(node.name) for node in self._get_layout().nodes)
        app = self._pod.removesuffix("-pod")
        return tuple(
            NodeState(host.node, pod_revision=_read_revision(host, app), pod_ready=_can_start_pods(host))
            for host in hosts
        )

    def start_installer(self, node: LabNode) -> bool:
        return _can_start_pods(self._fleet.get_host(node.name))

    def finish_installer(self, node: LabNode, revision: int, all_nodes: Sequence[LabNode]) -> None:
        _require_power(self._fleet.get_host(node.name))
        host_files.install_companion_pod(self._get_layout(), node, self._access, self._pod, revision)


class EtcdPods:
    """etcd's pods. ``not_ready_seconds`` is how long a node can be unreachable before it is not Ready."""

    def __init__(
        self,
        fleet: Fleet,
        get_layout: Callable[[], LabLayout],
        certificate_secrets: CertificateSecrets,
        readiness: ReadinessProbe,
        not_ready_seconds: float,
    ) -> None:
        self._fleet = fleet
        self._get_layout = get_layout
        self._certificate_secrets = certificate_secrets
        self._readiness = readiness
        self._not_ready_seconds = not_ready_seconds

    def read_nodes(self) -> tuple[NodeState, ...]:
        return tuple(self._read_node(self._fleet.get_host(node.name)) for node in self._get_layout().nodes)

    def probe_containers(self) -> None:
        """Probe the containers as their kubelets do, even while no operator is checking them."""
        for host in self._fleet.hosts:
            self._is_ready(host)  # called so that the probe notes when each container first appears

    def _is_ready(self, host: LabHost) -> bool:
        etcd = _find_running_etcd(host)
        return etcd is not None and self._readiness.is_ready(host.node.name, etcd.id)

    def start_installer(self, node: LabNode) -> bool:
        host = self._fleet.get_host(node.name)
        if not _can_start_pods(host):
            return False
        host.kubelet.start_installer()
        return True

    def finish_installer(self, node: LabNode, revision: int, all_nodes: Sequence[LabNode]) -> None:
        host = self._fleet.get_host(node.name)
        try:
            _require_power(host)
            layout = replace(self._get_layout(), nodes=tuple(all_nodes))
            certificates = self._certificate_secrets.get_certificate_files(self._get_layout().nodes)
            host_files.install_etcd(
                layout, node, self._certificate_secrets.ca_bundle, certificates, revision, new_cluster=False
            )
        finally:
            host.kubelet.stop_installer()

    def _read_node(self, host: LabHost) -> NodeState:
        """Return the state of a host and its etcd pod, as the operator sees it."""
        containers = host.kubelet.list_containers("etcd") if host.is_ready else []
        is_not_ready = host.is_unreachable_for(self._not_ready_seconds)
        return NodeState(
            host.node,
            pod_revision=_read_revision(host, "etcd"),
            pod_ready=self._is_ready(host),
            awaits_member=_find_running_etcd(host) is not None and _is_waiting_for_membership(host),
            not_ready_since=host.unreachable_since if is_not_ready else "",
            waiting_containers=tuple(
                (container.name, container.waiting) for container in containers if container.waiting
            ),
        )


def _find_running_etcd(host: LabHost) -> ContainerState | None:
    containers = host.kubelet.list_containers("etcd") if host.is_ready else []
    return next(
        (container for container in containers if container.name == "etcd" and container.state == "running"),
        None,
    )


def _can_start_pods(host: LabHost) -> bool:
    return host.is_ready and not host.kubelet.is_stopped


def _require_power(host: LabHost) -> None:
    if host.power is not PowerState.ON:
        raise OSError(f"{host.node.name} lost power during the installation")


def _read_revision(host: LabHost, app: str) -> int | None:
    """Return the pod's revision, even if the host is down.

    The API keeps the pod until the Node is deleted.
    """
    pod = host.kubelet.get_pods().get(app)
    return None if pod is None else int(pod.labels.get("revision", 0))


def _is_waiting_for_membership(host: LabHost) -> bool:
    """Return whether etcd's start script is still waiting for its member to appear in the member list."""
    log_tail = host.kubelet.read_log_tail("etcd", "etcd")
    _, not_found_message, later_output = log_tail.rpartition("not found in member list")
    return bool(not_found_message) and etcd_start.DISCOVERY_DONE_MESSAGE not in later_output
