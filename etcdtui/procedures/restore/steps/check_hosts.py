"""The first step of a restore, which checks the hosts and scripts again."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Check, Step, StepContext
from etcdtui.procedures.restore import revision_bump, selection
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.steps.stop_hosts import check_quorum_still_lost
from etcdtui.procedures.restore.survey import fetch_host_report
from etcdtui.text import format_size, join_with_and


def make_host_check_step(decision: RestoreTargets, recovery_host_check: Check) -> Step:
    hosts = join_with_and([node.host for node in (decision.recovery, *decision.reachable_others)])
    return Step(
        key="check",
        title="Check hosts and scripts",
        explanation=f"While the API is down, {hosts} must be reachable by SSH.",
        host=decision.recovery.host,
        prechecks=(_check_hosts_reachable(decision), check_quorum_still_lost(decision), recovery_host_check),
        skippable=False,
        estimate=5.0,
    )


@precheck(Refusal.NO_HOST)
def _check_hosts_reachable(context: StepContext, decision: RestoreTargets) -> CheckResult:
    nodes = (decision.recovery, *decision.reachable_others)
    for node in nodes:
        try:
            context.runner(node.host).run(("true",), timeout=selection.HOST_TIMEOUT)
        except EtcdTuiError as exc:
            return CheckResult(
                False,
                f"{node.host} is unreachable by SSH: {exc.message} Restore access, or plan again.",
                code=Refusal.NEEDS_SSH,
            )
    message = f"SSH works on {join_with_and([node.host for node in nodes])}."
    if unreachable_hosts := [node.host for node in decision.powered_off_others]:
        message += f" The plan leaves out {join_with_and(unreachable_hosts)}, which did not respond."
    return CheckResult(True, message)


def make_recovery_host_check(decision: RestoreDecision) -> Check:
    sizes = (decision.backup.snapshot.size, decision.backup.resources.size)
    requirements_text = f"the script, certificates and space for {format_size(sum(sizes))}"
    return check_recovery_host_unchanged(
        decision,
        sizes,
        requirements_text,
        lambda host_report: revision_bump.is_bump_still_supported(decision, host_report),
    )


@precheck(Refusal.STATE_CHANGED)
def check_recovery_host_unchanged(
    context: StepContext,
    decision: RestoreTargets,
    sizes: tuple[int, int],
    requirements_text: str,
    extra_condition: Callable[[HostReport], bool] = lambda report: True,
) -> CheckResult:
    """Check that the recovery host has space for files of these ``sizes``, and that its scripts are as
    planned.

    ``extra_condition`` must hold too. ``requirements_text`` is used in the success message.
    """
    host = next(
        (candidate for candidate in context.view().hosts if candidate.name == decision.recovery.host), None
    )
    if host is None:
        return CheckResult(False, f"{decision.recovery.host} is not a known host.")
    host_report = fetch_host_report(context, host)
    try:
        script = selection.require_restorable_host(context.view(), host, host_report, sizes)
    except NotAllowed as exc:
        return CheckResult(False, f"{host.name}: {exc.message}")
    current_settings = (
        script.traits.containers,
        script.stopped_manifests_directory,
        script.old_data_directory,
    )
    planned_settings = (decision.waiting_pods, decision.moved_manifests, decision.moved_data)
    if current_settings != planned_settings or not extra_condition(host_report):
        return CheckResult(False, f"The scripts on {host.name} have changed since planning. Plan again.")
    return CheckResult(True, f"{host.name} has {requirements_text}.")
