"""The first step of a restore, which checks the hosts and scripts again."""

from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.obstacles.obstacle import find_blocker
from etcdtui.model.planning.risks import list_risks
from etcdtui.openshift.restore_scripts import HostReport, can_restore_quorum
from etcdtui.parallel import Failure, call_for_each
from etcdtui.procedures.container_runtime import advise_on_runtime
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Step, StepContext
from etcdtui.procedures.obstacle_checks import probe_members
from etcdtui.procedures.restore import host_choice, revision_bump, step_keys
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.host_obstacles import list_restore_obstacles
from etcdtui.procedures.restore.outage import CAUSE_FACT, describe_cause
from etcdtui.procedures.restore.steps.checks.check_images import check_all_images
from etcdtui.procedures.restore.surveying.host_state import read_host_states
from etcdtui.procedures.restore.surveying.survey import fetch_host_report, find_host_view
from etcdtui.procedures.restore.surveying.survey_data import find_member_on_host
from etcdtui.text import join_with_and


def make_host_check_step(decision: RestoreTargets) -> Step:
    hosts = join_with_and([node.host for node in (decision.recovery, *decision.reachable_others)])
    return Step(
        key=step_keys.CHECK_HOSTS,
        title="Check hosts and scripts",
        explanation=f"While the API is down, {hosts} must be reachable by SSH.",
        host=decision.recovery.host,
        prechecks=(
            _check_hosts_reachable(decision),
            check_recovery_host_ready(decision),
            check_all_images(decision),
        ),
        skippable=False,
        estimate=5.0,
    )


@precheck(Refusal.NO_HOST)
def _check_hosts_reachable(context: StepContext, decision: RestoreTargets) -> CheckResult:
    nodes = (decision.recovery, *decision.reachable_others)
    outcomes = call_for_each(
        "reaching a host",
        lambda node: context.runner(node.host).run(("true",), timeout=host_choice.HOST_TIMEOUT),
        nodes,
        runtime=context.runtime,
    )
    for node, outcome in outcomes.items():
        if isinstance(outcome, Failure):
            return CheckResult(
                False,
                Advice(
                    f"{node.host} is unreachable by SSH: {outcome.error.message}",
                    outcome.error.hint,
                    "Restore access, or plan again.",
                ),
                code=Refusal.NEEDS_SSH,
            )
    message = f"SSH works on {join_with_and([node.host for node in nodes])}."
    if unreachable_hosts := [node.host for node in decision.powered_off_others]:
        message += f" The plan leaves out {join_with_and(unreachable_hosts)}, which did not respond."
    return CheckResult(True, message, {CAUSE_FACT: describe_cause(context.view())})


@precheck(Refusal.STATE_CHANGED)
def check_recovery_host_ready(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the recovery host has the planned scripts, its certificates and enough disk space."""
    host = find_host_view(context.view(), decision.recovery.host)
    host_report = fetch_host_report(context, host)
    sizes = decision.file_sizes
    if decision.source.uses_snapshot:
        has_script = revision_bump.is_bump_still_supported(decision, host_report)
        if context.get_step_history(step_keys.DELIVER).is_settled:
            host_report = _add_free_space(host_report, sum(sizes))
        if revision_bump.will_raise_snapshot(decision):
            host_report = _add_free_space(host_report, -(sizes[0] + host_choice.WAL_BYTES))
    else:
        has_script = can_restore_quorum(host_report)
    try:
        script = host_choice.require_runnable_script(context.view(), host, host_report, sizes)
    except NotAllowed as exc:
        return CheckResult(False, f"{host.name}: {exc.message} Fix that, or plan again with another host.")
    current_settings = (
        script.traits.containers,
        script.stopped_manifests_directory,
        script.old_data_directory,
    )
    planned_settings = (decision.waiting_pods, decision.moved_manifests, decision.moved_data)
    if current_settings != planned_settings or not has_script:
        return CheckResult(False, f"The scripts on {host.name} have changed since planning. Plan again.")
    unchecked = "" if host_report.are_certificates_checked else " Without openssl, their validity is unknown."
    return CheckResult(True, f"{host.name} has the script, enough disk space and certificates.{unchecked}")


@precheck(Refusal.NO_HOST)
def check_no_new_host_fault(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check with new probes that no host has a fault that the user has not accepted."""
    if any(
        context.get_step_history(step_keys.name_pod_stop(node.host)).has_started
        for node in decision.stopped_nodes
    ):
        return CheckResult(True, "The restore has begun, and its steps report what they meet.")
    view = context.view()
    stopped_hosts = [
        host for host in view.hosts if host.name in {node.host for node in decision.stopped_nodes}
    ]
    hosts = {member.id: host.name for host in stopped_hosts if (member := find_member_on_host(view, host))}
    asked_at = context.now()
    view = probe_members(context, hosts)
    obstacles = list_restore_obstacles(view, decision.recovery.host)
    if blocker := find_blocker(obstacles):
        return CheckResult(False, f"{blocker.sentence} Nothing was stopped. Fix that, then try again.")
    accepted_causes = {risk.phrase: set(risk.causes) for risk in decision.accept}
    for risk in list_risks(obstacles):
        if not accepted_causes.get(risk.phrase, set()).issuperset(risk.causes):
            advice = "Fix that and try again, or abandon this run and accept it in a new plan."
            return CheckResult(False, Advice(f"{risk.sentence} Nothing was stopped.", advice))
    for member_id, name in hosts.items():
        probe = view.probes.get(member_id)
        if probe is None or probe.own_host is None or probe.started_at < asked_at:
            return refuse_as_unknown(
                f"{name} could not be checked for faults. Nothing was stopped. A busy host answers late, so "
                "try again. If it never answers, power it off and plan again."
            )
    undiagnosed = [node for node in decision.stopped_nodes if node.host not in hosts.values()]  # no member
    for node, state in read_host_states(decision, undiagnosed, context):
        if state.is_runtime_late:
            return refuse_as_unknown(advise_on_runtime(node.host, is_late=True))
        if not state.runtime_responded:
            return CheckResult(
                False,
                Advice(
                    f"CRI-O on {node.host} is not running, so a restore could not stop and start its "
                    "pods. Nothing was stopped. Power it off and plan again, or run there:",
                    ShellCommand("sudo systemctl start crio"),
                ),
            )
    return CheckResult(True, "No host has a new fault.")


def _add_free_space(report: HostReport, backup_bytes: int) -> HostReport:
    """Return the report with that much more space on the disk of the backups."""
    _, backup_device = report.disks.get("folder", (0, ""))
    disks = {
        location: (free_bytes + backup_bytes if device == backup_device else free_bytes, device)
        for location, (free_bytes, device) in report.disks.items()
    }
    return replace(report, disks=disks)
