"""Corrects a host's clock using chrony on that host."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.etcd.stderr_causes import last_words
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.diagnosis.report import clock_trouble
from etcdtui.openshift.host import chrony
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Gate,
    Goal,
    HostCommand,
    Step,
    StepContext,
)
from etcdtui.procedures.repair import member_checks as checks
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal

RIGHT = 60.0  # seconds


def decide(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    """Decide to step the clock if chrony has a time server, or to start chrony if it should be running.

    Raises NotAllowed.
    """
    host = decided.host
    source = probe.own.time_source if probe.own else None
    if source is not None and source.without_chrony:
        why = "PTP sets the clock" if source.instead == "PTP" else "chronyd is disabled"
        raise NotAllowed(
            f"{decided.what}. On {host}, {why}, and chrony would conflict with that setup.",
            "Check PTP: oc get pods -n openshift-ptp. Without PTP: sudo systemctl enable --now chronyd",
            code=Refusal.NO_TIME_SERVER,
        )
    done = world.runner(host).run(chrony.tracking(decided.layout), timeout=checks.ASK)
    # Without a time source, it is unknown whether chronyd was disabled on purpose.
    if not done.ok and source is not None:
        said = f"chrony is not responding: {last_words(done.out()) or done.reason}"
        return replace(decided, argv=chrony.restart(decided.layout), chrony=said, stopped=True)
    tracking = source or chrony.parse_tracking(done.out())
    if tracking.lost or not tracking.server:
        raise NotAllowed(
            f"{decided.what}. {host} has no time server to synchronize with: {chrony.in_words(tracking)}.",
            "Restore access to one of its time servers, then try again. To list them: chronyc sources -v",
            code=Refusal.NO_TIME_SERVER,
        )
    return replace(decided, argv=chrony.step_clock(decided.layout), chrony=chrony.in_words(tracking))


def steps(decided: RepairDecision) -> tuple[Step, ...]:
    tracking, host = decided.chrony, decided.host
    if decided.stopped:
        title, prompt, action = f"Start chrony on {host}", f"Start chrony on {host}?", "Start it"
        why = (
            "Without chrony, the clock drifts, typically by a second in a day or two. A clock that is far "
            "off jumps when chrony starts. etcd keeps running."
        )
    else:
        title, action = f"Set the clock of {host}", "Set the clock"
        prompt = f"Set the clock of {host} from its time server?"
        why = (
            "On its own, chrony adjusts the clock so gradually that a few seconds take hours. Times in that "
            "host's logs and tokens jump with the clock. etcd keeps running."
        )
    return (
        Step(
            key="clock",
            title=title,
            why=why,
            action=HostCommand(decided.argv),
            host=host,
            gate=Gate(
                GateKind.CONFIRM,
                prompt=prompt,
                facts=(("Cause", decided.what), ("Chrony", tracking)),
                action=action,
            ),
            needs_screen=True,
            prechecks=(checks.undisturbed(decided), checks.still(decided)),
            already_done=_right(decided),
            verify=Goal(_right(decided), RIGHT),
            cancel="The run stops. The clock is unchanged.",
            changes=(Change("its clock was set", host=host),),
            skippable=False,
        ),
    )


@deferred
def _right(world: StepContext, decided: RepairDecision) -> CheckResult:
    """Check that the clock agrees with those of the other hosts."""
    probe = world.examine(decided.member, lambda seen: None)
    if probe.own is None or probe.own.clock_offset is None:
        return CheckResult(False, f"The clock of {decided.host} could not be read.")
    trouble = clock_trouble(world.view(), decided.member, probe)
    if trouble:
        return CheckResult(False, f"{trouble}.")
    return CheckResult(True, f"The clock of {decided.host} is correct.")
