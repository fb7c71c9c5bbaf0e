"""Builds the history from the findings, the runs, the logs and the view.

Each fault or piece of work is one entry. Times cannot prove a cause, so no entry hides another as its effect.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import filterfalse, islice

from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.measurements.log_review import RECENT_SECONDS, LoggedEvent, LogReview
from etcdtui.model.cluster.storage.backup_inventory import list_own_backups
from etcdtui.model.cluster.unread_sources import list_known_locks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.model.logs.routine import MAX_JOIN_SECONDS
from etcdtui.model.sources.unknown import get_seen
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, RunSummary, make_rollout
from etcdtui.procedures.reports.history.finding_entries import list_finding_entries
from etcdtui.procedures.reports.history.repeats import merge_entries
from etcdtui.procedures.reports.timeline import FindingEvent

MAX_BACKUPS = 3
MAX_COMMON_BOOT_SECONDS = 180.0  # An update reboots its hosts further apart.
MAX_LOGGED_EVENTS = 200  # of faults, and as many of routine work
SAME_EVENT_SECONDS = 10.0  # between the times that two sources give for one event
_WATCHED_WORK = (Disruption.RESTART, Disruption.DEFRAGMENTATION, Disruption.ROLLOUT)


def build_cluster_history(
    view: ClusterView,
    changes: Sequence[FindingEvent] = (),
    logs: LogReview | None = None,
    runs: Sequence[HistoryEntry] = (),
) -> tuple[HistoryEntry, ...]:
    """Return one entry for each thing that happened, newest first."""
    since = min((view.started or view.now) - RECENT_SECONDS, (logs and logs.start) or view.now)
    recorded = [entry for entry in _list_platform_entries(view) if since <= entry.start <= view.now]
    recorded += _list_logged_entries(view, _drop_first_starts(logs, runs) if logs else ())
    # Saved files do not say when a finding appeared.
    watched = () if view.origin else list_finding_entries(changes, view.started)
    work = [entry for entry in recorded if not entry.is_fault]
    unrecorded = (entry for entry in watched if not any(_is_same_work(entry, other) for other in work))
    return merge_entries((*runs, *_list_open_runs(view, runs), *unrecorded, *recorded, *_list_backups(view)))


def build_log_history(logs: LogReview) -> tuple[HistoryEntry, ...]:
    """Return what the logs alone record, newest first."""
    return merge_entries(tuple(map(_convert_logged_event, logs.events)))


def list_former_names(view: ClusterView, changes: Sequence[FindingEvent] = ()) -> dict[str, str]:
    """Return names by hexadecimal ID. The logs go on naming a member's ID after its removal."""
    descriptions = filter(None, (backup.description for backup in list_own_backups(view)))
    names = {member.id: member.name for description in descriptions for member in description.members}
    for finding in (change.finding for change in changes):
        if finding.code is FindingCode.MEMBER_FAILED and finding.member_id:
            names[finding.member_id] = finding.subject
    return {f"{member_id:x}": name for member_id, name in names.items() if name}


def _convert_logged_event(event: LoggedEvent) -> HistoryEntry:
    entry = HistoryEntry(event.start, event.end, event.text, kind=event.kind, nodes=event.members)
    if event.is_routine:
        return entry
    severity = Severity.CRITICAL if event.is_severe else Severity.WARNING
    return replace(entry, severity=severity, key=event.text)


def _drop_first_starts(logs: LogReview, runs: Sequence[HistoryEntry]) -> list[LoggedEvent]:
    """Starts with which several logs begin only show how far back they go. One alone may be a rollout's."""
    last_at = logs.start + MAX_JOIN_SECONDS
    first = [event for event in logs.events if event.kind is Disruption.START and event.start <= last_at]
    first = [event for event in first if not any(run.start <= event.start <= run.end for run in runs)]
    is_common = len(first) > 1 or len(logs.members) == 1
    return [event for event in logs.events if not (is_common and event in first)]


def _is_same_work(watched: HistoryEntry, recorded: HistoryEntry) -> bool:
    """A record has the more exact times."""
    if watched.is_fault or recorded.kind not in _WATCHED_WORK or watched.nodes != recorded.nodes:
        return False
    is_within = recorded.start - SAME_EVENT_SECONDS <= watched.start <= recorded.end
    # A finding may not name the operator of its rollout.
    return is_within and (not recorded.key or recorded.key.startswith(watched.key))


def _list_logged_entries(view: ClusterView, events: Sequence[LoggedEvent]) -> Iterator[HistoryEntry]:
    work = [event for event in events if event.is_routine][-MAX_LOGGED_EVENTS:]
    faults = [event for event in events if not event.is_routine][-MAX_LOGGED_EVENTS:]
    yield from map(_convert_logged_event, (*work, *faults))
    elections = [event for event in faults if event.is_election]
    for seen in view.history.events if view.log_review is None else ():
        if seen.is_election and not any(x.start <= seen.at <= x.end + SAME_EVENT_SECONDS for x in elections):
            text = f"{seen.subject} elected leader"
            yield HistoryEntry(seen.at, seen.at, text, kind=Disruption.LEADER_CHANGE, key=text)


def _list_platform_entries(view: ClusterView) -> Iterator[HistoryEntry]:
    """Yield what etcd does not log: reboots, rollouts, and who has killed it."""
    yield from _list_boots(view)
    for node in get_seen(view.last_platform.nodes, ()):
        if not node.ready:
            at, text = node.ready_changed_at, f"Node {node.name} became NotReady"
            yield HistoryEntry(at, at, text, Severity.WARNING)
    for operator in view.platform.seen_operators:
        if operator.name in get_seen(view.platform.progressing_operators, ()) and operator.progressing_since:
            yield make_rollout(operator.name, operator.progressing_since, math.inf, Outcome.ONGOING)
    for inspection in filter(None, (probe.own_host for probe in view.probes.values())):
        for run in inspection.containers:
            if run.finished and (run.failed_probe or run.reason == "OOMKilled"):
                cause = f"its {run.failed_probe} probe failed" if run.failed_probe else "out of memory"
                text = f"etcd on {inspection.name} was killed: {cause}"
                yield HistoryEntry(
                    run.finished, run.finished, text, Severity.CRITICAL, key=text, names_cause=True
                )


def _list_boots(view: ClusterView) -> Iterator[HistoryEntry]:
    boot_times = {
        host.node or host.name: round(host.facts.value.booted_at)
        for host in view.hosts
        if host.facts.value and host.facts.value.booted_at
    }
    times = sorted(boot_times.values())
    has_every_host = (
        len(times) == len(view.hosts) >= len(view.members.value.members if view.members.value else ())
    )
    if has_every_host and len(times) > 1 and times[-1] - times[0] <= MAX_COMMON_BOOT_SECONDS:
        boot = _make_boot(times[0], times[-1], f"All {len(times)} hosts booted together", tuple(boot_times))
        yield replace(boot, names_cause=True)
    else:
        yield from (_make_boot(at, at, f"{name} booted", (name,)) for name, at in boot_times.items())


def _make_boot(start: float, end: float, text: str, nodes: tuple[str, ...]) -> HistoryEntry:
    return HistoryEntry(start, end, text, kind=Disruption.BOOT, nodes=nodes)


def _list_open_runs(view: ClusterView, known: Sequence[HistoryEntry]) -> Iterator[HistoryEntry]:
    """Until a colleague's run has finished, only its lock tells of it."""
    listed = {"", *(entry.key for entry in known)}
    for lock in sorted(
        (lock.main for lock in list_known_locks(view)), key=lambda lock: lock.seconds_since_refresh
    ):
        if lock.run in listed or view.has_run_ended(lock):
            continue
        listed.add(lock.run)
        start = round(view.now - lock.age)
        state = "interrupted" if lock.is_interrupted else "running"
        loss = "Unknown, because a restore has not finished." if lock.is_restore else ""
        summary = RunSummary(f"{lock.title}: {state}", lock.owner, loss=loss)
        entry = HistoryEntry(start, start, f"{lock.title}, by {lock.owner}", key=lock.run, run=summary)
        if lock.is_interrupted:
            yield replace(entry, text=f"{entry.text}: interrupted", severity=Severity.WARNING)
        else:
            yield replace(entry, end=math.inf, outcome=Outcome.ONGOING)


def _list_backups(view: ClusterView) -> Iterator[HistoryEntry]:
    for backup in islice(filterfalse(_is_copy_of_restore, list_own_backups(view)), MAX_BACKUPS):
        if backup.taken_at is None or backup.age(view.now) is None:
            continue
        text = "Backup taken and verified" if backup.is_verified else "Backup taken, not verified"
        severity = Severity.GOOD if backup.is_verified else None
        yield HistoryEntry(backup.taken_at, backup.taken_at, text, severity, is_backup=True)


def _is_copy_of_restore(backup: Backup) -> bool:
    """A restore or an undo packs a database like a backup, which is then dated by its last write."""
    return backup.is_database_copy or backup.is_made_by_restore
