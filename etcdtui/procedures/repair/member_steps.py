"""The repair for each cause, and the final check that the member votes and follows the leader."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from etcdtui.model.cluster.probe import Probe
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.hints import name_diagnosis
from etcdtui.procedures.engine.procedure import ClusterAccess, Goal, Step
from etcdtui.procedures.repair import certificate_steps as certificates
from etcdtui.procedures.repair import clock_steps as clock
from etcdtui.procedures.repair import disk_steps as disk
from etcdtui.procedures.repair import member_checks as checks
from etcdtui.procedures.repair import start_steps as start
from etcdtui.procedures.repair.member_decision import RepairDecision

FOLLOWS = 300.0  # seconds for the member to follow the leader, and for its pod to be ready


@dataclass(frozen=True, slots=True)
class Repair:
    """How to repair one cause.

    ``decide`` completes the decision when the repair is planned. It queries the host and the API, and raises
    EtcdTuiError if the repair is impossible. ``make_steps`` uses the decision alone, so it also works when an
    interrupted run is resumed.
    """

    decide: Callable[[ClusterAccess, Probe, RepairDecision], RepairDecision]
    steps: Callable[[RepairDecision], tuple[Step, ...]]
    guarded: bool = True  # The repair is risky while the node is being updated or deleted.


_KUBELET = Repair(start.decide_kubelet, start.kubelet_steps)
_CONTAINER = Repair(start.decide_container, start.container_steps)
_CERTIFICATE = Repair(certificates.decide, certificates.steps)
_CLOCK = Repair(clock.decide, clock.steps)
_DISK = Repair(disk.decide, disk.steps, guarded=False)

REPAIRS: dict[Cause, Repair] = {
    Cause.PROCESS_ENDED: _KUBELET,
    Cause.KUBELET_STOPPED: _KUBELET,
    Cause.FROZEN: _CONTAINER,
    Cause.HUNG: _CONTAINER,
    Cause.MANIFEST_AWAY: Repair(start.decide_manifest, start.manifest_steps),
    Cause.EXPIRED: _CERTIFICATE,
    Cause.UNTRUSTED: _CERTIFICATE,
    Cause.MISNAMED: _CERTIFICATE,
    Cause.EXPIRES: _CERTIFICATE,
    Cause.CLOCK: _CLOCK,
    Cause.CLOCK_ALONE: _CLOCK,
    Cause.DISK_FULL: _DISK,
    Cause.DISK_FILLS: _DISK,
}


def repair_steps(decided: RepairDecision) -> tuple[Step, ...]:
    """Return the steps that repair the cause, followed by the final check."""
    return (*REPAIRS[decided.cause].steps(decided), _follow(decided))


def _follow(decided: RepairDecision) -> Step:
    return Step(
        key="follow",
        title=f"Wait for {decided.name} to catch up",
        why="The repair is complete when the member votes, has caught up, and has a ready pod.",
        host=decided.host,
        verify=Goal(
            checks.follows(decided),
            FOLLOWS,
            usual_seconds=90.0,
            alternatives="If it does not come back, diagnose it again "
            f"({name_diagnosis(decided.name, decided.name)}).",
        ),
        estimate=60.0,
    )
