"""Tells an exchange of a healthy member that is under way from one that nothing will finish."""

from functools import partial

from etcdtui.model.cluster.control_plane_size import decide_size
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.nodes import BOOTSTRAP_MEMBER_NAME, ClusterNode, join_nodes
from etcdtui.model.cluster.platform_facts import VersionFacts
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Diagnosis
from etcdtui.model.sources.unknown import Unknown, get_seen

MACHINE_API_SECONDS = 120.0  # for a machine set to create a successor, or a Machine to be linked to its Node


def count_extra_voters(view: ClusterView, health: ClusterHealth) -> int:
    """The result is negative while voters are missing."""
    bootstrap_count = sum(row.member.name == BOOTSTRAP_MEMBER_NAME for row in health.members)
    return health.quorum.voters - bootstrap_count - decide_size(view).intended


def is_exchange_running(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether a node has recently begun to join or leave a control plane that has all its voters."""
    nodes, extra_count = join_nodes(view), count_extra_voters(view, health)
    is_complete = health.quorum.healthy == health.quorum.voters and extra_count >= 0
    return (
        is_complete
        and len(nodes) + extra_count > health.quorum.voters
        and any(is_recent(view, n) for n in nodes)
    )


def is_recent(view: ClusterView, node: ClusterNode) -> bool:
    return view.now - node.changed_at < Cause.EXCHANGE.info.wait_seconds


def needs_machine(view: ClusterView, node: ClusterNode) -> bool:
    """Return whether the etcd operator ignores this Ready node, as it does once any Machine is running."""
    machines, version = view.platform.machines, view.openshift.version
    if isinstance(machines, Unknown) or node.machine or not (node.api_node and node.api_node.ready):
        return False
    is_required = VersionFacts(version).release >= (4, 11) and any(
        machine.is_usable and not machine.provisioning for machine in machines
    )
    return is_required and view.now - node.changed_at > MACHINE_API_SECONDS


def is_stray_node(view: ClusterView, node: ClusterNode) -> bool:
    """Return whether the node can never get a member. Only bare-metal Machines adopt running hosts."""
    machines = get_seen(view.platform.machines, ())
    return needs_machine(view, node) and not any(m.is_bare_metal or m.provisioning for m in machines)


def diagnose_unfinished_exchange(
    view: ClusterView, health: ClusterHealth, node: ClusterNode
) -> Diagnosis | None:
    """Return a diagnosis if this is the voter to retire, and no controller is going to do that."""
    platform, extra_count = view.platform, count_extra_voters(view, health)
    nodes, operator = platform.nodes, platform.etcd_operator
    if isinstance(nodes, Unknown) or isinstance(operator, Unknown) or isinstance(platform.machines, Unknown):
        return None
    if operator is None or not nodes or extra_count < 0 or find_external_manager(view):
        return None
    voters = [other for other in join_nodes(view) if other.row and other.row.is_voting]
    superseded = decide_size(view).superseded
    if len(voters) < len(health.members) or node is not min(
        voters, key=partial(_rank_for_retirement, superseded)
    ):
        return None
    successors = [n for n in join_nodes(view) if not n.row and n.is_usable]
    if any(is_stray_node(view, other) for other in successors):
        return None  # it blocks every rollout, so it has to go first
    if node.is_being_deleted:
        is_joining = any(is_recent(view, other) and not needs_machine(view, other) for other in successors)
        is_leaving = extra_count > 0 and any(is_recent(view, other) for other in voters)
        if is_joining or is_leaving or view.now - node.changed_at < MACHINE_API_SECONDS:
            return None
        obstacle = "its member was not removed" if extra_count else "no successor is joining"
        return Diagnosis(Cause.EXCHANGE_UNFINISHED, f"is being deleted, but {obstacle}")
    # Without a superseded voter, only a new node that the operator ignores makes one too many.
    host_count = len(voters) + sum(
        needs_machine(view, n) and n.changed_at > node.changed_at for n in successors
    )
    if host_count % 2 or host_count + extra_count == len(voters) or len(nodes) > host_count:
        return None
    if extra_count and operator.nodes_behind and _is_in_service(node):
        return None  # the new member's rollout comes first
    summary = f"is one of {host_count} nodes, which tolerate no more failures than {host_count - 1}"
    return Diagnosis(Cause.EXCHANGE_UNFINISHED, summary, step="Retire it, or name another node instead")


def _is_in_service(node: ClusterNode) -> bool:
    return node.is_usable and node.api_node is not None and not node.api_node.cordoned


def _rank_for_retirement(
    superseded: ClusterNode | None, node: ClusterNode
) -> tuple[bool, bool, bool, bool, float]:
    """Prefer the node that somebody has begun to retire, and then the oldest."""
    return (
        not node.is_being_deleted,
        node is not superseded,
        _is_in_service(node),
        node.machine is not None,
        node.changed_at,
    )
