"""Correction of a host's clock by its own chrony."""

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

RIGHT = 60.0  # seconds until the clock must be correct


def decide(world: ClusterAccess, probe: Probe, decided: RepairDecision) -> RepairDecision:
    """Step the clock if chrony has a time server; start chrony if it should run. Raises NotAllowed."""
    host, source = decided.host, probe.own.time_source if probe.own else None
    if source is not None and source.without_chrony:
        why = "PTP sets the clock" if source.instead == "PTP" else "chronyd is disabled"
        raise NotAllowed(
            f"{decided.what}. On {host} {why}: chrony would work against that set-up.",
            "Check PTP: oc get pods -n openshift-ptp. Without PTP: sudo systemctl enable --now chronyd",
            code=Refusal.NO_TIME_SERVER,
        )
    done = world.runner(host).run(chrony.tracking(decided.layout), timeout=checks.ASK)
    if not done.ok and source is not None:  # else it is not known whether chronyd is disabled
        said = f"chrony does not answer: {last_words(done.out()) or done.reason}"
        return replace(decided, argv=chrony.restart(decided.layout), chrony=said, stopped=True)
    tracking = source or chrony.parse_tracking(done.out())
    if tracking.lost or not tracking.server:
        raise NotAllowed(
            f"{decided.what}. {host} has no time server to set it by: {chrony.in_words(tracking)}.",
            "See which it asks: chronyc sources -v. Repair the way to one of them, then plan this again.",
            code=Refusal.NO_TIME_SERVER,
        )
    return replace(decided, argv=chrony.step_clock(decided.layout), chrony=chrony.in_words(tracking))


def steps(decided: RepairDecision) -> tuple[Step, ...]:
    tracking, host = decided.chrony, decided.host
    if decided.stopped:
        title, prompt, action = f"Start chrony on {host}", f"Start chrony on {host}?", "Start it"
        why = (
            "Without it the clock drifts, mostly a second within a day or two. A clock that is far off jumps "
            "when chrony starts; etcd keeps running."
        )
    else:
        title, action = f"Set the clock of {host}", "Set the clock"
        prompt = f"Set the clock of {host} by its time server?"
        why = (
            "By itself chrony corrects a running clock by tiny steps, which takes hours for seconds. Log "
            "lines and tokens of that host jump with its clock; etcd keeps running."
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
            cancel="Stops. The clock is as it was.",
            changes=(Change("its clock was set", host=host),),
            skippable=False,
        ),
    )


@deferred
def _right(world: StepContext, decided: RepairDecision) -> CheckResult:
    """The clock agrees with those of the other hosts."""
    probe = world.examine(decided.member, lambda seen: None)
    if probe.own is None or probe.own.clock_offset is None:
        return CheckResult(False, f"The clock of {decided.host} could not be read.")
    trouble = clock_trouble(world.view(), decided.member, probe)
    if trouble:
        return CheckResult(False, f"{trouble}.")
    return CheckResult(True, f"The clock of {decided.host} is right.")
