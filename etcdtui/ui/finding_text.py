"""Findings as paragraphs: the fact, then the next step."""

from __future__ import annotations

from functools import lru_cache

from etcdtui.model.findings.finding import Finding
from etcdtui.text import clean
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.rendering.symbols import SEVERITY
from etcdtui.ui.widgets.item_list import Item


@lru_cache(maxsize=128)
def item(finding: Finding) -> Item:
    """Return a list entry with the finding and its next step. Cached, because most findings stay the same."""
    sign, role = SEVERITY[finding.severity]
    parts = [Paragraph(((f"{sign} ", role), (clean(finding.sentence), Role.PLAIN)), 2)]
    if finding.next_step:
        parts.append(Paragraph((("  → ", Role.KEY), (clean(finding.next_step), Role.PLAIN)), 4))
    return Item(finding.key, tuple(parts))


def in_full(finding: Finding) -> list[Paragraph]:
    """Render a finding with its evidence and related alert, followed by the next step."""
    fact, *step = item(finding).paragraphs
    evidence = Paragraph((("  ", Role.PLAIN), (clean(finding.evidence, 2000), Role.MUTED)), 2)
    return [fact, *([evidence] if finding.evidence else []), *name_alert(finding), *step]


def name_alert(finding: Finding) -> list[Paragraph]:
    """Render the name of OpenShift's alert for this finding, if it has one."""
    line = (("  ", Role.PLAIN), (f"Related alert: {finding.alert}", Role.MUTED))
    return [Paragraph(line, 2)] if finding.alert else []
