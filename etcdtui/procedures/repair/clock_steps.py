"""Corrects a host's clock using chrony on that host."""

from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.etcd.stderr_causes import find_last_error_line
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Trait, list_causes
from etcdtui.openshift.host import chrony
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Goal,
    HostCommand,
    Step,
    StepContext,
)
from etcdtui.procedures.repair import member_checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.states import GateKind

CLOCK_SYNC_TIMEOUT = 60.0  # seconds


def decide_clock_repair(
    cluster: ClusterAccess, probe: MemberProbeResult, decision: RepairDecision
) -> RepairDecision:
    """Decide to step the clock if chrony has a time server, or to start chrony if it should be running.

    Raises NotAllowed.
    """
    host = decision.host
    time_source = probe.own_host.time_source if probe.own_host else None
    if time_source is not None and time_source.must_not_run_chrony:
        reason = "PTP sets the clock" if time_source.alternative_source == "PTP" else "chronyd is disabled"
        raise NotAllowed(
            f"{decision.what}. On {host}, {reason}, and chrony would conflict with that setup.",
            Advice(
                "Check PTP:",
                ShellCommand("oc get pods -n openshift-ptp"),
                "Without PTP:",
                ShellCommand("sudo systemctl enable --now chronyd"),
            ),
            code=Refusal.NO_TIME_SERVER,
        )
    result = cluster.runner(host).run(
        chrony.build_tracking_command(decision.layout), timeout=member_checks.HOST_QUERY_TIMEOUT
    )
    # Without a time source, it is unknown whether chronyd was disabled on purpose.
    if not result.ok and time_source is not None:
        failure = find_last_error_line(result.stdout_text()) or result.reason
        chrony_status = Advice("chrony is not responding:", failure)
        return replace(
            decision, argv=chrony.build_restart_command(decision.layout), chrony=chrony_status, stopped=True
        )
    tracking = time_source or chrony.parse_tracking(result.stdout_text())
    if tracking.is_unsynchronized or not tracking.server:
        raise NotAllowed(
            f"{decision.what}. {host} has no time server to synchronize with: "
            f"{chrony.describe_time_source(tracking)}.",
            Advice(
                "Restore access to one of its time servers, then try again. To list them:",
                ShellCommand("chronyc sources -v"),
            ),
            code=Refusal.NO_TIME_SERVER,
        )
    return replace(
        decision,
        argv=chrony.build_makestep_command(decision.layout),
        chrony=chrony.describe_time_source(tracking),
    )


def make_clock_steps(decision: RepairDecision) -> tuple[Step, ...]:
    """Return the step that starts chrony if it is stopped, or else sets the clock."""
    host = decision.host
    if decision.stopped:
        title = f"Start chrony on {host}"
        prompt = f"Start chrony on {host}?"
        action = "Start chrony"
        explanation = (
            "Without chrony, the clock drifts, typically by a second in a day or two. A clock that is far "
            "off jumps when chrony starts. etcd keeps running."
        )
    else:
        title = f"Set the clock of {host}"
        prompt = f"Set the clock of {host} from its time server?"
        action = "Set the clock"
        explanation = (
            "On its own, chrony adjusts the clock so gradually that a few seconds take hours. Times in that "
            "host's logs and tokens jump with the clock. etcd keeps running."
        )
    return (
        Step(
            key="clock",
            title=title,
            explanation=explanation,
            action=HostCommand(decision.argv),
            host=host,
            gate=Gate(
                GateKind.CONFIRM,
                prompt=prompt,
                facts=(("Cause", decision.what), ("Chrony", decision.chrony)),
                action=action,
            ),
            needs_screen=True,
            already_done=_check_clock_in_sync(decision),
            goal=Goal(_check_clock_in_sync(decision), CLOCK_SYNC_TIMEOUT, needs_pod=False),
            cancel_note="The run stops. The clock is unchanged.",
            changes=(StepChange("its clock was set", host=host, planned="its clock is set"),),
            skippable=False,
        ),
    )


@deferred
def _check_clock_in_sync(context: StepContext, decision: RepairDecision) -> CheckResult:
    """Check that the clock agrees with those of the other hosts."""
    probe = context.probe_member(decision.member, lambda progress: None)
    if probe.own_host is None or probe.own_host.clock_offset is None:
        return CheckResult(False, f"The clock of {decision.host} could not be read.")
    assessment = assess_cluster(context.view().add_probe(decision.member, probe))
    # Under another host name, the clock may be that of another machine.
    causes = list_causes(Trait.CLOCK | Trait.OTHER_HOST)
    if problem := assessment.find_problem(decision.member, *causes):
        return CheckResult(False, f"{problem.summary}.")
    return CheckResult(True, f"The clock of {decision.host} is correct.")
