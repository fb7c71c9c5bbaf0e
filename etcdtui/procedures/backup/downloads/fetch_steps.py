"""Steps that fetch a backup from a store or a host: download, decrypt, unpack and verify.

The store's manifest is saved next to the files (``FETCHED_MANIFEST_FILE``), so that later steps do not need
the store.
"""

import shutil
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from etcdtui import __version__
from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import (
    PART_SUFFIX,
    compute_sha256,
    ensure_private_directory,
    is_fully_written,
    lock_directory,
    require_free_space,
    translate_os_errors,
    write_file_atomically,
)
from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX
from etcdtui.model.backups.host_files import ListedFile, parse_stamp
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import BadManifest, Manifest, ManifestFile, RecordedCopy
from etcdtui.model.backups.manifest_check import correct_cluster_identity
from etcdtui.model.backups.origin import identify_origin
from etcdtui.model.backups.verification import IDENTITY_CHECK, REHEARSAL_CHECK
from etcdtui.model.cluster.storage import backup_inventory
from etcdtui.monitoring.state_directory.verification_records import remove_record
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.adopt import copy_backup_file
from etcdtui.procedures.backup.downloads.host_files import fetch_from_host
from etcdtui.procedures.backup.downloads.verify_download import (
    make_progress_callback,
    verify_downloaded_files,
)
from etcdtui.procedures.backup.verification import (
    BackupVerification,
    record_damage,
    record_verification,
    verify_backup,
)
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext, pass_with_warnings
from etcdtui.remote.host_download import HostFileSpec
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.base import BackupStore, DigestMismatch
from etcdtui.stores.download import download_from_store
from etcdtui.stores.search import open_backup
from etcdtui.text import format_size, sanitize

FETCHED_MANIFEST_FILE = ".fetched.json"
NEW_COPY_TIMEOUT = 5.0  # seconds; only the listing of this machine matters
PACKED_DIRECTORY = ".packed"  # holds a download until it is unpacked
INHERITED_CHECKS = frozenset({IDENTITY_CHECK, REHEARSAL_CHECK})
"""Checks whose results cannot be reproduced from the files alone."""


@dataclass(frozen=True, slots=True)
class FetchDecision:
    """The backup to fetch, as stored in the run's record.

    ``directory`` and ``manifest`` are object names in ``store``. ``folder`` is the name of the local
    directory. ``identity`` is the requested identity file; if it is empty, the one configured when the step
    runs is used. ``manifest`` is empty if the store has none; ``files`` are those of its listing.
    Without a ``store`` they are on ``host``, and without that on this machine, packed.
    """

    stamp: str
    store: str
    directory: str
    manifest: str
    folder: str
    encrypted: bool
    identity: str
    files: tuple[ListedFile, ...] = ()
    host: str = ""
    digests: Mapping[str, str] = field(default_factory=dict, hash=False)  # of the plain files, by name
    packed_snapshot: str = ""  # the name of the file that must be unpacked

    @property
    def source(self) -> str:
        """The directory, after the name of its store or host."""
        return ":".join(filter(None, (self.store or self.host, self.directory)))


@dataclass(frozen=True, slots=True)
class _StoredFile:
    """One file of the backup, and the object that contains it."""

    file: ManifestFile  # without a manifest, it has no digest and the size of the object
    object_name: str
    size: int  # size of the object in bytes
    sha256: str | None  # digest of the object; None if the manifest does not have it


def resolve_identity_file(store: ConfiguredStore, requested_path: str) -> Path:
    """Return the identity file that decrypts a store's backups. Raises NotAllowed if none is known."""
    path = Path(requested_path) if requested_path else store.identity
    if path is None:
        raise NotAllowed(
            f"The backups in {store.name} are encrypted with age, and no identity is set to decrypt them.",
            'Set age_identity = "~/key.txt" in clusters.toml, or pass --identity FILE.',
            code=Refusal.ENCRYPTED,
        )
    return path


@deferred_work
def fetch_backup_files(context: StepContext, report: Reporter, decision: FetchDecision) -> CheckResult:
    from etcdtui.stores.encryption import CannotDecrypt, WrongIdentity

    directory = context.backup_locations.get_backup_directory(decision.folder)
    try:
        if decision.packed_snapshot:
            return _fetch_packed_copy(context, report, decision, directory)
        if decision.host:
            return _download_host_copy(context, report, decision, directory)
        return download_store_copy(context, report, decision)
    except (DamagedDatabase, DigestMismatch, CannotDecrypt) as error:
        if not isinstance(error, WrongIdentity):
            record_damage(decision.files, error.message)  # the next fetch prefers another copy
        raise


def _download_host_copy(
    context: StepContext, report: Reporter, decision: FetchDecision, directory: Path
) -> CheckResult:
    sources = [HostFileSpec(f"{file.directory}/{file.name}", file.size) for file in decision.files]
    fetch_from_host(context, report, decision.host, sources, directory)
    return CheckResult(True, f"Both files are in {directory}, and their SHA-256 digests match.")


def _fetch_packed_copy(
    context: StepContext, report: Reporter, decision: FetchDecision, directory: Path
) -> CheckResult:
    """Leave the two plain files in ``directory``, or nothing if they cannot be unpacked."""
    source = downloads = directory / PACKED_DIRECTORY
    ensure_private_directory(directory)
    with lock_directory(directory):
        ensure_private_directory(downloads)
        if decision.host:
            _download_host_copy(context, report, decision, downloads)
        elif decision.store:
            _download_from_store(
                context.backup_locations.get_store(decision.store), decision, downloads, report
            )
        else:
            source = Path(decision.directory)
        report.log(f"Unpacking {decision.packed_snapshot}")
        snapshot_name, resources_name = _list_plain_names(decision)
        try:
            with (
                open_backup(str(source / decision.packed_snapshot), lambda: ()) as (_, snapshot),
                translate_os_errors(f"{source} cannot be copied"),
            ):
                copy_backup_file(source / resources_name, directory / resources_name)
                copy_backup_file(snapshot, directory / snapshot_name)
        except DamagedDatabase, NotAllowed:
            shutil.rmtree(directory, ignore_errors=True)
            raise
        shutil.rmtree(downloads, ignore_errors=True)
    return CheckResult(True, f"Both files are unpacked in {directory}.")


def _list_plain_names(decision: FetchDecision) -> list[str]:
    """Return the local names of the snapshot and the resources archive."""
    names = (file.name for file in decision.files)
    plain_names = (Path(name).stem if name == decision.packed_snapshot else name for name in names)
    return sorted(name for name in plain_names if name.endswith((".db", ".tar.gz")))


def download_store_copy(context: StepContext, report: Reporter, decision: FetchDecision) -> CheckResult:
    """Download both files. The smaller one comes first, so that a wrong identity is noticed early."""
    directory = context.backup_locations.get_backup_directory(decision.folder)
    ensure_private_directory(directory)
    with lock_directory(directory):
        manifest = _read_saved_manifest(directory)
        if manifest is not None and _has_all_files(directory, manifest):
            return CheckResult(True, f"Both files are already in {directory}.")
        configured = context.backup_locations.get_store(decision.store)
        return _download_from_store(configured, decision, directory, report)


def _download_from_store(
    configured: ConfiguredStore, decision: FetchDecision, directory: Path, report: Reporter
) -> CheckResult:
    """Download the manifest and both files into ``directory``, and decrypt the files if necessary."""
    store = configured.open()
    if decision.manifest:
        raw, manifest = _read_store_manifest(store, decision)
        write_file_atomically(directory / FETCHED_MANIFEST_FILE, raw)
        stored_files = _list_stored_files(store, decision, manifest)
    else:
        stored_files = _list_files_without_manifest(decision)
    stored_files.sort(key=lambda stored_file: stored_file.size)
    missing_bytes = sum(_count_missing_bytes(directory, stored_file) for stored_file in stored_files)
    require_free_space(directory, missing_bytes)
    identity = resolve_identity_file(configured, decision.identity) if decision.encrypted else None
    for stored_file in stored_files:
        if not decision.manifest and is_fully_written(directory / stored_file.file.name):
            continue  # from an earlier attempt
        if identity is None:
            local_file = _download_plain(store, stored_file, directory, report)
        else:
            local_file = _download_and_decrypt(store, stored_file, directory, identity, report)
        report.log(f"{local_file.name}  {format_size(local_file.size)}  sha256 {local_file.sha256}")
    total = format_size(sum(stored_file.file.size for stored_file in stored_files))
    decrypted_note = ", decrypted" if identity else ""
    digest_note = ", and their SHA-256 digests match the manifest" if decision.manifest else ""
    return CheckResult(True, f"Both files ({total}{decrypted_note}) are in {directory}{digest_note}.")


def _download_plain(
    store: BackupStore, stored_file: _StoredFile, directory: Path, report: Reporter
) -> ManifestFile:
    return download_from_store(
        store,
        stored_file.object_name,
        directory / stored_file.file.name,
        size=stored_file.size,
        sha256=stored_file.sha256,
        progress=report.report_progress,
        cancelled=report.cancelled,
    )


def _download_and_decrypt(
    store: BackupStore, stored_file: _StoredFile, directory: Path, identity: Path, report: Reporter
) -> ManifestFile:
    """Download the encrypted object into a hidden file, then decrypt it. Decryption errors are passed on."""
    from etcdtui.stores.encryption import CannotDecrypt, WrongIdentity, count_identities, decrypt_file

    target = directory / stored_file.file.name
    encrypted_path = directory / f".{stored_file.file.name}{ENCRYPTED_SUFFIX}"
    if is_fully_written(target):
        # An earlier attempt has decrypted the file, so it is only compared with the manifest.
        return download_from_store(
            store, stored_file.object_name, target, size=stored_file.file.size, sha256=stored_file.file.sha256
        )
    count_identities(identity)  # fail before the download if the identity is unusable
    if not _is_downloaded(encrypted_path, stored_file, report):
        with translate_os_errors(f"{encrypted_path} cannot be removed"):
            encrypted_path.unlink(missing_ok=True)
        download_from_store(
            store,
            stored_file.object_name,
            encrypted_path,
            size=stored_file.size,
            sha256=stored_file.sha256,
            progress=report.report_progress,
            cancelled=report.cancelled,
        )
    expected = (stored_file.file.size, stored_file.file.sha256) if stored_file.file.sha256 else None
    try:
        local_file = decrypt_file(
            encrypted_path, target, identity, report.report_progress, report.cancelled, expected=expected
        )
    except WrongIdentity:
        raise  # keep the file, because another identity may decrypt it
    except CannotDecrypt:
        encrypted_path.unlink(missing_ok=True)
        raise
    with translate_os_errors(f"{encrypted_path} cannot be removed"):
        encrypted_path.unlink()
    return local_file


def _is_downloaded(encrypted_path: Path, stored_file: _StoredFile, report: Reporter) -> bool:
    """Return whether an earlier attempt downloaded the object.

    If its digest is unknown, only the size is compared; decryption will detect any damage.
    """
    if not is_fully_written(encrypted_path) or encrypted_path.stat().st_size != stored_file.size:
        return False
    return (
        stored_file.sha256 is None or compute_sha256(encrypted_path, report.cancelled) == stored_file.sha256
    )


@deferred_work
def verify_fetched_backup(context: StepContext, report: Reporter, decision: FetchDecision) -> CheckResult:
    """Verify every byte of both files, and only then write their manifest."""
    directory = context.backup_locations.get_backup_directory(decision.folder)
    with lock_directory(directory):
        verify = _verify_and_write_manifest if decision.manifest else _verify_without_manifest
        result = verify(context, decision, directory, report)
    if result.allowed and decision.manifest:
        remove_record(decision.files)  # an earlier download may have failed
    context.refresh_backup_listings(NEW_COPY_TIMEOUT)  # the next plan may need the copy
    return result


def _verify_without_manifest(
    context: StepContext, decision: FetchDecision, directory: Path, report: Reporter
) -> CheckResult:
    snapshot, archive = (directory / name for name in _list_plain_names(decision))
    result = verify_backup(
        snapshot, archive, make_progress_callback(report, snapshot), report.cancelled.is_set
    )
    if damage := result.damage or _describe_digest_mismatch(decision, result):
        record_damage(decision.files, damage)
        shutil.rmtree(directory, ignore_errors=True)  # the next fetch would reuse the files
        advice = "The download was removed. Abandon this run, then fetch it again or use another backup."
        return CheckResult(False, Advice(damage, advice), code=Refusal.BAD_BACKUP)
    record_verification(decision.files, result, download=snapshot)
    origin = identify_origin(result.snapshot.facts, backup_inventory.get_cluster_identity(context.view()))
    return pass_with_warnings(
        f"{result.snapshot.format_verdict(get_hint_style())} Both files are in {directory}.",
        "" if origin.is_foreign is False else origin.evidence,
    )


def _describe_digest_mismatch(decision: FetchDecision, result: BackupVerification) -> str:
    for file in (result.snapshot, result.resources):
        if file and decision.digests.get(file.name, file.sha256) != file.sha256:
            return f"{file.name} is NOT good: its SHA-256 is not the one in its manifest."
    return ""


def _verify_and_write_manifest(
    context: StepContext, decision: FetchDecision, directory: Path, report: Reporter
) -> CheckResult:
    """Verify the fetched files, write their manifest, and check which cluster they belong to.

    Raises NotAllowed if ``directory`` does not contain the planned backup.
    """
    fetched_manifest = _read_saved_manifest(directory)
    if fetched_manifest is None:
        raise NotAllowed(
            f"etcdtui has not fetched a backup to {directory}.", "Fetch it again.", code=Refusal.NO_BACKUP
        )
    digests = {file.name: file.sha256 for file in fetched_manifest.files}
    if {parse_stamp(name) for name in digests} != {decision.stamp}:
        message = (
            f"{directory} does not contain the backup {sanitize(decision.stamp)}: "
            f"{sanitize(', '.join(digests))}."
        )
        raise NotAllowed(message, "Use another backup.", code=Refusal.BAD_BACKUP)
    downloaded = verify_downloaded_files(directory, decision.store, digests, report)
    if rejected := downloaded.reject_if_bad():
        if downloaded.has_arrived_unchanged:
            record_damage(decision.files, next(check.message for check in downloaded.checks if not check.ok))
        return rejected
    verification = downloaded.snapshot_verification
    now = manifests.to_utc_datetime(context.now())
    assert verification.facts is not None
    inherited_checks = [check for check in fetched_manifest.checks if check.name in INHERITED_CHECKS]
    checks = (*downloaded.checks, *inherited_checks)
    manifest = correct_cluster_identity(
        replace(fetched_manifest, etcdtui_version=__version__, verified_at=now, checks=checks),
        verification.facts,
    )
    copy = RecordedCopy(
        LOCAL_MACHINE.name,
        str(directory),
        now,
        f"sha256 made here, as the manifest in {decision.store} says",
    )
    manifest = downloaded.save_manifest(manifests.with_copy(manifest, copy))
    identity = identify_origin(verification.facts, backup_inventory.get_cluster_identity(context.view()))
    if not manifest.is_good:
        return CheckResult(
            False,
            f"{verification.name} arrived intact, but {manifests.REHEARSAL_FAILED_MESSAGE}",
            code=Refusal.BAD_BACKUP,
        )
    # The plan has already warned about another cluster's backup, unless the store's manifest hid that.
    if identity.is_foreign and manifest.openshift_id != fetched_manifest.openshift_id:
        message = f"{verification.name} must not be restored here. {identity.evidence}"
        return CheckResult(False, message, code=Refusal.OTHER_CLUSTER)
    is_from_this_cluster = identity.is_foreign is False  # None means unknown
    warning = "" if is_from_this_cluster else identity.evidence
    return pass_with_warnings(
        f"{verification.format_verdict(get_hint_style())} "
        f"{downloaded.resources_verification.verdict} Both are in {directory}.",
        warning,
    )


def _read_store_manifest(store: BackupStore, decision: FetchDecision) -> tuple[bytes, Manifest]:
    """Return the store's manifest, both raw and parsed.

    Raises BadManifest, or NotAllowed if it does not describe a verified backup with both files.
    """
    name = f"{decision.directory}/{decision.manifest}"
    raw = manifests.read_from_store(store, name)
    manifest = manifests.decode_manifest(raw, f"{name} of {store.name}")
    if not manifest.is_good or manifest.resources is None:
        raise NotAllowed(
            f"The backup {decision.stamp} in {store.name} was never verified with both files.",
            "Use another backup.",
            code=Refusal.BAD_BACKUP,
        )
    return raw, manifest


def _list_files_without_manifest(decision: FetchDecision) -> list[_StoredFile]:
    suffix = ENCRYPTED_SUFFIX if decision.encrypted else ""
    return [
        _StoredFile(
            ManifestFile(file.name, file.size, ""), f"{file.directory}/{file.name}{suffix}", file.size, None
        )
        for file in decision.files
    ]


def _list_stored_files(store: BackupStore, decision: FetchDecision, manifest: Manifest) -> list[_StoredFile]:
    """List the objects in the store that hold the manifest's files.

    Raises NotAllowed if an encrypted object is missing, and DigestMismatch if its size has changed.
    """
    if not decision.encrypted:
        return [
            _StoredFile(file, f"{decision.directory}/{file.name}", file.size, file.sha256)
            for file in manifest.files
        ]
    encrypted_files = {
        entry.name: entry
        for copy in manifest.copies
        if copy.location_name == store.name
        for entry in copy.encrypted
    }
    stored_files = []
    for file in manifest.files:
        name = f"{decision.directory}/{file.name}{ENCRYPTED_SUFFIX}"
        object_info = store.stat(name)
        manifest_entry = encrypted_files.get(file.name + ENCRYPTED_SUFFIX)
        if object_info is None:
            raise NotAllowed(
                f"{name} is no longer in {store.name}.",
                "Use another location or another backup.",
                code=Refusal.FILE_CHANGED,
            )
        if manifest_entry is not None and manifest_entry.size != object_info.size:
            raise DigestMismatch(
                f"{name} in {store.name} has {object_info.size} bytes, "
                f"but its manifest says {manifest_entry.size}.",
                "It has changed since it was uploaded. Use another location or another backup.",
            )
        sha256 = manifest_entry.sha256 if manifest_entry else None
        stored_files.append(_StoredFile(file, name, object_info.size, sha256))
    return stored_files


def _count_missing_bytes(directory: Path, stored_file: _StoredFile) -> int:
    """Return the number of bytes that still have to be written for a file."""
    if (directory / stored_file.file.name).exists():
        return 0
    is_encrypted = stored_file.object_name.endswith(ENCRYPTED_SUFFIX)
    name = f".{stored_file.file.name}{ENCRYPTED_SUFFIX}" if is_encrypted else stored_file.file.name
    downloaded_bytes = 0
    for path in (directory / name, directory / f"{name}{PART_SUFFIX}"):
        with suppress(OSError):
            downloaded_bytes = max(downloaded_bytes, path.stat().st_size)
    bytes_to_download = max(0, stored_file.size - downloaded_bytes)
    decrypted_bytes = stored_file.file.size if is_encrypted else 0
    return bytes_to_download + decrypted_bytes


def _read_saved_manifest(directory: Path) -> Manifest | None:
    """Return the store's manifest as saved by an earlier download, or None. Raises LocalFileError."""
    with suppress(BadManifest):  # an invalid one will be downloaded again
        return manifests.read_manifest(directory / FETCHED_MANIFEST_FILE)
    return None


def _has_all_files(directory: Path, manifest: Manifest) -> bool:
    try:
        paths = [(directory / file.name, file.size) for file in manifest.files]
        return all(is_fully_written(path) and path.stat().st_size == size for path, size in paths)
    except OSError:
        return False
