"""Pane with the findings, each as a problem and its next step. Enter shows the details."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from textual import on

from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.text import sanitize
from etcdtui.ui.finding_text import make_finding_entry
from etcdtui.ui.messages import FindingChosen
from etcdtui.ui.rendering.styled_text import Line, Role, wrap_line
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.widgets.item_list import ItemList


class FindingsPane(ItemList):
    """Findings, the most severe first."""

    def __init__(self) -> None:
        empty = "Querying the cluster. The first results take a few seconds."
        super().__init__(id="findings", classes="pane", empty=empty, stick_to_top=True)
        self.border_title = "4 Findings"
        self._urgent: list[Finding] = []

    def show_findings(self, findings: Sequence[Finding]) -> None:
        self._urgent = [
            finding for finding in findings if finding.severity in (Severity.CRITICAL, Severity.WARNING)
        ]
        self.set_items([make_finding_entry(finding) for finding in findings])
        subtitle = format_severity_counts(findings)
        if self.border_subtitle != subtitle:
            self.border_subtitle = subtitle

    def count_urgent_lines(self, width: int) -> int:
        """Return the number of lines that critical findings and warnings need at this width."""
        return sum(
            len(wrap_line(paragraph.line, width, paragraph.indent))
            for finding in self._urgent
            for paragraph in make_finding_entry(finding).paragraphs
        )

    @on(ItemList.Chosen)
    def _open_selected_finding(self, event: ItemList.Chosen) -> None:
        event.stop()
        self.post_message(FindingChosen(event.key))


def format_severity_counts(findings: Sequence[Finding]) -> str:
    """Count all findings by severity, including those scrolled out of view, as in "✗ 2  ▲ 1"."""
    counts = Counter(finding.severity for finding in findings)
    return "  ".join(
        f"{SEVERITY_SYMBOLS[severity][0]} {counts[severity]}" for severity in Severity if counts[severity]
    )


def render_worst_finding(findings: Sequence[Finding]) -> Line:
    """Render the most severe finding on one line. ``findings`` must be sorted by severity, worst first."""
    if not findings:
        return ()
    worst, *other_findings = findings
    symbol, role = SEVERITY_SYMBOLS[worst.severity]
    more_count = sum(1 for finding in other_findings if finding.severity is worst.severity)
    more_hint = f"  +{more_count} (press 4)" if more_count else ""
    return (f"{symbol} ", role), (sanitize(worst.summary, 200), Role.PLAIN), (more_hint, Role.MUTED)
