"""One word for the state of the cluster, as shown to people. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from etcdtui.model.cluster.health import ClusterHealth, Level
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Severity

# Clients feel these, although every member answers.
_FELT = frozenset({Code.LEADER_CHANGES, Code.REQUESTS_SLOW, Code.REQUESTS_FAIL, Code.PROPOSALS_FAIL})


def headline(health: ClusterHealth, findings: Iterable[Finding]) -> tuple[str, Level]:
    """The word, and the level whose symbol it gets. HEALTHY requires that etcd itself was queried, and that
    nothing is critical and no member has a warning: one with a slow disk votes, but is not healthy."""
    if health.level is Level.HEALTHY and health.source == "operator":
        return "NOT CHECKED", Level.UNKNOWN
    if health.level is Level.HEALTHY and any(map(_warns, findings)):
        return "WARNING", Level.DEGRADED
    return health.level.word, health.level


def _warns(finding: Finding) -> bool:
    if finding.host_key:  # it waits for a decision of the user, and says nothing about etcd
        return False
    of_member = finding.member_id is not None and finding.severity is Severity.WARNING
    return of_member or finding.code in _FELT or finding.severity is Severity.CRITICAL
