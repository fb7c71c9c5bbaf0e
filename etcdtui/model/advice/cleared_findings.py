"""Tells a fault that was solved from one that only dropped out of sight."""

from __future__ import annotations

from collections.abc import Collection

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.measurements.prometheus_data import ALERTS_MAX_AGE_SECONDS
from etcdtui.model.cluster.view import METRICS_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding
from etcdtui.model.sources.unknown import UnknownReason, get_seen

# While one of these is reported, any other fault may be hidden.
_CLUSTER_UNOBSERVED_CODES = frozenset(
    {
        FindingCode.NO_HOST_REACHABLE,
        FindingCode.EXEC_FORBIDDEN,
        FindingCode.STATE_UNKNOWN,
        FindingCode.QUORUM_LOST,
        FindingCode.INTERNAL_ERROR,
    }
)
_NODE_UNOBSERVED_CODES = frozenset(
    {FindingCode.MEMBER_FAILED, FindingCode.HOST_UNREACHABLE, FindingCode.HOST_UNREADABLE}
)
_API_UNOBSERVED_CODES = frozenset(
    {FindingCode.API_UNAVAILABLE, FindingCode.API_UNAUTHENTICATED, FindingCode.API_INCOMPLETE}
)
_CODES_FROM_API = _API_UNOBSERVED_CODES | {
    FindingCode.ALERT_FIRING,
    FindingCode.CSRS_PENDING,
    FindingCode.MACHINE_SET_STUCK,
    FindingCode.MACHINE_FAILED,
    FindingCode.MACHINE_UNLINKED,
    FindingCode.MEMBERS_MISSING,
    FindingCode.NODES_DIFFER,
    FindingCode.NODE_DISK_PRESSURE,
    FindingCode.NODE_LEAVING,
    FindingCode.NODE_NOT_READY,
    FindingCode.OPERATOR_DEGRADED,
    FindingCode.OPERATOR_DISAGREES,
    FindingCode.OPERATOR_PROGRESSING,
    FindingCode.POD_WAITING,
    FindingCode.QUORUM_GUARD_OFF,
    FindingCode.ROLLOUT_STUCK,
}
_CODES_FROM_LISTINGS = frozenset(
    {FindingCode.MANIFEST_MISMATCH, FindingCode.UPLOAD_MISSING, FindingCode.BACKUP_INCOMPLETE}
)
_CODES_FROM_METRICS = frozenset(
    {
        FindingCode.DISK_LATENCY,
        FindingCode.DISK_SLOW,
        FindingCode.LEADER_CHANGES,
        FindingCode.NETWORK_SLOW,
        FindingCode.PROPOSALS_FAIL,
        FindingCode.REQUESTS_FAIL,
        FindingCode.REQUESTS_SLOW,
    }
)


def is_fault_solved(
    view: ClusterView, health: ClusterHealth, gone: Finding, remaining: Collection[Finding]
) -> bool:
    """Return whether the subject of a finding that has just gone away is seen to be healthy."""
    if gone.code is FindingCode.MACHINE_FAILED and _has_failed_machine(view, gone.subject):
        return False  # it is not reported beside more urgent faults
    return not _may_be_hidden(gone, remaining) and not _lacks_readings(view, health, gone)


def _has_failed_machine(view: ClusterView, node: str) -> bool:
    return any(machine.failed and machine.node == node for machine in get_seen(view.platform.machines, ()))


def _may_be_hidden(gone: Finding, remaining: Collection[Finding]) -> bool:
    """Return whether one of the remaining findings took the place of ``gone``, or hides its subject."""
    codes = {finding.code for finding in remaining}
    if codes & _CLUSTER_UNOBSERVED_CODES or any(finding.key in gone.effect_of for finding in remaining):
        return True
    if gone.code is FindingCode.QUORUM_LOST:
        return False  # the quorum is back, even if the member that it named is not
    if gone.code in _CODES_FROM_API and codes & _API_UNOBSERVED_CODES:
        return True
    if gone.code in _CODES_FROM_LISTINGS and FindingCode.LOCATION_UNLISTED in codes:
        return True
    if gone.member_id is None and not gone.subject:
        return bool(codes & _NODE_UNOBSERVED_CODES)
    return any(
        finding.severity in URGENT_SEVERITIES and _have_same_subject(finding, gone) for finding in remaining
    )


def _have_same_subject(first: Finding, second: Finding) -> bool:
    is_same_member = first.member_id is not None and first.member_id == second.member_id
    return is_same_member or (bool(first.subject) and first.subject == second.subject)


def _lacks_readings(view: ClusterView, health: ClusterHealth, gone: Finding) -> bool:
    """Return whether the subject is out of sight. That does not always have a finding of its own."""
    if gone.code is FindingCode.QUORUM_LOST:
        return False
    if gone.code is FindingCode.ALERT_FIRING:
        return view.prometheus.alerts.get_if_fresh(view.now, ALERTS_MAX_AGE_SECONDS) is None
    unread = (unknown.reason for _, unknown in view.platform.iter_unknown_parts())
    # A part that this login cannot read was not the source of the finding.
    is_api_stale = view.api_gap is not None or any(reason is not UnknownReason.FORBIDDEN for reason in unread)
    if gone.code in _CODES_FROM_API and view.api_configured and is_api_stale:
        return True
    rows = [row for row in health.members if gone.member_id in (None, row.member.id)]
    if gone.member_id is not None and not any(row.is_healthy for row in rows):
        return True
    return gone.code in _CODES_FROM_METRICS and any(
        row.endpoint is None or row.endpoint.metrics.get_if_fresh(view.now, METRICS_MAX_AGE_SECONDS) is None
        for row in rows
    )
