"""Chooses the label that sums up the state of the cluster for the user."""

import time
from collections.abc import Sequence

from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.invariants.checks import InvariantState
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding, Severity
from etcdtui.model.sources.failures import Fault
from etcdtui.text import format_count

# Clients notice these problems even though every member responds.
# Slowness is not among these. It counts once it is a member's warning, whether or not its cause is known.
_CLIENT_VISIBLE_CODES = frozenset(
    {
        FindingCode.LEADER_CHANGES,
        FindingCode.REQUESTS_FAIL,
        FindingCode.PROPOSALS_FAIL,
    }
)


def choose_status_label(health: ClusterHealth, findings: Sequence[Finding]) -> tuple[str, HealthLevel]:
    """Return the status label, and the level whose symbol is shown with it.

    HEALTHY requires that etcd itself was queried, and that no finding is a warning or worse.
    """
    if health.is_electing:
        return "ELECTION", health.level
    if health.write_outage:
        return "NO WRITES", HealthLevel.NO_QUORUM
    if health.level is HealthLevel.HEALTHY and health.source == "operator":
        return "NOT CHECKED", HealthLevel.UNKNOWN
    has_fault = any(map(_is_fault_of_etcd, findings))
    has_warning = any(finding.severity in URGENT_SEVERITIES for finding in findings)
    if health.level is HealthLevel.HEALTHY and (has_fault or has_warning):
        return "WARNING", HealthLevel.DEGRADED
    if _lacks_only_queries(health):
        return "NOT CHECKED", HealthLevel.UNKNOWN
    is_updating = any(finding.code is FindingCode.WORK_IN_PROGRESS for finding in findings)
    if is_updating and health.level is HealthLevel.DEGRADED and not has_fault:
        return "UPDATING", health.level
    return health.level.label, health.level


def format_member_count(health: ClusterHealth) -> str:
    """Return the number of working voters, such as "2/3 healthy". While an invariant is violated, they merely
    vote.
    """
    if health.source == "output" and not health.quorum.voters:
        return "members not counted"
    return f"{health.quorum.healthy}/{health.quorum.voters} {'voting' if health.violations else 'healthy'}"


def format_reported_count(view: ClusterView, health: ClusterHealth) -> str:
    """Return the count of a verdict that rests on the operator's report. Saved failures may lower it."""
    report = view.platform.etcd_report.member_report
    source = "etcd operator: " if report is None or report.available == health.quorum.healthy else "at most "
    return f"{source}{health.quorum.healthy}/{health.quorum.voters} available"


def format_collection_time(view: ClusterView) -> str:
    """Return when a saved view was collected, such as "2026-01-31 14:05 UTC"."""
    moment = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(view.now))
    if view.origin is None or not view.origin.is_time_estimated:
        return moment
    return f"{moment} or {'earlier' if view.origin.is_file_time else 'later'}"


def describe_origin(view: ClusterView) -> str:
    return (
        f"Collected {format_collection_time(view)}. Ages count from then, and steps are for the live cluster."
    )


def describe_missing_checks(health: ClusterHealth) -> str:
    """Return a note such as "1 check not made" for a healthy verdict that rests on fewer checks."""
    count = sum(check.state is InvariantState.NOT_CHECKED for check in health.invariants)
    if not count or health.level is not HealthLevel.HEALTHY or health.source != "etcd":
        return ""
    return f"{format_count(count, 'check')} not made"


def _is_fault_of_etcd(finding: Finding) -> bool:
    is_member_warning = finding.member_id is not None and finding.severity is Severity.WARNING
    is_visible_to_clients = finding.harms_clients or finding.code in _CLIENT_VISIBLE_CODES
    cannot_restart = finding.code is FindingCode.RESTORE_POD
    return (
        is_member_warning or is_visible_to_clients or cannot_restart or finding.severity is Severity.CRITICAL
    )


def _lacks_only_queries(health: ClusterHealth) -> bool:
    """Return whether the only unhealthy members were not queried, for example for lack of SSH sessions."""
    faults = {row.problem.fault if row.problem else None for row in health.members if not row.is_healthy}
    is_degraded = health.level is HealthLevel.DEGRADED and health.source == "etcd"
    return is_degraded and not health.violations and faults == {Fault.NOT_QUERIED}
