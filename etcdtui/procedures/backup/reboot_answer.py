"""Say whether a node can reboot as soon as a verified copy is off the cluster."""

from typing import Any, Final, cast

from etcdtui.guidance.check_result import CheckResult
from etcdtui.local_files import TransferProgress
from etcdtui.model.planning.node_maintenance import format_reboot_answer
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, Work
from etcdtui.procedures.engine.session import Stopwatch
from etcdtui.procedures.take_down import EarlyProbes, observe_for_take_down

REBOOT_STEP_TITLE: Final = "Check if a node can reboot"
PROBE_LEAD_SECONDS = 3.0  # earlier probes would be outdated by the time of the answer
PROBE_LEAD_SHARE = 0.25  # of the work; a short copy needs the CPU that the probes would take


def make_answer_step(probes: EarlyProbes) -> Step:
    return Step(
        key="answer",
        title=REBOOT_STEP_TITLE,
        explanation="A verified copy is off the cluster by now, so a reboot need not wait for the rest.",
        action=LocalWork(_report_answer(probes), transient=True),  # a recorded answer would be outdated
        skippable=False,
        answers_reboot=True,
        changes=(),
    )


class _ProbingReporter:
    """Starts the probes once the work's progress shows that it is nearly done."""

    def __init__(self, context: StepContext, report: Reporter, probes: EarlyProbes) -> None:
        self._context, self._report, self._probes = context, report, probes
        self._stopwatch = Stopwatch(context.runtime)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._report, name)  # everything else that ``Reporter`` declares

    def report_progress(self, progress: TransferProgress) -> None:
        done, left = progress.done, progress.total - progress.done
        is_near_end = left <= progress.total * PROBE_LEAD_SHARE
        if is_near_end and self._stopwatch.seconds * left <= PROBE_LEAD_SECONDS * done:
            self._probes.start(self._context)
        self._report.report_progress(progress)


@deferred_work
def probe_towards_end(context: StepContext, report: Reporter, work: Work, probes: EarlyProbes) -> CheckResult:
    return work(context, cast("Reporter", _ProbingReporter(context, report, probes)))


@deferred_work
def _report_answer(context: StepContext, report: Reporter, probes: EarlyProbes) -> CheckResult:
    return CheckResult(True, format_reboot_answer(observe_for_take_down(context, probes)))
