"""Recent events of the cluster: findings that came and went, elections, procedures and backups."""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import dataclass

from etcdtui.model.cluster.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.measurements.metric_display import describe_event
from etcdtui.model.findings.finding import URGENT_SEVERITIES
from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.screen_state import ScreenState

MAX_BACKUP_EVENTS = 3
CLOCK_TIME_MAX_AGE_SECONDS = 20 * 3600.0  # an older event shows its date, as the time would be ambiguous
TIME_WIDTH = 8


@dataclass(frozen=True, slots=True)
class RecentEvent:
    """Something that happened at the epoch time ``at``."""

    at: float
    symbol: Span
    text: str


def list_recent_events(
    state: ScreenState, limit: int, visible_keys: Collection[str] = ()
) -> list[RecentEvent]:
    """Return the newest ``limit`` events, newest first, with a short text for ``visible_keys``."""
    view = state.view
    # Saved files do not say when a finding appeared.
    finding_events = [] if view.origin else _list_finding_events(state, visible_keys)
    events = [*reversed(finding_events[-limit:]), *_list_backup_events(state)]
    for event in view.history.events[-limit:]:
        symbol = "◆" if event.is_election else "●"
        text = f"{describe_event(event)} leader" if event.is_election else f"Started: {describe_event(event)}"
        events.append(RecentEvent(event.at, (symbol, Role.ADVICE), text))
    if view.started:
        events.append(RecentEvent(view.started, ("○", Role.MUTED), "Monitoring started"))
    return sorted(events, key=lambda event: -event.at)[:limit]


def render_event(event: RecentEvent, now: float, width: int) -> Line:
    """Render an event on one line."""
    time_format = "%H:%M:%S" if now - event.at < CLOCK_TIME_MAX_AGE_SECONDS else "%b %d"
    moment = time.strftime(time_format, time.localtime(event.at))
    symbol, role = event.symbol
    text = fit_to_width(sanitize(event.text), width - TIME_WIDTH - 3).rstrip()
    return (f"{moment:<{TIME_WIDTH}} ", Role.MUTED), (f"{symbol} ", role), (text, Role.PLAIN)


def _list_finding_events(state: ScreenState, visible_keys: Collection[str]) -> list[RecentEvent]:
    """Return when warnings and critical findings came and went, oldest first."""
    urgent_summaries: dict[str, str] = {}  # by key, because a warning may ease to advice before it ends
    events = []
    last_changes = {change.finding.key: change for change in state.finding_events}
    for change in state.finding_events:
        finding = change.finding
        is_urgent = finding.severity in URGENT_SEVERITIES
        if is_urgent:
            urgent_summaries[finding.key] = finding.summary
        if change.appeared:
            if is_urgent:
                text = finding.summary
                if finding.key in visible_keys and change is last_changes[finding.key]:
                    text = f"{finding.subject or 'Cluster'}: new problem"
                events.append(RecentEvent(change.at, SEVERITY_SYMBOLS[finding.severity], text))
        elif summary := urgent_summaries.pop(finding.key, ""):
            if change.is_solved:
                events.append(RecentEvent(change.at, ("✓", Role.GOOD), f"Cleared: {summary}"))
            else:
                events.append(RecentEvent(change.at, ("○", Role.MUTED), f"No longer reported: {summary}"))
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
