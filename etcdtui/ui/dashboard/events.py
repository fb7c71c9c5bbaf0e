"""Recent events of the cluster: what its logs and objects record, and the findings that came and went."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace

from etcdtui.model.cluster.measurements.log_review import RECENT_SECONDS, LoggedEvent
from etcdtui.model.cluster.measurements.metric_display import describe_event
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import OPEN_RESTORE_KEY, URGENT_SEVERITIES, Finding, Severity
from etcdtui.model.sources.unknown import get_seen
from etcdtui.text import sanitize
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import (
    Paragraph,
    Role,
    Span,
)
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.screen_state import ScreenState

MAX_BACKUP_EVENTS = 3
CLOCK_TIME_MAX_AGE_SECONDS = 20 * 3600.0  # an older event shows its date, as the time would be ambiguous
MAX_TEXT_LENGTH = 240
SAME_EVENT_SECONDS = 10.0  # between a line in the log and the same event in another source
TIME_WIDTH = 8
TEXT_COLUMN = TIME_WIDTH + 3
_ROUTINE, _ELECTION = ("●", Role.ADVICE), ("◆", Role.ADVICE)
_WARNING, _FAILURE = SEVERITY_SYMBOLS[Severity.WARNING], SEVERITY_SYMBOLS[Severity.CRITICAL]


@dataclass(frozen=True, slots=True)
class RecentEvent:
    """Something that happened at the epoch time ``at``."""

    at: float
    symbol: Span
    text: str
    ends_fault: bool = False
    is_past_fault: bool = False  # from a record, so that no finding may tell of it


def list_recent_events(
    state: ScreenState, limit: int, visible_keys: Collection[str] = ()
) -> list[RecentEvent]:
    """Return the newest ``limit`` events, newest first, with a short text for ``visible_keys``."""
    view = state.view
    logged = state.past.events if state.past else ()
    finding_events = _list_finding_events(state, visible_keys)
    events = [*reversed(finding_events[-limit:]), *_list_backup_events(state)]
    events += map(_convert_logged_event, reversed(sorted(logged, key=lambda event: event.start)[-limit:]))
    since = min(view.now - RECENT_SECONDS, (state.past and state.past.start) or view.now)
    events += [event for event in _list_platform_events(view) if since <= event.at <= view.now]
    for event in view.history.events[-limit:] if view.log_review is None else ():
        if not event.is_election:
            events.append(RecentEvent(event.at, _ROUTINE, f"Started: {describe_event(event)}"))
        elif not any(_includes_election(other, event.at) for other in logged):
            events.append(RecentEvent(event.at, _ELECTION, f"{describe_event(event)} leader"))
    if view.started and finding_events:  # A fault that was found at the start is older than its event.
        events.append(RecentEvent(view.started, ("○", Role.MUTED), "Monitoring started"))
    newest, short_names = sorted(events, key=lambda event: -event.at)[:limit], state.short_names
    return [replace(event, text=replace_names(event.text, short_names)) for event in newest]


def render_event(event: RecentEvent, now: float) -> Paragraph:
    moment, (symbol, role) = _format_moment(event.at, now), event.symbol
    text = sanitize(event.text, MAX_TEXT_LENGTH)
    return Paragraph(
        ((f"{moment:<{TIME_WIDTH}} ", Role.MUTED), (f"{symbol} ", role), (text, Role.PLAIN)), TEXT_COLUMN
    )


def render_log_gaps(state: ScreenState) -> list[Paragraph]:
    gaps = state.past.gaps if state.past else ()
    return [Paragraph((("? ", Role.WARN), (sanitize(gap), Role.MUTED)), 2) for gap in gaps]


def describe_log_verdict(state: ScreenState) -> str:
    past = state.past
    if past is None:
        return "Reading the logs…"
    if not past.start:
        return "No log lines were read."
    subject = "Incomplete logs" if past.gaps else "Logs"
    start = _format_moment(past.start, state.view.now)
    if past.read_at is None:
        return f"{subject} since {start}: {past.verdict}"
    if any(
        event.appeared and event.at > past.read_at and event.finding.severity is Severity.CRITICAL
        for event in state.finding_events
    ):
        return "Press 6 to read the logs again."  # their verdict is from before that fault
    return f"{subject} {start} to {_format_moment(past.read_at, state.view.now)}: {past.verdict}"


def _format_moment(at: float, now: float) -> str:
    return time.strftime("%H:%M:%S" if now - at < CLOCK_TIME_MAX_AGE_SECONDS else "%b %d", time.localtime(at))


def _includes_election(event: LoggedEvent, observed_at: float) -> bool:
    return event.is_election and event.start <= observed_at <= event.end + SAME_EVENT_SECONDS


def _convert_logged_event(event: LoggedEvent) -> RecentEvent:
    if event.is_routine:
        return RecentEvent(event.start, _ROUTINE, event.text)
    symbol = _FAILURE if event.is_severe else _WARNING
    return RecentEvent(
        event.start, _ELECTION if event.is_election else symbol, event.text, is_past_fault=True
    )


def _list_platform_events(view: ClusterView) -> Iterator[RecentEvent]:
    """Yield what etcd does not log: reboots, rollouts, and who has killed it."""
    for host in view.hosts:
        if host.facts.value and host.facts.value.booted_at:
            yield RecentEvent(round(host.facts.value.booted_at), _ROUTINE, f"{host.name} booted")
    for node in get_seen(view.last_platform.nodes, ()):
        if not node.ready:
            yield RecentEvent(node.ready_changed_at, _WARNING, f"Node {node.name} became NotReady")
    for operator in view.last_platform.seen_operators:
        if (
            operator.name in get_seen(view.last_platform.progressing_operators, ())
            and operator.progressing_since
        ):
            yield RecentEvent(
                operator.progressing_since, _ROUTINE, f"Operator {operator.name} began a rollout"
            )
    for inspection in filter(None, (probe.own_host for probe in view.probes.values())):
        for run in inspection.containers:
            if run.finished and (run.failed_probe or run.reason == "OOMKilled"):
                cause = f"its {run.failed_probe} probe failed" if run.failed_probe else "out of memory"
                text = f"etcd on {inspection.name} was killed: {cause}"
                yield RecentEvent(run.finished, _FAILURE, text, is_past_fault=True)


def _name_cause(finding: Finding) -> str:
    """Name a fault in a few words, for when its finding is on the screen."""
    from etcdtui.model.diagnosis.causes import Cause  # not for the first frame

    name = finding.code.replace("-", " ")
    if OPEN_RESTORE_KEY in finding.effect_of:
        name = "being restored"
    elif finding.cause and finding.cause is not Cause.UNKNOWN:
        name = finding.cause.label
    elif finding.code is FindingCode.MEMBER_FAILED and finding.severity is not Severity.CRITICAL:
        name = "needs a diagnosis"  # no vote is known to be lost
    return f"{finding.subject or 'Cluster'}: {name}"


def _list_finding_events(state: ScreenState, visible_keys: Collection[str] = ()) -> list[RecentEvent]:
    """Return when warnings and critical findings came and went, oldest first."""
    if state.view.origin:
        return []  # Saved files do not say when a finding appeared.
    # By key, because a warning may ease to advice before it ends.
    urgent_summaries: dict[str, str] = {}
    unexplained: dict[str, int] = {}  # the index of the event that names only a symptom
    last_changes = {change.finding.key: change for change in state.finding_events}
    events: list[RecentEvent] = []
    for change in state.finding_events:
        finding, key = change.finding, change.finding.key
        is_urgent = finding.severity in URGENT_SEVERITIES
        if is_urgent:
            urgent_summaries[key] = finding.summary
        if change.appeared and is_urgent:
            is_visible = key in visible_keys and change is last_changes[key]
            text = _name_cause(finding) if is_visible else finding.summary
            event = RecentEvent(change.at, SEVERITY_SYMBOLS[finding.severity], text)
            if key in unexplained and finding.cause:  # the diagnosis comes later than the fault
                events[unexplained[key]] = replace(event, at=events[unexplained[key]].at)
            else:
                unexplained[key] = len(events)
                events.append(event)
            if finding.cause:
                del unexplained[key]
        elif not change.appeared and (summary := urgent_summaries.pop(key, "")):
            unexplained.pop(key, None)
            symbol, text = ("✓", Role.GOOD), f"Cleared: {summary}"
            if not change.is_solved:
                symbol, text = ("○", Role.MUTED), f"No longer reported: {summary}"
            events.append(RecentEvent(change.at, symbol, text, ends_fault=True))
    return events


def _list_backup_events(state: ScreenState) -> list[RecentEvent]:
    events = []
    for backup in state.view.known_backups[:MAX_BACKUP_EVENTS]:
        is_usable = backup.is_complete and not is_from_other_cluster(state.view, backup)
        if not is_usable or backup.taken_at is None or backup.age(state.view.now) is None:
            continue
        if backup.is_verified:
            events.append(RecentEvent(backup.taken_at, ("✓", Role.GOOD), "Backup taken and verified"))
        else:
            events.append(RecentEvent(backup.taken_at, ("○", Role.MUTED), "Backup taken, not verified"))
    return events
