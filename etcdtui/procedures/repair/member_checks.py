"""The checks before a member is repaired, and the check that it has caught up afterwards."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.member_return import check_member_recovered
from etcdtui.model.cluster.health import assess_cluster_health, describe_member_state
from etcdtui.model.cluster.quorum import compute_quorum
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.report import diagnose_member
from etcdtui.openshift.host.repair_scripts import StaticPodState, build_state_script, parse_state
from etcdtui.procedures import accept_steps
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Check, ClusterAccess, StepContext
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.text import join_with_and

HOST_QUERY_TIMEOUT = 20.0  # seconds for one request to a host


@precheck(Refusal.STATE_CHANGED)
def check_cause_unchanged(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that a new probe still finds the cause that the repair was planned for."""
    probe = context.probe_member(decision.member, lambda progress: None)
    diagnosis = diagnose_member(context.view(), decision.member, probe)
    has_host_access = probe.own_host is not None and probe.own_host.has_host_access
    if decision.argv and not has_host_access:  # a command must not run on a host that could not be read
        reason = probe.own_host_problem or "Only etcd's pod was read."
        return CheckResult(False, f"The cause could not be confirmed on {decision.host}. {reason} Try again.")
    # Only the host can tell a hung process from a frozen one, and their repair is the same.
    turned_out_frozen = decision.cause is Cause.HUNG and diagnosis.cause is Cause.FROZEN
    if diagnosis.cause is decision.cause or turned_out_frozen:
        return CheckResult(True, f"{diagnosis.headline}.")
    if diagnosis.cause is Cause.HEALTHY:
        return CheckResult(False, f"{decision.name} is healthy: no repair is needed.")
    if decision.cause is Cause.MANIFEST_MISSING and diagnosis.cause in (Cause.PROCESS_EXITED, Cause.UNKNOWN):
        return CheckResult(
            False,
            f"The manifest is on {decision.host}, but the kubelet is not running etcd. To see why, run this "
            "on the host: sudo journalctl -u kubelet",
        )
    return CheckResult(False, f"The cause has changed, so plan the repair again. {diagnosis.one_line_text}")


def make_no_disturbance_check(decision: RepairDecision) -> Check:
    return accept_steps.check_no_new_disturbance(decision.accept, decision.name)


def make_membership_check(decision: RepairDecision) -> Callable[[ClusterAccess], CheckResult]:
    """Return a check that this member is in the current member list, as confirmed by a voting member."""

    def check(cluster: ClusterAccess) -> CheckResult:
        view = cluster.view()
        member_list = view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS)
        has_voter = any(
            member_health.is_voting and member_health.is_current
            for member_health in assess_cluster_health(view).members
        )
        if member_list is None or not has_voter:
            return CheckResult(
                False,
                "The member list cannot be confirmed without quorum. Plan the repair again.",
                code=Refusal.NO_QUORUM,
            )
        if all(member.id != decision.member for member in member_list.members):
            return CheckResult(False, f"{decision.name} is no longer in the member list. Leave it stopped.")
        return CheckResult(True, f"{decision.name} is in the member list.")

    return check


@precheck(Refusal.QUORUM_AT_RISK)
def check_quorum_holds_without_member(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that quorum does not depend on the member, or that the member is not voting anyway."""
    return check_can_stop_etcd(context.view(), decision.member, decision.cause)


def check_can_stop_etcd(view: ClusterView, member_id: int, cause: Cause) -> CheckResult:
    """Check that stopping this member's etcd now would not lose quorum."""
    members = assess_cluster_health(view).members
    other_voters = [
        member_health
        for member_health in members
        if member_health.member.id != member_id and not member_health.member.learner
    ]
    voting = [
        member_health
        for member_health in other_voters
        if member_health.is_voting and member_health.is_current
    ]
    remaining_quorum = compute_quorum(
        [member_health.member for member_health in members],
        [member_health.member.id for member_health in voting],
    )
    vote_summary = (
        f"{len(voting)} of {remaining_quorum.voters} members are voting without it "
        f"({remaining_quorum.needed} needed)"
    )
    if remaining_quorum.has_majority:
        return CheckResult(True, f"{vote_summary}.")
    if cause is Cause.FROZEN:
        return CheckResult(True, f"{vote_summary}; a frozen process does not vote.")
    if not voting:
        return CheckResult(True, "There is no quorum to lose.")
    unavailable_text = join_with_and(
        [
            f"{member_health.member.label} {describe_member_state(member_health.state)}"
            for member_health in other_voters
            if member_health not in voting
        ]
    )
    return CheckResult(
        False,
        f"Its container cannot be stopped now: only {vote_summary}. {unavailable_text}. Repair that first.",
        code=Refusal.QUORUM_AT_RISK,
    )


@precheck(Refusal.MEMBER_UNHEALTHY)
def check_other_members_healthy(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that all other members are healthy, as is required before every member is restarted."""
    other_members = [
        member_health
        for member_health in assess_cluster_health(context.view()).members
        if member_health.member.id != decision.member
    ]
    unhealthy = [
        f"{member_health.member.label} {describe_member_state(member_health.state)}"
        for member_health in other_members
        if not member_health.is_healthy
    ]
    if unhealthy:
        return CheckResult(
            False,
            f"Every member would be restarted, but {join_with_and(unhealthy)}. Repair that first.",
            code=Refusal.QUORUM_AT_RISK,
        )
    return CheckResult(True, "All other members are healthy.")


def read_host_state(cluster: ClusterAccess, decision: RepairDecision) -> StaticPodState | None:
    """Return the state of the files and containers on the member's host, or None if it is unknown.

    Raises Unreachable and its subclasses.
    """
    lines = query_host_state(
        cluster, decision.host, build_state_script(decision.layout), timeout=HOST_QUERY_TIMEOUT
    )
    return None if lines is None else parse_state(lines)


@deferred
def check_new_container_running(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that an etcd container is running, other than the one that the repair stops."""
    state = read_host_state(context, decision)
    if state is None:
        return CheckResult(False, describe_unreadable_host(decision.host))
    if not state.has_manifest:
        return CheckResult(False, f"The kubelet on {decision.host} has no static pod manifest for etcd.")
    if state.kubelet and state.kubelet != "active":
        return CheckResult(False, f"The kubelet on {decision.host} is {state.kubelet}.")
    if not state.container or state.container == decision.container:
        return CheckResult(False, f"The kubelet on {decision.host} has not started etcd's container yet.")
    return CheckResult(True, f"etcd's container is running on {decision.host}.")


@deferred
def check_member_caught_up(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the member votes, is close behind the leader, and has a ready pod."""
    return check_member_recovered(context.view(), decision.member)
