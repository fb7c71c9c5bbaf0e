"""Chooses the label that sums up the state of the cluster for the user."""

from __future__ import annotations

from collections.abc import Iterable

from etcdtui.model.cluster.health import ClusterHealth, Level
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Severity

# Clients notice these problems even though every member responds.
_FELT = frozenset({Code.LEADER_CHANGES, Code.REQUESTS_SLOW, Code.REQUESTS_FAIL, Code.PROPOSALS_FAIL})


def headline(health: ClusterHealth, findings: Iterable[Finding]) -> tuple[str, Level]:
    """Return the status label, and the level whose symbol is shown with it.

    HEALTHY requires that etcd itself was queried, that nothing is critical, and that no member has a warning.
    A member with a slow disk still votes, but is not healthy.
    """
    if health.level is Level.HEALTHY and health.source == "operator":
        return "NOT CHECKED", Level.UNKNOWN
    if health.level is Level.HEALTHY and any(map(_warns, findings)):
        return "WARNING", Level.DEGRADED
    return health.level.word, health.level


def _warns(finding: Finding) -> bool:
    if finding.host_key:  # this awaits the user's decision and says nothing about etcd
        return False
    of_member = finding.member_id is not None and finding.severity is Severity.WARNING
    return of_member or finding.code in _FELT or finding.severity is Severity.CRITICAL
