"""The repair for each cause, and the final check that the member has caught up."""

from collections.abc import Callable
from dataclasses import dataclass

from etcdtui.guidance.current_hints import format_diagnosis_hint
from etcdtui.guidance.hints import cite_hint
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.diagnosis.causes import Cause, RepairKind
from etcdtui.procedures.engine.procedure import ClusterAccess, Condition, Goal, Step
from etcdtui.procedures.pod_watch import watch_pods
from etcdtui.procedures.repair import certificate_steps, clock_steps, disk_steps, member_checks, start_steps
from etcdtui.procedures.repair.member_decision import RepairDecision
from etcdtui.procedures.repair.other_problems import UnlessOtherProblem

CATCH_UP_TIMEOUT = 300.0  # seconds for the member to catch up, and for its pod to be ready


@dataclass(frozen=True, slots=True)
class RepairStrategy:
    """How to repair one cause.

    ``decide`` completes the decision when the repair is planned. It queries the host and the API, and raises
    EtcdTuiError if the repair is impossible. ``make_steps`` uses the decision alone, so it also works when an
    interrupted run is resumed.
    """

    decide: Callable[[ClusterAccess, MemberProbeResult, RepairDecision], RepairDecision]
    make_steps: Callable[[RepairDecision], tuple[Step, ...]]
    # Gets the keys of the steps that change something.
    make_conditions: Callable[[RepairDecision, frozenset[str]], tuple[Condition, ...]]


_CONTAINER_REPAIR = RepairStrategy(
    start_steps.decide_container_stop, start_steps.make_container_steps, start_steps.make_container_conditions
)
_CERTIFICATE_REPAIR = RepairStrategy(
    certificate_steps.decide_certificate_renewal,
    certificate_steps.make_certificate_steps,
    certificate_steps.make_certificate_conditions,
)

STRATEGY_BY_REPAIR: dict[RepairKind, RepairStrategy] = {
    RepairKind.START_KUBELET: RepairStrategy(
        start_steps.decide_kubelet_start, start_steps.make_kubelet_steps, start_steps.make_kubelet_conditions
    ),
    RepairKind.RESTART_FROZEN: _CONTAINER_REPAIR,
    RepairKind.RESTART_HUNG: _CONTAINER_REPAIR,
    RepairKind.RESTORE_MANIFEST: RepairStrategy(
        start_steps.decide_manifest_restore,
        start_steps.make_manifest_steps,
        start_steps.make_manifest_conditions,
    ),
    RepairKind.RENEW_INVALID_CERTIFICATE: _CERTIFICATE_REPAIR,
    RepairKind.RENEW_EXPIRING_CERTIFICATE: _CERTIFICATE_REPAIR,
    RepairKind.SYNC_CLOCK: RepairStrategy(
        clock_steps.decide_clock_repair, clock_steps.make_clock_steps, member_checks.make_common_conditions
    ),
    RepairKind.FREE_DISK: RepairStrategy(
        disk_steps.decide_disk_cleanup, disk_steps.make_disk_steps, disk_steps.make_disk_conditions
    ),
}


def get_repair_strategy(cause: Cause) -> RepairStrategy:
    if cause.info.repair is None:
        raise KeyError(cause)
    return STRATEGY_BY_REPAIR[cause.info.repair.kind]


def make_repair_steps(decision: RepairDecision) -> tuple[Step, ...]:
    """Return the steps that repair the cause, followed by the final check."""
    return (*get_repair_strategy(decision.cause).make_steps(decision), _make_catch_up_step(decision))


def _make_catch_up_step(decision: RepairDecision) -> Step:
    return Step(
        key="follow",
        title=f"Wait for {decision.name} to catch up",
        explanation="The repair is complete when the member votes, has caught up, and has a ready pod.",
        host=decision.host,
        goal=watch_pods(
            Goal(
                UnlessOtherProblem(member_checks.check_member_caught_up(decision), decision),
                CATCH_UP_TIMEOUT,
                usual_seconds=90.0,
                alternatives=cite_hint(
                    "If it does not come back, diagnose it again",
                    format_diagnosis_hint(decision.name, decision.name),
                ),
            )
        ),
        estimate=60.0,
    )
