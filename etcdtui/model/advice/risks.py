"""Risks that the user can accept by typing a phrase. The quorum check can never be overridden. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.platform import NodeFacts, NodeUpdate
from etcdtui.model.cluster.view import ClusterView
from etcdtui.text import sanitize


@dataclass(frozen=True, slots=True)
class AcceptableRisk:
    """A risk, and the phrase that accepts it.

    ``key`` is the code of the refusal that it overrides. The keys of a restore's risks predate those codes.
    """

    key: str
    title: str
    sentence: str
    phrase: str
    node: str = ""  # set if several nodes can have this risk


def list_restart_risks(view: ClusterView, node: str = "") -> tuple[AcceptableRisk, ...]:
    """Return a risk for each update, deletion or rollout that may restart a member and may never finish.

    With ``node``, return only the update or deletion of that node.
    """
    facts = view.current_api_facts
    if facts is None:
        return ()
    busy_nodes = [
        candidate
        for candidate in facts.nodes
        if (candidate.update or candidate.deleting) and node in ("", candidate.name)
    ]
    risks = tuple(map(_make_node_risk, busy_nodes))
    progressing = any(operator.name == "etcd" and operator.progressing for operator in facts.operators)
    if node or not (progressing or facts.nodes_behind):
        return risks
    description = "The etcd operator is rolling out a change, and may restart a member."
    rollout_risk = AcceptableRisk(
        Refusal.ROLLOUT_RUNNING, "Accept a stuck rollout", description, "rollout is stuck"
    )
    return (rollout_risk, *risks)


def _make_node_risk(node: NodeFacts) -> AcceptableRisk:
    name = sanitize(node.name, 100)
    if node.deleting:
        code, operation, state = Refusal.NODE_DELETING, "deletion", "is being deleted, and may go down"
    elif node.update is NodeUpdate.FAILED:
        code, operation, state = Refusal.UPDATE_RUNNING, "update", "failed to update, and may reboot"
    else:
        code, operation, state = Refusal.UPDATE_RUNNING, "update", "is being updated, and may reboot"
    return AcceptableRisk(
        key=code,
        title=f"Accept the stuck {operation} of {name}",
        sentence=f"{name} {state}.",
        phrase=f"{name} is stuck",
        node=name,
    )


def make_version_defect_risk(cluster: str, defect: str) -> AcceptableRisk:
    """Return the risk for a known defect. ``defect`` says what a defragmentation can do to the running
    version.
    """
    return AcceptableRisk(Refusal.VERSION_DEFECT, "Accept the risk of this version", defect, cluster)
