"""Recognises control plane topologies in which something other than the etcd operator manages etcd."""

from dataclasses import dataclass

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import format_count


@dataclass(frozen=True, slots=True)
class ExternalManager:
    """Something other than the etcd operator that manages etcd.

    ``reason`` is a clause for use in messages, and ``hint`` says what to do instead. ``is_hosted`` means that
    etcd runs outside this cluster. If quorum alone does not decide what happens when a member fails,
    ``failure_handling`` describes it and ``recovery_hint`` gives the next step.
    """

    reason: str
    hint: str
    is_hosted: bool = False
    failure_handling: str = ""
    recovery_hint: str = ""


PACEMAKER = ExternalManager(
    "pacemaker runs etcd on these two nodes and fences a node that fails",
    "Follow OpenShift's documentation on two-node clusters with fencing; pcs status shows their state.",
    failure_handling="fencing handles a failure",
    recovery_hint=Advice("Let pacemaker start etcd. Check it with:", ShellCommand("sudo pcs status")),
)
_MANAGER_BY_TOPOLOGY = {
    "DualReplica": PACEMAKER,
    "External": ExternalManager(
        "this control plane is hosted, so its etcd runs in another cluster",
        "Manage its etcd from the management cluster.",
        is_hosted=True,
    ),
}


def find_external_manager(view: ClusterView) -> ExternalManager | None:
    """Return what manages etcd instead of the etcd operator, or None.

    Pacemaker is detected on the hosts, so it is found even while the API is down.
    """
    if any(host.facts.value and host.facts.value.has_pacemaker for host in view.hosts):
        return PACEMAKER
    return _MANAGER_BY_TOPOLOGY.get(get_seen(view.last_platform.topology, None) or "")


def describe_fault_tolerance(view: ClusterView, quorum: Quorum) -> str:
    """Return a phrase such as "tolerates 1 failure"."""
    manager = find_external_manager(view)
    if manager is not None and manager.failure_handling and quorum.healthy >= quorum.needed:
        return manager.failure_handling
    return f"tolerates {format_count(quorum.fault_tolerance, 'failure')}"
