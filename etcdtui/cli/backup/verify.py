"""Verifies backup files on this machine, without a cluster."""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.cli.backup import verify_text
from etcdtui.cli.backup.automatic_fetch import fetch_if_missing
from etcdtui.cli.backup.last_backup import LAST_BACKUP_HELP, name_cluster_of, resolve_last_to_search
from etcdtui.cli.backup.verify_text import FileVerification
from etcdtui.cli.cluster import load_cluster_config, load_saved_inventory
from etcdtui.cli.options import Commands, SharedOptions
from etcdtui.cli.terminal_output import (
    StatusLine,
    format_progress_bar,
    is_terminal,
    print_wrapped,
    wrap_for_terminal,
)
from etcdtui.errors import DamagedBackup, EtcdTuiError
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.text import format_size, sanitize

if TYPE_CHECKING:
    from etcdtui.model.backups.host_files import ListedFile
    from etcdtui.model.backups.manifest import Manifest
    from etcdtui.model.membership.cluster_version import ClusterVersion
    from etcdtui.stores.search import LocalBackupMatch, SearchDirectories

EXIT_GOOD, EXIT_BAD, EXIT_NOT_VERIFIED = 0, 1, 2
PROGRESS_INTERVAL = 0.1  # seconds between progress updates

FileVerifier = Callable[[Path, "Manifest | None"], FileVerification]


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``verify`` command."""
    command = commands.add_parser(
        "verify",
        parents=[shared.cluster, shared.json],
        description="Check the files of a backup byte by byte, without a cluster. Given a directory or a "
        "time stamp, also check that each backup has both of its files.",
        examples=("etcdtui verify snapshot.db", "etcdtui verify --contents 2025-03-14_020000"),
        codes={0: "every check passed", 1: "a check failed", 2: "the backup could not be fully checked"},
    )
    command.add_argument(
        "what",
        metavar="FILE|DIR|STAMP",
        help=f"a file, an archive, a directory, a time stamp from etcdtui backups, or {LAST_BACKUP_HELP}",
    )
    command.add_argument(
        "--hash", action="store_true", help="also compute the hash that etcdctl snapshot status prints"
    )
    command.add_argument(
        "--contents", action="store_true", help="also list the kinds, namespaces and prefixes in the snapshot"
    )
    command.set_defaults(run=_run_verify_command)


def _run_verify_command(options: argparse.Namespace) -> int:
    names = name_cluster_of(options.what, options)
    try:
        fetch_if_missing(options.what, options)
        search = resolve_last_to_search(options.what, options)
    except DamagedBackup as damage:
        result = FileVerification(Path(damage.source), False, str(damage))
        if not options.json:
            _print_result(result)
        return _report_results([result], names, as_json=options.json, contents=options.contents)
    return verify_backups(
        *search,
        as_json=options.json,
        etcd_hash=options.hash,
        contents=options.contents,
        names=names,
        get_cluster_identity=lambda: _load_cluster_identity(options),
    )


def _load_cluster_identity(options: argparse.Namespace) -> tuple[str, ClusterVersion]:
    """Return the name and saved cluster ID of the selected cluster, or empty values if there is none."""
    from etcdtui.model.membership.cluster_version import ClusterVersion

    try:
        config = load_cluster_config(options)
    except EtcdTuiError:
        return "", ClusterVersion()
    return config.name, ClusterVersion(load_saved_inventory(config).openshift_id)


def verify_backups(
    source: str,
    get_directories: Callable[[], SearchDirectories],
    *,
    as_json: bool,
    etcd_hash: bool = False,
    contents: bool = False,
    names: Mapping[str, str] | None = None,
    get_cluster_identity: Callable[[], tuple[str, ClusterVersion]] | None = None,
) -> int:
    """Verify the backups that ``source`` names. Return 0 if they are good, 1 if not, and 2 if unknown.

    ``source`` and ``get_directories`` are passed to the backup search, whose errors are raised. Each file is
    compared with its manifest. Unless a single file is named, both files of every backup must exist. With
    ``contents``, also list the contents of each intact snapshot, whatever its manifest says.
    ``get_cluster_identity`` returns the expected cluster name and ID.
    """
    from etcdtui.stores.search import find_local_backups, make_not_found_error

    def verify_file(path: Path, manifest: Manifest | None) -> FileVerification:
        result = _verify_against_manifest(path, manifest, etcd_hash)
        if contents:
            result = _add_contents(result)
        if (
            get_cluster_identity is not None
            and result.facts is not None
            and result.facts.openshift.cluster_id
        ):
            return _check_cluster_id(result, *get_cluster_identity())
        return result

    results: list[FileVerification] = []
    for match in find_local_backups(source, get_directories):
        named_explicitly = Path(source).name == match.file
        for result in _verify_match(match, named_explicitly, verify_file):
            results.append(result)
            if not as_json:
                _print_result(result)
    if not results:
        raise make_not_found_error(source)
    return _report_results(results, names or {}, as_json=as_json, contents=contents)


def _print_result(result: FileVerification) -> None:
    print("\n".join(wrap_for_terminal(line) for line in verify_text.format_result(result)), flush=True)


def _report_results(
    results: Sequence[FileVerification], names: Mapping[str, str], *, as_json: bool, contents: bool
) -> int:
    """Print the overall result, and return the exit code."""
    outcomes = [result.good for result in results]
    summary = verify_text.summarize_results(results)
    if as_json:
        files = [verify_text.result_to_json(result, contents=contents) for result in results]
        print(json.dumps({**names, "good": all(outcomes), "verdict": summary, "files": files}, indent=2))
    elif len(results) > 1:
        print(summary)
    if False in outcomes:
        return EXIT_BAD
    return EXIT_NOT_VERIFIED if None in outcomes else EXIT_GOOD


@contextmanager
def show_progress(
    describe_progress: Callable[[int, int], str], path: Path
) -> Iterator[Callable[[int, int], None]]:
    """Yield a callback that updates a progress line on the terminal, and erase the line afterwards."""
    status_line = StatusLine(sys.stderr)
    printed_at = 0.0

    def on_progress(done: int, total: int) -> None:
        nonlocal printed_at
        now = time.monotonic()
        if now - printed_at >= PROGRESS_INTERVAL and is_terminal(sys.stderr):
            printed_at = now
            status_line.update(
                f"  {format_progress_bar(done, max(total, 1))} {describe_progress(done, total)}  "
                f"{sanitize(path.name, 60)}"
            )

    try:
        yield on_progress
    finally:
        status_line.clear()


def _verify_match(
    match: LocalBackupMatch, named_explicitly: bool, verify_file: FileVerifier
) -> Iterator[FileVerification]:
    """Yield a result for each file of ``match``. ``named_explicitly`` means that the user named this file."""
    from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
    from etcdtui.stores.search import open_archive

    try:
        with open_archive(match) as backups:
            # An archive that holds no backup may be a renamed resources file, if the user named it. If it was
            # only found in a directory, it is unrelated.
            fallback = [match] if named_explicitly else []
            if fallback and not backups and not match.file.endswith(".tar.gz"):
                raise EtcdTuiError(f"There is no backup in {sanitize(match.file)}.", "Specify another file.")
            for backup_files in backups or fallback:
                if backup_files.refusal:
                    yield FileVerification(
                        backup_files.display_path / backup_files.file, None, str(backup_files.refusal)
                    )
                else:
                    yield from _verify_backup_files(backup_files, verify_file)
    except EtcdTuiError as error:
        good = False if isinstance(error, DamagedDatabase) else None  # other errors leave it unknown
        yield FileVerification(match.snapshot_path or match.display_path, good, str(error))


def _verify_backup_files(
    backup_files: LocalBackupMatch, verify_file: FileVerifier
) -> Iterator[FileVerification]:
    """Yield the results for both files of a backup, or only for the file that was named."""
    from etcdtui.procedures.backup.manifests import read_manifest
    from etcdtui.procedures.backup.verification import list_local_files

    backup = backup_files.backup
    manifest: Manifest | None = None
    manifest_error: FileVerification | None = None
    try:
        manifest = read_manifest(backup_files.manifest_path) if backup_files.manifest_path else None
    except EtcdTuiError as error:
        assert backup_files.manifest_path is not None
        manifest_error = FileVerification(
            backup_files.get_display_path(backup_files.manifest_path),
            None,
            Advice("The manifest could not be used:", str(error)),
        )
    files = {"snapshot": backup_files.snapshot_path}
    if backup is not None and not backup_files.file:  # no single file was named
        files["resources file"] = backup_files.directory / backup.resources.name if backup.resources else None
    listed_files: tuple[ListedFile, ...] = ()
    with suppress(EtcdTuiError):  # the verification of each file reports that
        listed_files = list_local_files(*files.values())
    results: list[FileVerification] = []
    for kind, path in files.items():
        if path is not None:
            result = _check_encryption(verify_file(path, manifest), backup_files)
            results.append(result)
            yield replace(result, path=backup_files.get_display_path(path))
        elif backup is not None:
            message = f"The {kind} of {backup.stamp} is missing. A restore needs both files."
            yield FileVerification(backup_files.display_path, False, message)
    if manifest_error is not None:
        yield manifest_error
    is_unpacked = backup_files.display_path != backup_files.directory
    if not is_unpacked and (error_message := _record_results(listed_files, results)):
        print_wrapped(error_message, sys.stderr)


def _record_results(files: tuple[ListedFile, ...], results: Sequence[FileVerification]) -> str:
    """Let all other commands know the result, if both files were read. Return any message for the user."""
    from etcdtui.model.backups.manifest_check import MANIFEST_CHECK
    from etcdtui.model.backups.verification import ResourcesVerification, SnapshotVerification
    from etcdtui.procedures.backup.verification import (
        BackupVerification,
        invalidate_own_manifest,
        record_verification,
    )

    match [result.source for result in results]:
        case [SnapshotVerification() as snapshot, ResourcesVerification() as resources]:
            checks = (check for result in results for check in result.checks if check.name == MANIFEST_CHECK)
            verification = BackupVerification(snapshot, resources, tuple(checks))
            notes = [record_verification(files, verification)]
            if verification.has_damaged_file:
                notes.append(invalidate_own_manifest(results[0].path))
            return " ".join(filter(None, notes))
    return ""


def _verify_against_manifest(path: Path, manifest: Manifest | None, etcd_hash: bool) -> FileVerification:
    """Verify a file and compare it with ``manifest``."""
    from etcdtui.etcd.snapshot.resources_archive import verify_resources
    from etcdtui.etcd.snapshot.verify import verify_snapshot
    from etcdtui.model.backups.manifest_check import (
        check_resources_against_manifest,
        check_snapshot_against_manifest,
    )
    from etcdtui.model.backups.verification import FileKind, describe_failed_verification
    from etcdtui.procedures.backup.manifests import correct_stored_manifest

    try:
        if path.name.endswith(".tar.gz"):
            resources = verify_resources(path)
            result = FileVerification(
                path,
                resources.is_good,
                resources.verdict,
                resources.sha256,
                resources.checks,
                source=resources,
            )
            manifest_checks = [check_resources_against_manifest(manifest, resources)] if manifest else []
        else:
            with show_progress(
                lambda done, total: f"{format_size(done)} of {format_size(total)}", path
            ) as progress:
                verification = verify_snapshot(path, progress=progress, etcd_hash=etcd_hash)
            # Another kind of file that fails no check is neither good nor bad.
            has_verdict = verification.kind is FileKind.SNAPSHOT or bool(verification.failed_checks)
            good = verification.is_good if has_verdict else None
            result = FileVerification(
                path,
                good,
                verification.format_verdict(get_hint_style()),
                verification.sha256,
                verification.checks,
                verification.facts,
                verification.kind,
                source=verification,
            )
            manifest_checks = []
            if manifest:
                comparison = check_snapshot_against_manifest(manifest, verification)
                manifest_checks.append(comparison)
                if comparison.ok and verification.is_good:
                    correction = correct_stored_manifest(path, verification)
                    if correction:
                        manifest_checks.append(replace(comparison, message=correction))
    except EtcdTuiError as error:
        return FileVerification(path, None, str(error))
    result = replace(result, checks=(*result.checks, *manifest_checks))
    if all(check.ok for check in manifest_checks):
        return result
    return replace(result, good=False, verdict=describe_failed_verification(path.name, result.checks))


def _check_cluster_id(
    result: FileVerification, cluster_name: str, cluster_version: ClusterVersion
) -> FileVerification:
    """Check by the cluster ID in the snapshot whether it belongs to the given cluster."""
    assert result.facts is not None
    if not cluster_version.cluster_id:
        return result
    if not result.facts.openshift.is_different_cluster(cluster_version):
        return replace(result, foreign=False)
    warning = (
        f"It belongs to ANOTHER cluster, not {sanitize(cluster_name)} ({cluster_version.cluster_id}). "
        "Never restore it there."
    )
    return replace(result, foreign=True, verdict=f"{result.verdict} {warning}")


def _has_reliable_keys(result: FileVerification) -> bool:
    """Return whether the file is an undamaged snapshot, whatever its manifest says."""
    from etcdtui.model.backups.manifest_check import MANIFEST_CHECK
    from etcdtui.model.backups.verification import CheckOutcome

    failed = {check.name for check in result.checks if check.outcome is CheckOutcome.FAILED}
    return result.facts is not None and failed <= {MANIFEST_CHECK}


def _check_encryption(result: FileVerification, backup_files: LocalBackupMatch) -> FileVerification:
    """If values are encrypted, report which keys they use and whether the backup contains those keys."""
    if not (result.facts and result.facts.may_be_encrypted and _has_reliable_keys(result)):
        return result
    from etcdtui.openshift.objects.encrypted_values import check_encryption, count_encrypted_values

    try:
        resources = backup_files.find_resources_file()
        counts = count_encrypted_values(result.path, resources)
    except EtcdTuiError as error:
        verdict: str = Advice(f"{result.verdict} Its encryption could not be checked:", str(error))
        return replace(result, good=_downgrade_to_unknown(result.good), verdict=verdict)
    if not counts:
        return result
    check, lacks_keys = check_encryption(counts, has_resources=resources is not None)
    good = _downgrade_to_unknown(result.good) if lacks_keys else result.good
    verdict = result.verdict if check.ok else f"{result.verdict} But {check.message}"
    return replace(result, good=good, verdict=verdict, checks=(*result.checks, check))


def _downgrade_to_unknown(good: bool | None) -> bool | None:
    """Turn a good result into an unknown one. A bad result stays bad."""
    return None if good else good


def _add_contents(result: FileVerification) -> FileVerification:
    """Add a summary of the snapshot's contents to the result."""
    from etcdtui.procedures.backup.local_backups import summarise_snapshot

    if not _has_reliable_keys(result):
        return result
    try:
        with show_progress(
            lambda done, total: f"{done * 100 // max(total, 1)} % of the keys", result.path
        ) as progress:
            return replace(result, contents=summarise_snapshot(result.path, progress))
    except EtcdTuiError as error:
        verdict = Advice(f"{result.verdict} Its contents could not be listed:", str(error))
        return replace(result, good=_downgrade_to_unknown(result.good), verdict=verdict)
