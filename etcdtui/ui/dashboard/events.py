"""Recent events of the cluster: findings that came and went, elections, procedures and backups."""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import dataclass, replace

from etcdtui.model.cluster.measurements.metric_display import describe_event
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding, Severity
from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width, truncate_lines, wrap_line
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS, shorten_host_names
from etcdtui.ui.screen_state import ScreenState

MAX_BACKUP_EVENTS = 3
CLOCK_TIME_MAX_AGE_SECONDS = 20 * 3600.0  # an older event shows its date, as the time would be ambiguous
MAX_FAULT_LINES = 3  # the cause is at the end of its text
TIME_WIDTH = 8
TEXT_COLUMN = TIME_WIDTH + 3


@dataclass(frozen=True, slots=True)
class RecentEvent:
    """Something that happened at the epoch time ``at``."""

    at: float
    symbol: Span
    text: str
    ends_fault: bool = False
    max_lines: int = 1


def list_recent_events(
    state: ScreenState, limit: int, visible_keys: Collection[str] = ()
) -> list[RecentEvent]:
    """Return the newest ``limit`` events, newest first, with a short text for ``visible_keys``."""
    view = state.view
    finding_events = _list_finding_events(state, visible_keys)
    events = [*reversed(finding_events[-limit:]), *_list_backup_events(state)]
    for event in view.history.events[-limit:]:
        symbol = "◆" if event.is_election else "●"
        text = f"{describe_event(event)} leader" if event.is_election else f"Started: {describe_event(event)}"
        events.append(RecentEvent(event.at, (symbol, Role.ADVICE), text))
    if view.started:
        events.append(RecentEvent(view.started, ("○", Role.MUTED), "Monitoring started"))
    return [_shorten_names(state, event) for event in sorted(events, key=lambda event: -event.at)[:limit]]


def _shorten_names(state: ScreenState, event: RecentEvent) -> RecentEvent:
    """A full domain name would leave no room for what happened."""
    text = event.text
    for name, short_name in shorten_host_names([row.member.label for row in state.health.members]).items():
        text = text.replace(name, short_name)
    return replace(event, text=text)


def find_last_ended_fault(state: ScreenState) -> RecentEvent | None:
    """Return the newest fault that is over, and so has no finding any more."""
    ended = (event for event in reversed(_list_finding_events(state)) if event.ends_fault)
    return next((_shorten_names(state, event) for event in ended), None)


def render_event(event: RecentEvent, now: float, width: int, max_lines: int = 1) -> list[Line]:
    time_format = "%H:%M:%S" if now - event.at < CLOCK_TIME_MAX_AGE_SECONDS else "%b %d"
    moment = time.strftime(time_format, time.localtime(event.at))
    symbol, role = event.symbol
    text = sanitize(event.text)
    if max_lines == 1:
        text = fit_to_width(text, width - TEXT_COLUMN).rstrip()
    line = (f"{moment:<{TIME_WIDTH}} ", Role.MUTED), (f"{symbol} ", role), (text, Role.PLAIN)
    return truncate_lines(wrap_line(line, width, TEXT_COLUMN), max_lines, width)


def _name_cause(finding: Finding) -> str:
    """Name a fault in a few words, for when its finding is on the screen."""
    name = finding.code.replace("-", " ")
    if finding.cause and finding.cause is not Cause.UNKNOWN:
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
            event = RecentEvent(
                change.at, SEVERITY_SYMBOLS[finding.severity], text, max_lines=MAX_FAULT_LINES
            )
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
