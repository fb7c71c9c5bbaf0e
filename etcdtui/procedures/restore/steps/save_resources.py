"""Saves the static pods' resources next to the safety copy, because an undo restores both."""

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, pass_with_warnings
from etcdtui.procedures.restore.decision import STATIC_PODS, RestoreTargets
from etcdtui.shell import load_script

PACK_TIMEOUT = 60.0  # seconds


def make_save_resources_step(decision: RestoreTargets) -> Step:
    host = decision.recovery.host
    return Step(
        key="resources",
        title=f"Save the pods' files on {host}",
        explanation="An undo needs them, and later rollouts delete them.",
        action=LocalWork(save_resources(decision), argv=_build_pack_command(decision)),
        host=host,
        polls=PollScope.MEMBERS,
        estimate=2.0,
        changes=(StepChange(f"the static pods' files are in {decision.saved_resources}", host=host),),
    )


def _build_pack_command(decision: RestoreTargets) -> tuple[str, ...]:
    node = decision.recovery
    layout = node.layout
    manifests = (decision.get_moved_manifest_path(node, "etcd"), *map(node.get_manifest_path, STATIC_PODS))
    script = ("sh", "-c", load_script("restore/pack_resources"), "etcdtui-pack-resources")
    return (*layout.sudo, *script, decision.saved_resources, layout.resolve(layout.resources), *manifests)


@deferred_work
def save_resources(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    """Pack the files. Missing ones do not hold up a restore, which may be needed because of them."""
    host = decision.recovery.host
    report.check_before_change()
    result = context.runner(host).run(_build_pack_command(decision), timeout=PACK_TIMEOUT)
    if not result.ok:
        return pass_with_warnings("", f"The static pods' files on {host} were not saved: {result.reason}.")
    return CheckResult(True, f"The static pods' files are in {decision.saved_resources} on {host}.")
