"""Findings as paragraphs: the fact, then the next step."""

from __future__ import annotations

from functools import lru_cache

from etcdtui.model.findings.finding import Finding
from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.widgets.item_list import ListEntry


@lru_cache(maxsize=128)
def make_finding_entry(finding: Finding) -> ListEntry:
    """Return a list entry with the finding and its next step. Cached, because most findings stay the same."""
    symbol, role = SEVERITY_SYMBOLS[finding.severity]
    paragraphs = [Paragraph(((f"{symbol} ", role), (sanitize(finding.summary), Role.PLAIN)), 2)]
    if finding.next_step:
        paragraphs.append(Paragraph((("  → ", Role.KEY), (sanitize(finding.next_step), Role.PLAIN)), 4))
    return ListEntry(finding.key, tuple(paragraphs))


def render_full_finding(finding: Finding) -> list[Paragraph]:
    """Render a finding with its evidence and related alert, followed by the next step."""
    _, *next_step = make_finding_entry(finding).paragraphs
    return [*render_finding_facts(finding), *next_step]


def render_finding_facts(finding: Finding) -> list[Paragraph]:
    """Render a finding with its evidence and related alert, but without the next step."""
    return [make_finding_entry(finding).paragraphs[0], *render_finding_evidence(finding)]


def render_finding_evidence(finding: Finding) -> list[Paragraph]:
    paragraphs = []
    if finding.evidence:
        paragraphs.append(Paragraph((("  ", Role.PLAIN), (sanitize(finding.evidence, 2000), Role.MUTED)), 2))
    return [*paragraphs, *render_related_alert(finding)]


def render_related_alert(finding: Finding) -> list[Paragraph]:
    """Render the name of OpenShift's alert for this finding, if it has one."""
    line = (("  ", Role.PLAIN), (f"Related alert: {finding.alert}", Role.MUTED))
    return [Paragraph(line, 2)] if finding.alert else []
