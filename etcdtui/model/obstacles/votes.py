"""Decides whose vote can be relied on."""

from collections.abc import Iterable

from etcdtui.model.cluster.health import ClusterHealth, describe_member_state
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.member_state import MemberHealth, MemberState
from etcdtui.model.cluster.quorum import Quorum, compute_quorum
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import OnRestart
from etcdtui.model.diagnosis.member_rules import diagnose_all_members
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.text import join_with_and


def find_imminent_failure(view: ClusterView, row: MemberHealth) -> DiagnosisReport | None:
    """Return why a member that still votes may fail at any moment. Most causes need a probe in the view."""
    reports = diagnose_all_members(view).get(row.member.id, ()) if row.is_voting else ()
    for report in reports:
        if report and report.cause.info.on_restart is OnRestart.ALREADY_AT_RISK:
            return report
    return None


def compute_dependable_quorum(view: ClusterView, without: int | None = None) -> Quorum:
    """Return the quorum without the members that are about to fail, and while ``without`` is down."""
    health = assess_cluster_health(view)
    rows = [row for row in health.members if row.is_voting]
    lost_ids = {row.member.id for row in rows if row.member.id == without or find_imminent_failure(view, row)}
    if without is None:  # this count may come from the operator, if etcd itself does not respond
        return Quorum(health.quorum.voters, health.quorum.healthy - len(lost_ids))
    members = [row.member for row in health.members]
    return compute_quorum(members, {row.member.id for row in rows} - lost_ids)


def is_failed_voter(row: MemberHealth) -> bool:
    return not row.is_voting and not row.member.learner


def has_unseen_vote(health: ClusterHealth) -> bool:
    """Return whether quorum holds although too few members respond, so one that has failed still votes."""
    if health.quorum.has_majority or any(row.state is MemberState.UNKNOWN for row in health.members):
        return False
    return any(row.is_voting for row in health.members)


def is_reported_corrupt(health: ClusterHealth, row: MemberHealth) -> bool:
    """Return whether a CORRUPT alarm names this member.

    Such a member must not be started, and the alarm rejects the writes that its replacement needs.
    """
    statuses = (other.status for other in health.members if other.is_current and other.status)
    return any(row.member.id in status.corrupt_members for status in statuses)


def describe_states(rows: Iterable[MemberHealth]) -> str:
    return join_with_and([f"{row.member.label} {describe_member_state(row.state)}" for row in rows])
