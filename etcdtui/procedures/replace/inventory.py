"""Finds what is left of a control plane node, and what exists of its successor. No I/O."""

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from etcdtui.model.cluster.control_plane_size import NEW_OBJECT_SECONDS, count_node_members
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.membership.members import Member
from etcdtui.openshift.machine_api import Machine, MachinePhase, is_bare_metal

INSTALLATION_SECONDS = 3600.0  # an installer may create a Machine this long after its Node


@dataclass(frozen=True, slots=True)
class ControlPlane:
    """The control plane as it was read for a plan. ``size`` is the intended number of voters."""

    members: Sequence[Member]
    nodes: Sequence[NodeFacts]
    machines: Sequence[Machine]
    size: int
    now: float

    @property
    def has_machine_api(self) -> bool:
        """Whether the etcd operator regards the Machine API as functional."""
        return any(machine.phase is MachinePhase.RUNNING for machine in self.machines)


@dataclass(frozen=True, slots=True)
class HostObjects:
    """The Node and the Machine of one host. Either may be missing."""

    name: str = ""
    node: NodeFacts | None = None
    machine: Machine | None = None

    def is_called(self, name: str) -> bool:
        return name == self.name or (self.machine is not None and name == self.machine.name)


@dataclass(frozen=True, slots=True)
class NodeInventory:
    """The objects that one replacement deals with.

    ``old`` is to be deleted, and ``new`` gets the member. A host that is kept is in ``new``. Both can have
    the same name, and then deleting the old Machine also deletes the new Node.
    """

    control_plane: ControlPlane
    target: Member
    name: str
    old: HostObjects
    new: HostObjects
    has_member: bool
    needs_successor: bool
    is_exchange: bool
    kept_nodes: frozenset[str]  # those of the other members
    kept_machines: tuple[Machine, ...]  # those that belong, or may belong, to the other members
    failed_machines: tuple[Machine, ...]  # earlier attempts at a successor, also to be deleted
    unrelated: tuple[HostObjects, ...]  # other hosts without a member, which need a plan of their own
    machine_names: frozenset[str]  # in use, or planned for another member
    claimed: frozenset[str]  # the names of all objects that this plan has assigned to other members

    @property
    def template(self) -> Machine | None:
        """The Machine to copy: the old one, or else the newest usable one of another member."""
        siblings = sorted(
            self.kept_machines, key=lambda machine: (not machine.is_usable, -machine.created_at)
        )
        return self.old.machine or next((machine for machine in siblings if not machine.is_arbiter), None)

    @property
    def failed_successor_nodes(self) -> tuple[NodeFacts, ...]:
        """The Nodes that ``failed_machines`` have under other names than this node's."""
        names = {machine.node for machine in self.failed_machines}
        return tuple(host.node for host in self.unrelated if host.node and host.node.name in names)

    @property
    def keeps_host(self) -> bool:
        """Whether the node is Ready and lacks only a member."""
        machine, address = self.new.machine, self.new.node.address if self.new.node else ""
        is_unlinked = machine is None or (
            machine.is_starting and is_bare_metal(machine.document) and address not in machine.addresses
        )
        has_machine = not is_unlinked or not self.control_plane.has_machine_api
        is_ready = self.new.node is not None and self.new.node.ready
        return self.new.name == self.name and is_ready and has_machine and self.old.machine is None


@dataclass(frozen=True, slots=True)
class _Assignment:
    """The hosts that can get a member, those that cannot, and the two of them that are the target's."""

    live: Sequence[HostObjects]
    lost: Sequence[HostObjects]
    old: HostObjects | None
    new: HostObjects | None

    @property
    def hosts(self) -> tuple[HostObjects, ...]:
        return (*self.live, *self.lost)


def take_inventory(
    plane: ControlPlane, target: Member, *, is_exchange: bool = False, claimed: Collection[str] = ()
) -> NodeInventory:
    """Assign the objects that no other member uses. ``target`` need not be in the member list.

    ``claimed`` names the Nodes and Machines that this plan has already assigned to other members.
    """
    others = [member for member in plane.members if member.id != target.id]
    is_listed = len(others) < len(plane.members)
    kept_nodes = _list_member_nodes(plane, others)
    kept_machines = _list_member_machines(plane, kept_nodes, target.name)
    claimed = {*claimed, *(machine.node for machine in plane.machines if machine.name in claimed)}
    nodes, machines = _list_unused_objects(plane, kept_nodes, kept_machines, claimed)
    live, lost, failed = _sort_hosts(plane, nodes, machines, target.name if is_listed else "")
    vacancies = plane.size - count_node_members(others)
    if _count_hosts((*live, *lost)) > vacancies > 0:
        live = _pair_unlinked_objects(live, target.name, is_listed)

    assignment = _assign_by_name(live, lost, target.name)
    if _is_own_host_given_up(assignment, vacancies, is_listed=is_listed, is_exchange=is_exchange):
        assignment = _give_up_own_host(assignment)
    assignment = _assign_other_names(assignment, vacancies, is_listed=is_listed)
    old, new = assignment.old, assignment.new
    name = target.name if is_listed else (old or new or HostObjects(target.name)).name
    failed = [machine for machine in failed if not machine.node or machine.node == name]
    if vacancies == 1:
        failed += _list_lost_successors(assignment, kept_machines)
    return NodeInventory(
        plane,
        target,
        name,
        old or HostObjects(),
        new or HostObjects(),
        has_member=is_listed,
        needs_successor=vacancies > 0,
        is_exchange=is_exchange,
        kept_nodes=kept_nodes,
        kept_machines=kept_machines,
        failed_machines=tuple(failed),
        unrelated=tuple(host for host in assignment.hosts if host not in (old, new)),
        claimed=frozenset(claimed),
        machine_names=frozenset((*claimed, *(machine.name for machine in plane.machines))),
    )


def _list_unused_objects(
    plane: ControlPlane,
    kept_nodes: frozenset[str],
    kept_machines: Sequence[Machine],
    claimed: Collection[str],
) -> tuple[list[NodeFacts], list[Machine]]:
    nodes = [node for node in plane.nodes if node.name not in kept_nodes and node.name not in claimed]
    return nodes, [m for m in plane.machines if m not in kept_machines and m.name not in claimed]


def _count_hosts(hosts: Sequence[HostObjects]) -> int:
    return len({host.name for host in hosts})


def _assign_by_name(live: Sequence[HostObjects], lost: Sequence[HostObjects], name: str) -> _Assignment:
    old = next((host for host in lost if host.is_called(name)), None)
    new = next((host for host in live if host.is_called(old.name if old else name)), None)
    return _Assignment(live, lost, old, new)


def _is_own_host_given_up(
    assignment: _Assignment, vacancies: int, *, is_listed: bool, is_exchange: bool
) -> bool:
    """Return whether the live host with the target's name is to be deleted, and so is no successor."""
    if assignment.new is None:
        return False
    if assignment.old is not None:
        # The member works, so its Node is no successor, although its Machine has failed.
        return is_exchange and is_listed and assignment.new.machine is None
    return (is_exchange or len(assignment.live) > vacancies) and (is_listed or vacancies <= 0)


def _give_up_own_host(assignment: _Assignment) -> _Assignment:
    old, new = assignment.old, assignment.new
    assert new is not None
    given_up = new if old is None else HostObjects(old.name, new.node, old.machine)
    live = [host for host in assignment.live if host is not new]
    lost = [host for host in assignment.lost if host is not old]
    return _Assignment(live, [*lost, given_up], given_up, None)


def _assign_other_names(assignment: _Assignment, vacancies: int, *, is_listed: bool) -> _Assignment:
    """Hosts with different names belong together only if the control plane has no place for both."""
    old, new = assignment.old, assignment.new
    host_count = _count_hosts(assignment.hosts) + (old is None and new is None)
    if not host_count > vacancies > 0:
        return assignment
    if not is_listed:
        old = old or next(iter(assignment.lost), None)
    return replace(assignment, old=old, new=new or next(iter(assignment.live), None))


def _list_lost_successors(assignment: _Assignment, kept_machines: Sequence[Machine]) -> list[Machine]:
    """Return the Machines of failed hosts that hold the only free place.

    They were made for it, or they are left over because the old Machine's successor has filled theirs.
    An older one counts only if neither its instance nor its Node exists.
    """
    old = assignment.old
    if old is None:
        return []
    live_names = {host.name for host in assignment.live}  # a Machine takes the Node of its name with it
    lost = [host for host in assignment.lost if host.name not in live_names]
    machines = [host.machine for host in lost if host.machine and host is not old]
    if old.machine and old.machine.deleting:
        return machines
    newest = max(
        (other.created_at for other in filter(None, (old.machine, *kept_machines))), default=math.inf
    )
    empty = [h.machine for h in lost if h.machine and h.machine.phase is MachinePhase.FAILED and not h.node]
    return [machine for machine in machines if machine.created_at > newest or machine in empty]


def _list_member_nodes(plane: ControlPlane, members: Sequence[Member]) -> frozenset[str]:
    """Return the names of the members' nodes. A member that is named after none is found by its address."""
    node_names = {node.name for node in plane.nodes}
    addresses = [node.address for node in plane.nodes]
    unmatched = {member.host_address for member in members if member.name not in node_names}
    by_address = (n.name for n in plane.nodes if n.address in unmatched and addresses.count(n.address) == 1)
    return frozenset((*(member.name for member in members if member.name), *by_address))


def _list_member_machines(plane: ControlPlane, kept_nodes: frozenset[str], name: str) -> tuple[Machine, ...]:
    linked_names = {node_name for machine in plane.machines for node_name in machine.node_names}
    unlinked_nodes = [node for node in plane.nodes if node.name in kept_nodes - linked_names]

    def may_belong_to_member(machine: Machine) -> bool:
        if machine.node or name in machine.names or kept_nodes.intersection(machine.names):
            return bool(kept_nodes.intersection(machine.node_names))
        # Some installations never link their Machines.
        return any(
            node.address in machine.addresses
            or machine.created_at < (node.changed_at or plane.now) + INSTALLATION_SECONDS
            for node in unlinked_nodes
        )

    return tuple(filter(may_belong_to_member, plane.machines))


def _sort_hosts(
    plane: ControlPlane, nodes: Sequence[NodeFacts], machines: Sequence[Machine], member_name: str
) -> tuple[list[HostObjects], list[HostObjects], list[Machine]]:
    """Return the hosts that can get a member, those that cannot, and the remaining unusable Machines."""
    nodes_by_name = {node.name: node for node in nodes}
    machines_by_name: dict[str, list[Machine]] = {name: [] for name in nodes_by_name}
    live, lost, failed = [], [], []
    for machine in sorted(machines, key=lambda machine: machine.created_at):
        known_names = [name for name in machine.node_names if name in nodes_by_name or name == member_name]
        if machine.is_usable or machine.node or known_names:
            name = (*known_names, *machine.node_names, machine.name)[0]
            machines_by_name.setdefault(name, []).append(machine)
        else:
            failed.append(machine)
    for name, own_machines in machines_by_name.items():
        node = nodes_by_name.get(name)
        is_joining = node is not None and name != member_name and _is_joining(node, own_machines, plane.now)
        is_up = is_joining or (node is not None and node.ready)
        # The Machine of a node that has failed may never have been linked, and then still seems to start.
        oldest_start = plane.now - NEW_OBJECT_SECONDS if node or name == member_name else 0.0
        usable = [
            m
            for m in own_machines
            if (m.is_starting and m.created_at >= oldest_start) or (m.is_usable and is_up)
        ]
        unusable = [machine for machine in own_machines if machine not in usable[-1:]]
        if not usable and any(machine.deleting for machine in unusable):
            is_up = False  # the Node goes with its Machine
        if is_up or usable:
            live.append(HostObjects(name, node if is_up else None, usable[-1] if usable else None))
        if unusable or (node and not is_up):
            lost.append(HostObjects(name, None if is_up else node, next(iter(unusable), None)))
        failed += unusable[1:]
    return sorted(live, key=lambda host: host.machine is None), lost, failed


def _pair_unlinked_objects(live: list[HostObjects], name: str, has_member: bool) -> list[HostObjects]:
    """Join a Node and a bare-metal Machine that only lacks its address."""
    nodes = [host for host in live if not host.machine and not (has_member and host.name == name)]
    nodes = [host for host in nodes if host.name == name] or nodes
    machines = [host for host in live if not host.node]
    if len(nodes) != 1 or len(machines) != 1:
        return live
    node, machine = nodes[0].node, machines[0].machine
    if node is None or machine is None or not is_bare_metal(machine.document):
        return live
    is_installing = machine.phase is not MachinePhase.PROVISIONED and machine.instance_state
    has_other_server = machine.names and (node.changed_at or 0.0) < machine.created_at
    if is_installing or has_other_server:
        return live
    return [HostObjects(node.name, node, machine), *(host for host in live if host not in nodes + machines)]


def _is_joining(node: NodeFacts, machines: Sequence[Machine], now: float) -> bool:
    """A Node that is older than the Machine being installed is a former host's, and never becomes Ready."""
    if any(machine.is_starting and machine.created_at > (node.changed_at or 0.0) for machine in machines):
        return False
    return not node.is_kubelet_silent and now - (node.changed_at or 0.0) < NEW_OBJECT_SECONDS
