"""Runs every rule on a cluster view and returns the findings, most serious first."""

import logging
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings import (
    backup_copies,
    bottlenecks,
    etcd_operator,
    host_backups,
    hosts,
    invariants,
    left_out_hosts,
    leftover_data,
    locks,
    logged_faults,
    logged_harm,
    machines,
    members,
    node_updates,
    operators,
    pasted_output,
    performance,
    platform,
    quorum,
    quoted_messages,
    reported_members,
    traffic,
    unread,
    unsettled,
)
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.findings.firing_alerts import make_alert_findings
from etcdtui.model.findings.slow_leader import offer_leadership_transfer
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.text import join_with_and, sanitize

RULES: tuple[Rule, ...] = (
    *quorum.RULES,
    *invariants.RULES,
    *left_out_hosts.RULES,
    *members.RULES,
    *reported_members.RULES,
    *bottlenecks.RULES,
    *performance.RULES,
    *traffic.RULES,
    *logged_harm.RULES,
    *logged_faults.RULES,
    *pasted_output.RULES,
    *quoted_messages.RULES,
    *platform.RULES,
    *node_updates.RULES,
    *operators.RULES,
    *etcd_operator.RULES,
    *machines.RULES,
    *unsettled.RULES,
    *unread.RULES,
    *hosts.RULES,
    *locks.RULES,
    *leftover_data.RULES,
    *host_backups.RULES,
    *backup_copies.RULES,
)
_SEVERITY_RANK = {severity: rank for rank, severity in enumerate(Severity)}


log = logging.getLogger(__name__)


def collect_findings(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Return all findings in a stable order, most serious first."""
    manager = find_external_manager(view)
    # A hosted control plane has none of the parts that the other rules check.
    is_hosted = manager is not None and manager.is_hosted and not health.members
    rules = quorum.RULES if is_hosted else RULES
    rule_findings = [finding for rule in rules for finding in _run_rule(rule, view, health)]
    merged = merge_effects([*rule_findings, *make_alert_findings(view, rule_findings)])
    has_failed = any(finding.code is FindingCode.INTERNAL_ERROR for finding in merged)
    steps = [] if has_failed else [problem.step for problem in list_problems(view)]

    def rank(finding: Finding) -> tuple[int, int, int, str]:
        turn = steps.index(finding.step) if finding.step in steps else len(steps)
        return _SEVERITY_RANK[finding.severity], finding.code.rank, turn, finding.key

    return tuple(sorted(merged, key=rank))


def _run_rule(rule: Rule, view: ClusterView, health: ClusterHealth) -> list[Finding]:
    """Run one rule. A bug in it becomes a finding, so that it neither hides other findings nor crashes the
    program.
    """
    try:
        return [offer_leadership_transfer(view, health, finding) for finding in rule(view, health)]
    except Exception as exc:
        name = getattr(rule, "__name__", "?").replace("_", " ")
        log.exception("rule %s", name)
        return [
            Finding(
                FindingCode.INTERNAL_ERROR,
                f"defect-{name}",
                Severity.WARNING,
                f"Bug in etcdtui: the rule “{name}” failed.",
                make_rows("Error", f"{type(exc).__name__}: {sanitize(str(exc))}"),
                make_manual_step("The other findings are valid. Do this check manually, and report the bug."),
            )
        ]


def merge_effects(findings: Iterable[Finding]) -> list[Finding]:
    """Merge each effect into its cause, where it becomes evidence and may raise the severity."""
    by_key = {finding.key: finding for finding in findings}
    effects: dict[str, list[Finding]] = {}
    causes = []
    for finding in by_key.values():
        cause = _find_root_cause(finding, by_key)
        if cause is finding:
            causes.append(finding)
        else:
            effects.setdefault(cause.key, []).append(finding)
    return [_attach_effects(finding, effects.get(finding.key, ())) for finding in causes]


def _find_root_cause(finding: Finding, by_key: Mapping[str, Finding]) -> Finding:
    """Return the first finding in the chain of causes, or ``finding`` itself if nothing explains it."""
    for _ in range(len(by_key)):  # bounded, so that a cycle of causes cannot loop forever
        key = next((key for key in finding.effect_of if key in by_key), None)
        if key is None:
            break
        finding = by_key[key]
    return finding


def _attach_effects(finding: Finding, effects: Sequence[Finding]) -> Finding:
    """Return the finding with its effects added to the evidence, and with the worst of their severities."""
    evidence = tuple(dict.fromkeys((*finding.evidence, *_list_effect_rows(effects))))
    severities = [finding.severity, *(effect.severity for effect in effects)]
    worst_severity = min(severities, key=lambda severity: _SEVERITY_RANK[severity])
    if finding.is_routine and worst_severity is not Severity.CRITICAL:
        worst_severity = finding.severity
    harms_clients = any(candidate.harms_clients for candidate in (finding, *effects))
    return replace(
        finding,
        evidence=evidence,
        severity=worst_severity,
        harms_clients=harms_clients,
        effect_keys=tuple(effect.key for effect in effects),
    )


def _list_effect_rows(effects: Sequence[Finding]) -> Iterator[EvidenceRow]:
    """Yield what the effects report, a row for each of them, and one for all degraded operators."""
    for effect in effects:
        yield from effect.effect_evidence
    operators = [effect for effect in effects if effect.code is FindingCode.OPERATOR_DEGRADED]
    is_grouped = len(operators) > 1
    for effect in effects:
        if not (is_grouped and effect in operators):
            yield EvidenceRow("Effect", _describe_effect(effect))
    if is_grouped:
        names = join_with_and(sorted(sanitize(effect.subject, 100) for effect in operators))
        yield EvidenceRow("Effect", f"The operators {names} are degraded or not available.")


def _describe_effect(effect: Finding) -> str:
    """Return the effect's summary with its alert name.

    The user may have been paged for that alert, and must be able to find it under its cause.
    """
    return f"{effect.summary.removesuffix('.')} ({effect.alert})." if effect.alert else effect.summary
