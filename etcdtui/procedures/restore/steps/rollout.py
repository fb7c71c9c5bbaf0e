"""Redeploys the control plane after a restore, while the members join one by one."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel, describe_member_state
from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.obstacles.table import WHOLE_CLUSTER, list_obstacles
from etcdtui.openshift import operators
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    ApiWrites,
    Check,
    Gate,
    Goal,
    Step,
    StepContext,
    Write,
    pass_with_warnings,
)
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.replace.steps.operator_steps import make_disable_guard_step, make_enable_guard_step
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RESTORED_OVERRIDES_PLACEHOLDER, RestoreTargets
from etcdtui.text import join_with_and

MEMBER_JOIN_TIMEOUT = 900.0  # seconds
REFRESH_TIMEOUT = 20.0  # seconds; after a resume the view may still be empty
OPERATOR_CONTINUES_NOTE = "The operator continues on its own."

_PREVIOUS_REVISION_PATTERN = re.compile(r"-from-(\d{1,9})\Z")


def make_rollout_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that redeploy etcd, and then the other three static pods at the same time.

    The quorum guard is turned on again in between, once etcd's members have joined.
    """
    others = {
        name: _make_redeploy_step(decision, name) for name in operators.OPERATOR_PATHS if name != "etcd"
    }
    return (
        *wrap_with_guard_steps(
            decision, _make_redeploy_step(decision, "etcd"), make_wait_for_members_step(decision)
        ),
        *(replace(step, goal=None, estimate=0.0) for step in others.values()),
        *(_make_wait_for_redeployment_step(name, step, len(others)) for name, step in others.items()),
    )


def _make_wait_for_redeployment_step(name: str, request: Step, rollout_count: int) -> Step:
    def check_skipped(context: StepContext) -> CheckResult:
        if context.get_fact(request.key, "skipped"):
            return CheckResult(True, "its redeployment was skipped.")
        return CheckResult(False, "Its redeployment was requested.")

    return Step(
        key=f"redeployed {name}",
        title=f"Wait for the new {name}",
        explanation="Each operator restarts its pod on one host at a time.",
        skip_if=check_skipped,
        goal=request.goal,
        estimate=request.estimate / rollout_count,
    )


def wrap_with_guard_steps(decision: RestoreTargets, *steps: Step) -> tuple[Step, ...]:
    """Return ``steps``, with the quorum guard turned off before and on after them if it would block them."""
    if not decision.turns_guard_off:
        return steps
    guard_off_step = _make_guard_off_step(decision)
    guard_on_step = replace(
        make_enable_guard_step(RESTORED_OVERRIDES_PLACEHOLDER), skip_if=_check_guard_stays_off(decision)
    )
    return guard_off_step, *steps, guard_on_step


def make_wait_for_members_step(decision: RestoreTargets) -> Step:
    title = "Wait for the members to join"
    explanation = "The operator adds them one at a time."
    if not decision.reachable_others:  # no other member will join
        title = f"Check the member on {decision.recovery.host}"
        if decision.missing_nodes:
            explanation = "It is the only member until the other hosts are back."
        else:
            explanation = "It is the only member."
    goal = Goal(
        OperatorWait(members=make_members_joined_check(decision)),
        MEMBER_JOIN_TIMEOUT,
        usual_seconds=300.0,
        alternatives=Advice(
            cite_hint("Keep waiting, or read the operator's log", ShellCommand(LOG_COMMAND)),
            "On a host where etcd does not start, the data directory must not contain a member directory.",
        ),
    )
    return Step(
        key=step_keys.MEMBERS_JOINED,
        title=title,
        explanation=explanation,
        goal=watch_pods(goal, WatchedPods(decision.is_joining)),
        estimate=120.0 * (1 + len(decision.reachable_others)),
    )


def _make_guard_off_step(decision: RestoreTargets) -> Step:
    """Return the step that turns the quorum guard off.

    It does not prompt, because the restore was already confirmed.
    """
    follow_up = (
        "Turn it on when all hosts are back." if decision.missing_nodes else "A later step turns it on again."
    )
    return replace(
        make_disable_guard_step(require_safe=_require_safe_rollout),
        explanation=f"With one member, the etcd operator refuses every rollout. {follow_up}",
        gate=Gate(),
        make_gate=None,
        skip_if=_check_all_vote(),
        estimate=5.0,
        changes=(
            StepChange(
                "the quorum guard was turned off",
                f"{format_key(WriteKey.QUORUM_GUARD)} turns it on again, as does a later start",
                planned="the quorum guard is off",
            ),
        ),
    )


@deferred
def _check_all_vote(context: StepContext) -> CheckResult:
    """Check whether all members vote already, as a resumed run may find, even for hosts that were off."""
    health = assess_cluster(context.refresh_view(REFRESH_TIMEOUT)).health
    # Without the API's nodes, one healthy member would pass for the whole cluster.
    return CheckResult(health.level is HealthLevel.HEALTHY and health.quorum.voters > 1, health.summary)


@deferred
def _check_guard_stays_off(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Pass if the quorum guard must stay off, because a host that was off has yet to join."""
    if not decision.missing_nodes or _check_all_vote()(context).allowed:
        return CheckResult(False, "No host is missing.")
    hosts = join_with_and([node.host for node in decision.missing_nodes])
    return CheckResult(True, f"it stays off so that the operator can add {hosts} later.")


def _make_redeploy_step(decision: RestoreTargets, operator_name: str) -> Step:
    path = operators.OPERATOR_PATHS[operator_name]
    # The redeployment reason contains the previous revision, so that a resumed run knows it.
    displayed_patch = operators.build_redeployment_patch(f"recovery-{decision.stamp}-from-REVISION")
    check = _check_redeployed if operator_name == "etcd" else _check_redeployed_or_blocked
    goal = OperatorWait(partial(check, decision), is_milestone=True, path=path).as_goal()
    # The other pods also exit when they lose their lease, so their exits are only shown.
    watched = WatchedPods(pod=operators.POD_BY_OPERATOR[operator_name])
    if operator_name == "etcd":
        watched = WatchedPods(decision.is_joining)
    verb = "Start redeploying" if decision.missing_nodes else "Redeploy"  # it waits for those hosts
    return Step(
        key=f"redeploy {operator_name}",
        title=f"{verb} {operator_name}",
        explanation="Its pods on the other hosts are gone, or older than the restore.",
        action=ApiWrites(
            list_redeployment_writes(decision, path),
            _check_redeployment_requested(decision, path),
            Write("patch", path, displayed_patch).argv,
            list_write_permissions("patch", path),
        ),
        goal=watch_pods(goal, watched),
        cancel_note=OPERATOR_CONTINUES_NOTE,
        estimate=300.0 if operator_name == "etcd" else 240.0 * (1 + len(decision.reachable_others)),
        changes=(make_redeploy_change(operator_name),),
    )


def make_redeploy_change(name: str) -> StepChange:
    return StepChange(
        f"{name} was told to redeploy, and continues on its own", planned=f"{name} redeploys on its own"
    )


@deferred
def _check_redeployment_requested(context: StepContext, decision: RestoreTargets, path: str) -> CheckResult:
    if read_revision_before_request(decision, context.get_api_client().get(path)) is None:
        return CheckResult(False, "The operator's forceRedeploymentReason is not that of this restore.")
    return CheckResult(True, "The operator was asked to redeploy.")


def read_revision_before_request(decision: RestoreTargets, resource: Mapping[str, Any]) -> int | None:
    """Return the revision that was latest when this restore requested the rollout, or None if it has not."""
    reason = operators.get_redeployment_reason(resource)
    if not reason.startswith(f"recovery-{decision.stamp}-from-"):
        return None
    match = _PREVIOUS_REVISION_PATTERN.search(reason)
    return int(match[1]) if match else 0


@deferred
def list_redeployment_writes(context: StepContext, decision: RestoreTargets, path: str) -> Iterator[Write]:
    """Yield the request for a rollout of one operator, unless this restore has already made it."""
    resource = context.get_api_client().get(path)
    if read_revision_before_request(decision, resource) is None:
        if path == operators.OPERATOR_PATHS["etcd"]:
            _require_safe_rollout(context)
        reason = f"recovery-{decision.stamp}-from-{operators.parse_rollout(resource).latest}"
        yield Write("patch", path, operators.build_redeployment_patch(reason))


def _require_safe_rollout(context: StepContext) -> None:
    """Members may have joined and failed while the run was paused, and a rollout restarts the others.

    Turning the quorum guard off can be enough to start one, because it may be holding a revision back.
    """
    view = context.view()
    if obstacle := find_blocker(list_obstacles(view, Action.RESTART_RESTORED, WHOLE_CLUSTER)):
        raise NotAllowed(
            f"A rollout of etcd could cost quorum now. {assess_cluster(view).health.summary}",
            "Try again when all members vote. If one stays down, repair it, or abandon this run and take the "
            "cluster's next step.",
            code=obstacle.code,
        )


def describe_operator_problem(decision: RestoreTargets, operator: OperatorFacts) -> str:
    """Return why an operator is not stable, or "" if it is."""
    if not operator.available:
        return "is not available"
    if decision.missing_nodes:
        return ""  # a host that is off keeps operators progressing or degraded
    if operator.progressing:
        return "is progressing"
    return "is degraded" if operator.degraded else ""


def get_expected_node_names(decision: RestoreTargets) -> frozenset[str]:
    return frozenset(node.node for node in (decision.recovery, *decision.reachable_others))


def _check_redeployed(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Check that the nodes have a revision from after the request.

    While a host is off, only the nodes that the restore stopped can have one.
    """
    rollout = operators.parse_rollout(resource)
    previous_revision = read_revision_before_request(decision, resource) or 0
    if rollout.latest <= previous_revision:
        return CheckResult(False, "The operator has not created a new revision yet.")
    if not decision.missing_nodes:
        return check_installed(decision, context, resource)
    # Nodes without a pod come first. Then the installer waits for the host that is off until its Node is
    # deleted.
    updated = {node.name for node in rollout.nodes if node.current > previous_revision}
    stopped_names = {reached_node.node for reached_node in decision.reachable_others}
    return CheckResult(stopped_names <= updated, rollout.description)


def _check_redeployed_or_blocked(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """The installer may begin with a host that is off, and then waits until its Node is deleted."""
    result = _check_redeployed(decision, context, resource)
    off_names = {node.node for node in decision.missing_nodes}
    awaited = [node.name for node in operators.parse_rollout(resource).nodes if node.target]
    if result.allowed or off_names.isdisjoint(awaited):
        return result
    return pass_with_warnings(
        result.reason, f"The other hosts lack this pod until {join_with_and(awaited)} is replaced."
    )


def check_installed(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Check that every host that the restore reached is at the latest revision."""
    rollout = operators.parse_rollout(resource)
    updated = {node.name for node in rollout.nodes if node.current == rollout.latest}
    return CheckResult(get_expected_node_names(decision) <= updated, rollout.description)


def make_members_joined_check(decision: RestoreTargets) -> Check:
    """Return a check that every host that the restore reached has a healthy voting member."""
    expected_names = get_expected_node_names(decision)

    def check(context: StepContext) -> CheckResult:
        members_by_name = {node.name: node.row for node in assess_cluster(context.view()).nodes if node.row}
        voter_names = sorted(
            node_name
            for node_name in expected_names
            if node_name in members_by_name
            and members_by_name[node_name].is_healthy
            and not members_by_name[node_name].member.learner
        )
        if len(voter_names) == len(expected_names):
            predicate = (
                "is a healthy voting member" if len(voter_names) == 1 else "are healthy voting members"
            )
            return CheckResult(True, f"{join_with_and(voter_names)} {predicate}.")
        problems = []
        for name in sorted(expected_names - set(voter_names)):
            member_health = members_by_name.get(name)
            if member_health is None:
                problems.append(f"{name} is not in the member list yet")
            elif not member_health.member.started:
                role = "a learner" if member_health.member.learner else "a member"
                problems.append(f"{name} was added as {role}, and its etcd has not joined yet")
            elif member_health.member.learner:
                activity = "is catching up" if member_health.is_running else "is not responding"
                problems.append(f"{name} is a learner that {activity}")
            else:
                problems.append(f"{name} {describe_member_state(member_health.state)}")
        return CheckResult(
            False,
            f"{len(voter_names)} of {len(expected_names)} members are healthy; {join_with_and(problems)}.",
        )

    return check
