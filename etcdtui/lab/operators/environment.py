"""The interfaces through which a simulated operator sees and changes its cluster.

The lab implements them, and so do the tests that use real Kubernetes.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

from etcdtui.lab.members import LabMember
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import LabNode

Clock = Callable[[], float]  # monotonic seconds


class MemberListError(Exception):
    """The operator cannot list etcd's members, although the API works."""


class InstallerError(Exception):
    """An installer has exited with this message, and has not written its manifest."""


class ObjectStore(Protocol):
    """The objects of the Kubernetes API. Methods raise LabApiError and OSError.

    An operator keeps all its persistent state here, so that a snapshot restore rolls that state back too.
    """

    def find(self, resource: str, name: str) -> Document | None: ...
    def list(self, resource: str) -> Sequence[Document]: ...
    def list_names(self, resource: str) -> tuple[str, ...]: ...
    def create(self, resource: str, document: Document) -> Document: ...
    def update(self, resource: str, name: str, transform: Callable[[Document], Document]) -> Document: ...


class EtcdClient(Protocol):
    """Access to the etcd members, as ``lab.members.LabMemberMonitor`` provides it."""

    def list_members(self) -> tuple[LabMember, ...]: ...
    def is_member_healthy(self, member: LabMember) -> bool: ...
    def post(self, name: str, path: str, body: dict[str, Any]) -> dict[str, Any]: ...


@dataclass(frozen=True, slots=True)
class NodeState:
    """A control plane Node with the operator's static pod on it."""

    node: LabNode
    pod_revision: int | None  # its label, which a restore pod has too; None without a pod
    pod_ready: bool
    awaits_member: bool = False  # etcd's container is waiting to appear in the member list
    not_ready_since: str = ""  # empty while the Node is Ready
    waiting_containers: tuple[tuple[str, str], ...] = ()  # names with reasons, such as CrashLoopBackOff

    @property
    def name(self) -> str:
        return self.node.name


class StaticPods(Protocol):
    """One kind of static pod on all control plane nodes."""

    def read_nodes(self) -> tuple[NodeState, ...]:
        """Return the state of each Node object, always in the same order."""

    def start_installer(self, node: LabNode) -> bool:
        """Start the installer's container. Return False if that host cannot start pods right now."""

    def finish_installer(self, node: LabNode, revision: int, all_nodes: Sequence[LabNode]) -> None:
        """Write the revision's files and manifest over whatever is there, and stop the installer.

        Raises InstallerError.
        """


def apply_fields(objects: ObjectStore, resource: str, name: str, namespace: str, **fields: Any) -> None:
    """Create an object with these top-level fields, or set them in the existing one."""
    if objects.find(resource, name) is None:
        objects.create(resource, {"metadata": {"name": name, "namespace": namespace}, **fields})
    else:
        objects.update(resource, name, lambda document: {**document, **fields})
