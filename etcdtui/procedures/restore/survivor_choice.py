"""Chooses the member whose data the cluster continues with, and says what that loses. No I/O."""

import time
from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import choose_wording, format_cli_command, format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.cluster.storage.backup_inventory import list_own_backups
from etcdtui.model.cluster.storage.surviving_data import (
    Survivor,
    is_same_cluster,
    rank_survivors,
)
from etcdtui.model.cluster.view import HostView
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift.restore_scripts import can_restore_quorum
from etcdtui.procedures.restore import host_choice
from etcdtui.procedures.restore.decision import (
    NEWER_DATA_RISK,
    UNREADABLE_DATA_RISK,
)
from etcdtui.procedures.restore.host_choice import RecoveryHostCandidate
from etcdtui.procedures.restore.host_obstacles import require_stoppable_hosts
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.text import format_number, join_with_and


def list_continuable_data(survey: Survey) -> list[Survivor]:
    """List the newest database of each host that the cluster could continue with, the newest first.

    One that was moved aside counts only if it is ahead of every member's own.
    """
    own = [survivor for survivor in survey.survivors if survivor.can_continue]
    own_revision = max((survivor.revision for survivor in own), default=0)
    moved = [
        database for database in survey.moved if database.can_continue and database.revision > own_revision
    ]
    by_host: dict[str, Survivor] = {}
    for database in sorted(
        rank_survivors((*own, *moved)),
        key=lambda database: (-database.revision, not database.running, database.needs_new_log),
    ):
        by_host.setdefault(database.host, database)
    return list(by_host.values())


def choose_survivor(
    survey: Survey, requested_host: str | None
) -> tuple[RecoveryHostCandidate, tuple[str, ...]]:
    """Return a host with the newest data, and the reasons. Raises NotAllowed.

    The data is chosen first, so a fault of its host is a refusal, and never a reason to take older data.
    """
    view = survey.view
    hosts = {host.name: host for host in host_choice.find_hosts_by_name(view, requested_host)}
    databases = [database for database in list_continuable_data(survey) if database.host in hosts]
    rejections = [
        f"{name}: {_explain_unusable_data(survey, name)}"
        for name in hosts
        if all(database.host != name for database in databases)
    ]
    if not databases:
        other_host = "Choose another host, start" if requested_host else "Start"
        raise NotAllowed(
            f"No host can continue with its own data now. {'; '.join(rejections)}.",
            f"{other_host} a stopped member to regain quorum, or restore a backup.",
            code=Refusal.NO_HOST,
        )
    require_stoppable_hosts(view)
    candidates, refusals = [], {}
    for database in databases:
        if database.revision == databases[0].revision:
            try:
                candidates.append(_require_survivor_host(survey, hosts[database.host], database))
            except NotAllowed as refusal:
                refusals[database.host] = refusal
    if not candidates:
        raise _refuse_newest_data(databases[0], refusals[databases[0].host])
    best = min(candidates, key=lambda candidate: host_choice.has_own_fault(view, candidate))
    rejections += host_choice.list_rejections(refusals)
    return best, (
        f"It runs on {best.host.name}, whose data is at revision {format_number(databases[0].revision)}.",
        *(f"Not possible on {rejection}." for rejection in rejections),
    )


def _refuse_newest_data(database: Survivor, refusal: NotAllowed) -> NotAllowed:
    other_data = choose_wording(
        f"press {WriteKey.RESTORE.key}, then o or b", "use --quorum --host NAME, or --backup"
    )
    return NotAllowed(
        f"The data to continue from is on {database.host}, but {refusal.message}",
        Advice(refusal.hint, f"To use other data instead, {other_data}."),
        code=refusal.code,
        next_step=refusal.next_step,
    )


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
    written_at = survivor.last_write_time or _find_earliest_last_write(survey, survivor)
    candidates = [old for old in survey.moved if _may_be_newer(old, written_at)]
    if not candidates:
        return
    choose = Advice(
        f"To continue with the data on {survivor.host},",
        choose_wording(
            f"press {WriteKey.RESTORE.key}, then o, and choose it.",
            Advice("run:", format_cli_command("restore --quorum --host", survivor.host)),
        ),
    )
    if survivor.last_write_time and (newer := next((old for old in candidates if old.last_write_time), None)):
        raise NotAllowed(
            f"A restore or an undo has moved data aside on {newer.host} that was written later than the "
            f"data on {survivor.host}.",
            Advice(
                f"To return to that data, undo the restore ({format_key(WriteKey.UNDO_RESTORE)}).", choose
            ),
            code=Refusal.NO_HOST,
        )
    # That restore may be months old, so nothing speaks for undoing it.
    old = candidates[0]
    known_time = (
        f" It was last written at {_format_time(old.last_write_time)}." if old.last_write_time else ""
    )
    raise NotAllowed(
        f"A restore or an undo has moved data aside on {old.host} that may have been written later than the "
        f"data on {survivor.host}.{known_time}",
        Advice("If the cluster has worked since that restore, its present data is newer.", choose),
        code=Refusal.NO_HOST,
    )


def _find_earliest_last_write(survey: Survey, survivor: Survivor) -> float | None:
    """Return a time up to which the survivor has all writes, from copies that are not ahead of it."""
    copies = [
        (other.member_ids, other.revision, other.last_write_time)
        for other in survey.survivors
        if other.is_usable
    ]
    # A backup that was taken during the outage is dated long after its last write.
    copies += [
        (backup.member_ids, backup.revision or 0, backup.taken_at)
        for backup in list_own_backups(survey.view)
        if not backup.dirty and backup.revision != survivor.revision
    ]
    times = (
        written_at
        for member_ids, revision, written_at in copies
        if 0 < revision <= survivor.revision and is_same_cluster(member_ids, survivor.member_ids)
    )
    return max(filter(None, times), default=None)


def _may_be_newer(old: Survivor, written_at: float | None) -> bool:
    """A restore raises the revision, so only the times of the last writes can be compared."""
    if not old.foreign or old.position is None or old.is_empty:
        return False
    return old.last_write_time is None or written_at is None or written_at < old.last_write_time


def _format_time(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(timestamp))


def explain_snapshot_route(candidate: RecoveryHostCandidate) -> str:
    """Return why its database has to serve as a snapshot, or "" if quorum-restore.sh can start its etcd."""
    if candidate.survivor is not None and candidate.survivor.is_moved:
        return f"has this data in {candidate.survivor.path}"
    if candidate.survivor is not None and candidate.survivor.needs_new_log:
        return "does not start on its data directory"
    if candidate.script.traits.stops_all_pods or not can_restore_quorum(candidate.report):
        return "has no quorum-restore.sh"
    # OpenShift's etcd raises the revision outside the raft log. Members that replay that log would diverge.
    return "has no raft snapshot for the new members yet" if candidate.report.lacks_raft_snapshot else ""


def _explain_unusable_data(survey: Survey, host: str) -> str:
    """Return why the cluster cannot continue with the host's own database, without a full stop."""
    survivor = next((survivor for survivor in survey.survivors if survivor.host == host), None)
    if survivor is not None and survivor.cannot_start and not survivor.needs_new_log:
        return "etcd cannot start with its data"
    if survivor is None or not survivor.is_usable or survivor.is_empty:
        problem = survivor.error.rstrip(".") if survivor else ""
        is_unread = survivor is None or survivor.is_unread
        verdict = "its data could not be read" if is_unread else "it has no usable data from this cluster"
        return f"{verdict}: {problem}" if problem else verdict
    if survivor.has_read_errors:
        return "its database cannot be read"
    return "it is a learner, which cannot start without a voter"


def _require_survivor_host(survey: Survey, host: HostView, database: Survivor) -> RecoveryHostCandidate:
    """Return the host as a candidate that continues with this database. Raises NotAllowed."""
    candidate = replace(host_choice.require_recovery_host(survey, host, sizes=(0, 0)), survivor=database)
    if explain_snapshot_route(candidate):
        host_choice.require_runnable_script(survey.view, host, candidate.report, (database.size, 0))
    return candidate


def assess_survivor_loss(survey: Survey, survivor: Survivor) -> tuple[str, tuple[AcceptableRisk, ...]]:
    """Describe the data that the survivor lacks, or may lack, and return the risks to accept.

    The loss is never "nothing". A write can be acknowledged before the survivor applies it, or stores that it
    was committed. A copy of the database lacks such a write, and ``--force-new-cluster`` discards it.
    """
    loss = survey.data.measure_loss(survivor)
    losses: list[str] = []
    risks: list[AcceptableRisk] = []
    if loss.revisions:
        count = format_revision_count(loss.revisions)
        if loss.holder:
            losses.append(f"{count} of {loss.holder}")
            subject = f"The moved data on {survivor.name}" if survivor.is_moved else survivor.name
            message = f"{subject} lacks {count} that {loss.holder} has."
        else:
            losses.append(f"{count} that another member had")
            message = f"{survivor.name} lacks {count} that another member had when it last responded."
        phrase = f"lose {loss.revisions} revisions"
        risks.append(AcceptableRisk(NEWER_DATA_RISK, "Accept the loss of newer data", message, phrase))
    elif loss.later_backup:
        losses.append(f"the later writes that {loss.later_backup} has")
        message = f"{survivor.name} was last written before {loss.later_backup} was taken."
        risks.append(
            AcceptableRisk(NEWER_DATA_RISK, "Accept the loss of newer data", message, "lose newer data")
        )
    if survivor.is_moved:  # it may be from an earlier restore, and the newer data may be gone without a trace
        losses.append(_describe_writes_after(survivor))
    if unread := join_with_and([database.name for database in loss.unread]):
        losses.append(f"newer writes that {unread} may have")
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
    return ", and ".join((*losses, "any writes still in the survivor's WAL")), tuple(risks)


def describe_usual_loss(survey: Survey, survivor: Survivor) -> str:
    """Say how much a loss that cannot be counted usually is. Return "" if data may show a larger one."""
    loss = survey.data.measure_loss(survivor)
    if loss.revisions or loss.later_backup or loss.unknown_backups or loss.foreign or survivor.is_moved:
        return ""
    amount = "that is usually the last few seconds of acknowledged writes."
    if loss.unread or loss.gone:  # they may have gone on without it
        return f"If the survivor was up to date, {amount}"
    return f"No member has a newer database, so {amount}"


def _describe_writes_after(database: Survivor) -> str:
    if database.last_write_time is None:
        return "the writes after it was moved aside, which cannot be counted"
    return f"everything written since {_format_time(database.last_write_time)}"
