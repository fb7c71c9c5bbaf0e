"""Conditions on the etcd operator's status that a procedure can require before it counts as done."""

import math
from collections.abc import Mapping
from typing import Any

from etcdtui.advice_text import Advice
from etcdtui.errors import Forbidden, NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import find_restore_pods, is_revision_pending, list_open_items
from etcdtui.model.cluster.operators.quorum_guard import (
    is_guard_needed_now,
)
from etcdtui.model.cluster.view import ETCDCTL_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, describe_unknown
from etcdtui.openshift import operator_activity
from etcdtui.openshift.api_cache import parse_resource_version
from etcdtui.openshift.json_values import dict_at
from etcdtui.openshift.operator_activity import parse_creation_time
from etcdtui.openshift.operators import (
    ALL_CERTS_SECRET,
    build_secret_path,
    get_redeployment_reason,
    list_node_secret_names,
    parse_rollout,
)
from etcdtui.procedures.engine.procedure import (
    INCOMPLETE_FACT,
    StepContext,
    pass_with_warnings,
)
from etcdtui.procedures.engine.remaining_tasks import RemainingTask, build_task_facts
from etcdtui.procedures.operator.wait import PROVEN_FACT, read_optional_object
from etcdtui.text import join_with_and, sanitize


def check_control_plane_settled(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Check that etcd has settled, and that no other control plane operator is rolling out.

    The others follow etcd: the API servers get its new addresses, and a new node gets all their pods.
    """
    result = check_etcd_settled(context, resource)
    if not result.allowed:
        return result
    progressing = context.view().platform.progressing_operators
    if isinstance(progressing, Unknown):
        return check_without(progressing, result.reason)
    if progressing:
        return CheckResult(False, f"Still rolling out: {join_with_and(progressing)}.")
    return result


def check_without(unread: Unknown, message: str) -> CheckResult:
    """Return the result of a goal that holds except for a part of the API that was not read.

    It keeps waiting, unless this login lacks the permission, which waiting would not change.
    """
    if unread.problem is not None and unread.problem.fault is Fault.PERMISSION:
        return pass_with_warnings(message, f"Could not check {describe_unknown([unread])}.")
    return CheckResult(False, f"Waiting for {describe_unknown([unread])}.")


def check_etcd_settled(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Check that no etcd rollout is running or still to come, and that every node runs its usual pod."""
    rollout = parse_rollout(resource)
    if not rollout.is_complete:
        return CheckResult(False, rollout.description)
    is_proven, note = True, ""
    for check in (_check_voters, _check_pods, _check_configuration, _check_certificates):
        try:
            result = check(context, resource)
        except (Forbidden, NotFound) as error:  # older releases record less in a revision
            is_proven = False
            if isinstance(error, Forbidden):
                note = "This login may not check whether another revision is due."
            continue
        if not result.allowed:
            return result
        is_proven &= result.facts.get(PROVEN_FACT, True)
    return CheckResult(True, Advice(rollout.description, note), {PROVEN_FACT: is_proven})


def _check_voters(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    path, view = operator_activity.build_endpoints_path(parse_rollout(resource).latest), context.view()
    voters = operator_activity.parse_voters(context.get_api_client().get(path))
    if voters is not None and view.members.get_if_fresh(view.now, ETCDCTL_MAX_AGE_SECONDS) is None:
        return CheckResult(False, "Waiting for the member list, which shows whether another revision is due.")
    if is_revision_pending(view, voters):
        return CheckResult(False, "The operator has yet to create a revision for the current members.")
    return CheckResult(True, "", {PROVEN_FACT: voters is not None})


def _check_configuration(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Compare the revision's ConfigMaps with their originals, as library-go's revision controller does."""
    api, latest = context.get_api_client(), parse_rollout(resource).latest
    pod = api.get(operator_activity.build_pod_path(latest))
    if operator_activity.parse_redeployment_reason(pod) != get_redeployment_reason(resource):
        return CheckResult(False, "The operator has yet to create a revision for the forced redeployment.")
    if dict_at(pod, "data") != dict_at(api.get(operator_activity.POD_PATH), "data"):
        return CheckResult(False, "The operator has yet to create a revision for etcd's new manifest.")
    bundles = dict_at(read_optional_object(api, operator_activity.BUNDLES_PATH), "data")  # from 4.17
    if bundles and bundles != dict_at(api.get(f"{operator_activity.BUNDLES_PATH}-{latest}"), "data"):
        return CheckResult(False, "The operator has yet to create a revision with the new CA bundles.")
    return CheckResult(True, "")


def _check_certificates(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """The operator issues missing certificates between two rollouts, and then rolls out once more.

    Only the metadata of these secrets is read, because they hold etcd's keys.
    """
    api, rollout = context.get_api_client(), parse_rollout(resource)
    secrets = []
    for name in (name for node in rollout.nodes for name in list_node_secret_names(node.name)):
        try:
            secrets.append(api.get(build_secret_path(name)))
        except NotFound:
            return CheckResult(False, f"The operator has yet to issue {name}. Another rollout will follow.")
    copy = api.get(build_secret_path(f"{ALL_CERTS_SECRET}-{rollout.latest}"))
    copied_at = parse_creation_time(copy) or math.inf
    if any((parse_creation_time(secret) or 0.0) > copied_at for secret in secrets):
        return CheckResult(False, "The operator has yet to create a revision with the new certificates.")
    # A later change may be to a label only, so it does not show that a revision is due.
    secrets.append(api.get(build_secret_path(ALL_CERTS_SECRET)))
    is_unchanged = max(map(parse_resource_version, secrets)) < parse_resource_version(copy)
    return CheckResult(True, "", {PROVEN_FACT: is_unchanged})


def _check_pods(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    view = context.view()
    pods, nodes = view.platform.pods, parse_rollout(resource).nodes
    if isinstance(pods, Unknown):
        return CheckResult(False, f"Waiting for {describe_unknown([pods])}.")
    ready_nodes = {pod.node for pod in pods if pod.is_ready}
    if restoring := list(map(sanitize, find_restore_pods(view))):
        return CheckResult(False, f"The restore pod is still running on {join_with_and(restoring)}.")
    if unready := [sanitize(node.name) for node in nodes if node.name not in ready_nodes]:
        return CheckResult(False, f"The etcd pod is not ready on {join_with_and(unready)}.")
    return CheckResult(True, "")


def build_open_item_facts(view: ClusterView, *tasks: RemainingTask | str) -> dict[str, Any]:
    """Build the facts for a procedure's last step: what has not settled, and what to do next.

    The steps for the open items come before ``tasks``.
    """
    items = list_open_items(view)
    item_tasks = dict.fromkeys(_make_item_task(view, item.step) for item in items)  # without duplicates
    facts = build_task_facts(*item_tasks, *_advise_on_unread_operator(view), *tasks)
    if items:
        facts[INCOMPLETE_FACT] = join_with_and([item.state for item in items])
    return facts


def _make_item_task(view: ClusterView, step: NextStep) -> RemainingTask:
    if step.kind is not NextStepKind.GUARD:
        return RemainingTask(step.message)
    is_later = bool(assess_cluster(view).health.expected_members) and not is_guard_needed_now(view)
    return RemainingTask(step.message, is_later, covered_by=(NextStepKind.GUARD, NextStepKind.REPLACE))


def _advise_on_unread_operator(view: ClusterView) -> list[str]:
    """Without the operator's status, an empty list of open items does not mean that etcd has settled."""
    operator = view.platform.etcd_operator
    if not isinstance(operator, Unknown) or not view.api_configured:
        return []
    return [
        Advice(
            f"Could not check {describe_unknown([operator])}.",
            "Before you reboot a node, check that no rollout is running and the quorum guard is on:",
            view.hints.format_cli_command("status"),
        )
    ]
