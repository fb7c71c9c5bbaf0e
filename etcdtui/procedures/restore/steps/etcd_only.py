"""The steps after the script in a restore that stops only etcd (OpenShift 4.18 and later).

For earlier OpenShift releases, see bring_up_api and rollout.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster import platform
from etcdtui.model.cluster.operators.open_items import find_restore_pods
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.openshift import oc_command, operators
from etcdtui.openshift.api_objects import ETCD_PATH, OPERATORS_PATH, parse_operators
from etcdtui.openshift.operator_activity import LOG_COMMAND
from etcdtui.openshift.permissions import list_write_permissions, make_permission
from etcdtui.procedures.engine.api_writes import send_writes
from etcdtui.procedures.engine.checks import choose_goal_pause
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import (
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.session import Intervals
from etcdtui.procedures.operator.goals import check_control_plane_settled
from etcdtui.procedures.operator.wait import PROVEN_FACT, ROLLOUT_TIMEOUT, OperatorWait
from etcdtui.procedures.pod_watch import PodWatch, WatchedPods, watch_pods
from etcdtui.procedures.replace.checks import do_nothing
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.steps.api_address import make_check_address_step
from etcdtui.procedures.restore.steps.api_backoff import make_end_backoff_step
from etcdtui.procedures.restore.steps.bring_up_api import make_wait_for_api_step, make_wait_for_etcd_step
from etcdtui.procedures.restore.steps.checks.check_keys import make_compare_keys_step
from etcdtui.procedures.restore.steps.full_database import make_clear_nospace_step
from etcdtui.procedures.restore.steps.nodes_ready import make_node_ready_steps
from etcdtui.procedures.restore.steps.paused_pools import POOL_OPERATOR, has_paused_pools
from etcdtui.procedures.restore.steps.rollout import (
    OPERATOR_CONTINUES_NOTE,
    check_installed,
    describe_operator_problem,
    list_redeployment_writes,
    make_members_joined_check,
    make_redeploy_change,
    make_wait_for_members_step,
    wrap_with_guard_steps,
)
from etcdtui.text import format_duration, join_with_and, sanitize

# A redeployment is requested after this long without a new revision.
ROLLOUT_STALL_SECONDS = 300.0
POLL_INTERVALS = Intervals(goal_poll_interval=2.0, max_goal_poll_interval=2.0)
MAX_REPORTED_OPERATORS = 4


def make_etcd_and_api_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that wait for etcd and the API, whose manifests were never moved."""
    return (
        make_wait_for_etcd_step(decision),
        make_compare_keys_step(decision),
        *make_api_and_node_steps(decision),
    )


def make_api_and_node_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    return (
        make_clear_nospace_step(decision),
        make_end_backoff_step(decision),
        make_wait_for_api_step(decision, "The API servers connect to etcd by themselves."),
        make_check_address_step(decision),
        *make_node_ready_steps(decision),
    )


def make_etcd_rollout_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that wait for the etcd redeployment, for the members and for stable operators."""
    powered_off_hosts = join_with_and([node.host for node in decision.missing_nodes])
    explanation = "The operator starts it by itself, and is asked to if it has not within 5 minutes."
    if powered_off_hosts:
        explanation += f" The run does not wait for {powered_off_hosts}."
    # While a host is off, the rollout finishes only after its Node is deleted.
    installed_check = None if decision.missing_nodes else partial(check_installed, decision)
    redeployed = OperatorWait(installed_check, members=make_members_joined_check(decision), is_milestone=True)
    redeploy_step = Step(
        key="redeploy etcd",
        title="Wait for the etcd redeployment",
        explanation=explanation,
        action=LocalWork(
            _wait_for_revision(decision),
            argv=oc_command.build_oc_command(
                "patch",
                ETCD_PATH,
                operators.build_redeployment_patch(f"recovery-{decision.stamp}-from-REVISION"),
            ),
            is_fallback=True,
        ),
        goal=watch_pods(redeployed.as_goal(), WatchedPods(decision.is_joining)),
        cancel_note=OPERATOR_CONTINUES_NOTE,
        estimate=840.0,
        changes=(make_redeploy_change("etcd"),),
        permissions=list_write_permissions("patch", ETCD_PATH),
    )
    stable_step = Step(
        key="stable",
        title="Wait until all operators are stable",
        explanation="The rollout for the new members must finish, "
        "with no operator progressing or degraded. This "
        "usually takes up to 15 min.",
        action=LocalWork(do_nothing, argv=("oc", "adm", "wait-for-stable-cluster")),
        goal=watch_pods(
            OperatorWait(partial(_check_stable, decision), is_operator_back=True).as_goal(),
            WatchedPods(decision.is_joining),
        ),
        cancel_note=OPERATOR_CONTINUES_NOTE,
        estimate=600.0,
        permissions=(make_permission("list", OPERATORS_PATH),),
        changes=(),
    )
    members_step = replace(make_wait_for_members_step(decision), estimate=5.0)  # They join in the rollout.
    return (
        *wrap_with_guard_steps(decision, redeploy_step, members_step),
        stable_step,
    )


@deferred_work
def _wait_for_revision(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    """Wait for the operator to create a revision, and request one if it stalls.

    Only time during which the operator is working counts as stalling.
    """

    def check_progress(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
        if not requested and (node := _find_target_without_manifest(context.view(), resource)):
            return CheckResult(False, f"The operator has not installed etcd on {node} yet.")
        return _check_revision_created(decision, context, resource)

    wait = OperatorWait(check_progress, is_milestone=True)
    check = PodWatch(wait, WatchedPods())
    started = stalled_since = context.now()
    last_reason, requested = "", False
    while not (result := check(context)).allowed:
        if result.reason != last_reason:
            last_reason = result.reason
            report.log(last_reason)
        now = context.now()
        if not wait.is_operator_working:
            stalled_since = now
        elif now - stalled_since > ROLLOUT_STALL_SECONDS:
            if requested:
                return CheckResult(
                    False, Advice("The operator was asked to redeploy etcd, but did not.", last_reason)
                )
            report.log(
                f"No progress for {format_duration(ROLLOUT_STALL_SECONDS)}: "
                "asking the operator to redeploy etcd."
            )
            send_writes(context, report, list_redeployment_writes(decision, ETCD_PATH))
            stalled_since, requested = now, True
        if now - started > ROLLOUT_TIMEOUT:
            return CheckResult(
                False, Advice(last_reason, "Read the operator's log:", ShellCommand(LOG_COMMAND))
            )
        uses_host_api = bool(context.view().api_route.host)
        pause = choose_goal_pause(POLL_INTERVALS, now - started, uses_host_api=uses_host_api)
        if report.cancelled.wait(pause):
            return CheckResult(False, Advice("Stopped watching.", last_reason))
    return result


def _find_target_without_manifest(view: ClusterView, resource: Mapping[str, Any]) -> str:
    """An installer runs once, so a restored rollout waits for ever if its manifest has been moved since."""
    rollout = operators.parse_rollout(resource)
    for node in rollout.nodes:
        host = view.find_host(node.name) if node.target == rollout.latest else None
        facts = get_seen(view.observe_host_files(host), None) if host else None
        if facts is not None and "etcd-pod.yaml" not in facts.manifests:
            return sanitize(node.name)
    return ""


def _check_revision_created(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Check that a rollout is running, or that one has already brought the members back."""
    rollout = operators.parse_rollout(resource)
    if any(node.current != rollout.latest for node in rollout.nodes):
        return CheckResult(True, rollout.description)
    if make_members_joined_check(decision)(context).allowed and not find_restore_pods(context.view()):
        return CheckResult(True, rollout.description)
    return CheckResult(False, "The operator has not created a revision for the restored cluster yet.")


def _check_settled_if_complete(
    decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]
) -> CheckResult:
    """Nothing settles while a host is off. If its Node is Ready again, a member may be about to join."""
    view = context.view()
    voters = {row.member.name for row in assess_cluster(view).health.members if row.is_voting}
    absent = [
        view.platform.find_node(node.node) for node in decision.missing_nodes if node.node not in voters
    ]
    if not absent:
        return check_control_plane_settled(context, resource)
    may_join = any(isinstance(node, Unknown) or (node is not None and node.ready) for node in absent)
    return CheckResult(True, "", {PROVEN_FACT: False if may_join else None})


def _check_stable(decision: RestoreTargets, context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Check that all operators are stable. While a host is off, only those of the control plane count."""
    has_hosts_off = bool(decision.missing_nodes)
    settled = _check_settled_if_complete(decision, context, resource)
    if not settled.allowed:
        return settled
    unstable = []
    for operator in parse_operators(context.get_api_client().get_list(OPERATORS_PATH)):
        # While a host is off, operators such as that of the control plane machine set are not available.
        must_be_stable = not has_hosts_off or operator.name in platform.CONTROL_PLANE_OPERATORS
        if operator.name == POOL_OPERATOR and has_paused_pools(context):
            continue
        problem = describe_operator_problem(decision, operator)
        if problem and must_be_stable:
            unstable.append(f"{sanitize(operator.name)} {problem}: {sanitize(operator.message, 160)}.")
    if unstable:
        return CheckResult(False, sanitize(" ".join(unstable[:MAX_REPORTED_OPERATORS]), 600))
    if has_hosts_off:
        return CheckResult(True, "The control plane's operators are available.", settled.facts)
    return CheckResult(True, "All operators are stable.", settled.facts)
