"""Risks that the user can accept by typing a phrase. The quorum check can never be overridden. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.cluster.platform import NodeFacts, NodeUpdate
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.refusals import Refusal
from etcdtui.text import clean


@dataclass(frozen=True, slots=True)
class Acceptance:
    """A risk, and the phrase that accepts it.

    ``key`` is the code of the refusal that it overrides. The keys of a restore's risks predate those codes.
    """

    key: str
    title: str
    sentence: str
    phrase: str
    node: str = ""  # set if several nodes can have this risk


def list_disturbances(view: ClusterView, node: str = "") -> tuple[Acceptance, ...]:
    """Return the operations that may restart the member on ``node``, or any member, and may never end."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return ()
    busy = [one for one in facts.nodes if (one.update or one.deleting) and node in ("", one.name)]
    risks = tuple(map(_describe_node, busy))
    progressing = any(operator.name == "etcd" and operator.progressing for operator in facts.operators)
    if node or not (progressing or facts.nodes_behind):
        return risks
    sentence = "The etcd operator is rolling out a change, and may restart a member."
    return Acceptance(Refusal.ROLLOUT_RUNNING, "Accept a stuck rollout", sentence, "rollout is stuck"), *risks


def _describe_node(node: NodeFacts) -> Acceptance:
    name = clean(node.name, 100)
    if node.deleting:
        code, what, state = Refusal.NODE_DELETING, "deletion", "is being deleted, and may go down"
    elif node.update is NodeUpdate.FAILED:
        code, what, state = Refusal.UPDATE_RUNNING, "update", "failed to update, and may reboot"
    else:
        code, what, state = Refusal.UPDATE_RUNNING, "update", "is being updated, and may reboot"
    return Acceptance(
        code, f"Accept the stuck {what} of {name}", f"{name} {state}.", f"{name} is stuck", name
    )


def describe_defect(cluster: str, defect: str) -> Acceptance:
    """Return the risk for a known defect. ``defect`` says what a defragmentation can do to the running
    version.
    """
    return Acceptance(Refusal.VERSION_DEFECT, "Accept the risk of this version", defect, cluster)
