"""Tells a fault that was solved from one that only dropped out of sight.

A finding also disappears when the source that showed it stops answering. etcdtui therefore reports a finding
as cleared only if every source that answered just before it disappeared is still answering.
"""

from collections.abc import Collection

from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.measurements.prometheus_data import ALERTS_MAX_AGE_SECONDS
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.unread_sources import SourceKind, list_unread_sources
from etcdtui.model.cluster.view import METRICS_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding, list_failed_members
from etcdtui.model.sources.unknown import get_seen

SourceKey = tuple[str, str]  # its kind and its name


def list_silent_sources(view: ClusterView, health: ClusterHealth) -> frozenset[SourceKey]:
    """Return the sources that rules cannot read now, including those that no verdict has to name."""
    unread = list_unread_sources(view)
    silent: set[SourceKey] = {(source.kind, source.name) for source in unread}
    # Some rules do without a source that has failed, but say nothing while it may still answer.
    silent |= {(f"late {source.kind}", source.name) for source in unread if source.unknown.is_late}
    silent |= {(SourceKind.API, part) for part in ApiPart if view.platform.is_unknown(part)}
    if view.prometheus.alerts.get_if_fresh(view.now, ALERTS_MAX_AGE_SECONDS) is None:
        silent.add(("alerts", ""))
    for row in health.members:
        if not row.is_current:
            silent.add((SourceKind.MEMBER, row.member.label))
        if not (row.endpoint and row.endpoint.metrics.get_if_fresh(view.now, METRICS_MAX_AGE_SECONDS)):
            silent.add(("metrics", row.member.label))
    return frozenset(silent)


def is_fault_solved(
    view: ClusterView, health: ClusterHealth, gone: Finding, remaining: Collection[Finding]
) -> bool:
    """Return whether the subject of a finding that went away, with no source going silent, is healthy."""
    has_failed_rule = any(finding.code is FindingCode.INTERNAL_ERROR for finding in remaining)
    if has_failed_rule or health.level in (HealthLevel.NO_QUORUM, HealthLevel.UNKNOWN):
        return False
    if any(finding.key in gone.effect_of for finding in remaining):
        return False
    if gone.code is FindingCode.QUORUM_LOST:
        return True  # the quorum is back, even if the member that it named is not
    if gone.code is FindingCode.MACHINE_FAILED and _has_failed_machine(view, gone.subject):
        return False  # it is not reported beside more urgent faults
    if gone.code is FindingCode.NODE_LEAVING and _is_leaving(view, gone.subject):
        return False  # the finding about its member may have taken its place
    if gone.member_id is None and not gone.subject:
        return not list_failed_members(health)  # some rules are silent beside a failed member
    if gone.member_id is not None and not ((row := health.find_member(gone.member_id)) and row.is_healthy):
        return False
    return not any(
        finding.severity in URGENT_SEVERITIES and _have_same_subject(finding, gone) for finding in remaining
    )


def _is_leaving(view: ClusterView, node: str) -> bool:
    return any(departure.node == node for departure in find_departures(get_seen(view.platform.nodes, ())))


def _has_failed_machine(view: ClusterView, node: str) -> bool:
    return any(machine.failed and machine.node == node for machine in get_seen(view.platform.machines, ()))


def _have_same_subject(first: Finding, second: Finding) -> bool:
    is_same_member = first.member_id is not None and first.member_id == second.member_id
    return is_same_member or (bool(first.subject) and first.subject == second.subject)
