"""Copy the restores and undos that other machines have finished into this machine's journal."""

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.finished_runs import FinishedRun, read_finished_runs
from etcdtui.procedures.engine.locking.shared_record import unpack_record
from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import DAMAGED_RECORD_ERRORS
from etcdtui.procedures.restore.change_report import RESTORE_AND_UNDO_KINDS, has_changes_to_undo
from etcdtui.procedures.restore.earlier_runs import suggest_restoring_old_data
from etcdtui.procedures.states import Ending
from etcdtui.procedures.takeover.local_run import MAX_EPOCH_SECONDS, ImportedRun, rebuild_shared_run
from etcdtui.text import format_duration, sanitize


def import_finished_restores(cluster: Cluster, journal: Journal) -> None:
    """Raises JournalError, and NotAllowed if the record of the cluster's last restore cannot be used."""
    known_ids = {run.id for run in journal.list_runs()}
    for run in read_finished_runs(cluster):
        has_valid_times = all(0 <= at < MAX_EPOCH_SECONDS for at in (run.started_at, run.finished_at))
        if run.kind not in RESTORE_AND_UNDO_KINDS or run.id in known_ids or not has_valid_times:
            continue
        try:
            imported, entries = _rebuild_run(cluster, run)
        except (EtcdTuiError, *DAMAGED_RECORD_ERRORS) as error:
            later_runs = (own for own in journal.list_runs(cluster.name) if own.started_at > run.started_at)
            if not any(own.kind in RESTORE_AND_UNDO_KINDS and has_changes_to_undo(own) for own in later_runs):
                raise NotAllowed(
                    f"{sanitize(str(run.who))} finished “{sanitize(run.title)}” "
                    f"{format_duration(cluster.now() - run.finished_at)} ago, but its record cannot be used: "
                    f"{sanitize(str(error), 400).rstrip('.')}.",
                    f"Try it on that machine. {suggest_restoring_old_data()}",
                    code=Refusal.UNREADABLE_RECORD,
                ) from error
        else:
            journal.import_run(imported, entries, run.started_at, run.who)


def _rebuild_run(cluster: Cluster, run: FinishedRun) -> tuple[ImportedRun, list[JournalEntry]]:
    record = unpack_record(run.record)
    if record is None or (record.run, record.kind) != (run.id, run.kind):
        raise ValueError("it is damaged")
    imported, entries = rebuild_shared_run(record, run.id, cluster)
    ending = {"ending": Ending.DONE.value, "sentence": "This record was copied from the hosts."}
    entries.append(JournalEntry("", run.finished_at, "finished", "", ending))
    return imported, entries
