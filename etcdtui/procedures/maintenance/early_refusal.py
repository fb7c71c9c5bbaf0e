"""Refuses a maintenance without planning it if the member is already down or quorum is lost. No I/O."""

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.member_return import DOWN_STATES


def find_maintenance_refusal(view: ClusterView, member_id: int) -> NotAllowed | None:
    """Return a refusal if the member is already down or quorum is lost. Otherwise, return None."""
    assessment = assess_cluster(view)
    health = assessment.health
    member_health = health.find_member(member_id)
    quorum_lost = health.level is HealthLevel.NO_QUORUM
    if member_health is None:
        return None
    is_down = member_health.state in DOWN_STATES
    if not is_down and not quorum_lost:
        return None
    name = member_health.member.label
    if not is_down:
        return NotAllowed(
            f"Do not take {name} down: quorum is lost.",
            code=Refusal.NO_QUORUM,
            next_step=assessment.quorum_step,
        )
    warning = "Do not take another node down until it is healthy."
    if quorum_lost:
        warning = "Quorum is lost, so do not take another node down."
    step = assessment.quorum_step or assessment.get_step(member_id)
    return NothingToDo(f"{name} is already down. {warning}", step.message if step else "")
