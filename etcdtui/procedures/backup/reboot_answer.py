"""Say whether a node can reboot as soon as a verified copy is off the cluster."""

from __future__ import annotations

from typing import Final

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.advice.node_maintenance import format_reboot_answer
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.prune_steps import LISTING_TIMEOUT
from etcdtui.procedures.backup.verified_copies import load_run_manifest
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext

REBOOT_STEP_TITLE: Final = "Check if a node can reboot"
REFRESH_TIMEOUT = 10.0  # seconds to wait for all sources to be polled again


def make_answer_steps(decision: BackupDecision) -> tuple[Step, ...]:
    if not decision.answers_early:
        return ()
    step = Step(
        key="answer",
        title=REBOOT_STEP_TITLE,
        explanation="A verified copy is off the cluster by now, so a reboot need not wait for the rest.",
        action=LocalWork(_report_answer(decision), transient=True),  # a recorded answer would be outdated
        skippable=False,
        answers_reboot=True,
        changes=(),
    )
    return (step,)


@deferred_work
def _report_answer(context: StepContext, report: Reporter, decision: BackupDecision) -> CheckResult:
    snapshot = load_run_manifest(context, decision).snapshot
    context.refresh_backup_listings(0.0)  # a slow store must not delay the answer
    view = context.refresh_view(REFRESH_TIMEOUT)
    if not any(backup.manifest and backup.manifest.snapshot == snapshot for backup in view.known_backups):
        view = context.refresh_backup_listings(LISTING_TIMEOUT)
    return CheckResult(True, format_reboot_answer(view))
