"""Move a run's locks to this machine, and notice when another machine has done that to one of ours.

The run continues under a new ID, so that the first machine meets another run's lock.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.config.operator_process import get_current_process
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.lock import Lock, RunProgress, RunState, make_successor_id
from etcdtui.model.cluster.unread_sources import list_late_locks
from etcdtui.monitoring import Cluster
from etcdtui.openshift.host.lock_state import format_state_mark
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.locking.borrowing import must_be_returned
from etcdtui.procedures.engine.locking.locks import describe_takeover, publish_state
from etcdtui.procedures.engine.locking.shared_record import RunPublisher, SharedRecord, unpack_record
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.registry import DAMAGED_RECORD_ERRORS, rebuild_procedure
from etcdtui.procedures.same_cluster import get_confirmed_cluster_id, require_same_cluster
from etcdtui.remote import lock
from etcdtui.remote.lock import LockClaim, LockReply, LockResult
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.procedures.takeover.local_run import ImportedRun

REQUEST_TIMEOUT = 10.0
UNDO_REASON = "It is being undone."
_BREAK_HINT = "Otherwise, plan the procedure again, which offers to break the lock."


def note_takeover(cluster: Cluster, journal: Journal, run: RunRecord) -> None:
    """Close the record of an unfinished run if a host says that somebody has taken it over."""
    is_open = run.is_resumable or run.is_half_done or (run.abandon_reason and not run.was_taken_over)
    if not (is_open and get_kind(run.kind).attended and build_history(run.entries).locked_hosts):
        return
    cluster.wait(lambda view: bool(view.hosts) and not list_late_locks(view), REQUEST_TIMEOUT)
    for reply in _read_locks(cluster, run.id).values():
        if reply.result is LockResult.LOST:
            journal.abandon(run.id, describe_takeover(reply.lock), cluster.now(), taken_over=True)
            return


def abandon_for_undo(cluster: Cluster, journal: Journal, run: RunRecord) -> None:
    """Abandon a restore, and say so beside its lock, so that nobody finishes it. Raises JournalError."""
    journal.abandon(run.id, UNDO_REASON, cluster.now(), for_undo=True)
    history = build_history(run.entries)
    with suppress(NotAllowed):  # then nobody can finish it either
        publisher = RunPublisher(rebuild_procedure(run), history, cluster.now)
        publisher.keep_plan(run.version, run.steps)
        publisher.end_state = RunState.ABANDONED
        ask_hosts = partial(call_for_each, "updating the lock", runtime=cluster.runtime)
        publish_state(cluster, run.id, publisher, history.locked_hosts, ask_hosts)


def take_over_run(cluster: Cluster, journal: Journal, other: Lock) -> str:
    """Make the run an interrupted one of this machine, and return its new ID. Raises EtcdTuiError."""
    from etcdtui.procedures.takeover.local_run import match_hosts, rebuild_shared_run  # loads the planners

    replies = _read_locks(cluster, other.run)
    if not replies:
        hint = "Connect to a control plane node with --ssh core@NODE, and try again."
        raise NotAllowed("A takeover needs SSH, and no host answers that way.", hint, code=Refusal.NEEDS_SSH)
    for host, reply in replies.items():
        if reply.lock and must_be_returned(cluster.view(), reply.lock):
            runner, layout = cluster.runner(host), cluster.get_layout(host)
            lock.release_lock(runner, layout, reply.lock.run, REQUEST_TIMEOUT)
            replies[host] = lock.read_lock(runner, layout, other.run, REQUEST_TIMEOUT)
    record = _choose_record(other.run, list(replies.values()))
    run_id = make_successor_id(other.run, cluster.runtime.make_token(2))
    try:
        imported, entries = rebuild_shared_run(record, run_id, cluster)
    except DAMAGED_RECORD_ERRORS as exc:
        raise NotAllowed(
            f"The run's record cannot be used: {sanitize(str(exc))}.",
            f"Try etcdtui {sanitize(record.version, 20)}, which wrote it. {_BREAK_HINT}",
            code=Refusal.UNREADABLE_RECORD,
        ) from exc
    procedure = imported.procedure
    require_same_cluster(cluster.view(), record.kind, procedure.openshift_id)
    locks = {
        host: reply.lock for host, reply in replies.items() if reply.result is LockResult.MINE and reply.lock
    }
    hosts = sorted(locks)
    takeover = {
        "runs": [*record.predecessors, other.run],
        "hosts": {new: record.hosts[old] for old, new in match_hosts(record, cluster.view()).items()},
        "sentence": f"Took the run over from {other.owner}.",
    }
    now = cluster.now()
    entries += [
        JournalEntry("", now, "takeover", "", takeover),
        JournalEntry("", now, "lock", "", {"hosts": hosts}),
    ]
    # The hosts come first. If this machine dies too, they have all that the next one needs.
    _replace_locks(cluster, imported, entries, other, locks)
    if other.is_abandoned:
        entries.append(JournalEntry("", now, "abandoned", "", {"reason": UNDO_REASON, "for_undo": True}))
    cluster_id = procedure.openshift_id or get_confirmed_cluster_id(cluster.view())
    journal.import_run(replace(imported, procedure=replace(procedure, openshift_id=cluster_id)), entries, now)
    return run_id


def _read_locks(cluster: Cluster, run_id: str) -> dict[str, LockReply]:
    def read_host(name: str) -> LockReply:
        return lock.read_lock(cluster.runner(name), cluster.get_layout(name), run_id, REQUEST_TIMEOUT)

    names = [
        h.name for h in cluster.view().hosts if h.link.problem is None and h.access_method.has_host_access
    ]
    outcomes = call_for_each("reading the lock", read_host, names, runtime=cluster.runtime)
    return {name: outcome.value for name, outcome in outcomes.items() if isinstance(outcome, Value)}


def _choose_record(run_id: str, replies: Sequence[LockReply]) -> SharedRecord:
    for reply in replies:
        if reply.result is LockResult.LOST:
            raise _make_changed_error(describe_takeover(reply.lock))
        # A host with a full disk has no progress, so only the others can say that the run is not active.
        is_silent = reply.result is LockResult.MINE and reply.lock and reply.lock.progress == RunProgress()
        if reply.lock and not is_silent and (reply.lock.paused or not reply.lock.may_be_taken_over):
            raise _make_changed_error(reply.lock.description)
    records = [
        record for reply in replies if (record := unpack_record(reply.record)) and record.run == run_id
    ]
    if not records:
        raise NotAllowed(
            "No host has returned an intact record of the run.",
            f"If a host did not answer, try again. {_BREAK_HINT}",
            code=Refusal.UNREADABLE_RECORD,
        )
    return max(records, key=lambda record: (record.sequence, bool(record.acting)))


def _replace_locks(
    cluster: Cluster,
    imported: ImportedRun,
    entries: Sequence[JournalEntry],
    other: Lock,
    locks: Mapping[str, Lock],
) -> None:
    """The first host decides between two users who do this at once. The run locks any that are missed."""
    procedure = imported.procedure
    claim = LockClaim(procedure.id, str(get_current_process()), procedure.title, procedure.cluster)
    publisher = RunPublisher(procedure, build_history(entries), cluster.now)
    publisher.keep_plan(imported.version, imported.steps)
    # Its new owner is looking at it, so a third user has to wait as for any question.
    publisher.end_state = RunState.ABANDONED if other.is_abandoned else RunState.ASKING
    shared = publisher.pack(locks)

    def replace_on(host: str) -> LockReply:
        runner, layout = cluster.runner(host), cluster.get_layout(host)
        mark = "" if locks[host].is_stale else format_state_mark(locks[host].progress)
        return lock.inherit_lock(runner, layout, claim, other.run, REQUEST_TIMEOUT, shared, mark)

    hosts = [host for host in locks if locks[host].progress != RunProgress()]
    first = min(hosts or locks, key=lambda name: getattr(cluster.view().find_host(name), "node", name))
    if replace_on(first).result is not LockResult.TAKEN:
        raise _make_changed_error("Somebody else has just continued or ended the run.")
    call_for_each("locking a host", replace_on, sorted(locks.keys() - {first}), runtime=cluster.runtime)


def _make_changed_error(message: str) -> NotAllowed:
    return NotAllowed(message, Advice("See its state:", format_cli_command("status")), code=Refusal.LOCKED)
