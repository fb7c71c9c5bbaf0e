"""Chooses the member whose data the cluster continues with, and says what that loses. No I/O."""

from __future__ import annotations

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.cluster.storage.surviving_data import (
    Survivor,
    find_newest_survivor,
)
from etcdtui.model.cluster.view import HostView
from etcdtui.openshift.restore_scripts import can_restore_quorum
from etcdtui.procedures.restore import host_choice
from etcdtui.procedures.restore.decision import (
    NEWER_DATA_RISK,
    UNREADABLE_DATA_RISK,
)
from etcdtui.procedures.restore.host_choice import RecoveryHostCandidate
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.text import format_number, join_with_and


def choose_survivor(
    survey: Survey, requested_host: str | None
) -> tuple[RecoveryHostCandidate, tuple[str, ...]]:
    """Return the host with the newest data that can continue alone, and the reasons. Raises NotAllowed."""
    suitable: list[RecoveryHostCandidate] = []
    rejections: list[str] = []
    for host in host_choice.find_hosts_by_name(survey.view, requested_host):
        candidate = _assess_survivor_host(survey, host)
        if isinstance(candidate, str):
            rejections.append(f"{host.name}: {candidate}")
        else:
            suitable.append(candidate)
    newest = find_newest_survivor(candidate.survivor for candidate in suitable if candidate.survivor)
    if newest is None:
        other_host = "Choose another host, start" if requested_host else "Start"
        raise NotAllowed(
            f"No host can continue with its own data now. {'; '.join(rejections)}.",
            f"{other_host} a stopped member to regain quorum, or restore a backup.",
            code=Refusal.NO_HOST,
        )
    best_candidate = next(candidate for candidate in suitable if candidate.survivor is newest)
    reasons = (
        f"It runs on {newest.host}, whose data is at revision {format_number(newest.revision)}.",
        *(f"Not possible on {rejection}." for rejection in rejections),
    )
    return best_candidate, reasons


def require_no_later_restore(survey: Survey, survivor: Survivor) -> None:
    """Refuse to choose between a restored cluster and a member of the one that it replaced."""
    replaced_on = {old.host for old in survey.moved if old.is_usable and old.revision >= survivor.revision}
    for restored in survey.data.members:
        if restored.foreign and restored.host in replaced_on and restored.revision > survivor.revision:
            raise NotAllowed(
                f"{restored.host} has data from a later restore, and {survivor.host} from before it.",
                "Power off the hosts whose data you do not want, then plan again. Or undo that restore.",
                code=Refusal.NO_HOST,
            )


def explain_snapshot_route(candidate: RecoveryHostCandidate) -> str:
    """Return why its database has to serve as a snapshot, or "" if quorum-restore.sh can start its etcd."""
    if candidate.survivor is not None and candidate.survivor.needs_new_log:
        return "does not start on its data directory"
    if candidate.script.traits.stops_all_pods or not can_restore_quorum(candidate.report):
        return "has no quorum-restore.sh"
    # OpenShift's etcd raises the revision outside the raft log. Members that replay that log would diverge.
    return "has no raft snapshot for the new members yet" if candidate.report.lacks_raft_snapshot else ""


def _assess_survivor_host(survey: Survey, host: HostView) -> RecoveryHostCandidate | str:
    """Return the host as a candidate, or the reason against it."""
    candidate = host_choice.assess_host(survey, host, sizes=(0, 0))
    if isinstance(candidate, str):
        return candidate
    survivor = candidate.survivor
    if survivor is not None and survivor.cannot_start and not survivor.needs_new_log:
        return "etcd cannot start with its data"
    if survivor is None or not survivor.is_usable or survivor.is_empty:
        problem = survivor.error.rstrip(".") if survivor else ""
        return f"it has no usable data from this cluster{f': {problem}' if problem else ''}"
    if not survivor.can_continue:
        return "it is a learner, which cannot start without a voter"
    if not explain_snapshot_route(candidate):
        return candidate
    return host_choice.assess_host(survey, host, sizes=(survivor.size, 0))


def assess_survivor_loss(
    survey: Survey, survivor: Survivor, drops_log: bool = False
) -> tuple[str, tuple[AcceptableRisk, ...]]:
    """Describe the data that the survivor lacks, or may lack, and return the risks to accept.

    With ``drops_log``, only its database is kept. A write can be acknowledged before a member applies it.
    """
    loss = survey.data.measure_loss(survivor)
    losses: list[str] = []
    risks: list[AcceptableRisk] = []
    if loss.revisions:
        count = format_revision_count(loss.revisions)
        if loss.holder:
            losses.append(f"{count} of {loss.holder}")
            message = f"{survivor.name} lacks {count} that {loss.holder} has."
        else:
            losses.append(f"{count} that another member had")
            message = f"{survivor.name} lacks {count} that another member had when it last responded."
        phrase = f"lose {loss.revisions} revisions"
        risks.append(AcceptableRisk(NEWER_DATA_RISK, "Accept the loss of newer data", message, phrase))
    if unread := join_with_and([database.name for database in loss.unread]):
        losses.append(f"what only {unread} may have")
        risks.append(
            AcceptableRisk(
                UNREADABLE_DATA_RISK,
                "Accept the loss of unreadable data",
                f"The data of {unread} cannot be read, and may be newer.",
                f"go on without {unread}",
            )
        )
    if gone := join_with_and([database.name for database in loss.gone]):
        losses.append(f"any last writes that only {gone} had")
    if loss.unknown_backups:
        losses[-1] += f" (maybe in {' or '.join(loss.unknown_backups)})"
    if foreign := join_with_and([database.name for database in loss.foreign]):
        losses.append(f"the data of another etcd cluster on {foreign}")
    if drops_log:
        losses.append("any writes only in the survivor's WAL")
    return ", and ".join(losses) or f"nothing: {survivor.name} has the newest data", tuple(risks)
