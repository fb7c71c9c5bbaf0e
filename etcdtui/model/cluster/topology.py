"""Recognises control plane topologies in which something other than the etcd operator manages etcd."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.text import counted


@dataclass(frozen=True, slots=True)
class Keeper:
    """Something other than the etcd operator that manages etcd.

    ``reason`` is a clause for use in messages, and ``hint`` says what to do instead. ``is_hosted`` means that
    etcd runs outside this cluster. If quorum alone does not decide what happens when a member fails,
    ``failure_handling`` describes it and ``recovery_hint`` gives the next step.
    """

    why: str
    hint: str
    hosted: bool = False
    failure: str = ""
    recovery: str = ""


PACEMAKER = Keeper(
    "pacemaker runs etcd on these two nodes and fences a node that fails",
    "Follow OpenShift's documentation on two-node clusters with fencing; pcs status shows their state.",
    failure="fencing handles a failure",
    recovery="Let pacemaker start etcd. Check it with: sudo pcs status",
)
_KEEPERS = {
    "DualReplica": PACEMAKER,
    "External": Keeper(
        "this control plane is hosted, so its etcd runs in another cluster",
        "Manage its etcd from the management cluster.",
        hosted=True,
    ),
}


def keeper(view: ClusterView) -> Keeper | None:
    """Return what manages etcd instead of the etcd operator, or None.

    Pacemaker is detected on the hosts, so it is found even while the API is down.
    """
    if any(host.facts.value and host.facts.value.pacemaker for host in view.hosts):
        return PACEMAKER
    return _KEEPERS.get(view.api.value.topology) if view.api.value else None


def tolerance(view: ClusterView, quorum: Quorum) -> str:
    """Return a phrase such as "tolerates 1 failure"."""
    other = keeper(view)
    if other is not None and other.failure and quorum.healthy >= quorum.needed:
        return other.failure
    return f"tolerates {counted(quorum.tolerance, 'failure')}"
