"""Chooses the member whose data the cluster continues with, and says what that loses. No I/O."""

from __future__ import annotations

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.cluster.surviving_data import (
    Survivor,
    find_newest_survivor,
    list_unread_survivors,
)
from etcdtui.openshift.restore_scripts import can_restore_quorum
from etcdtui.procedures.restore import selection
from etcdtui.procedures.restore.decision import (
    NEWER_DATA_RISK,
    UNREADABLE_DATA_RISK,
)
from etcdtui.procedures.restore.selection import RecoveryHostCandidate
from etcdtui.procedures.restore.survey import Survey
from etcdtui.text import format_number, join_with_and

AVAILABILITY_NOTE = "A quorum restore needs OpenShift 4.18 or later."


def choose_survivor(
    survey: Survey, requested_host: str | None
) -> tuple[RecoveryHostCandidate, tuple[str, ...]]:
    """Return the recovery host and the reasons for choosing it. Raises NotAllowed."""
    view = survey.view
    suitable: list[RecoveryHostCandidate] = []
    rejections: list[str] = []
    for host in selection.find_hosts_by_name(view, requested_host):
        candidate_or_reason = selection.assess_host(survey, host, sizes=(0, 0))  # no backup is copied
        if not isinstance(candidate_or_reason, RecoveryHostCandidate):
            rejections.append(f"{host.name}: {candidate_or_reason}")
        elif problem := _explain_why_unsuitable(candidate_or_reason):
            rejections.append(f"{host.name}: {problem}")
        else:
            suitable.append(candidate_or_reason)
    if not suitable:
        raise NotAllowed(
            f"No host can run a quorum restore now. {'; '.join(rejections)}.",
            f"{AVAILABILITY_NOTE} Start a stopped member to regain quorum, or restore a backup.",
            code=Refusal.NO_HOST,
        )
    newest_survivor = find_newest_survivor(candidate.survivor for candidate in suitable if candidate.survivor)
    best_candidate = next(candidate for candidate in suitable if candidate.survivor is newest_survivor)
    assert newest_survivor is not None and newest_survivor.position is not None
    reasons = (
        f"It runs on {best_candidate.host.name}, whose data is at revision "
        f"{format_number(newest_survivor.position.revision)}.",
        *(f"Not possible on {rejection}." for rejection in rejections),
    )
    return best_candidate, reasons


def _explain_why_unsuitable(candidate: RecoveryHostCandidate) -> str:
    """Return why the host cannot run a quorum restore, or "" if it can."""
    if candidate.script.traits.stops_all_pods or not can_restore_quorum(candidate.report):
        return "it lacks quorum-restore.sh or its pod manifest"
    if candidate.survivor is not None and candidate.survivor.cannot_start:
        return "etcd cannot start with its data"
    survivor = candidate.survivor
    if survivor is None or not survivor.is_usable:
        problem = survivor.error.rstrip(".") if survivor else ""
        detail = f": {problem}" if problem else ""
        return f"it has no usable data from this cluster{detail}"
    return ""


def assess_survivor_loss(survey: Survey, survivor: Survivor) -> tuple[str, tuple[AcceptableRisk, ...]]:
    """Describe the data that only other members have, or may have, and return the risks to accept."""
    losses: list[str] = []
    risks: list[AcceptableRisk] = []
    newest_survivor = find_newest_survivor(survey.survivors)
    assert survivor.position is not None
    if newest_survivor is not None and newest_survivor.position is not None:
        lost_revisions = newest_survivor.position.revision - survivor.position.revision
        if lost_revisions > 0:
            message = (
                f"{newest_survivor.name} has {format_revision_count(lost_revisions)} that "
                f"{survivor.name} lacks."
            )
            losses.append(f"{format_revision_count(lost_revisions)} of {newest_survivor.name}")
            risks.append(
                AcceptableRisk(
                    NEWER_DATA_RISK,
                    "Accept the loss of newer data",
                    message,
                    f"lose {lost_revisions} revisions",
                )
            )
    unreadable_members = list_unread_survivors(survey.survivors, assess_cluster(survey.view).health)
    if unreadable_members:
        message = f"The data of {join_with_and(unreadable_members)} cannot be read, and may be newer."
        losses.append(f"what only {join_with_and(unreadable_members)} may have")
        risks.append(
            AcceptableRisk(
                UNREADABLE_DATA_RISK,
                "Accept the loss of unreadable data",
                message,
                f"go on without {join_with_and(unreadable_members)}",
            )
        )
    loss_text = " and ".join(losses) or f"nothing: {survivor.name} has the newest data"
    return loss_text, tuple(risks)
