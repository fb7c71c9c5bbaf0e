"""The static pods on the lab's hosts, as their simulated operators see and install them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdtui.lab import tree
from etcdtui.lab.hosts import etcd_start
from etcdtui.lab.hosts.fleet import Fleet, Host, Power
from etcdtui.lab.hosts.kubelet import ContainerState
from etcdtui.lab.members import Readiness
from etcdtui.lab.operators.environment import NodeState
from etcdtui.lab.operators.secrets import Keyring
from etcdtui.lab.paths import Node, Plan


class CompanionPods:
    """A static pod that has no process and is ready as soon as it exists.

    ``pod`` is the name of its manifest without ``.yaml``.
    """

    def __init__(self, fleet: Fleet, plan: Callable[[], Plan], access: tree.ApiAccess, pod: str) -> None:
        self._fleet, self._plan, self._access, self._pod = fleet, plan, access, pod

    def read_nodes(self) -> tuple[NodeState, ...]:
        hosts = (self._fleet.host(node.name) for node in self._plan().nodes)
        app = self._pod.removesuffix("-pod")
        return tuple(NodeState(host.node, _read_revision(host, app), _starts_pods(host)) for host in hosts)

    def start_installer(self, node: Node) -> bool:
        return _starts_pods(self._fleet.host(node.name))

    def finish_installer(self, node: Node, revision: int, all_nodes: Sequence[Node]) -> None:
        _require_power(self._fleet.host(node.name))
        tree.write_companion(self._plan(), node, self._access, self._pod, revision)


class EtcdPods:
    """etcd's pods. ``not_ready_seconds`` is how long a node can be unreachable before it is not Ready."""

    def __init__(
        self, fleet: Fleet, plan: Callable[[], Plan], keyring: Keyring, readiness: Readiness, notice: float
    ) -> None:
        self._fleet, self._plan, self._keyring = fleet, plan, keyring
        self._readiness, self._notice = readiness, notice

    def read_nodes(self) -> tuple[NodeState, ...]:
        return tuple(self._read_node(self._fleet.host(node.name)) for node in self._plan().nodes)

    def probe(self) -> None:
        """Probe the containers as their kubelets do, even while no operator is checking them."""
        for host in self._fleet.hosts:
            self._is_ready(host)

    def _is_ready(self, host: Host) -> bool:
        etcd = _find_running_etcd(host)
        return etcd is not None and self._readiness.is_ready(host.node.name, etcd.id)

    def start_installer(self, node: Node) -> bool:
        host = self._fleet.host(node.name)
        if not _starts_pods(host):
            return False
        host.kubelet.start_installer()
        return True

    def finish_installer(self, node: Node, revision: int, all_nodes: Sequence[Node]) -> None:
        host = self._fleet.host(node.name)
        try:
            _require_power(host)
            plan, pairs = replace(self._plan(), nodes=tuple(all_nodes)), self._keyring.pairs(node)
            tree.write_etcd(plan, node, self._keyring.bundle, pairs, revision, founding=False)
        finally:
            host.kubelet.end_installer()

    def _read_node(self, host: Host) -> NodeState:
        containers = host.kubelet.containers("etcd") if host.ready else []
        revision = _read_revision(host, "etcd")
        is_restore_pod = bool(containers) and all(container.name != "etcdctl" for container in containers)
        return NodeState(
            host.node,
            pod_revision=0 if is_restore_pod else revision,
            pod_ready=self._is_ready(host),
            awaits_member=_find_running_etcd(host) is not None and _awaits_member(host),
            not_ready_since=host.silent_since if host.silent(self._notice) else "",
            waiting_containers=tuple((c.name, c.waiting) for c in containers if c.waiting),
        )


def _find_running_etcd(host: Host) -> ContainerState | None:
    containers = host.kubelet.containers("etcd") if host.ready else []
    return next((c for c in containers if c.name == "etcd" and c.state == "running"), None)


def _starts_pods(host: Host) -> bool:
    return host.ready and not host.kubelet.held


def _require_power(host: Host) -> None:
    if host.power is not Power.ON:
        raise OSError(f"{host.node.name} lost power during the installation")


def _read_revision(host: Host, app: str) -> int | None:
    """Return the pod's revision, even if the host is down.

    The API keeps the pod until the Node is deleted.
    """
    pod = host.kubelet.pods().get(app)
    return None if pod is None else int(pod.labels.get("revision", 0))


def _awaits_member(host: Host) -> bool:
    _, asked, since = host.kubelet.last_words("etcd", "etcd").rpartition("not found in member list")
    return bool(asked) and etcd_start.FOUND not in since
