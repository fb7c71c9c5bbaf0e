"""Joins the members, Nodes, Machines, certificate requests and known hosts into control plane nodes."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.platform import MachineFacts, NodeFacts
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.shared_hosts import find_shared_hosts
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.unknown import Unknown, get_seen, is_absent

BOOTSTRAP_MEMBER_NAME = "etcd-bootstrap"  # the installer's member, on a machine that is not a node


@dataclass(frozen=True, slots=True)
class ClusterNode:
    """A control plane node. Any part may be missing, and a node of which nothing is left has no name.

    The parts are those last seen. Before concluding anything from a missing one, check ``view.platform``.
    """

    name: str
    row: MemberHealth | None = None
    host: HostView | None = None
    api_node: NodeFacts | None = None
    machine: MachineFacts | None = None
    has_pending_csr: bool = False

    @property
    def member_id(self) -> int | None:
        return self.row.member.id if self.row else None

    @property
    def is_being_deleted(self) -> bool:
        return any(part.deleting for part in (self.api_node, self.machine) if part)

    @property
    def is_usable(self) -> bool:
        return not self.is_being_deleted and not (self.machine and self.machine.failed)

    @property
    def changed_at(self) -> float:
        """When its Node or Machine was last created or marked for deletion, or 0 if that is unknown."""
        return max((part.changed_at or 0.0 for part in (self.api_node, self.machine) if part), default=0.0)

    @property
    def created_at(self) -> float:
        """When the older of its Node and its Machine was created, or 0 if that is unknown."""
        return min((part.created_at for part in (self.api_node, self.machine) if part), default=0.0)


@cache_per_view
def join_nodes(view: ClusterView) -> tuple[ClusterNode, ...]:
    """Return a node for each member, followed by the nodes that should have a member but have none."""
    rows = assess_cluster_health(view).members
    free_nodes = _list_nodes_without_started_member(view, rows)
    nodes = []
    for row in rows:
        member = row.member
        node = ClusterNode(member.label)
        if member.name and view.is_name_owner(member):
            node = _collect_parts(view, member.name)
        elif not member.started and (match := _match_unstarted_member(member, rows, free_nodes)):
            node = match
            free_nodes.remove(node)
        nodes.append(replace(node, name=node.name or member.label, row=row))
    return (*nodes, *free_nodes)


def find_member_node(view: ClusterView, member_id: int) -> ClusterNode | None:
    return next((node for node in join_nodes(view) if node.member_id == member_id), None)


def _match_unstarted_member(
    member: Member, rows: Sequence[MemberHealth], free_nodes: Sequence[ClusterNode]
) -> ClusterNode | None:
    """Return the node at the member's address, or else the only one that could be waiting for a member."""
    for node in free_nodes:
        if node.api_node and node.api_node.address == member.host_address:
            return node
    for node in free_nodes:
        if node.host and not node.api_node and node.host.address == member.host_address:
            return node
    candidates = [n for n in free_nodes if n.is_usable and (n.api_node is None or n.api_node.ready)]
    return candidates[0] if len(candidates) == sum(not row.member.started for row in rows) == 1 else None


def _collect_parts(view: ClusterView, name: str) -> ClusterNode:
    platform = view.last_platform  # however old, because nodes rarely change
    return ClusterNode(
        name,
        host=view.find_host(name),
        api_node=get_seen(platform.find_node(name), None),
        machine=get_seen(platform.find_machine(name), None),
        has_pending_csr=name in platform.seen_csr_nodes,
    )


def _list_nodes_without_started_member(view: ClusterView, rows: Sequence[MemberHealth]) -> list[ClusterNode]:
    if not rows or not all(row.member.listed for row in rows) or isinstance(view.member_list, Unknown):
        return []
    member_names = {row.member.name for row in rows} - {"", BOOTSTRAP_MEMBER_NAME}
    facts = view.last_platform
    api_nodes, machines = get_seen(facts.nodes, ()), get_seen(facts.machines, ())
    voters = [row.member for row in rows if row.is_voting]
    renamed_addresses = {voter.host_address for voter in voters if is_absent(facts.find_node(voter.name))}
    api_names = [n.name for n in api_nodes if n.name in member_names or n.address not in renamed_addresses]
    # A further Machine on a node's host is not another node, and must not be deleted as a leftover.
    sharing = [machine for host in find_shared_hosts(machines) if host.node for machine in host.machines]
    machines = tuple(m for m in machines if m not in sharing or (m.node and m is facts.find_machine(m.node)))
    machine_names = [machine.node or machine.name for machine in machines]
    if all(voter.name in machine_names for voter in voters):  # otherwise any Machine may be a voter's
        api_names += machine_names
    if member_names.isdisjoint(api_names):
        api_names = []  # the members are not named after these nodes
    nodes = [_collect_parts(view, name) for name in dict.fromkeys(api_names) if name not in member_names]
    superseded = [m for m in machines if m.node and m is not facts.find_machine(m.node)]
    # A configured host may have been retired, so it counts only where a node is known to be missing.
    expected_count = view.required_voters or min(len(view.hosts), max(USUAL_NODE_COUNT, len(rows)))
    host_names = (host.node or host.name for host in view.hosts)
    spare_names = (name for name in host_names if name not in member_names and name not in api_names)
    missing_count = expected_count - len(member_names) - len(nodes)
    nodes += [_collect_parts(view, next(spare_names, "")) for _ in range(missing_count)]
    return nodes + [ClusterNode(machine.name, machine=machine) for machine in superseded]
