"""Pane with the findings, each as a problem and its next step. Enter shows the details."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from textual import on

from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.text import clean
from etcdtui.ui.finding_text import item
from etcdtui.ui.messages import FindingChosen
from etcdtui.ui.rendering.styled_text import Line, Role, wrap
from etcdtui.ui.rendering.symbols import SEVERITY
from etcdtui.ui.widgets.item_list import Listing


class FindingsPane(Listing):
    """Findings, the most severe first."""

    def __init__(self) -> None:
        empty = "Querying the cluster. The first results take a few seconds."
        super().__init__(id="findings", classes="pane", empty=empty, top_first=True)
        self.border_title = "4 Findings"
        self._urgent: list[Finding] = []

    def show(self, findings: Sequence[Finding]) -> None:
        self._urgent = [one for one in findings if one.severity in (Severity.CRITICAL, Severity.WARNING)]
        self.set_items([item(finding) for finding in findings])
        told = tally(findings)
        if self.border_subtitle != told:
            self.border_subtitle = told

    def urgent_lines(self, width: int) -> int:
        """Return the number of lines that critical findings and warnings need at this width."""
        return sum(len(wrap(p.line, width, p.indent)) for one in self._urgent for p in item(one).paragraphs)

    @on(Listing.Chosen)
    def _chosen(self, event: Listing.Chosen) -> None:
        event.stop()
        self.post_message(FindingChosen(event.key))


def tally(findings: Sequence[Finding]) -> str:
    """Count all findings by severity, including those scrolled out of view, as in "✗ 2  ▲ 1"."""
    counts = Counter(finding.severity for finding in findings)
    return "  ".join(f"{SEVERITY[kind][0]} {counts[kind]}" for kind in Severity if counts[kind])


def one_line(findings: Sequence[Finding]) -> Line:
    """Render the most severe finding, for when only one line is available."""
    if not findings:
        return ()
    sign, role = SEVERITY[findings[0].severity]
    more = sum(1 for f in findings[1:] if f.severity is findings[0].severity)
    tail = f"  +{more} more (press 4)" if more else ""
    return (f"{sign} ", role), (clean(findings[0].sentence, 200), Role.PLAIN), (tail, Role.MUTED)
