"""Runs every rule on a cluster view and returns the findings, most serious first."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Mapping
from dataclasses import replace

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings import (
    backup_copies,
    bottlenecks,
    host_backups,
    hosts,
    leftover_data,
    locks,
    members,
    performance,
    platform,
    quorum,
    traffic,
    unsettled,
)
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.findings.firing import explain_alerts
from etcdtui.model.findings.slow_leader import offer_handover
from etcdtui.text import clean

RULES: tuple[Rule, ...] = (
    *quorum.RULES,
    *members.RULES,
    *bottlenecks.RULES,
    *performance.RULES,
    *traffic.RULES,
    *platform.RULES,
    *unsettled.RULES,
    *hosts.RULES,
    *locks.RULES,
    *leftover_data.RULES,
    *host_backups.RULES,
    *backup_copies.RULES,
)
_ORDER = {severity: rank for rank, severity in enumerate(Severity)}

log = logging.getLogger(__name__)


def find(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Return all findings in a stable order, most serious first."""
    other = keeper(view)
    # A hosted control plane has none of the parts that the other rules check.
    rules = quorum.RULES if other is not None and other.hosted and not health.members else RULES
    own = [finding for rule in rules for finding in _apply(rule, view, health)]
    found = merge_effects([*own, *explain_alerts(view, own)])
    return tuple(sorted(found, key=lambda f: (_ORDER[f.severity], f.code.rank, f.key)))


def _apply(rule: Rule, view: ClusterView, health: ClusterHealth) -> list[Finding]:
    """Run one rule. A bug in it becomes a finding, so that it neither hides other findings nor crashes the
    program.
    """
    try:
        return [offer_handover(view, health, finding) for finding in rule(view, health)]
    except Exception as exc:
        name = getattr(rule, "__name__", "?").replace("_", " ")
        log.exception("rule %s", name)
        return [
            Finding(
                Code.INTERNAL_ERROR,
                f"defect-{name}",
                Severity.WARNING,
                f"Bug in etcdtui: the rule “{name}” failed.",
                f"{type(exc).__name__}: {clean(str(exc))}",
                "The other findings are valid. Do this check manually.",
            )
        ]


def merge_effects(findings: Iterable[Finding]) -> list[Finding]:
    """Merge each effect into its cause, where it becomes evidence and may raise the severity."""
    there = {finding.key: finding for finding in findings}
    effects: dict[str, list[Finding]] = {}
    causes = []
    for finding in there.values():
        cause = _cause(finding, there)
        if cause is finding:
            causes.append(finding)
        else:
            effects.setdefault(cause.key, []).append(finding)
    return [_with(finding, effects.get(finding.key, ())) for finding in causes]


def _cause(finding: Finding, there: Mapping[str, Finding]) -> Finding:
    """Return the first finding in the chain of causes, or ``finding`` itself if nothing explains it."""
    for _ in there:
        key = next((key for key in finding.effect_of if key in there), None)
        if key is None:
            break
        finding = there[key]
    return finding


def _with(finding: Finding, effects: Iterable[Finding]) -> Finding:
    told = [finding.evidence, *(_name_alert(effect) for effect in effects)]
    worst = min((finding, *effects), key=lambda f: _ORDER[f.severity]).severity
    return replace(finding, evidence=" ".join(words for words in told if words), severity=worst)


def _name_alert(effect: Finding) -> str:
    """Return the effect's summary with its alert name, because the page may have named the effect and not its
    cause.
    """
    return f"{effect.sentence.removesuffix('.')} ({effect.alert})." if effect.alert else effect.sentence
