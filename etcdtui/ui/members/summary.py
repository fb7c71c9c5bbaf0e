"""A member's diagnosis for the dashboard. It uses only the view, which has probes of unhealthy members."""

from __future__ import annotations

from etcdtui.model.cluster.health import MemberHealth, MemberState
from etcdtui.model.diagnosis.report import LayerStatus
from etcdtui.model.findings.codes import FindingCode
from etcdtui.text import sanitize
from etcdtui.ui.finding_text import make_finding_entry
from etcdtui.ui.members.diagnosis_text import apply_next_step, render_conclusion, render_layers
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.rendering.symbols import MEMBER_STATE_SYMBOLS, describe_member_state
from etcdtui.ui.screen_state import ScreenState


def render_member_verdict(state: ScreenState, row: MemberHealth) -> list[Paragraph]:
    """Render the cause and the next step. Without a diagnosis, render the member's findings or its state."""
    diagnosis = state.assessment.get_diagnosis(row.member.id)
    if diagnosis is not None:
        next_step = state.assessment.get_step(row.member.id)
        return render_conclusion(
            apply_next_step(diagnosis, next_step), next_step, state.read_only, is_narrow=True
        )
    # The finding about a lost quorum names a member too, but the banner shows it already.
    own_findings = (
        finding
        for finding in state.findings
        if finding.member_id == row.member.id and finding.code is not FindingCode.QUORUM_LOST
    )
    finding = next(own_findings, None)
    if finding is not None:
        return list(make_finding_entry(finding).paragraphs)
    symbol, role = MEMBER_STATE_SYMBOLS[row.state]
    description = describe_member_state(row, state.view.now)
    if row.state is MemberState.HEALTHY:
        description = f"{description} {row.role}".strip()
    headline = f"{description[:1].upper()}{description[1:]}"
    paragraphs = [Paragraph(((f"{symbol} ", role), (headline, Role.STRONG)), 2)]
    if row.problem is not None:
        paragraphs.append(Paragraph(((f"  {sanitize(row.problem.message, 1000)}", Role.PLAIN),), 2))
    hint = (("  Press ", Role.MUTED), ("Enter", Role.KEY), (" to check it from every host.", Role.MUTED))
    return [*paragraphs, Paragraph(hint, 2)]


def render_member_layers(state: ScreenState, row: MemberHealth) -> tuple[list[Paragraph], list[Paragraph]]:
    """Render the layers twice: each on its own, and with those that passed on a single line."""
    diagnosis = state.assessment.get_diagnosis(row.member.id)
    layers = diagnosis.layers if diagnosis else state.assessment.check_layers(row)
    passed = [layer.name for layer in layers if layer.status is LayerStatus.OK]
    condensed = render_layers(
        [layer for layer in layers if layer.status in (LayerStatus.BAD, LayerStatus.UNKNOWN)]
    )
    if passed:
        condensed.append(Paragraph((("✓ ", Role.GOOD), (", ".join(passed), Role.MUTED)), 2))
    return render_layers(layers), condensed
