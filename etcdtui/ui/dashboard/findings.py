"""Pane with the findings, each as a problem and its next step. Enter shows the details."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import ClassVar

from textual import on
from textual.binding import BindingType

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity, group_findings_by_cause
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.dashboard.header import list_findings_outside_banner, needs_banner
from etcdtui.ui.finding_text import make_finding_entry, shorten_finding
from etcdtui.ui.messages import FindingChosen
from etcdtui.ui.rendering.styled_text import Line, Role, wrap_line
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.item_list import ItemList

CONNECTING_TEXT = "Querying the cluster. The first results take a few seconds."
NO_FINDINGS_TEXT = "Nothing needs your attention."


class FindingsPane(ItemList):
    """Findings, the most severe first. The keys for members act on the member of the selected finding."""

    BINDINGS: ClassVar[list[BindingType]] = list(keys.MEMBERS)

    def __init__(self) -> None:
        super().__init__(id="findings", classes="pane", empty=CONNECTING_TEXT, stick_to_top=True)
        self._findings: tuple[Finding, ...] = ()
        self.short_names: Mapping[str, str] = {}

    @property
    def selected_finding(self) -> Finding | None:
        return self._findings[self.cursor] if self._findings else None

    def show_findings(self, findings: Sequence[Finding], empty_text: str = NO_FINDINGS_TEXT) -> None:
        self._findings = tuple(findings)
        self.set_empty_text(empty_text)
        self.set_items([make_finding_entry(self._shorten_names(finding)) for finding in findings])

    def _shorten_names(self, finding: Finding) -> Finding:
        return shorten_finding(finding, self.short_names)

    def list_visible_findings(self, width: int, height: int) -> list[Finding]:
        """Return the findings that can be read in full without scrolling."""
        visible, top = [], -self.scroll_offset.y
        for finding in self._findings:
            bottom = top + _count_finding_lines(self._shorten_names(finding), width)
            if top >= 0 and bottom <= height:
                visible.append(finding)
            top = bottom
        return visible

    def count_lines(self, width: int) -> int:
        """Return the number of lines that all findings need at this width."""
        return sum(_count_finding_lines(self._shorten_names(finding), width) for finding in self._findings)

    def count_urgent_lines(self, width: int) -> int:
        """Return the lines that critical findings and warnings need, or else those of the first finding."""
        urgent = [
            finding for finding in self._findings if finding.severity in (Severity.CRITICAL, Severity.WARNING)
        ]
        return sum(
            _count_finding_lines(self._shorten_names(finding), width)
            for finding in urgent or self._findings[:1]
        )

    @on(ItemList.Chosen)
    def _open_selected_finding(self, event: ItemList.Chosen) -> None:
        event.stop()
        self.post_message(FindingChosen(event.key))


@lru_cache(maxsize=256)
def _count_finding_lines(finding: Finding, width: int) -> int:
    paragraphs = make_finding_entry(finding).paragraphs
    return sum(len(wrap_line(paragraph.line, width, paragraph.indent)) for paragraph in paragraphs)


def list_pane_findings(state: ScreenState) -> list[Finding]:
    """Return the findings for the pane. Of the good news, only the last backup adds to the header."""
    banner = state.findings[0] if needs_banner(state) else None
    return [
        replace(finding, caution="", is_step_shown=False)
        if banner and _is_step_in_banner(finding, banner)
        else finding
        for finding in group_findings_by_cause(list_findings_outside_banner(state))
        if finding.severity is not Severity.GOOD or finding.code is FindingCode.BACKUP_GOOD
    ]


def _is_step_in_banner(finding: Finding, banner: Finding) -> bool:
    if finding.step is None or banner.step is None:
        return False
    if banner.code is FindingCode.QUORUM_LOST and finding.code is FindingCode.MEMBER_FAILED:
        return finding.step.member_id == banner.step.member_id
    return finding.step == banner.step


def choose_empty_text(state: ScreenState) -> str:
    """Return what the pane says while it has no findings."""
    if needs_banner(state):
        return "No other findings."
    is_waiting = state.is_connecting or state.health.level is HealthLevel.UNKNOWN
    if is_waiting and state.view.pending_logins:
        return state.view.pending_logins[0].describe()
    return CONNECTING_TEXT if is_waiting else NO_FINDINGS_TEXT


def render_worst_finding(findings: Sequence[Finding]) -> Line:
    """Render the most severe finding on one line. ``findings`` must be sorted by severity, worst first."""
    if not findings:
        return ()
    worst, *other_findings = findings
    symbol, role = SEVERITY_SYMBOLS[worst.severity]
    more_count = sum(1 for finding in other_findings if finding.severity is worst.severity)
    more_hint = f"  +{more_count} (press 4)" if more_count else ""
    return (f"{symbol} ", role), (sanitize(worst.summary, 200), Role.PLAIN), (more_hint, Role.MUTED)
