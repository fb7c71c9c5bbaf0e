"""Verifies the backup again before a restore stops anything. A damaged copy stops counting as verified."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.snapshot.resources_archive import verify_resources
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key, get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.local_files import TransferProgress
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.procedures.backup.damaged_copies import invalidate_host_copy, move_changed_files_aside
from etcdtui.procedures.backup.manifests import (
    correct_stored_manifest,
    get_manifest_path,
    invalidate_manifest,
)
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore.chosen_backup import VERIFY_STEP_KEY, locate_local_backup
from etcdtui.procedures.restore.decision import ChosenBackup, RestoreDecision
from etcdtui.procedures.states import StepState
from etcdtui.remote.host_download import HostFileSpec, compute_digest_on_host, download_from_host


def make_verify_backup_step(decision: RestoreDecision, estimate: float) -> Step:
    def list_changes(history: StepHistory) -> Iterable[StepChange]:
        if decision.backup.host and history.state is StepState.FAILED:
            yield StepChange("the backup is marked as damaged", host=decision.backup.host, is_certain=False)

    return Step(
        key=VERIFY_STEP_KEY,
        title="Verify the backup again",
        explanation="Its files may have changed since they were last verified.",
        action=LocalWork(_verify_backup_again(decision)),
        skippable=False,
        estimate=estimate,
        changes=(),
        derive_changes=list_changes,
    )


@deferred_work
def _verify_backup_again(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    """Download the backup if it is on a host, then verify its files, their checksums and their cluster."""
    backup = decision.backup
    directory = locate_local_backup(decision, context)
    snapshot = directory / backup.snapshot.name
    if backup.host and (damage := _download_backup(context, report, backup, directory)):
        return _reject_host_copy(context, report, backup, damage)
    snapshot_result = verify_snapshot(
        snapshot,
        progress=lambda done, total: report.report_progress(
            TransferProgress(f"the verification of {backup.stamp}", done, total)
        ),
        cancelled=report.cancelled.is_set,
    )
    resources_result = verify_resources(directory / backup.resources.name, cancelled=report.cancelled.is_set)
    for check in (*snapshot_result.checks, *resources_result.checks):
        report.log(f"{check.name}: {check.message}")
    verdict, damage = snapshot_result.format_verdict(get_hint_style()), ""
    if not snapshot_result.is_good:
        damage = verdict
    elif not resources_result.is_good:
        damage = resources_result.verdict
    elif (snapshot_result.sha256, resources_result.sha256) != tuple(file.sha256 for file in backup.files):
        damage = f"The SHA-256 of the files in {directory} does not match the manifest."
    if damage:
        invalidate_manifest(get_manifest_path(snapshot))
        # A download has the digests of the files on the host, so those are as bad.
        return _reject_host_copy(context, report, backup, damage) if backup.host else _reject_copy(damage)
    origin = identify_origin(snapshot_result.facts, RunningCluster(openshift=context.view().openshift))
    if origin.is_foreign:
        # Correct its manifest, so that no other plan uses this backup.
        correct_stored_manifest(snapshot, snapshot_result)
        return CheckResult(False, f"{backup.snapshot.name} will not be restored. {origin.evidence}")
    return CheckResult(True, f"{verdict} {resources_result.verdict}")


def _download_backup(context: StepContext, report: Reporter, backup: ChosenBackup, directory: Path) -> str:
    """Return what is wrong with the files on the host, or "" once they are in ``directory``."""
    runner, sudo = context.runner(backup.host), context.get_layout(backup.host).sudo
    files = [HostFileSpec(f"{backup.directory}/{file.name}", file.size, file.sha256) for file in backup.files]
    move_changed_files_aside(directory, backup.files, report)
    try:
        download_from_host(
            runner,
            files,
            directory,
            sudo=sudo,
            progress=report.report_progress,
            cancelled=report.cancelled,
            clock=context.runtime.monotonic,
        )
    except UnexpectedOutput:
        for file in files:  # the transfer may be at fault instead
            if compute_digest_on_host(runner, sudo, file.path) != file.sha256:
                return f"{file.path} on {backup.host} has changed since it was verified."
        raise
    return ""


def _reject_host_copy(
    context: StepContext, report: Reporter, backup: ChosenBackup, damage: str
) -> CheckResult:
    snapshot_path = f"{backup.directory}/{backup.snapshot.name}"
    invalidate_host_copy(context, report, backup.host, snapshot_path, damage)
    return _reject_copy(damage)


def _reject_copy(damage: str) -> CheckResult:
    return CheckResult(
        False,
        f"{damage} This copy will not be restored, and no longer counts as verified. Abandon this run "
        f"({format_key(WriteKey.ABANDON)}) and plan again, to use another copy or an older backup.",
        code=Refusal.BAD_BACKUP,
    )
