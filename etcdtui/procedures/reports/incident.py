"""Write an incident report in Markdown, with secrets removed. This module does no I/O.

The report shows the current state, when findings appeared and cleared, the metrics over time, the procedures
that ran, and commands with their results.
"""

from __future__ import annotations

import re
import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui import __version__
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.figures import TITLES, describe_event, find_limits, format_value
from etcdtui.model.cluster.measurements.history import Figure, find_peaks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.model.findings.headline import headline
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import without_secrets
from etcdtui.procedures.reports.incident_chart import Happening, chart
from etcdtui.procedures.reports.run_text import in_full
from etcdtui.text import age, clean, clean_lines, counted, grouped, size

if TYPE_CHECKING:
    from etcdtui.monitoring.command_log import CommandRecord

KEPT = 1000
BACK = 24 * 3600.0  # procedures that were active this recently are included
RUNS = 20  # the newest ones
# The time that one row of metrics covers. The first period that fits in MAX_METRIC_ROWS rows is used.
PERIODS = (10, 30, 60, 120)
ROWS = 30
ROOM = 300  # of a cell or a sentence


class Timeline:
    """Records when findings appear and clear while etcdtui runs. The oldest events are dropped."""

    def __init__(self, kept: int = KEPT) -> None:
        self._happenings: deque[Happening] = deque(maxlen=kept)
        self._there: dict[str, Finding] = {}
        self.since: float | None = None  # epoch seconds of the first update
        self.forgotten = 0

    @property
    def happenings(self) -> tuple[Happening, ...]:
        """The events, oldest first."""
        return tuple(self._happenings)

    def take(self, at: float, findings: Sequence[Finding]) -> None:
        """Record how the findings differ from the previous ones. A changed severity counts as a new one."""
        if self.since is None:
            self.since = at
        now = {finding.key: finding for finding in findings}
        for key, finding in self._there.items():
            if key not in now:
                self._add(Happening(at, False, finding))
        for key, finding in now.items():
            before = self._there.get(key)
            if before is None or before.severity is not finding.severity:
                self._add(Happening(at, True, finding))
        self._there = now

    def _add(self, happening: Happening) -> None:
        if len(self._happenings) == self._happenings.maxlen:
            self.forgotten += 1
        self._happenings.append(happening)


@dataclass(frozen=True, slots=True)
class Incident:
    """The contents of a report at one instant. ``since`` is when monitoring started."""

    view: ClusterView
    health: ClusterHealth
    findings: Sequence[Finding]
    happenings: Sequence[Happening]
    commands: Sequence[CommandRecord]
    since: float
    forgotten: int = 0


def markdown(incident: Incident, runs: Iterable[RunRecord]) -> str:
    """Return the complete report. ``runs`` are those in the journal, newest first."""
    view = incident.view
    recent = [run for run in runs if view.now - run.last <= BACK][:RUNS]
    lines = [
        f"# Incident on {_words(view.name)}",
        "",
        f"Written {_clock(view.now)} by etcdtui {__version__}, which has monitored the cluster since "
        f"{_clock(incident.since)}.",
        "",
        *_state(incident),
        *_timeline(incident, recent),
        *_figures(incident),
        *_procedures(recent, view.now),
        *_commands(incident.commands),
    ]
    return "\n".join(lines) + "\n"


def _state(incident: Incident) -> Iterator[str]:
    view, health = incident.view, incident.health
    yield from (
        "## Current state",
        "",
        f"**{headline(health, incident.findings)[0]}.** {_words(health.sentence)}",
        "",
    )
    yield from (
        "| Member | ID | State | Role | Database / in use | Lag | etcd |",
        "|---|---|---|---|---|---|---|",
    )
    yield from (_member(row, view.now) for row in health.members)
    api = view.api.value
    if api is not None and api.version:
        problem = view.api.problem
        old = f", but the API is failing: {_words(problem.message)}" if problem else ""
        yield from ("", f"OpenShift {_words(api.version)}{old}.")
    yield ""
    for finding in incident.findings:
        text = " ".join(part for part in (finding.sentence, finding.evidence) if part)
        yield f"- **{finding.severity.value}**: {_words(text, 1000)}"
    yield ""


def _member(row: MemberHealth, now: float) -> str:
    status = row.status
    state = row.state.value + (f" for {lasted}" if (lasted := row.lasted(now)) else "")
    cells = (
        row.member.label,
        row.member.hex_id,
        state,
        row.role or "–",
        f"{size(status.db_size)} / {size(status.db_in_use)}" if status else "–",
        grouped(row.lag),
        status.version if status else "–",
    )
    return f"| {' | '.join(_words(cell) for cell in cells)} |"


def _timeline(incident: Incident, runs: Sequence[RunRecord]) -> Iterator[str]:
    yield from ("## Timeline", "")
    chart_lines = chart(incident.happenings, runs, incident.since, incident.view.now)
    if chart_lines:
        yield from (*_fenced(chart_lines), "")
    if incident.forgotten:
        yield from (f"({counted(incident.forgotten, 'older line')} dropped.)", "")
    for happening in incident.happenings:
        finding = happening.finding
        how = f"**{finding.severity.value}**" if happening.came else "cleared"
        text = finding.sentence
        if happening.came and finding.evidence:
            text = f"{text} {finding.evidence}"
        yield f"- {_clock(happening.at)}  {how}: {_words(text, 1000)}"
    if not incident.happenings:
        yield "No findings."
    yield ""


def _figures(incident: Incident) -> Iterator[str]:
    """Yield the data of the graphs as tables."""
    history, now = incident.view.history, incident.view.now
    if (began := history.began) is None:
        return
    period = next((one for one in PERIODS if now - began <= one * ROWS), PERIODS[-1])
    yield from ("## Metrics", "", f"Each row shows the highest values within {age(period)}.", "")
    if history.events:
        yield from (f"- {_clock(event.at)}  {_words(describe_event(event))}" for event in history.events)
        yield ""
    for figure in Figure:
        columns = {
            name: {at // period * period: value for at, value in find_peaks(series.points, period)}
            for name, series in history.select(figure, began).items()
        }
        if not columns:
            continue
        limits = find_limits(figure, incident.health)
        named = "".join(f"; {name} {format_value(figure, value)}" for name, value in limits)
        yield from (f"### {TITLES[figure]}{named}", "")
        yield from (f"| From | {' | '.join(map(_words, columns))} |", "|---" * (len(columns) + 1) + "|")
        for at in sorted({at for column in columns.values() for at in column}):
            cells = (format_value(figure, column.get(at)) for column in columns.values())
            yield f"| {time.strftime('%H:%M:%S', time.localtime(at))} | {' | '.join(cells)} |"
        yield ""


def _procedures(runs: Sequence[RunRecord], now: float) -> Iterator[str]:
    yield from ("## What was done", "")
    if not runs:
        yield from (f"No procedure ran in the last {age(BACK)}.", "")
    for run in reversed(runs):
        yield from (f"### {_words(run.title)}", "", *_fenced(in_full(run)), "")


def _commands(commands: Sequence[CommandRecord]) -> Iterator[str]:
    yield from (f"## The last {counted(len(commands), 'command')} on hosts", "")
    yield from _fenced([_command(command) for command in commands]) if commands else ("None ran.",)


def _command(command: CommandRecord) -> str:
    if command.seconds is None:
        how = "still running"
    else:
        code = "no exit code" if command.status is None else f"exit {command.status}"
        how = f"{code} after {command.seconds:.1f} s"
    times = f", {command.times} times" if command.times > 1 else ""
    error = f": {clean(command.error)}" if command.error else ""
    head = f"{_clock(command.at)}  {clean(command.host, 60)} $ {clean(command.title, 2000)}"
    return f"{head}  [{how}{times}{error}]"


def _fenced(lines: Iterable[str]) -> list[str]:
    """Return a fenced code block without secrets. The fence is longer than any run of backticks in it."""
    told = clean_lines(without_secrets("\n".join(lines)), 4000)
    longest = max((len(run) for line in told for run in re.findall("`+", line)), default=0)
    fence = "`" * max(3, longest + 1)
    return [f"{fence}text", *told, fence]


def _words(foreign: str, limit: int = ROOM) -> str:
    """Escape untrusted text for a line of Markdown, and remove its secrets."""
    return re.sub(r"([\\`*_{}\[\]<>#|~!&])", r"\\\1", clean(without_secrets(foreign), limit))


def _clock(at: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S %z", time.localtime(at))
