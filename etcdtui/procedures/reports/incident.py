"""Write an incident report in Markdown, with secrets removed. This module does no I/O.

The report shows the current state, when findings appeared and cleared, a summary of etcd's logs, the metrics
over time, the procedures that ran, and commands with their results.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui import __version__
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.history import GraphMetric, find_peaks
from etcdtui.model.cluster.measurements.metric_display import (
    METRIC_TITLES,
    describe_event,
    format_metric_value,
    get_thresholds,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.model.logs.request import DEFAULT_SPAN_SECONDS
from etcdtui.model.sources.unknown import get_seen
from etcdtui.procedures.reports.incident_chart import draw_chart
from etcdtui.procedures.reports.timeline import FindingEvent, Timeline
from etcdtui.redaction import make_redactor
from etcdtui.text import format_count, format_duration, format_number, format_size, sanitize, sanitize_lines

if TYPE_CHECKING:
    from etcdtui.monitoring.command_log import CommandRecord
    from etcdtui.monitoring.logs.session import LogSnapshot
    from etcdtui.procedures.journal.reader import RunRecord

LOOKBACK_SECONDS = 24 * 3600.0  # procedures that were active this recently are included
MAX_REPORTED_RUNS = 20  # the newest ones
# The time that one row of metrics covers. The first period that fits in MAX_METRIC_ROWS rows is used.
METRIC_PERIODS_SECONDS = (10, 30, 60, 120)
MAX_METRIC_ROWS = 30
MAX_LOG_MARKS = 60  # elections, restarts and defragmentations; the newest ones
MAX_TEXT_CHARS = 300  # of a cell or a sentence


@dataclass(frozen=True, slots=True)
class Incident:
    """The contents of a report at one instant. ``since`` is when monitoring started."""

    view: ClusterView
    health: ClusterHealth
    findings: Sequence[Finding]
    events: Sequence[FindingEvent]
    commands: Sequence[CommandRecord]
    since: float
    dropped_count: int = 0

    @property
    def log_span_seconds(self) -> float:
        """How far back the logs are read: to an hour before monitoring started, within a limit."""
        return min(self.view.now - self.since + DEFAULT_SPAN_SECONDS, LOOKBACK_SECONDS)


def make_incident(view: ClusterView, commands: Sequence[CommandRecord]) -> Incident:
    """Return the contents of a report about one view, without an earlier timeline."""
    assessment, timeline = assess_cluster(view), Timeline()
    timeline.update(view, assessment.health, assessment.findings)
    return Incident(view, assessment.health, assessment.findings, timeline.events, commands, view.now)


def format_markdown(incident: Incident, runs: Iterable[RunRecord], logs: LogSnapshot | None = None) -> str:
    """Return the complete report. ``runs`` are those in the journal, newest first."""
    view = incident.view
    recent = [run for run in runs if view.now - run.updated_at <= LOOKBACK_SECONDS][:MAX_REPORTED_RUNS]
    lines = [
        f"# Incident on {_escape_markdown(view.name)}",
        "",
        f"Written {_format_time(view.now)} by etcdtui {__version__}, which has monitored the cluster since "
        f"{_format_time(incident.since)}.",
        "",
        *_format_current_state(incident),
        *_format_timeline(incident, recent),
        *(_format_logs(logs, incident.log_span_seconds) if logs is not None else ()),
        *_format_metrics(incident),
        *_format_procedures(recent, view.now),
        *_format_commands(incident.commands),
    ]
    return "\n".join(lines) + "\n"


def _format_current_state(incident: Incident) -> Iterator[str]:
    """Yield the section with the cluster's status, a table of its members, and the current findings."""
    view, health = incident.view, incident.health
    status_label, _ = assess_cluster(view).headline
    yield from ("## Current state", "", f"**{status_label}.** {_escape_markdown(health.summary)}", "")
    yield from (
        "| Member | ID | State | Role | Database / in use | Lag | etcd |",
        "|---|---|---|---|---|---|---|",
    )
    yield from (_format_member_row(row, view.now) for row in health.members)
    version = get_seen(view.last_platform.version, None)
    if version is not None and version.version:
        problem = view.api.problem
        api_error = f", but the API is failing: {_escape_markdown(problem.message)}" if problem else ""
        yield from ("", f"OpenShift {_escape_markdown(version.version)}{api_error}.")
    yield ""
    for finding in incident.findings:
        text = " ".join(part for part in (finding.summary, finding.evidence_text) if part)
        yield f"- **{finding.severity.value}**: {_escape_markdown(text, 1000)}"
    yield ""


def _format_member_row(row: MemberHealth, now: float) -> str:
    status = row.status
    duration = row.format_problem_duration(now)
    state = f"{row.state.value} for {duration}" if duration else row.state.value
    cells = (
        row.member.label,
        row.member.listed_id or "unknown",
        state,
        row.role or "–",
        f"{format_size(status.db_size)} / {format_size(status.db_in_use)}" if status else "–",
        format_number(row.lag),
        status.version if status else "–",
    )
    return f"| {' | '.join(_escape_markdown(cell) for cell in cells)} |"


def _format_timeline(incident: Incident, runs: Sequence[RunRecord]) -> Iterator[str]:
    """Yield the section with the chart, and a line for each time that a finding appeared or went away."""
    yield from ("## Timeline", "")
    chart_lines = draw_chart(incident.events, runs, incident.since, incident.view.now)
    if chart_lines:
        yield from (*_make_code_block(chart_lines), "")
    if incident.dropped_count:
        yield from (f"({format_count(incident.dropped_count, 'older line')} dropped.)", "")
    for event in incident.events:
        finding = event.finding
        end_label = "cleared" if event.is_solved else "no longer reported"
        label = f"**{finding.severity.value}**" if event.appeared else end_label
        text = finding.summary
        if event.appeared and finding.evidence:
            text = f"{text} {finding.evidence_text}"
        yield f"- {_format_time(event.at)}  {label}: {_escape_markdown(text, 1000)}"
    if not incident.events:
        yield "No findings."
    yield ""


def _format_logs(logs: LogSnapshot, span_seconds: float) -> Iterator[str]:
    """Yield the section with the logs' warnings, their marks, and what could not be read."""
    from etcdtui.etcd.logs.entry_text import describe_entry
    from etcdtui.model.logs.digest import LogDigest
    from etcdtui.model.logs.formatting import format_line_count, format_took

    yield from ("## etcd's logs", "")
    line_count = format_line_count(logs.total_count)
    yield from (f"The request for the last {format_duration(span_seconds)} returned {line_count}.", "")
    for host in logs.hosts:
        covered = " to ".join(map(_format_time, logs.time_ranges.get(host, ())))
        yield f"- {_escape_markdown(host)}: {covered or 'no lines'}"
    if logs.hosts:
        yield ""
    if logs.notices:
        yield from (
            f"- **{notice.kind}**: {_escape_markdown(notice.message, 1000)}" for notice in logs.notices
        )
        yield ""
    digest = logs.digest or LogDigest()
    for episode in digest.episodes[-MAX_LOG_MARKS:]:
        yield f"- {_format_time(episode.start)}  {_escape_markdown(f'{episode.host}: {episode.describe()}')}"
    if digest.episodes:
        yield ""
    if explained_share := digest.describe_explained_share():
        yield from (explained_share, "")
    if logs.summary:
        yield from ("| Member | Warning | Count | First | Last | Worst | Meaning |", "|---" * 7 + "|")
        for row in logs.summary:
            cells = (
                row.host,
                row.category.title,
                format_number(row.count),
                _format_time(row.first_at),
                _format_time(row.last_at),
                format_took(row.worst.took) or "–",
                row.category.meaning,
            )
            yield f"| {' | '.join(map(_escape_markdown, cells))} |"
        yield ""
    elif logs.total_count:
        yield from ("They contain no warnings or errors.", "")
    marks = logs.rows.marks[-MAX_LOG_MARKS:]
    if len(marks) < len(logs.rows.marks):
        yield from (f"These are the last {len(marks)} of {len(logs.rows.marks):,} events.", "")
    for mark in marks:
        message = describe_entry(mark, logs.names_by_id).message
        yield f"- {_format_time(mark.at)}  {_escape_markdown(f'{mark.host}: {message}')}"
    if marks:
        yield ""


def _format_metrics(incident: Incident) -> Iterator[str]:
    """Yield the section with the data of the graphs, as one table for each metric."""
    history = incident.view.history
    started_at = history.start_time
    if started_at is None:
        return
    period = _choose_metric_period(incident.view.now - started_at)
    yield from ("## Metrics", "", f"Each row shows the highest values within {format_duration(period)}.", "")
    if history.events:
        yield from (
            f"- {_format_time(event.at)}  {_escape_markdown(describe_event(event))}"
            for event in history.events
        )
        yield ""
    for metric in GraphMetric:
        columns = {}  # series name -> start of a period -> the highest value in it
        for name, series in history.select_series(metric, started_at).items():
            peaks = find_peaks(series.points, period)
            columns[name] = {timestamp // period * period: value for timestamp, value in peaks}
        if not columns:
            continue
        limits = get_thresholds(metric, incident.health)
        limits_text = "".join(f"; {name} {format_metric_value(metric, value)}" for name, value in limits)
        yield from (f"### {METRIC_TITLES[metric]}{limits_text}", "")
        yield from (
            f"| From | {' | '.join(map(_escape_markdown, columns))} |",
            "|---" * (len(columns) + 1) + "|",
        )
        for timestamp in sorted({timestamp for column in columns.values() for timestamp in column}):
            cells = (format_metric_value(metric, column.get(timestamp)) for column in columns.values())
            yield f"| {time.strftime('%H:%M:%S', time.localtime(timestamp))} | {' | '.join(cells)} |"
        yield ""


def _choose_metric_period(duration: float) -> int:
    """Return the seconds per row: the shortest period with which ``duration`` fits, or else the longest."""
    for period in METRIC_PERIODS_SECONDS:
        if duration <= period * MAX_METRIC_ROWS:
            return period
    return METRIC_PERIODS_SECONDS[-1]


def _format_procedures(runs: Sequence[RunRecord], now: float) -> Iterator[str]:
    from etcdtui.procedures.reports.run_steps import list_step_results
    from etcdtui.procedures.reports.run_text import format_raw_records, format_run_details

    yield from ("## What was done", "")
    if not runs:
        yield from (f"No procedure ran in the last {format_duration(LOOKBACK_SECONDS)}.", "")
    for run in reversed(runs):
        yield from (f"### {_escape_markdown(run.title)}", "", *_make_code_block(format_run_details(run)), "")
        if records := format_raw_records(run, list_step_results(run)):
            yield from ("Its raw records:", "", *_make_code_block(records), "")


def _format_commands(commands: Sequence[CommandRecord]) -> Iterator[str]:
    yield from (f"## The last {format_count(len(commands), 'command')} on hosts", "")
    if commands:
        yield from _make_code_block([_format_command(command) for command in commands])
    else:
        yield "None ran."


def _format_command(command: CommandRecord) -> str:
    if command.seconds is None:
        result = "still running"
    else:
        code = "no exit code" if command.status is None else f"exit {command.status}"
        result = f"{code} after {command.seconds:.1f} s"
    times = f", {command.repeat_count} times" if command.repeat_count > 1 else ""
    error = f": {sanitize(command.error)}" if command.error else ""
    prefix = f"{_format_time(command.at)}  {sanitize(command.host, 60)} $ {sanitize(command.title, 2000)}"
    return f"{prefix}  [{result}{times}{error}]"


def _make_code_block(lines: Iterable[str]) -> list[str]:
    """Return a fenced code block without secrets. The fence is longer than any run of backticks in it."""
    clean_text = sanitize_lines(make_redactor()("\n".join(lines)), 4000)
    longest = max((len(backticks) for line in clean_text for backticks in re.findall("`+", line)), default=0)
    fence = "`" * max(3, longest + 1)
    return [f"{fence}text", *clean_text, fence]


def _escape_markdown(text: str, limit: int = MAX_TEXT_CHARS) -> str:
    """Escape untrusted text for a line of Markdown, and remove its secrets."""
    return re.sub(r"([\\`*_{}\[\]<>#|~!&])", r"\\\1", sanitize(make_redactor()(text), limit))


def _format_time(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S %z", time.localtime(timestamp))
