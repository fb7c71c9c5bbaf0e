"""The text of the detail pane for each kind of row, fitted to the size of the pane."""

import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.invariants.checks import InvariantState
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import EndpointTransport
from etcdtui.model.findings.finding import Finding
from etcdtui.text import sanitize
from etcdtui.ui.backups.backup_text import render_summary
from etcdtui.ui.backups.symbols import format_backup_time
from etcdtui.ui.dashboard.backups import UnavailableLocation
from etcdtui.ui.dashboard.layout import LATENCY
from etcdtui.ui.dashboard.selection import Selection
from etcdtui.ui.finding_text import render_finding_evidence, render_full_finding, shorten_finding
from etcdtui.ui.members.node_ref import (
    format_node_label,
)
from etcdtui.ui.members.summary import (
    render_member_layers,
    render_member_verdict,
    render_node_parts,
    render_node_verdict,
)
from etcdtui.ui.rendering.document_rows import render_error
from etcdtui.ui.rendering.latency_bars import ETCDCTL_LATENCY_NOTE
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, truncate_lines, wrap_line
from etcdtui.ui.rendering.symbols import explain_etcdctl_fallback
from etcdtui.ui.screen_state import ScreenState

MIN_HANGING_COLUMNS = 24  # a narrower text starts its next lines below its label
NARROW_INDENT = 2
_BLANK = Paragraph(())
_LATENCY_COLUMNS = (
    ("READ", "the last read confirmed by a quorum, like those of the API server"),
    ("P50 P99", "percentiles of the last 120 reads"),
    ("LOCAL", "answered by the member alone"),
    ("FSYNC", "p99; should be below 10 ms"),
    ("COMMIT", "p99; should be below 25 ms"),
)
_LATENCY_ADVICE = (
    "If READ and LOCAL are both slow, suspect that member. "
    "If only READ is, suspect the leader or the network."
)
_INVARIANT_SYMBOLS = {
    InvariantState.HOLDS: ("✓ ", Role.GOOD),
    InvariantState.VIOLATED: ("✗ ", Role.BAD),
    InvariantState.PENDING: ("○ ", Role.MUTED),
    InvariantState.NOT_CHECKED: ("· ", Role.MUTED),
}


@dataclass(frozen=True, slots=True)
class Detail:
    """A title, a text, and checks below it. ``condensed_checks`` replaces those in a low pane."""

    title: str
    paragraphs: Sequence[Paragraph]
    checks: Sequence[Paragraph] = ()
    condensed_checks: Sequence[Paragraph] = ()


def describe_selection(state: ScreenState, selection: Selection, visible: Sequence[Finding]) -> Detail:
    """Return the detail of the selected row. Without a row, return the checks of the whole cluster.

    The ``visible`` findings are on the screen already, so only their evidence is added.
    """
    row = selection.row
    if isinstance(row, ClusterNode):
        return _describe_node(state, row, visible)
    if isinstance(row, Backup):
        return Detail(f"Backup {format_backup_time(row)}", render_summary(state.view, row))
    if isinstance(row, UnavailableLocation):
        if row.problem is None:
            return Detail(row.location, [Paragraph(((row.message, Role.PLAIN),))])
        return Detail(row.location, render_error(row.problem.message, row.problem.hint))
    if isinstance(row, Finding):
        return _describe_finding(state, row, visible)
    if selection.pane == LATENCY:
        return _explain_latency(state)
    return _describe_cluster_checks(state)


def render_detail(detail: Detail, width: int, height: int) -> list[Line]:
    """Render the detail as fully as ``height`` allows."""
    lines = _wrap(detail.paragraphs, width)
    if detail.checks:
        lines += [(), *_fit_checks(detail, width, height - len(lines) - 1)]
    return lines


def count_node_lines(state: ScreenState, node: ClusterNode, width: int) -> int:
    """Return the lines that the whole detail of a node needs beside its findings."""
    detail = shorten_detail_names(_describe_node(state, node, state.findings), state.short_names)
    return len(render_detail(detail, width, sys.maxsize))


def shorten_detail_names(detail: Detail, short_names: Mapping[str, str]) -> Detail:
    """Shorten the names in the title and the checks. The text may hold a command."""

    def shorten(checks: Sequence[Paragraph]) -> list[Paragraph]:
        return [
            Paragraph(
                tuple((replace_names(text, short_names), role) for text, role in check.line), check.indent
            )
            for check in checks
        ]

    title = replace_names(detail.title, short_names)
    return Detail(title, detail.paragraphs, shorten(detail.checks), shorten(detail.condensed_checks))


def _fit_checks(detail: Detail, width: int, max_lines: int) -> list[Line]:
    """Return the checks, condensed unless the lines suffice for each one and for the whole of the failed."""
    checks = detail.checks
    if sum(len(_wrap([check], width)) if _rank_check(check) == 0 else 1 for check in checks) > max_lines:
        checks = detail.condensed_checks
    wrapped = [_wrap([check], width) for check in checks]
    spare_lines = max(0, max_lines - len(checks))
    for index in sorted(range(len(checks)), key=lambda index: _rank_check(checks[index])):
        extra_lines = min(spare_lines, len(wrapped[index]) - 1)
        wrapped[index] = truncate_lines(wrapped[index], 1 + extra_lines, width)
        spare_lines -= extra_lines
    return [line for lines in wrapped for line in lines]


def _rank_check(check: Paragraph) -> int:
    """A failed check is the last to be cut, and a passed one the first."""
    (_, role), *_ = check.line
    return {Role.BAD: 0, Role.GOOD: 2}.get(role, 1)


def _wrap(paragraphs: Iterable[Paragraph], width: int) -> list[Line]:
    lines = []
    for paragraph in paragraphs:
        has_room = width - paragraph.indent >= MIN_HANGING_COLUMNS
        indent = paragraph.indent if has_room else min(paragraph.indent, NARROW_INDENT)
        line = paragraph.line
        if line and not has_room:  # a measurement and its limit need the margin too
            (text, role), *rest = line
            line = ((text.removeprefix("  "), role), *rest)
        lines += wrap_line(line, width, indent)
    return lines


def _describe_node(state: ScreenState, node: ClusterNode, visible: Sequence[Finding]) -> Detail:
    title = format_node_label(node)
    if node.row is not None:
        return Detail(
            title, render_member_verdict(state, node.row, visible), *render_member_layers(state, node.row)
        )
    parts = render_node_parts(state, node)
    return Detail(title, render_node_verdict(state, node, visible), parts, parts)


def _describe_finding(state: ScreenState, finding: Finding, visible: Sequence[Finding]) -> Detail:
    title = f"Finding · {sanitize(finding.subject, 200)}" if finding.subject else "Finding"
    row = state.health.find_member(finding.member_id) if finding.member_id is not None else None
    evidence = render_finding_evidence(finding) if finding in visible else []
    paragraphs = evidence or render_full_finding(shorten_finding(finding, state.short_names))
    if row is None:
        return Detail(title, paragraphs)
    return Detail(title, paragraphs, *render_member_layers(state, row))


def _explain_latency(state: ScreenState) -> Detail:
    paragraphs = [
        Paragraph(((f"{title:<9}", Role.STRONG), (meaning, Role.PLAIN)), 9)
        for title, meaning in _LATENCY_COLUMNS
    ]
    advice = _LATENCY_ADVICE
    if any(endpoint.transport is EndpointTransport.ETCDCTL for endpoint in state.view.endpoints):
        advice = f"etcdctl is used because {explain_etcdctl_fallback(state.view)}. {ETCDCTL_LATENCY_NOTE}"
    return Detail("Latency", [*paragraphs, _BLANK, Paragraph(((advice, Role.PLAIN),))])


def _describe_cluster_checks(state: ScreenState) -> Detail:
    checks = [
        Paragraph((_INVARIANT_SYMBOLS[check.state], (sanitize(check.summary), Role.PLAIN)), 2)
        for check in state.health.invariants
    ]
    summary = Paragraph(((sanitize(state.health.summary, 1000), Role.STRONG),))
    return Detail("Cluster", [summary], checks, checks)
