"""What a procedure may ask of the etcd operator's status before it calls itself done."""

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
    """As ``check_etcd_settled``, and no other operator of the control plane is rolling out: the API servers
    get the new addresses of etcd, and a new node gets all their pods."""
    result, view = check_etcd_settled(context, resource, deleted_secrets), context.view()
    operators = view.api.value.operators if view.api.value else ()
    rolling = [operator.name for operator in operators if operator.name in OPERATORS and operator.progressing]
    return (
        CheckResult(False, f"Still rolling out: {listed(rolling)}.") if result.allowed and rolling else result
    )


def check_etcd_settled(
    context: StepContext, resource: Mapping[str, Any], deleted_secrets: Collection[str] = ()
) -> CheckResult:
    """No rollout of etcd runs or is still to come, and every node runs its usual pod."""
    rollout = parse_rollout(resource)
    if not rollout.done:
        return CheckResult(False, rollout.sentence)
    api, view = context.objects(), context.view()
    voters = activity.parse_voters(read_optional(api, activity.endpoints_path(rollout.latest)))
    if is_revision_due(view, voters):
        return CheckResult(False, "The operator has yet to make a revision for the present members.")
    pending = _describe_pending_certificates(api, rollout, deleted_secrets) or _describe_pods(view, rollout)
    return CheckResult(not pending, pending or rollout.sentence)


def _describe_pending_certificates(api: KubernetesApi, rollout: Rollout, deleted: Collection[str]) -> str:
    """The operator issues certificates between two rollouts, and then rolls out once more."""
    # Those of a node that has left are not issued again.
    names = [name for node in rollout.nodes for name in secret_names(node.name) if name in deleted]
    secrets = {name: read_optional(api, secret_path(name)) for name in names}
    missing = [name for name, secret in secrets.items() if not secret]
    if missing:
        return f"The operator has yet to issue {listed(missing)}; another rollout follows that."
    issued = [time for secret in secrets.values() if (time := activity.parse_creation(secret))]
    if not issued:
        return ""
    revised = activity.parse_creation(read_optional(api, activity.revision_path(rollout.latest)))
    if revised is not None and revised < max(issued):
        return "The operator has yet to make a revision with the new certificates."
    return ""


def _describe_pods(view: ClusterView, rollout: Rollout) -> str:
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return "The API does not answer, so the pods are unknown."
    if restoring := find_restore_pods(view):
        return f"The restore pod still runs on {listed(list(map(clean, restoring)))}."
    if unready := [clean(node.name) for node in rollout.nodes if not pod_ready(facts, node.name)]:
        return f"The etcd pod is not ready on {listed(unready)}."
    return ""


def report_open_items(view: ClusterView, *next_steps: str) -> dict[str, Any]:
    """Facts for a procedure's last step: what is not settled, and its steps before ``next_steps``."""
    items = list_open_items(view)
    steps = [*dict.fromkeys(item.step for item in items), *next_steps]
    facts: dict[str, Any] = {NEXT_STEPS: steps} if steps else {}
    if items:
        facts[LEFT] = listed([item.state for item in items])
    return facts
