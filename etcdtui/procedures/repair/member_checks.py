"""The checks before a member is repaired, and the check that it has caught up afterwards."""

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.obstacles.obstacle import ObstacleKind, find_blocker
from etcdtui.model.obstacles.table import get_repair_action
from etcdtui.model.obstacles.votes import compute_dependable_quorum
from etcdtui.model.planning.member_return import check_member_recovered
from etcdtui.openshift.host.repair_scripts import StaticPodState, build_state_script, parse_state
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import ClusterAccess, Condition, StepContext, refuse_during_rollout
from etcdtui.procedures.host_query import describe_unreadable_host, query_host_state
from etcdtui.procedures.obstacle_checks import (
    Intent,
    check_no_new_risk,
    observe_for,
    refuse_for,
)
from etcdtui.procedures.repair.member_decision import RepairDecision

HOST_QUERY_TIMEOUT = 20.0  # seconds for one request to a host


@precheck(Refusal.STATE_CHANGED)
def check_cause_unchanged(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that a new probe still finds the cause that the repair was planned for."""
    probe = context.probe_member(decision.member, lambda progress: None)
    assessment = assess_cluster(context.view().add_probe(decision.member, probe))
    problem = assessment.find_problem(decision.member, decision.cause)
    diagnosis = (problem.diagnosis if problem else None) or assessment.diagnose(decision.member, probe)
    has_host_access = probe.own_host is not None and probe.own_host.has_host_access
    if decision.argv and not has_host_access:  # a command must not run on a host that could not be read
        reason = probe.own_host_problem or "Only etcd's pod was read."
        return refuse_as_unknown(
            f"The cause could not be confirmed on {decision.host}. {reason} Try again.", Refusal.STATE_CHANGED
        )
    if diagnosis.cause is Cause.CANNOT_PROBE:
        return refuse_as_unknown(Advice(f"{diagnosis.headline}.", advise_on_connection(context.view())))
    # Only the host can tell a hung process from a frozen one, and their repair is the same.
    turned_out_frozen = decision.cause is Cause.HUNG and diagnosis.cause is Cause.FROZEN
    if diagnosis.cause is decision.cause or turned_out_frozen:
        return CheckResult(True, f"{diagnosis.headline}.")
    if diagnosis.cause is Cause.HEALTHY:
        return CheckResult(False, f"{decision.name} is healthy: no repair is needed.")
    if decision.cause is Cause.MANIFEST_MISSING and has_trait(diagnosis.cause, Trait.NO_PROCESS_FOUND):
        return CheckResult(
            False,
            Advice(
                f"The manifest is on {decision.host}, but the kubelet is not running etcd. To see why, "
                "run this on the host:",
                ShellCommand("sudo journalctl -u kubelet"),
            ),
        )
    return CheckResult(
        False, Advice("The cause has changed, so plan the repair again.", diagnosis.one_line_text)
    )


def make_cause_condition(decision: RepairDecision, keys: frozenset[str]) -> Condition:
    return Condition("same cause", check_cause_unchanged(decision), keys)


def make_intent(decision: RepairDecision) -> Intent:
    return Intent(get_repair_action(decision.cause), decision.member, decision.name)


def make_risk_condition(decision: RepairDecision, keys: frozenset[str]) -> Condition:
    """It does not need the API, which may be down until this member is repaired."""
    return Condition("no new risk", check_no_new_risk(make_intent(decision), decision.accept), keys)


def make_common_conditions(decision: RepairDecision, keys: frozenset[str]) -> tuple[Condition, ...]:
    return make_risk_condition(decision, keys), make_cause_condition(decision, keys)


def is_member_listed(view: ClusterView, member_id: int) -> bool | None:
    """Return whether the member is in the current member list, or None if no voter confirms that list."""
    member_list = view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS)
    has_voter = any(row.is_voting and row.is_current for row in assess_cluster(view).health.members)
    if member_list is None or not has_voter:
        return None
    return any(member.id == member_id for member in member_list.members)


@precheck(Refusal.STATE_CHANGED)
def check_still_member(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the member is listed. If the plan was made without quorum, the user vouches for that."""
    is_listed = is_member_listed(context.view(), decision.member)
    if is_listed is None and decision.listed:
        return refuse_as_unknown(
            "The member list cannot be confirmed without quorum. Plan the repair again.", Refusal.NO_QUORUM
        )
    if is_listed is False:
        return CheckResult(False, f"{decision.name} is no longer in the member list. Leave it stopped.")
    return CheckResult(True, f"{decision.name} is in the last known member list.")


@precheck(Refusal.QUORUM_AT_RISK)
def check_quorum_holds_without_member(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that quorum does not depend on the member, or that the member is not voting anyway."""
    return check_can_stop_etcd(context.view(), decision.member, decision.cause)


def check_can_stop_etcd(view: ClusterView, member_id: int, cause: Cause) -> CheckResult:
    """Check that stopping this member's etcd now would not lose quorum."""
    if blocker := find_blocker(Intent(get_repair_action(cause), member_id).list_obstacles(view)):
        return refuse_for(
            blocker, Advice(f"Its container cannot be stopped now: {blocker.reason}.", blocker.hint)
        )
    return CheckResult(True, f"{describe_remaining_votes(view, member_id)}.")


def describe_remaining_votes(view: ClusterView, member_id: int) -> str:
    remaining = compute_dependable_quorum(view, without=member_id)
    return (
        f"{remaining.healthy} of {remaining.voters} members are voting without it ({remaining.needed} needed)"
    )


@precheck(Refusal.MEMBER_UNHEALTHY)
def check_other_members_healthy(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that all other members are healthy, as is required before every member is restarted."""
    intent = make_intent(decision)
    blocker = find_blocker(intent.list_obstacles(observe_for(context, intent.action, ObstacleKind.FAULT)))
    if blocker is None:
        return CheckResult(True, "All other members are healthy.")
    message = Advice(f"Every member would be restarted, but {blocker.reason}.", blocker.hint)
    if blocker.code is Refusal.ROLLOUT_RUNNING:
        return refuse_during_rollout(message)
    return refuse_for(blocker, message, Refusal.QUORUM_AT_RISK)


def read_host_state(cluster: ClusterAccess, decision: RepairDecision) -> StaticPodState | None:
    """Return the state of the files and containers on the member's host, or None if it is unknown.

    Raises Unreachable and its subclasses.
    """
    lines = query_host_state(
        cluster, decision.host, build_state_script(decision.layout), timeout=HOST_QUERY_TIMEOUT
    )
    return None if lines is None else parse_state(lines)


@deferred
def check_manifest_exists(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that etcd's static pod manifest is in the kubelet's directory."""
    return _check_manifest(read_host_state(context, decision), decision.host)


def _check_manifest(state: StaticPodState | None, host: str) -> CheckResult:
    if state is None:
        return CheckResult(False, describe_unreadable_host(host))
    if not state.has_manifest:
        return CheckResult(False, f"The kubelet on {host} has no static pod manifest for etcd.")
    return CheckResult(True, f"The manifest is on {host}.")


@deferred
def check_new_container_running(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that an etcd container is running, other than the one that the repair stops."""
    state = read_host_state(context, decision)
    if state is None or not state.has_manifest:
        return _check_manifest(state, decision.host)
    if state.kubelet and state.kubelet != "active":
        return CheckResult(False, f"The kubelet on {decision.host} is {state.kubelet}.")
    if not state.container or state.container == decision.container:
        return CheckResult(False, f"The kubelet on {decision.host} has not started etcd's container yet.")
    return CheckResult(True, f"etcd's container is running on {decision.host}.")


@deferred
def check_member_caught_up(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the member votes, is close behind the leader, and has a ready pod."""
    return check_member_recovered(context.view(), decision.member)
