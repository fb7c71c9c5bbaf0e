"""Makes a verified backup on this machine from the data that a restore replaced, so that it can be undone."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Sequence
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Final, TypeVar

from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.etcd.snapshot.resources_archive import verify_resources
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key, get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.local_files import TransferProgress, compute_sha256, ensure_private_directory
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.backups.verification import FileKind, SnapshotFacts
from etcdtui.procedures.backup.adopt import copy_backup_file
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, pass_with_warnings
from etcdtui.procedures.restore.chosen_backup import (
    COLLECTED_BACKUP_FACT,
    VERIFY_STEP_KEY,
    locate_local_backup,
)
from etcdtui.procedures.restore.decision import OldData, OldFile, RestoreDecision
from etcdtui.procedures.restore.steps.save_resources import save_resources
from etcdtui.remote.etcd_data import stat_file
from etcdtui.remote.host_download import HostFileSpec, download_from_host
from etcdtui.text import format_number, join_with_and

T = TypeVar("T")

SOURCE_FACT: Final = "source"  # the position in ``OldData.databases`` of the one that was used


def make_collect_old_data_step(decision: RestoreDecision, old_data: OldData, estimate: float) -> Step:
    return Step(
        key=VERIFY_STEP_KEY,
        title="Download and verify the old data",
        explanation="The newest intact database from before the restore becomes a snapshot.",
        action=LocalWork(_collect_old_data(decision, old_data)),
        skippable=False,
        estimate=estimate,
        changes=(),
    )


@deferred_work
def _collect_old_data(
    context: StepContext, report: Reporter, decision: RestoreDecision, old_data: OldData
) -> CheckResult:
    directory = locate_local_backup(decision, context)
    ensure_private_directory(directory)
    snapshot, archive = (directory / file.name for file in decision.backup.files)
    source, facts = _use_first_intact(
        context, report, old_data.databases, snapshot, partial(_make_snapshot, context, report)
    )
    save_resources(decision)(context, report)
    current_resources = OldFile(decision.recovery.host, decision.saved_resources)
    resources, _ = _use_first_intact(
        context, report, (*old_data.archives, current_resources), archive, _copy_archive
    )
    backup = replace(
        decision.backup,
        revision=facts.revision,
        live_keys=facts.live_keys,
        snapshot=_describe_file(snapshot),
        resources=_describe_file(archive),
    )
    warnings = _list_data_warnings(context, facts, old_data.last_revision)
    if resources is current_resources:
        warnings.append(
            "The static pods' old files are gone, so the current ones are used. "
            "They may lack the keys for encrypted objects."
        )
    result = pass_with_warnings(
        f"{source.path} on {source.host} is intact, at revision {format_number(facts.revision)}. "
        f"It is saved in {directory}.",
        *warnings,
    )
    collected = {COLLECTED_BACKUP_FACT: asdict(backup), SOURCE_FACT: old_data.databases.index(source)}
    return replace(result, facts={**result.facts, **collected})


def _use_first_intact(
    context: StepContext,
    report: Reporter,
    files: Sequence[OldFile],
    target: Path,
    convert: Callable[[Path, Path], T],
) -> tuple[OldFile, T]:
    """Download the files in turn, until ``convert`` makes ``target`` from one without a DamagedDatabase."""
    for number, file in enumerate(files):
        runner, sudo = context.runner(file.host), context.get_layout(file.host).sudo
        size_and_mtime = stat_file(runner, sudo, file.path)
        if size_and_mtime is None:
            report.log(f"{file.path} on {file.host} is gone.")
            continue
        download_directory = target.with_name(f".{target.name}.{number}")
        (downloaded,) = download_from_host(
            runner,
            [HostFileSpec(file.path, size_and_mtime[0])],
            download_directory,
            sudo=sudo,
            progress=report.report_progress,
            cancelled=report.cancelled,
            clock=context.runtime.monotonic,
        )
        target.unlink(missing_ok=True)  # from an earlier attempt at this step
        try:
            return file, convert(downloaded.path, target)
        except DamagedDatabase as damage:
            report.log(f"{file.path} on {file.host} cannot be used. {damage.message}")
        finally:
            shutil.rmtree(download_directory, ignore_errors=True)
    locations = join_with_and([f"{file.path} on {file.host}" for file in files])
    raise NotAllowed(
        f"None of these files is intact: {locations}. Nothing was stopped.",
        f"Abandon this run, and restore a backup: {format_key(WriteKey.RESTORE)}.",
        code=Refusal.DATA_MISSING,
    )


def _make_snapshot(context: StepContext, report: Reporter, database: Path, target: Path) -> SnapshotFacts:
    """Verify a database, and copy it with the digest that etcd requires of a snapshot."""
    verification = verify_snapshot(
        database,
        progress=lambda done, total: report.report_progress(
            TransferProgress("the verification", done, total)
        ),
        cancelled=report.cancelled.is_set,
    )
    facts = verification.facts
    if facts is None or not (verification.is_good or verification.lacks_only_digest):
        raise DamagedDatabase(verification.format_verdict(get_hint_style()))
    origin = identify_origin(facts, RunningCluster(openshift=context.view().openshift))
    if origin.is_foreign:
        raise DamagedDatabase(origin.evidence)
    padding = facts.page_size if verification.kind is FileKind.COPY_OR_TRUNCATED else 0
    copy_backup_file(database, target, append_digest=verification.lacks_only_digest, padding=padding)
    return facts


def _copy_archive(archive: Path, target: Path) -> None:
    verification = verify_resources(archive)
    if not verification.is_good:
        raise DamagedDatabase(verification.verdict)
    copy_backup_file(archive, target)


def _describe_file(path: Path) -> ManifestFile:
    return ManifestFile(path.name, path.stat().st_size, compute_sha256(path))


def _list_data_warnings(context: StepContext, facts: SnapshotFacts, last_revision: int) -> list[str]:
    warnings = [f"The alarm {alarm} returns with this data." for alarm in facts.alarm_descriptions]
    if facts.revision < last_revision:
        warnings.append(
            f"The old cluster's last writes, up to revision {format_number(last_revision)}, are lost."
        )
    old_version, version = facts.openshift.version, context.view().openshift.version
    if old_version and version and old_version != version:
        warnings.append(f"This data is from OpenShift {old_version}, so it may not start on {version}.")
    return warnings
