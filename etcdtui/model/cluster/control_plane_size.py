"""Decides how many voters the control plane is meant to have, for both the assessment and the planner.

The number in the install-config is only a minimum, because it stays the same when nodes are added later.
Every node that the control plane has therefore keeps its place, unless there is evidence of an exchange.
The size that an unfinished replacement aims at is a minimum, too.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.nodes import BOOTSTRAP_MEMBER_NAME, ClusterNode, join_nodes
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.unknown import Unknown, list_unknown

NEW_OBJECT_SECONDS = 24 * 3600.0


@dataclass(frozen=True, slots=True)
class ControlPlaneSize:
    """``superseded`` is a node whose successor already votes. It does not count toward ``intended``."""

    minimum: int
    intended: int
    superseded: ClusterNode | None = None

    def count_places(self, member_id: int) -> int:
        """Return the size for a plan about this member. Another's exchange does not take its place."""
        other = self.superseded
        return self.intended + bool(other and other.row and other.row.member.id != member_id)


@dataclass(frozen=True, slots=True)
class RecentRun:
    """A replacement or an exchange in this machine's journal."""

    started_at: float
    ended_at: float
    missed_size: int | None = None  # what it aimed at, if it was abandoned

    def has_added(self, node: ClusterNode) -> bool:
        return self.started_at <= node.created_at <= self.ended_at


def apply_recent_runs(view: ClusterView, runs: Sequence[RecentRun]) -> ClusterView:
    """Keep the node that such a run has added from counting as growth, or as another node's successor.

    That node counts as new for a day after the run was abandoned, however long it was open. A run that is
    done sets no size, because somebody may have retired a node since.
    """
    runs = [run for run in runs if view.now - run.ended_at < NEW_OBJECT_SECONDS]
    if not runs or not (nodes := join_nodes(view)):
        return view
    done_runs = [run for run in runs if run.missed_size is None]
    names = frozenset(node.name for node in nodes for run in done_runs if run.has_added(node))
    newest = max(nodes, key=lambda node: node.created_at)
    view = replace(view, finished_successors=names)
    for run in runs:
        if run.missed_size is not None and run.has_added(newest):
            return replace(view, planned_voters=run.missed_size, planned_successor=newest.name)
    return view


@cache_per_view
def decide_size(view: ClusterView) -> ControlPlaneSize:
    minimum = view.last_platform.seen_etcd_operator.replicas or USUAL_NODE_COUNT
    nodes = [node for node in join_nodes(view) if node.name != BOOTSTRAP_MEMBER_NAME]
    voters = [node for node in nodes if _has_voter(node)]
    candidates = [node for node in nodes if not _has_voter(node)]
    # A node that has lost its member keeps its place, but a new one may be another's successor.
    former = [node for node in candidates if _has_been_node(node) and not _is_new(view, node)]
    former = [node for node in former if not _is_newer_than_failure(node, voters)]
    if voters and all(node.machine for node in voters):  # the operator gives no member to a node without one
        former = [node for node in former if node.machine or not (node.api_node and node.api_node.ready)]
    count = len({node.row.member.name for node in voters if node.row} | {node.name for node in former})
    if count <= (required_count := max(minimum, view.required_voters)):
        return ControlPlaneSize(minimum, required_count)
    is_one_too_many = count in (minimum + 1, required_count + 1) or count % 2 == 0
    for node in (*former, *voters):
        if _is_superseded(view, node, is_one_too_many):
            return ControlPlaneSize(minimum, count - 1, node)
    # Four nodes and a new one are five, of which one is being replaced or added.
    is_filling = any(_is_new(view, node) and (node.is_usable or _has_been_node(node)) for node in candidates)
    is_intact = not former and all(node.row and node.row.is_voting and node.is_usable for node in voters)
    return ControlPlaneSize(minimum, count + (count % 2 == 0 and is_filling and is_intact))


def list_vacant_nodes(view: ClusterView) -> list[ClusterNode]:
    """Return the nodes without a member, also one that is joining or leaving, because a rollout follows that.

    A Machine that is merely left over beside a complete control plane does not count.
    """
    vacant = [node for node in join_nodes(view) if node.row is None]
    if len(join_nodes(view)) - len(vacant) < decide_size(view).intended:
        return vacant
    return [node for node in vacant if node.api_node or node.machine is None or _is_on_its_way(node)]


def _is_on_its_way(node: ClusterNode) -> bool:
    return node.is_usable and node.machine is not None and node.machine.provisioning


def count_node_members(members: Iterable[Member]) -> int:
    """Count the voters that fill a place in the control plane."""
    return len({member.name for member in members if not member.learner} - {"", BOOTSTRAP_MEMBER_NAME})


def find_newer_voter(view: ClusterView, node: ClusterNode) -> ClusterNode | None:
    """Return a voter that has just joined, and so may be the node's successor or an addition."""
    voters = (other for other in join_nodes(view) if _has_voter(other) and _is_new(view, other))
    unassigned = (other for other in voters if other.name not in view.finished_successors)
    newer = (other for other in unassigned if other.created_at > node.created_at)
    return max(newer, key=lambda other: other.created_at, default=None)


def _is_superseded(view: ClusterView, node: ClusterNode, is_one_too_many: bool) -> bool:
    """Return whether somebody has begun to retire the node, and another has taken its place.

    A failure alone shows nothing, and neither does a new node.
    """
    api_node, machine, facts = node.api_node, node.machine, view.last_platform
    if isinstance(facts.nodes, Unknown):
        return False
    if api_node is None and machine is None and node.row and not node.row.is_voting:
        # Only its entry in the member list is left, which the operator would remove, too.
        return is_one_too_many and bool(facts.nodes) and not list_unknown(facts.machines)
    if find_newer_voter(view, node) is None:
        return False
    signs = (
        node.row is None,
        node.is_being_deleted,
        api_node is None or (api_node.cordoned and not api_node.update),
        machine is not None and machine.failed and machine.is_bare_metal,  # its BareMetalHost was deleted
    )
    return is_one_too_many and any(signs)


def _has_voter(node: ClusterNode) -> bool:
    return node.row is not None and node.row.member.started and not node.row.member.learner


def _has_been_node(node: ClusterNode) -> bool:
    """A Machine that a newer one has displaced from its node is listed under its own name."""
    machine = node.machine
    was_linked = machine is not None and machine.node == node.name and not machine.provisioning
    return node.api_node is not None or was_linked


def _is_newer_than_failure(node: ClusterNode, voters: Sequence[ClusterNode]) -> bool:
    """The operator adds no member beside a failed one, so such a node has never had one, whatever its age."""
    registered_at = node.api_node.created_at if node.api_node else 0.0
    failed = (voter.api_node for voter in voters if voter.api_node and voter.row and not voter.row.is_voting)
    return any(not other.ready and 0 < other.ready_changed_at < registered_at for other in failed)


def _is_new(view: ClusterView, node: ClusterNode) -> bool:
    is_successor = bool(node.name) and node.name == view.planned_successor
    return is_successor or view.now - node.created_at < NEW_OBJECT_SECONDS
