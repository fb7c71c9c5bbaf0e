"""Checks the images of a restore. OpenShift's script always takes its tools from etcd's image."""

from collections.abc import Mapping, Sequence

from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.host.static_pod_state import API_SERVER
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import WARNING_FACT, StepContext, pass_with_warnings
from etcdtui.procedures.image_check import describe_image_risk, list_missing_images, require_images
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.steps.pod_label import get_restore_pod_path


@deferred
def check_recovery_images(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Require the images without which the restore would fail, or stop an API that could not return."""
    node, manifests = decision.recovery, [get_restore_pod_path(decision)]
    if not decision.etcd_only:
        is_moved = context.get_step_history(step_keys.name_pod_stop(node.host, API_SERVER)).succeeded
        moved_path = decision.get_moved_manifest_path(node, API_SERVER)
        manifests.append(moved_path if is_moved else node.get_manifest_path(API_SERVER))
    return require_images(node.host, list_missing_images(context, node.host, node.layout, manifests))


@deferred
def check_all_images(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Any other image is only warned about, because the cluster comes back without it."""
    result = check_recovery_images(decision)(context)
    if not result.allowed:
        return result
    manifests = {node: node.layout.restore_pod for node in decision.reachable_others}
    if decision.etcd_only and WARNING_FACT not in result.facts:
        manifests[decision.recovery] = decision.recovery.get_manifest_path(API_SERVER)
    warnings = _list_risks(context, manifests)
    return pass_with_warnings("", result.facts.get(WARNING_FACT, ""), *warnings) if warnings else result


@deferred
def warn_about_images(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """For an undo that moves files back. It needs no image itself, so it is never refused."""
    manifests = {node: node.layout.restore_pod for node in decision.stopped_nodes}
    return pass_with_warnings("", *_list_risks(context, manifests))


def _list_risks(context: StepContext, manifests: Mapping[ControlPlaneNode, str]) -> Sequence[str]:
    outcomes = call_for_each(
        "checking images",
        lambda node: list_missing_images(context, node.host, node.layout, [manifests[node]]),
        manifests,
        runtime=context.runtime,
    )
    risks = (
        describe_image_risk(node.host, outcome.value if isinstance(outcome, Value) else None)
        for node, outcome in outcomes.items()
    )
    return list(filter(None, risks))
