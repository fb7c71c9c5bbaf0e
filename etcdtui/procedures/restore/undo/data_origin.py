"""Whether etcd's data still comes from a restore. A later one, such as by hand, may have left no record."""

import re
from collections.abc import Sequence

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.storage.surviving_data import Survivor, is_same_cluster
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.change_report import has_changes_to_undo
from etcdtui.procedures.restore.decision import UNDO_KIND, RestoreTargets
from etcdtui.procedures.restore.earlier_runs import (
    find_highest_recorded_revision,
    find_later_undo,
    list_related_runs,
    suggest_restoring_old_data,
)
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_facts import get_safety_copy, get_started_etcd
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.undo.undo_decision import DataOrigin, UndoDecision
from etcdtui.procedures.states import Ending
from etcdtui.text import format_duration, join_with_and, sanitize

MIN_IDLE_SECONDS = 1800.0  # in which somebody else can have restored the cluster unnoticed
_RESTORE_DIRECTORY_PATTERN = re.compile(r"-(?:before|restore)-(\d{8}-\d{6})/")


def require_restored_data(
    survey: Survey, run: RunRecord, restore: RestoreTargets, runs: Sequence[RunRecord]
) -> DataOrigin:
    """Raise NotAllowed if the data shows a later restore. ``runs`` are all those in the journal."""
    undos = list_related_runs(run, runs)
    if later_undo := find_later_undo(run, runs):  # the running etcd is the one that this has started
        decision = read_decision(later_undo, UndoDecision)
        assert decision is not None and decision.second_restore is not None
        run, restore = later_undo, decision.second_restore
    history, now = build_history(run.entries), survey.view.now
    # An abandoned undo may have started another etcd, and has moved the restored data itself.
    has_begun_undo = any(has_changes_to_undo(undo) for undo in undos if undo.started_at > run.started_at)
    is_complete = run.ending is Ending.DONE and not has_begun_undo
    cluster_id = None if has_begun_undo else get_started_etcd(history).cluster_id
    old_members = () if is_complete else get_safety_copy(history).member_ids
    is_running = DataOrigin(cluster_id, old_members).is_running(survey.view)
    moved = _list_later_data(survey, run, restore, runs)
    # A second attempt of the script moves restored data aside, too.
    ran_script_once = is_complete and history.get_step(step_keys.SCRIPT).attempt == 1
    for database in moved:
        is_moved_by_script = ran_script_once and database.path.startswith(f"{restore.previous_data}/")
        if is_moved_by_script or _RESTORE_DIRECTORY_PATTERN.search(database.path):
            written_at = database.last_write_time
            age = f", last written {format_duration(now - written_at)} ago" if written_at else ""
            place = f"{sanitize(database.path)} on {database.host}"
            raise _make_later_restore_error(run, now, f"A later one left {place}{age}.")
    if is_running is False:
        raise _make_later_restore_error(run, now, "etcd has had a new cluster ID since.")
    script = history.get_step(step_keys.SCRIPT)
    has_own_etcd = has_begun_undo or (script.has_started and may_have_started_etcd(script))
    if not has_own_etcd and (host := _find_host_of_new_cluster(survey, run, restore, old_members)):
        raise _make_later_restore_error(run, now, f"{host} has newer data with other members.")
    doubt = ""
    if (run.ending is Ending.DONE or has_been_idle(run, now)) and not is_running:
        doubt = "It could not be checked whether the cluster was restored again since."
    elif is_complete and moved:  # a quorum restore by hand leaves the same traces as replacements
        hosts = join_with_and(sorted({database.host for database in moved}))
        doubt = f"A later replacement or quorum restore has moved the data on {hosts}."
    return DataOrigin(cluster_id, old_members, doubt)


def has_been_idle(run: RunRecord, now: float) -> bool:
    last_step_at = max((entry.at for entry in run.entries if entry.step), default=run.started_at)
    return now - last_step_at > MIN_IDLE_SECONDS


def _find_host_of_new_cluster(
    survey: Survey, run: RunRecord, restore: RestoreTargets, old_members: Sequence[int]
) -> str:
    """Return a host or "". Newer data of the old members does not count, because the undo returns to it."""
    databases = [database for database in survey.data.databases if database.member_ids]
    kept_members = (database.member_ids for database in databases if restore.stamp in database.path)
    old_members = old_members or next(kept_members, ())
    hosts = (
        database.host
        for database in databases
        if old_members
        and not (database.is_moved or is_same_cluster(database.member_ids, old_members))
        and _is_newer(database, restore.highest_revision, run.started_at)
    )
    return next(hosts, "")


def _is_newer(database: Survivor, revision: int, at: float) -> bool:
    return database.revision > revision and (
        database.last_write_time is None or database.last_write_time > at
    )


def _list_later_data(
    survey: Survey, run: RunRecord, restore: RestoreTargets, runs: Sequence[RunRecord]
) -> list[Survivor]:
    """List the data from after the restore that was moved aside, unless a recorded restore or undo did it.

    The contents tell, because the time in a directory's name is in an unknown zone.
    """
    stamps = _list_recorded_stamps(runs)
    revision = max(restore.highest_revision, restore.earlier_revision, find_highest_recorded_revision([run]))
    return [
        database
        for database in survey.data.databases
        if database.is_moved
        and _is_newer(database, revision, run.started_at)
        and stamps.isdisjoint(_RESTORE_DIRECTORY_PATTERN.findall(database.path))
    ]


def _list_recorded_stamps(runs: Sequence[RunRecord]) -> set[str]:
    stamps = set()
    for run in runs:
        if run.kind in RESTORE_KINDS and (restore := read_decision(run, RestoreTargets)):
            stamps.add(restore.stamp)
        elif run.kind == UNDO_KIND and (undo := read_decision(run, UndoDecision)):
            stamps |= {undo.stamp, (undo.second_restore or undo.undo).stamp}
    return stamps


def _make_later_restore_error(run: RunRecord, now: float, evidence: str) -> NotAllowed:
    return NotAllowed(
        f"“{sanitize(run.title)}” ran {format_duration(now - run.first_started_at)} ago, and was not the "
        f"last restore or undo. {evidence}",
        suggest_restoring_old_data(),
        code=Refusal.STATE_CHANGED,
    )


@precheck(Refusal.STATE_CHANGED)
def check_not_restored_again(context: StepContext, origin: DataOrigin) -> CheckResult:
    if origin.is_running(context.view()) is False:
        message = "The cluster has been restored again since this undo was planned."
        return CheckResult(False, f"{message} Abandon this run, and plan again.")
    return CheckResult(True, "No other etcd cluster is known to run.")
