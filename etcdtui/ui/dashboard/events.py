"""The text of the recent events."""

import time
from collections.abc import Mapping
from dataclasses import replace

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.findings.finding import Severity
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome
from etcdtui.text import sanitize
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import (
    Paragraph,
    Role,
    Span,
)
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.screen_state import ScreenState

CLOCK_TIME_MAX_AGE_SECONDS = 20 * 3600.0  # an older event shows its date, as the time would be ambiguous
MAX_TEXT_LENGTH = 240
TIME_WIDTH = 8
TEXT_COLUMN = TIME_WIDTH + 3


def list_recent_events(state: ScreenState, limit: int) -> list[HistoryEntry]:
    """Return the newest ``limit`` events, newest first."""
    from etcdtui.procedures.reports.history.build import build_cluster_history  # not for the first frame

    entries = build_cluster_history(state.view, state.finding_events, state.past, state.runs)
    short_names = state.short_names
    return [shorten_event(entry, short_names) for entry in entries[:limit]]


def shorten_event(event: HistoryEntry, short_names: Mapping[str, str]) -> HistoryEntry:
    return replace(event, text=replace_names(event.text, short_names))


def render_event(event: HistoryEntry, now: float, *, branch: str = "", suffix: str = "") -> Paragraph:
    """``branch`` stands before the symbol of an event that belongs to another."""
    moment, (symbol, role) = _format_moment(event.start, now), _choose_symbol(event)
    duration = event.describe_duration(now)
    line = (
        (f"{moment:<{TIME_WIDTH}} {branch}", Role.MUTED),
        (f"{symbol} ", role),
        (sanitize(event.text, MAX_TEXT_LENGTH), Role.PLAIN),
        (duration and f" ({duration})", Role.MUTED),
        (suffix and f" {suffix}", Role.KEY),
    )
    return Paragraph(tuple(span for span in line if span[0]), TEXT_COLUMN + len(branch))


def _choose_symbol(event: HistoryEntry) -> Span:
    if event.severity is None:
        return "○", Role.MUTED
    if event.severity is Severity.GOOD:
        return "✓", Role.GOOD
    if event.is_fault:
        symbol, role = SEVERITY_SYMBOLS[event.severity]
        return symbol, Role.MUTED if event.outcome is Outcome.ENDED else role
    return "◆" if event.kind is Disruption.LEADER_CHANGE else "●", Role.ADVICE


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
    period = f"{subject} {start} to {_format_moment(past.read_at, state.view.now)}"
    # The verdict counts the warnings of an incident as unexplained.
    has_incident = not all(event.is_routine for event in past.events)
    return period if has_incident else f"{period}: {past.verdict}"


def _format_moment(at: float, now: float) -> str:
    return time.strftime("%H:%M:%S" if now - at < CLOCK_TIME_MAX_AGE_SECONDS else "%b %d", time.localtime(at))
