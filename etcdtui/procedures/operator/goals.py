"""Conditions on the etcd operator's status that a procedure can require before it counts as done."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from etcdtui.model.advice.member_return import pod_ready
from etcdtui.model.advice.unsettled import find_restore_pods, is_revision_due, list_open_items
from etcdtui.model.cluster.platform import OPERATORS
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.openshift import operator_activity as activity
from etcdtui.openshift.operators import Rollout, parse_rollout, secret_names, secret_path
from etcdtui.procedures.engine.procedure import LEFT, NEXT_STEPS, KubernetesApi, StepContext
from etcdtui.procedures.operator.wait import read_optional
from etcdtui.text import clean, listed


def check_settled(
    context: StepContext, resource: Mapping[str, Any], deleted_secrets: Collection[str] = ()
) -> CheckResult:
    """Check that etcd has settled, and that no other control plane operator is rolling out.

    The others follow etcd: the API servers get its new addresses, and a new node gets all their pods.
    """
    result, view = check_etcd_settled(context, resource, deleted_secrets), context.view()
    operators = view.api.value.operators if view.api.value else ()
    rolling = [operator.name for operator in operators if operator.name in OPERATORS and operator.progressing]
    if result.allowed and rolling:
        return CheckResult(False, f"Still rolling out: {listed(rolling)}.")
    return result


def check_etcd_settled(
    context: StepContext, resource: Mapping[str, Any], deleted_secrets: Collection[str] = ()
) -> CheckResult:
    """Check that no etcd rollout is running or still to come, and that every node runs its usual pod."""
    rollout = parse_rollout(resource)
    if not rollout.done:
        return CheckResult(False, rollout.sentence)
    api, view = context.objects(), context.view()
    voters = activity.parse_voters(read_optional(api, activity.endpoints_path(rollout.latest)))
    if is_revision_due(view, voters):
        return CheckResult(False, "The operator has yet to create a revision for the current members.")
    pending = _describe_pending_certificates(api, rollout, deleted_secrets) or _describe_pods(view, rollout)
    return CheckResult(not pending, pending or rollout.sentence)


def _describe_pending_certificates(api: KubernetesApi, rollout: Rollout, deleted: Collection[str]) -> str:
    """Describe what is still pending for the deleted certificates, or return "" if nothing is.

    The operator issues certificates between two rollouts, and then rolls out once more.
    """
    # The certificates of a node that has left are not issued again.
    names = [name for node in rollout.nodes for name in secret_names(node.name) if name in deleted]
    secrets = {name: read_optional(api, secret_path(name)) for name in names}
    missing = [name for name, secret in secrets.items() if not secret]
    if missing:
        return f"The operator has yet to issue {listed(missing)}. Another rollout will follow."
    issued = [time for secret in secrets.values() if (time := activity.parse_creation(secret))]
    if not issued:
        return ""
    revised = activity.parse_creation(read_optional(api, activity.revision_path(rollout.latest)))
    if revised is not None and revised < max(issued):
        return "The operator has yet to create a revision with the new certificates."
    return ""


def _describe_pods(view: ClusterView, rollout: Rollout) -> str:
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return "The API is not responding, so the state of the pods is unknown."
    if restoring := find_restore_pods(view):
        return f"The restore pod is still running on {listed(list(map(clean, restoring)))}."
    if unready := [clean(node.name) for node in rollout.nodes if not pod_ready(facts, node.name)]:
        return f"The etcd pod is not ready on {listed(unready)}."
    return ""


def report_open_items(view: ClusterView, *next_steps: str) -> dict[str, Any]:
    """Build the facts for a procedure's last step: what has not settled, and what to do next.

    The steps for the open items come before ``next_steps``.
    """
    items = list_open_items(view)
    steps = [*dict.fromkeys(item.step for item in items), *next_steps]
    facts: dict[str, Any] = {NEXT_STEPS: steps} if steps else {}
    if items:
        facts[LEFT] = listed([item.state for item in items])
    return facts
