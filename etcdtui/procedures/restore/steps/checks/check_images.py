"""Checks the images of a restore. OpenShift's script always takes its tools from etcd's image."""

from __future__ import annotations

from functools import partial

from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.host.static_pod_state import API_SERVER
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import WARNING_FACT, StepContext, pass_with_warnings
from etcdtui.procedures.image_check import describe_missing_images, list_missing_images, require_images
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.steps.pod_label import get_restore_pod_path


@deferred
def check_recovery_images(context: StepContext, decision: RestoreTargets) -> CheckResult:
    return require_images(decision.recovery.host, _list_missing(context, decision, decision.recovery))


@deferred
def check_all_images(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Only the recovery host must have its images, because the cluster comes back without the others."""
    list_missing = partial(_list_missing, context, decision)
    outcomes = call_for_each("checking images", list_missing, decision.stopped_nodes, runtime=context.runtime)
    missing = {node.host: outcome.value for node, outcome in outcomes.items() if isinstance(outcome, Value)}
    result = require_images(decision.recovery.host, missing.get(decision.recovery.host))
    warnings = [
        f"{describe_missing_images(host, images)}, and cannot join until the pull works."
        for host, images in missing.items()
        if images
    ]
    if result.allowed and warnings:
        return pass_with_warnings("", result.facts.get(WARNING_FACT, ""), *warnings)
    return result


def _list_missing(context: StepContext, decision: RestoreTargets, node: ControlPlaneNode) -> list[str] | None:
    manifests = [node.get_manifest_path("etcd")]
    if node == decision.recovery:  # the restore pod has the same images as the usual one
        manifests = [get_restore_pod_path(decision), node.get_manifest_path(API_SERVER)]
    return list_missing_images(context, node.host, node.layout, manifests)
