"""The parameters of one node's reboot."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.procedure import ManualCommand
from etcdtui.procedures.member.leadership import LeadershipTransfer

DEFAULT_WAIT_SECONDS = 1800.0  # a server's firmware alone can take a quarter of an hour


@dataclass(frozen=True, slots=True)
class MaintenanceDecision:
    """As stored in a run's record. ``node`` is empty without an API."""

    member: int
    name: str
    host: str
    node: str
    move: LeadershipTransfer | None = None
    host_kubeconfig: str = ""  # set if the user has no login that works
    oc_host: str = ""  # where that kubeconfig is; empty for the node's own host
    reserves: bool = False  # the run keeps other nodes from getting a yes

    def make_oc_command(self, arguments: str) -> ManualCommand:
        if not self.host_kubeconfig:
            return ManualCommand(f"oc {arguments}")
        return ManualCommand(
            f"sudo oc --kubeconfig={self.host_kubeconfig} {arguments}", self.oc_host or self.host
        )


def require_member(view: ClusterView, member_id: int) -> MemberHealth:
    row = assess_cluster(view).health.find_member(member_id)
    if row is None:
        raise NotAllowed(
            f"{view.name} has no known member {member_id:x}.",
            "Wait until its members are shown, then choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    return row


def decide_reboot(
    view: ClusterView,
    row: MemberHealth,
    move: LeadershipTransfer | None,
    layout_of: Callable[[str], Layout],
    *,
    reserves: bool,
) -> MaintenanceDecision:
    name, nodes = row.member.name, view.last_platform.nodes
    # A node that was not seen yet must be drained all the same.
    is_api_node = view.api_configured if isinstance(nodes, Unknown) else any(n.name == name for n in nodes)
    host = row.host.name if row.host else name
    decision = MaintenanceDecision(
        row.member.id, row.member.label, host, name if is_api_node else "", move, reserves=reserves
    )
    if not (view.api_route.host and row.host):
        return decision
    oc_host = _choose_oc_host(view, host)
    kubeconfig = f"{layout_of(oc_host).node_kubeconfigs}/localhost-recovery.kubeconfig"
    return replace(decision, host_kubeconfig=kubeconfig, oc_host=oc_host)


def _choose_oc_host(view: ClusterView, rebooting_host: str) -> str:
    """Return a member's host that stays up, if there is one. The API of the one in use is known to work."""
    members = view.members.value.members if view.members.value else ()
    hosts = filter(None, map(view.find_member_host, members))
    others = [host.name for host in hosts if host.can_serve_api and host.name != rebooting_host]
    return view.api_route.host if view.api_route.host in others else next(iter(others), rebooting_host)
