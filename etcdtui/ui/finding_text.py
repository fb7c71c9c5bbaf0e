"""Findings as paragraphs: the fact, then the next step."""

from collections.abc import Mapping
from dataclasses import replace
from functools import lru_cache

from etcdtui.advice_text import change_sentences
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.evidence_rows import EvidenceRows, lay_out_evidence
from etcdtui.text import sanitize
from etcdtui.ui.rendering.host_roots import abbreviate_lab_directory
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS
from etcdtui.ui.widgets.item_list import ListEntry


def shorten_step(step: NextStep, short_names: Mapping[str, str]) -> str:
    """Return the step's message. Only a step that etcdtui takes at a key press gets short names.

    Whatever is typed or done by hand needs the whole name: in a console, its prefix tells clusters apart.
    """
    names = short_names if step.kind in (NextStepKind.DIAGNOSE, NextStepKind.REPAIR) else {}
    return change_sentences(step.message, lambda text: abbreviate_lab_directory(replace_names(text, names)))


def shorten_finding(finding: Finding, short_names: Mapping[str, str]) -> Finding:
    """Return the finding with short names in its summary and in the prose of its step."""
    step = finding.step
    return replace(
        finding,
        summary=replace_names(finding.summary, short_names),
        step=step and replace(step, message=shorten_step(step, short_names)),
    )


@lru_cache(maxsize=128)
def make_finding_entry(finding: Finding) -> ListEntry:
    """Return a list entry with the finding and its next step. Cached, because most findings stay the same."""
    symbol, role = SEVERITY_SYMBOLS[finding.severity]
    paragraphs = [Paragraph(((f"{symbol} ", role), (sanitize(finding.summary), Role.PLAIN)), 2)]
    if finding.next_step:
        paragraphs.append(Paragraph((("  → ", Role.KEY), (sanitize(finding.next_step), Role.PLAIN)), 4))
    return ListEntry(finding.key, tuple(paragraphs))


def render_full_finding(finding: Finding) -> list[Paragraph]:
    """Render a finding with its next step, followed by its evidence and related alert."""
    return [*make_finding_entry(finding).paragraphs, *render_finding_evidence(finding)]


def render_finding_facts(finding: Finding) -> list[Paragraph]:
    """Render a finding with its evidence and related alert, but without the next step."""
    return [make_finding_entry(finding).paragraphs[0], *render_finding_evidence(finding)]


def render_finding_evidence(finding: Finding) -> list[Paragraph]:
    return render_evidence(finding.evidence_with_alert)


def render_evidence(rows: EvidenceRows) -> list[Paragraph]:
    """Render the rows as a table, in which a value beyond its limit stands out."""
    return [
        Paragraph(
            (
                (f"  {cells.label}", Role.MUTED),
                (cells.value, Role.WARN if cells.is_over_limit else Role.PLAIN),
                (cells.limit, Role.MUTED),
            ),
            2 + len(cells.label),
        )
        for cells in lay_out_evidence(rows)
    ]
