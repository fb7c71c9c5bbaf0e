"""The simulated node-link controller, which writes a Machine's ``nodeRef``. Nothing ever clears that.

Source: machine-api-operator, ``nodelink_controller.go``, release-4.5, release-4.12 and release-5.0.
"""

from collections.abc import Sequence

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import ChangeableStore, get_name, patch_object
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.provisioning.hardware import Hardware
from etcdtui.lab.operators.provisioning.machines import list_addresses
from etcdtui.lab.paths import LOOPBACK, LabNode

HEARTBEAT_SECONDS = 300.0  # between two reports of a kubelet whose Node has not changed
RESTART_SECONDS = 107.0  # without the API, until the controller loses its Lease and exits


class NodeLinker:
    """Its owner calls ``step`` repeatedly while the API is up."""

    def __init__(self, store: ChangeableStore, hardware: Hardware, clock: Clock) -> None:
        self._store, self._hardware, self._clock = store, hardware, clock
        self._readiness: dict[str, bool] = {}  # by name; it outlives the Node
        self._events: dict[str, object] = {}  # by name: the last change of that Node
        self._stepped_at = clock()

    def restart(self) -> None:
        self._readiness.clear()
        self._events.clear()

    def step(self) -> None:
        now = self._clock()
        if now - self._stepped_at > RESTART_SECONDS:
            self.restart()
        self._stepped_at = now
        for host in self._hardware.list_hosts():
            if document := self._store.find(NODES, host.node.name):
                self._reconcile(host.node, document, now)

    def _reconcile(self, node: LabNode, document: Document, now: float) -> None:
        """updateNodeRef: it writes only if the readiness differs from the last one that had a Machine."""
        is_ready = self._hardware.is_node_ready(node.name)
        event = (document["metadata"]["uid"], is_ready, now // HEARTBEAT_SECONDS)
        has_changed, self._events[node.name] = self._events.get(node.name) != event, event
        if self._readiness.get(node.name) == is_ready:
            return
        machines = _match_machines(self._store.list(MACHINES), node, document, has_changed=has_changed)
        if len(machines) == 1:  # several are an error
            reference = {"kind": "Node", "name": get_name(document), "uid": document["metadata"]["uid"]}
            patch_object(self._store, MACHINES, machines[0], status={"nodeRef": reference})
            self._readiness[node.name] = is_ready


def _match_machines(
    machines: Sequence[Document], node: LabNode, document: Document, *, has_changed: bool
) -> list[Document]:
    """findMachineFromNode: by the provider ID, or else by the address.

    nodeRequestFromMachine: a Machine draws attention only to the Node with its first address. With a later
    one, it has to wait for a change of that Node.
    """
    provider_id = document["spec"].get("providerID")
    if by_id := [item for item in machines if provider_id and item["spec"].get("providerID") == provider_id]:
        return by_id
    if node.address == LOOPBACK:  # which all hosts of a lab share
        machines = [machine for machine in machines if node.name in list_addresses(machine, "Hostname")]
    matching = [machine for machine in machines if node.address in list_addresses(machine, "InternalIP")]
    is_noticed = any(list_addresses(machine, "InternalIP")[0] == node.address for machine in matching)
    return matching if has_changed or is_noticed else []
