"""Turns a database and a resources archive on a host into the two files of a backup."""

import shutil
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from etcdtui.errors import NotAllowed, NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.etcd.snapshot.resources_archive import verify_resources
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import TransferProgress, compute_sha256, ensure_private_directory
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.backups.verification import FileKind, SnapshotFacts
from etcdtui.procedures.backup.adopt import copy_backup_file
from etcdtui.procedures.backup.downloads.host_files import fetch_from_host
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.procedures.restore.chosen_backup import locate_local_backup
from etcdtui.procedures.restore.decision import ChosenBackup, OldFile, RestoreDecision
from etcdtui.procedures.restore.steps.checks.encryption_keys import (
    MissingKeys,
    require_keys,
    require_keys_on_host,
)
from etcdtui.procedures.restore.steps.save_resources import save_resources
from etcdtui.procedures.restore.surveying.databases import get_database_path
from etcdtui.procedures.restore.transfers import describe_full_verification
from etcdtui.remote.database_check import CheckedDatabase, CheckNotRun, check_database_on_host
from etcdtui.remote.etcd_data import stat_file
from etcdtui.remote.host_download import HostFileSpec
from etcdtui.remote.runner import CommandResult
from etcdtui.shell import load_script
from etcdtui.text import format_number

HOST_COPY_TIMEOUT = 900.0  # seconds
STILL_WRITING_EXIT_CODE = 3  # of copy_database.sh


def copy_member_database(context: StepContext, report: Reporter, decision: RestoreDecision) -> str:
    """Copy the database of a member that may be running, and return the path of the copy."""
    node, copy = decision.recovery, decision.first_database_copy
    script = ("sh", "-c", load_script("restore/copy_database"), "etcdtui-copy-database")
    argv = (*node.layout.sudo, *script, get_database_path(node.member_directory), copy)
    report.check_before_change()
    result = context.runner(node.host).run(argv, timeout=HOST_COPY_TIMEOUT)
    if result.status == STILL_WRITING_EXIT_CODE:
        raise NotAllowed(
            f"etcd on {node.host} keeps writing to its database, so no consistent copy could be made. "
            "Nothing was stopped.",
            "Check whether quorum has returned. If not, try again in a minute.",
            code=Refusal.FILE_CHANGED,
        )
    if not result.ok:
        raise NotAllowed(
            f"The database on {node.host} could not be copied to {copy}: {result.reason}.",
            "Fix that and try again. Only if it cannot be read, abandon this run and choose other data.",
            code=Refusal.FILE_CHANGED,
        )
    if result.stdout:  # an interrupted download was of another copy
        snapshot = locate_local_backup(decision, context) / decision.backup.snapshot.name
        shutil.rmtree(locate_download(snapshot, "current"), ignore_errors=True)
    return copy


def collect_snapshot(
    context: StepContext, report: Reporter, decision: RestoreDecision, file: OldFile, download_name: str
) -> tuple[ManifestFile, SnapshotFacts]:
    """Verify a database, and describe the snapshot that it becomes. Raises NotFound and DamagedDatabase.

    That snapshot is saved on this machine, unless the database is verified on its host.
    """
    target = locate_local_backup(decision, context) / decision.backup.snapshot.name
    if is_verified_in_place(decision, file):
        checked = check_on_recovery_host(context, report, decision, file.path)
        _require_own_cluster(context, checked.facts)
        return ManifestFile(target.name, checked.size, checked.sha256), checked.facts
    convert = partial(_make_snapshot, context, report)
    facts = _download_and_convert(context, report, file, target, convert, download_name)
    return ManifestFile(target.name, target.stat().st_size, compute_sha256(target)), facts


def collect_archive(
    context: StepContext,
    report: Reporter,
    decision: RestoreDecision,
    database: tuple[OldFile, SnapshotFacts],
    file: OldFile,
    download_name: str,
) -> tuple[ManifestFile, str]:
    """Download and verify a resources archive, which is small, and try its keys on the verified database.

    Also return a sentence about those keys. Raises NotFound, DamagedDatabase and MissingKeys.
    """

    def verify_and_save(archive: Path, target: Path) -> tuple[ManifestFile, str]:
        verification = verify_resources(archive)
        if not verification.is_good:
            raise DamagedDatabase(verification.verdict)
        try:
            keys_note = _try_keys(context, decision, database, archive)
        except MissingKeys as error:
            if not decision.source.needs_member_data:
                raise
            keys_note = error.message  # the member's own data ran with these very files
        if not is_verified_in_place(decision, file):  # alone, it would be listed as an incomplete backup
            _replace_with_copy(archive, target)
        return ManifestFile(target.name, verification.size, verification.sha256), keys_note

    target = locate_local_backup(decision, context) / decision.backup.resources.name
    return _download_and_convert(context, report, file, target, verify_and_save, download_name)


def _try_keys(
    context: StepContext, decision: RestoreDecision, database: tuple[OldFile, SnapshotFacts], archive: Path
) -> str:
    source, facts = database
    if is_verified_in_place(decision, source):
        return require_keys_on_host(context, decision.recovery, source.path, archive)
    snapshot = locate_local_backup(decision, context) / decision.backup.snapshot.name
    return require_keys(snapshot, archive) if facts.may_be_encrypted else ""


def require_api_server_keys(
    context: StepContext, report: Reporter, decision: RestoreDecision, database: tuple[OldFile, SnapshotFacts]
) -> str:
    """From 4.18, the API servers keep their own keys, whatever the archive has. Raises NotAllowed.

    Return a warning if their files cannot be read, because the restore may be needed for that very reason.
    """
    if not decision.etcd_only:
        return ""
    host = decision.recovery.host
    save_resources(decision)(context, report)
    with TemporaryDirectory() as directory:
        try:
            _download_and_convert(
                context,
                report,
                OldFile(host, decision.saved_resources),
                Path(directory, "current", "resources"),
                lambda archive, _: _try_keys(context, decision, database, archive),
                "keys",
            )
        except NotFound:
            return f"The API server's keys were not tried: the pods' files on {host} could not be packed."
        except MissingKeys as error:
            raise NotAllowed(
                f"The API server on {host} lacks a key of this encrypted data, and the restore script does "
                "not install the archive's. Nothing was stopped.",
                "Abandon this run, and restore a newer backup or recover objects from this one. Or install "
                f"the archive's kube-apiserver files and manifest on {host}, and plan again.",
                code=Refusal.BAD_BACKUP,
            ) from error
    return ""


def is_verified_in_place(decision: RestoreDecision, file: OldFile) -> bool:
    return decision.verifies_on_host and file.host == decision.recovery.host


def describe_verification(
    context: StepContext, decision: RestoreDecision, file: OldFile, revision: int
) -> str:
    """Return what a passed check has shown, as the rest of a sentence that starts with the data's name."""
    position = f"at revision {format_number(revision)}"
    if is_verified_in_place(decision, file):
        return f"has a valid structure, {position}. Its entries were not checked."
    return f"is intact, {position}. It is saved in {locate_local_backup(decision, context)}."


def check_on_recovery_host(
    context: StepContext, report: Reporter, decision: RestoreDecision, path: str
) -> CheckedDatabase:
    """Raises like ``check_database_on_host``, but NotAllowed if a check gave no result."""
    node = decision.recovery
    report.log(f"Checking {path} on {node.host}")
    try:
        return check_database_on_host(context.runner(node.host), node.layout, path)
    except (CheckNotRun, UnreadableDatabase) as error:
        raise NotAllowed(
            f"The data is not verified. {error.message}",
            f"Try again. Or abandon this run, plan again, and {describe_full_verification(decision)}.",
            code=Refusal.STALE_DATA,
        ) from error


def _download_and_convert[T](
    context: StepContext,
    report: Reporter,
    file: OldFile,
    target: Path,
    convert: Callable[[Path, Path], T],
    download_name: str,
) -> T:
    """Let ``convert`` make ``target`` from the file, and return its result.

    An interrupted download with the same ``download_name`` is continued. Raises NotFound, and the errors of
    the download and of ``convert``, which leave an earlier ``target`` as it is.
    """
    runner, sudo = context.runner(file.host), context.get_layout(file.host).sudo
    size_and_mtime = stat_file(runner, sudo, file.path)
    if size_and_mtime is None:
        raise NotFound(f"{file.path} on {file.host} is gone.")
    ensure_private_directory(target.parent)
    download_directory = locate_download(target, download_name)
    source = HostFileSpec(file.path, size_and_mtime[0])
    (downloaded,) = fetch_from_host(context, report, file.host, [source], download_directory)
    try:
        return convert(downloaded.path, target)
    finally:
        shutil.rmtree(download_directory, ignore_errors=True)
        with suppress(OSError):
            target.parent.rmdir()  # if nothing was saved


def locate_download(target: Path, download_name: str) -> Path:
    return target.with_name(f".{target.name}.{download_name}")


def _make_snapshot(context: StepContext, report: Reporter, database: Path, target: Path) -> SnapshotFacts:
    """Verify a database, and copy it with the digest that etcd requires. Raises DamagedDatabase."""
    verification = verify_snapshot(
        database,
        progress=lambda done, total: report.report_progress(
            TransferProgress("the verification", done, total)
        ),
        cancelled=report.cancelled.is_set,
    )
    facts = verification.facts
    if facts is None or not (verification.is_good or verification.lacks_only_digest):
        raise DamagedDatabase(replace(verification, name="the database").format_verdict(get_hint_style()))
    _require_own_cluster(context, facts)
    padding = facts.page_size if verification.kind is FileKind.COPY_OR_TRUNCATED else 0
    _replace_with_copy(database, target, append_digest=verification.lacks_only_digest, padding=padding)
    return facts


def _require_own_cluster(context: StepContext, facts: SnapshotFacts) -> None:
    origin = identify_origin(facts, RunningCluster(openshift=context.view().openshift))
    if origin.is_foreign:
        raise DamagedDatabase(origin.evidence)


def make_snapshot_on_host(
    context: StepContext, decision: RestoreDecision, database: str, snapshot: ManifestFile
) -> CommandResult:
    """Make the same snapshot from the recovery host's own file, so that it need not be uploaded."""
    node, target = decision.recovery, f"{decision.restore_directory}/{snapshot.name}"
    script = ("sh", "-c", load_script("restore/make_snapshot"), "etcdtui-make-snapshot")
    argv = (*node.layout.sudo, *script, database, target, str(snapshot.size), snapshot.sha256)
    return context.runner(node.host).run(argv, timeout=HOST_COPY_TIMEOUT)


def _replace_with_copy(source: Path, target: Path, *, append_digest: bool = False, padding: int = 0) -> None:
    """Keep an earlier ``target`` until the copy is complete, because it may be the only verified one."""
    new_file = target.with_name(f".{target.name}.new")
    new_file.unlink(missing_ok=True)
    copy_backup_file(source, new_file, append_digest=append_digest, padding=padding)
    new_file.replace(target)


def describe_collected_backup(
    planned: ChosenBackup, facts: SnapshotFacts, snapshot: ManifestFile, archive: ManifestFile
) -> ChosenBackup:
    return replace(
        planned, revision=facts.revision, live_keys=facts.live_keys, snapshot=snapshot, resources=archive
    )


def list_alarm_warnings(facts: SnapshotFacts) -> list[str]:
    return [f"The alarm {alarm} returns with this data." for alarm in facts.alarm_descriptions]
