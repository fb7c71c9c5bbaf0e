"""A node's diagnosis for the dashboard. It uses only the view, which has probes of unhealthy members."""

from collections.abc import Sequence

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.cluster.health import MemberHealth, MemberState
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.diagnosis.causes import Trait, has_trait
from etcdtui.model.diagnosis.report import DiagnosisReport, LayerStatus
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, group_findings_by_cause, make_slow_member_key
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.finding_text import (
    make_finding_entry,
    render_evidence,
    render_finding_evidence,
    shorten_finding,
    shorten_step,
)
from etcdtui.ui.members.diagnosis_text import apply_next_step, render_conclusion, render_layers
from etcdtui.ui.members.node_ref import (
    format_node_label,
)
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.rendering.symbols import SEVERITY_SYMBOLS, choose_member_symbol, describe_member_state
from etcdtui.ui.screen_state import ScreenState

OLD_DIAGNOSIS_SECONDS = 30.0  # an older diagnosis has missed a regular probe, so its age is shown


def render_member_verdict(
    state: ScreenState, row: MemberHealth, visible: Sequence[Finding]
) -> list[Paragraph]:
    """Render the cause and the next step, or only the evidence if a ``visible`` finding states them.

    Without a diagnosis, render the member's finding or its state.
    """
    diagnosis = state.assessment.get_diagnosis(row.member.id)
    # The step for client load names a key that only the member's page has. Its finding leads there.
    if diagnosis is not None and not has_trait(diagnosis.cause, Trait.CLIENT_LOAD):
        next_step = state.assessment.get_step(row.member.id)
        stating = next(
            (f for f in visible if (f.member_id, f.cause) == (row.member.id, diagnosis.cause)), None
        )
        is_stated = stating is not None
        # Without quorum, the banner has the one step for all members.
        has_banner_step = any(finding.code is FindingCode.QUORUM_LOST for finding in visible)
        advised = apply_next_step(diagnosis, next_step)
        headline, *rest = render_conclusion(
            advised,
            next_step,
            state.read_only,
            is_narrow=True,
            shows_step=not (is_stated or (has_banner_step and not diagnosis.command)),
        )
        probe = state.view.probes.get(row.member.id)
        age = state.view.now - probe.started_at if probe and state.view.origin is None else 0.0
        if age > OLD_DIAGNOSIS_SECONDS:
            rest.insert(0, Paragraph(((f"  Diagnosed {format_short_duration(age)} ago", Role.MUTED),), 2))
        if naming := stating or _find_merged_finding(state, diagnosis, visible):
            headline = _render_member_state(state, row, naming)
        return [headline, *rest]
    # The finding about a lost quorum names a member too, but the banner shows it already.
    own_findings = (
        finding
        for finding in state.findings
        if finding.member_id == row.member.id and finding.code is not FindingCode.QUORUM_LOST
    )
    finding = next(own_findings, None)
    paragraphs = [_render_member_state(state, row, finding)]
    if finding is not None:
        if any(other.key == finding.key for other in visible):
            return [*paragraphs, *render_finding_evidence(finding)]
        return list(make_finding_entry(shorten_finding(finding, state.short_names)).paragraphs)
    if row.problem is not None:
        paragraphs.append(Paragraph(((f"  {sanitize(row.problem.message, 1000)}", Role.PLAIN),), 2))
    purpose = "see the evidence" if state.view.origin else "check it from every host"
    hint = (("  Press ", Role.MUTED), ("Enter", Role.KEY), (f" to {purpose}.", Role.MUTED))
    return [*paragraphs, Paragraph(hint, 2)]


def _find_merged_finding(
    state: ScreenState, diagnosis: DiagnosisReport, visible: Sequence[Finding]
) -> Finding | None:
    """Return the finding of a diagnosis, if it was merged into a ``visible`` one that says the same."""
    fault = (diagnosis.member_id, diagnosis.cause)
    own = next((finding for finding in state.findings if (finding.member_id, finding.cause) == fault), None)
    if own is None:
        return None
    # The banner has only its own finding. A headline with other figures is still worth showing.
    merged_keys = {finding.key for finding in visible if finding not in state.findings}
    is_merged = any(
        first.key in merged_keys
        and len(group_findings_by_cause([first, own])) == 1
        and first.summary.replace(first.subject, own.subject) == own.summary
        for first in state.findings
    )
    return own if is_merged else None


def _render_member_state(state: ScreenState, row: MemberHealth, finding: Finding | None) -> Paragraph:
    symbol, role = choose_member_symbol(state.assessment, row)
    description = describe_member_state(state.assessment, row)
    if row.state is MemberState.HEALTHY and finding is not None:  # evidence of a fault follows
        symbol, role = SEVERITY_SYMBOLS[finding.severity]
        is_slow = finding.key == make_slow_member_key(row.member)
        description = f"{row.role or 'member'} that votes, but {'is slow' if is_slow else 'needs attention'}"
    elif row.state is MemberState.HEALTHY:
        description = f"{description} {row.role}".strip()
    headline = f"{description[:1].upper()}{description[1:]}"
    return Paragraph(((f"{symbol} ", role), (headline, Role.STRONG)), 2)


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


def render_node_verdict(
    state: ScreenState, node: ClusterNode, visible: Sequence[Finding] = ()
) -> list[Paragraph]:
    """Render why a node has no member, and the next step unless a ``visible`` finding has it."""
    problem = state.find_node_problem(node)
    if problem is None:
        return [Paragraph(((f"{format_node_label(node)} has no member", Role.STRONG),))]
    symbol = ("… ", Role.WARN) if problem.step.kind is NextStepKind.WAIT else ("✗ ", Role.BAD)
    message = shorten_step(problem.step, state.short_names)
    step = Paragraph((("  → ", Role.KEY), (sanitize(message, 1000), Role.PLAIN)), 4)
    reasons = problem.diagnosis.reasons if problem.diagnosis else ()
    return [
        Paragraph((symbol, (sanitize(problem.summary, 1000), Role.STRONG)), 2),
        *(() if any(finding.step == problem.step for finding in visible) else (step,)),
        *render_evidence(reasons),
    ]


def render_node_parts(state: ScreenState, node: ClusterNode) -> list[Paragraph]:
    """Render what exists of a node that has no member."""
    facts = state.view.platform
    parts = {"Node": "none"}
    if isinstance(facts.nodes, Unknown):
        parts["Node"] = f"unknown ({facts.nodes.explanation})"
    elif node.api_node is not None:
        readiness = "Ready" if node.api_node.ready else "NotReady"
        parts["Node"] = "being deleted" if node.api_node.deleting else readiness
    if isinstance(facts.machines, Unknown):
        if not isinstance(facts.nodes, Unknown):  # otherwise the reason is already shown
            parts["Machine"] = f"unknown ({facts.machines.explanation})"
    elif facts.machines:  # a cluster without Machines gets no row
        parts["Machine"] = "none"
        if node.machine is not None:
            parts["Machine"] = node.machine.name + (", being deleted" if node.machine.deleting else "")
    if node.host is not None and node.host.link.problem is not None:
        parts["Host"] = node.host.link.problem.message
    elif node.host is not None and node.host.link.read_at:
        parts["Host"] = "reachable"
    return [
        Paragraph(((f"  {name:<10}", Role.MUTED), (sanitize(value), Role.PLAIN)), 12)
        for name, value in parts.items()
    ]
