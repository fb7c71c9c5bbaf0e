"""Refuses a maintenance without planning it if the member is already down or quorum is lost. No I/O."""

from __future__ import annotations

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.model.advice.member_return import AWAY
from etcdtui.model.advice.next_step import advise_member
from etcdtui.model.advice.quorum_return import advise_recovery
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.refusals import Refusal


def known_refusal(view: ClusterView, member_id: int) -> NotAllowed | None:
    """Return the refusal, with one reason and the next step, or None if it takes a plan to decide."""
    health = judge(view)
    row = health.member(member_id)
    lost = health.level is Level.NO_QUORUM
    if row is None or not (lost or row.state in AWAY):
        return None
    name = row.member.label
    if row.state not in AWAY:
        return NotAllowed(
            f"Do not take {name} down: quorum is lost.",
            code=Refusal.NO_QUORUM,
            way=advise_recovery(view, health),
        )
    if lost:
        sentence = f"{name} is already down. Quorum is lost, so do not take another node down."
        return NothingToDo(sentence, advise_recovery(view, health).sentence)
    sentence = f"{name} is already down. Do not take another node down until it is healthy."
    return NothingToDo(sentence, advise_member(view, health, row).sentence)
