"""The wait until the new member votes, and the final health checks."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_diagnosis_hint, format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.storage.key_hashes import HashVerdict
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.procedures.cluster_checks import describe_api_wait
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import (
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.member.compare_hashes import compare_hashes
from etcdtui.procedures.obstacle_checks import (
    Intent,
)
from etcdtui.procedures.operator.goals import check_control_plane_settled
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.steps.operator_steps import FINAL_PHASE, NEW_MEMBER_PHASE
from etcdtui.text import format_count, join_with_and, sanitize

# Seconds for an image pull, a snapshot over the network, and a rollout on every host.
SCALE_UP_TIMEOUT = 900.0
CLUSTER_HEALTH_TIMEOUT = 900.0
USUAL_LEARNER_SILENCE_SECONDS = 60.0  # etcd's first attempt to publish itself may time out
MAX_HASH_ATTEMPTS = 3
RETRY_INTERVAL = 1.0  # seconds between two attempts


def list_new_members(decision: ReplaceDecision, view: ClusterView) -> list[MemberHealth]:
    """Return the members added since the plan was made, except for earlier replacements in this run."""
    known_ids = {member.id for member in (*decision.members, *decision.together)}
    rows = [
        row
        for row in assess_cluster(view).health.members
        if row.member.listed
        and row.member.id not in known_ids
        and row.member.name not in decision.platform.unrelated_nodes
    ]
    # The earlier replacements are voters by now, so they sort first.
    voters_first = sorted(rows, key=lambda row: not row.is_voting or row.member.learner)
    return voters_first[len(decision.replaced_earlier) :]


def check_successors_vote(decisions: Sequence[ReplaceDecision], view: ClusterView) -> CheckResult:
    """This can fail at the end of a run only if a wait was skipped."""
    members = (row.member for row in list_new_members(decisions[0], view))
    voter_count = sum(member.started and not member.learner for member in members)
    if voter_count >= sum(decision.needs_successor for decision in decisions):
        return CheckResult(True, "Every successor has a vote.")
    if isinstance(view.member_list, Unknown):
        return CheckResult(False, "The member list could not be read. Try again.")
    return CheckResult(
        False,
        "A successor has no vote, so the replacement is not done. Try again once it has, or abandon "
        f"this run ({format_key(WriteKey.ABANDON)}) and take the cluster's next step.",
    )


def watch_new_member(decision: ReplaceDecision, goal: Goal) -> Goal:
    """Another failed member may go on exiting until it is replaced too, so that is only shown."""
    return watch_pods(goal, WatchedPods(lambda node: node not in decision.other_node_names))


def make_scale_up_step(decision: ReplaceDecision) -> Step:
    """Build the step that waits for the operator to add the member."""
    goal = Goal(
        OperatorWait(members=check_new_voter(decision)),
        SCALE_UP_TIMEOUT,
        alternatives=Advice("If there is no progress, read the operator's log:", ShellCommand(LOG_COMMAND)),
    )
    return Step(
        key="scale",
        title=NEW_MEMBER_PHASE,
        phase=NEW_MEMBER_PHASE,
        explanation="The etcd operator adds it and rolls out to every host. If it is late in promoting the "
        "learner, etcdtui does that. Do not change anything in the meantime.",
        action=LocalWork(checks.do_nothing),
        goal=watch_new_member(decision, goal),
        changes=(),
        cancel_note="The operator continues.",
    )


def _check_settled_after_node_left(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """The operator drops its certificates only after the running rollout, and nothing shows that earlier."""
    return replace(check_control_plane_settled(context, resource), facts={})  # no proof, so the wait holds


def make_health_steps(decision: ReplaceDecision, *, node_leaves_last: bool) -> tuple[Step, ...]:
    """Build the final health checks. The operator cannot finish a rollout while another member is down."""
    health_goal = Goal(_check_cluster_healthy(decision), CLUSTER_HEALTH_TIMEOUT)
    if decision.platform.operator and not decision.ailing:
        settled = _check_settled_after_node_left if node_leaves_last else check_control_plane_settled
        health_goal = OperatorWait(settled, members=health_goal.check).as_goal()
    return (
        Step(
            key="whole",
            title="Verify cluster health",
            explanation="All members healthy, no rollout pending, no alarm, "
            f"failure tolerance {decision.final_failure_tolerance}.",
            phase=FINAL_PHASE,
            action=LocalWork(checks.do_nothing),
            goal=watch_pods(health_goal, WatchedPods(lambda node: not decision.ailing)),
            changes=(),
        ),
        Step(
            key="hash",
            title="Compare the keys of all members",
            explanation="Every member must have the same hash at one revision.",
            phase=FINAL_PHASE,
            action=LocalWork(_verify_key_hashes(decision)),
            changes=(),
        ),
    )


@deferred
def check_new_voter(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that a new voter exists, is healthy and has caught up.

    Until then, the reason shows its progress.
    """
    view = context.view()
    rows = list_new_members(decision, view)
    if not rows:
        obstacles = (_describe_blocking_members(view), _describe_api_progress(decision, view))
        return CheckResult(False, Advice("No new member yet.", *obstacles))
    if len(rows) > 1 + len(decision.replaced_later) + decision.missing_voter_count:
        names = join_with_and([f"{new_row.member.label} ({new_row.member.hex_id})" for new_row in rows])
        return CheckResult(False, f"{names} are new, but only one was expected. Find out who added them.")
    row = rows[0]
    name = f"{row.member.label} ({row.member.hex_id})"
    if not row.member.started:
        message = Advice(f"{name} was added but has not started.", _describe_api_progress(decision, view))
        return CheckResult(False, message)
    if row.member.learner and row.state in {MemberState.DOWN, MemberState.UNRESPONSIVE}:
        advice = "That is usual for up to a minute after its start."
        if row.since is None or view.now - row.since > USUAL_LEARNER_SILENCE_SECONDS:
            advice = cite_hint(
                f"If that lasts, abandon this run ({format_key(WriteKey.ABANDON)}) and diagnose it",
                format_diagnosis_hint("its row"),
            )
        message = Advice(f"{name} is a learner that {describe_member_state(row.state)}.", advice)
        return CheckResult(False, Advice(message, _describe_api_progress(decision, view)))
    if row.member.learner or row.state is MemberState.LEARNER:
        message = Advice(f"{name} is a learner{_format_lag(row)}.", _describe_api_progress(decision, view))
        return CheckResult(False, message)
    if not row.is_voting:
        state = describe_member_state(row.state)
        return CheckResult(False, Advice(f"{name} {state}.", _describe_api_progress(decision, view)))
    if row.lag is None or row.lag > MAX_LAG_ENTRIES:
        return CheckResult(False, f"{name} is voting{_format_lag(row)}.")
    return CheckResult(
        True, f"{name} is voting, {format_count(row.lag, 'entry', 'entries')} behind the leader."
    )


def _describe_blocking_members(view: ClusterView) -> str:
    """Describe the unhealthy members that keep the operator from adding a new one."""
    obstacles = Intent(Action.ROLL_OUT).list_obstacles(view)
    names = [obstacle.reason for obstacle in obstacles if obstacle.is_blocking and obstacle.member_ids]
    if not names:
        return ""
    return f"The etcd operator adds no member while one is unhealthy: {join_with_and(names)}."


def _format_lag(row: MemberHealth) -> str:
    return "" if row.lag is None else f", {format_count(row.lag, 'entry', 'entries')} behind the leader"


def _describe_api_progress(decision: ReplaceDecision, view: ClusterView) -> str:
    """Describe the new member's progress according to the API: its pod and the rollout."""
    facts = view.platform
    if isinstance(facts.pods, Unknown):
        return describe_api_wait(facts.pods) if view.api_configured else ""
    messages = []
    remaining_names = decision.other_node_names
    for pod in facts.pods:
        # The step itself describes the pods that are not ready.
        if pod.node not in remaining_names and pod.is_ready:
            waiting = f", {pod.waiting}" if pod.waiting else ""
            messages.append(f"Pod {pod.name} {pod.ready}/{pod.containers}{waiting}.")
    rollout = facts.seen_etcd_operator.find_condition("NodeInstallerProgressing")
    if rollout is not None and rollout.status == "True":
        messages.append(f"Rollout: {sanitize(rollout.message, 120)}.")
    return Advice(*messages)


@deferred
def _check_cluster_healthy(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check the final state: healthy members, enough voters, no alarm, a current API, and ready pods.

    Members that had already failed when the plan was made are not expected to be healthy.
    """
    view = context.view()
    health = assess_cluster(view).health
    voters = [row for row in health.members if not row.member.learner]
    checked = [row for row in health.members if row.member.id not in decision.ailing]
    unhealthy = [
        f"{row.member.label} {describe_member_state(row.state)}" for row in checked if not row.is_healthy
    ]
    if unhealthy:
        return CheckResult(False, f"Not yet: {join_with_and(unhealthy)}.")
    # After a removal without a replacement, the operator may add a member again.
    too_many = (
        len(voters) > max(decision.final_voter_count, decision.platform.size) and not decision.is_removal_only
    )
    if len(voters) < decision.final_voter_count or too_many:
        return CheckResult(
            False, f"{format_count(len(voters), 'voting member')}, {decision.final_voter_count} are needed."
        )
    alarms = [
        f"{row.member.label} {' '.join(row.status.alarms)}"
        for row in voters
        if row.status and row.status.alarms
    ]
    if alarms:
        return CheckResult(False, f"Alarms: {join_with_and(alarms)}.")
    for finding in assess_cluster(view).findings_with_cures:
        if finding.code is FindingCode.API_STALE:
            return CheckResult(False, Advice(finding.summary, finding.next_step))
    tolerance = decision.final_failure_tolerance
    if health.quorum.fault_tolerance < tolerance:
        return CheckResult(
            False, f"Failure tolerance is {health.quorum.fault_tolerance}, {tolerance} is needed."
        )
    unready = _describe_unready_pods(
        decision, view, [row.member.name for row in checked if not row.member.learner]
    )
    if unready:
        return CheckResult(False, unready)
    tolerance_text = f"tolerates {format_count(health.quorum.fault_tolerance, 'failure')}"
    if decision.ailing:
        earlier_failures = f"{format_count(len(decision.ailing), 'other member')} had already failed"
        return CheckResult(
            True, f"The new member is healthy, no alarm, {tolerance_text}; {earlier_failures}."
        )
    return CheckResult(True, f"{len(voters)}/{len(voters)} members healthy, no alarm, {tolerance_text}.")


def _describe_unready_pods(decision: ReplaceDecision, view: ClusterView, names: list[str]) -> str:
    """Describe the etcd pods that the API reports as not ready.

    Returns "" if all are ready, or if there is no operator.
    """
    if not decision.platform.operator:
        return ""
    facts = view.platform
    if isinstance(facts.pods, Unknown):
        return Advice("The members are healthy.", describe_api_wait(facts.pods))
    pods = {name: get_seen(facts.find_pod_on_node(name), None) for name in names}
    unready = [
        f"{name} {pod.ready}/{pod.containers}" if pod else f"{name} none"
        for name, pod in pods.items()
        if not (pod and pod.is_ready)
    ]
    return f"etcd pods not ready: {join_with_and(unready)}." if unready else ""


@deferred_work
def _verify_key_hashes(context: StepContext, report: Reporter, decision: ReplaceDecision) -> CheckResult:
    return _compare_hashes_with_retries(decision, context, report)


def _compare_hashes_with_retries(
    decision: ReplaceDecision, context: StepContext, report: Reporter
) -> CheckResult:
    """Compare the key hashes of all members, and retry a few times while the result is unknown."""
    message = "The keys were not compared."
    for _ in range(MAX_HASH_ATTEMPTS):
        try:
            comparison = compare_hashes(context, decision.ailing)
        except EtcdTuiError as exc:
            message = str(exc)
        else:
            for member_hash in comparison.responses:
                result = member_hash.error if member_hash.hash is None else f"{member_hash.hash:08x}"
                report.log(f"{member_hash.name}: {result}")
            if comparison.verdict is not HashVerdict.UNKNOWN:
                return CheckResult(comparison.verdict is HashVerdict.IDENTICAL, comparison.message)
            message = comparison.message
        if report.cancelled.wait(RETRY_INTERVAL):
            break
    return CheckResult(False, message)
