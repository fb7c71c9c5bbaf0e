"""Writes the incident report: one page of Markdown without secrets. This module does no I/O."""

import math
import re
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from etcdtui import __version__
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.reports.history.build import build_cluster_history
from etcdtui.procedures.reports.history.entry import HistoryEntry
from etcdtui.procedures.reports.incident_facts import IncidentFacts, select_incident
from etcdtui.procedures.reports.incident_summary import list_summary_sections
from etcdtui.procedures.reports.timeline import FindingEvent
from etcdtui.redaction import make_redactor
from etcdtui.text import format_count, sanitize

MAX_SUMMARY_ITEMS = 4  # of one section, so that the summary has at most 20 lines
MAX_TIMELINE_LINES = 12
MAX_SUMMARY_CHARS = 600  # of one line
MAX_EVENT_CHARS = 200
# An underscore within a word is no markup, and the names of backups have one.
_MARKUP_PATTERN = re.compile(r"[\\`*{}\[\]<>#|~!&$]|(?<!\w)_+|_+(?!\w)|:(?=//)|(?<=www)\.|^[-+]")


@dataclass(frozen=True, slots=True)
class Incident:
    """What this process has seen. Without ``watched_since``, that is only the present state."""

    view: ClusterView
    findings: Sequence[Finding]
    changes: Sequence[FindingEvent]
    watched_since: float | None = None


def make_incident(view: ClusterView) -> Incident:
    """Return the incident as one view shows it."""
    findings = assess_cluster(view).findings
    return Incident(view, findings, [FindingEvent(view.started, True, finding) for finding in findings])


def format_report(incident: Incident, logs: LogReview, runs: Sequence[HistoryEntry]) -> str:
    view = incident.view
    entries = select_incident(build_cluster_history(view, incident.changes, logs, runs), view.now)
    facts = IncidentFacts(view, incident.findings, entries, logs, incident.watched_since)
    lines = [f"# Incident report for {_escape_markdown(view.name)}", ""]
    for label, items in list_summary_sections(facts):
        lines += _format_section(label, items)
    lines += ["", "## Timeline", "", *_format_timeline(facts), "", "## Sources", "", *_format_sources(facts)]
    return "\n".join(lines) + "\n"


def _format_section(label: str, items: Sequence[str]) -> list[str]:
    if len(items) > MAX_SUMMARY_ITEMS:  # the last line takes the rest, as far as it fits
        items = [*items[: MAX_SUMMARY_ITEMS - 1], " ".join(items[MAX_SUMMARY_ITEMS - 1 :])]
    texts = [_escape_markdown(item, MAX_SUMMARY_CHARS) for item in items]
    if len(texts) == 1:
        return [f"- **{label}:** {texts[0]}"]
    return [f"- **{label}:**", *(f"  - {text}" for text in texts)]


def _format_timeline(facts: IncidentFacts) -> Iterator[str]:
    def rank(entry: HistoryEntry) -> int:
        if entry.run or entry in facts.causes or entry.is_outage:
            return 0
        if entry.is_backup or (entry.kind is Disruption.BOOT and len(entry.nodes) > 1):
            return 1
        return 2 if entry.severity is Severity.CRITICAL else 3

    notable = [
        entry
        for entry in facts.entries
        if rank(entry) <= 1
        or (not facts.is_within_run(entry) and (entry.is_fault or entry.kind is Disruption.BOOT))
    ]
    shown = _keep_best(notable, rank, MAX_TIMELINE_LINES)
    for entry in shown:
        text = _escape_markdown(facts.describe_entry(entry))
        yield f"- {facts.format_time(entry.start)} {text}"
    if not shown:
        yield "No fault or run was found."
    elif omitted_count := len(facts.entries) - len(shown):
        omitted = format_count(omitted_count, "lesser event")
        yield from ("", f"Left out: {omitted}, such as routine work and what happened during runs.")


def _keep_best(
    entries: Sequence[HistoryEntry], rank: Callable[[HistoryEntry], int], limit: int
) -> list[HistoryEntry]:
    """Return the entries with the lowest ranks, in their order."""
    best = sorted(range(len(entries)), key=lambda index: rank(entries[index]))[:limit]
    return [entries[index] for index in sorted(best)]


def _format_sources(facts: IncidentFacts) -> Iterator[str]:
    written = time.strftime("%Y-%m-%d %H:%M:%S %z", time.localtime(facts.view.now))
    watch = "did not watch the cluster, and relies on its logs and the records of runs"
    if math.isfinite(facts.watch_start):
        watch = f"has watched the cluster since {facts.format_time(facts.watch_start)}"
    yield f"Written on {written} by etcdtui {__version__}, which {watch}."
    if gaps := facts.logs.gaps:
        more = f" ({len(gaps) - 1} more gaps)" if len(gaps) > 1 else ""
        yield f"Incomplete: {_escape_markdown(gaps[0])}{more}"
    journal, gather = (
        sanitize(make_redactor()(format_cli_command(name)), MAX_SUMMARY_CHARS)
        for name in ("journal", "gather")
    )
    yield from (
        "",
        "The commands of each run are in the journal of the machine that ran it:",
        "",
        f"    {journal}",
    )
    yield from ("", "An archive has them too, with the logs, the metrics and the hosts' evidence:", "")
    yield f"    {gather}"


def _escape_markdown(text: str, limit: int = MAX_EVENT_CHARS) -> str:
    """Escape untrusted text for a line of Markdown, and remove its secrets."""
    clean_text = sanitize(make_redactor()(text), limit).strip()
    return _MARKUP_PATTERN.sub(lambda match: "".join(f"\\{mark}" for mark in match[0]), clean_text)
