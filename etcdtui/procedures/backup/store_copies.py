"""Upload a verified backup to stores, encrypting it if configured, and verify it there."""

from collections.abc import Sequence
from pathlib import Path

from etcdtui.guidance.check_result import CheckResult
from etcdtui.local_files import lock_directory
from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX
from etcdtui.model.backups.manifest import BadManifest, Manifest, ManifestFile, RecordedCopy
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupPaths
from etcdtui.procedures.backup.downloads.download import BackupPathsResolver
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.base import BackupStore, UploadedFile, UploadItem, find_matching_object, upload_and_verify
from etcdtui.stores.public_access import require_private
from etcdtui.text import format_size, join_with_and


def make_upload_change(name: str) -> StepChange:
    """Return the change that an upload to the store ``name`` declares."""
    return StepChange(f"a copy of the backup is in “{name}”")


@deferred_work
def upload_to_store(
    context: StepContext, report: Reporter, name: str, resolve_paths: BackupPathsResolver
) -> CheckResult:
    """Upload both files to one store, verify them there, and record the copy in the local manifest."""
    backup_paths = resolve_paths(context)
    with lock_directory(backup_paths.directory):
        return _upload_and_record(context, report, backup_paths, name)


def _upload_and_record(
    context: StepContext, report: Reporter, backup_paths: BackupPaths, name: str
) -> CheckResult:
    """Upload both files to the store ``name``, and record that copy in the local manifest."""
    path, manifest = manifests.load_manifest(backup_paths.directory)
    configured = context.backup_locations.get_store(name)
    store = configured.open()
    if configured.encrypt is None:
        report.check_before_change()
        require_private(store, backup_paths.prefix)
    items = [
        UploadItem(backup_paths.directory / file.name, f"{backup_paths.prefix}/{file.name}", file.sha256)
        for file in manifest.files
    ]
    manifest_name = f"{backup_paths.prefix}/{path.name}"
    uploads = _encrypt_and_upload(configured, store, items, backup_paths.directory, manifest_name, report)
    comparison_method = join_with_and(list(dict.fromkeys(uploaded.verified_by for uploaded in uploads)))
    encrypted_files: tuple[ManifestFile, ...] = ()
    if configured.encrypt:
        encrypted_files = tuple(
            ManifestFile(_get_file_name(uploaded.name), uploaded.size, uploaded.sha256)
            for uploaded in uploads
        )
    copy = RecordedCopy(
        name,
        backup_paths.prefix,
        manifests.to_utc_datetime(context.now()),
        f"sha256, {comparison_method}",
        encrypted_files,
    )
    manifests.record_copy(path, manifest, copy)
    total = format_size(sum(uploaded.size for uploaded in uploads))
    encrypted_note = ", encrypted" if encrypted_files else ""
    message = f"“{name}” has both files{encrypted_note} ({total}); compared by {comparison_method}."
    return CheckResult(True, message)


def _encrypt_and_upload(
    configured: ConfiguredStore,
    store: BackupStore,
    items: list[UploadItem],
    directory: Path,
    manifest_name: str,
    report: Reporter,
) -> tuple[UploadedFile, ...]:
    """Encrypt the files if configured, and upload them. Leftovers of an interrupted upload are deleted first.

    Objects without a manifest are such leftovers, because the manifest is uploaded last.
    """
    manifest_missing = store.stat(manifest_name) is None
    if configured.encrypt is None:
        return _upload_items(configured, store, items, report, replace_leftovers=manifest_missing)
    _, local_manifest = manifests.load_manifest(directory)
    known_manifests = [local_manifest]
    store_manifest = None
    if not manifest_missing:
        store_manifest = _read_matching_manifest(store, manifest_name, local_manifest)
    if store_manifest:
        known_manifests.append(store_manifest)
    in_store, missing = _partition_by_uploaded(configured, store, items, known_manifests, report)
    if missing:
        with configured.encrypt(
            missing, directory, report.report_progress, report.cancelled
        ) as encrypted_items:
            # If the store has a manifest of this backup, objects that it does not list are leftovers too.
            replace_leftovers = manifest_missing or store_manifest is not None
            in_store += _upload_items(
                configured, store, encrypted_items, report, replace_leftovers=replace_leftovers
            )
    if store_manifest:
        recorded = {(file.size, file.sha256) for file in _list_encrypted_files(store_manifest)}
        actual = {(uploaded.size, uploaded.sha256) for uploaded in in_store}
        if recorded and not actual.issubset(recorded):
            # The store's manifest lists objects that were replaced. A new one is uploaded later.
            report.check_before_change()
            store.delete(manifest_name)
    return in_store


def _partition_by_uploaded(
    configured: ConfiguredStore,
    store: BackupStore,
    items: Sequence[UploadItem],
    known_manifests: Sequence[Manifest],
    report: Reporter,
) -> tuple[tuple[UploadedFile, ...], list[UploadItem]]:
    """Return the items that are already in the store, and those that are missing.

    Encrypting a file twice gives different objects, so only a manifest can identify them.
    """
    in_store: list[UploadedFile] = []
    missing: list[UploadItem] = []
    for item in items:
        name = item.name + ENCRYPTED_SUFFIX
        recorded = [
            file
            for known_manifest in known_manifests
            for file in _list_encrypted_files(known_manifest)
            if file.name == _get_file_name(name)
        ]
        uploaded = find_matching_object(store, name, recorded, report.report_progress, report.cancelled)
        if uploaded is None:
            missing.append(item)
        else:
            report.log(f"{name} is already in {configured.name} and intact, so it is not uploaded again.")
            in_store.append(uploaded)
    return tuple(in_store), missing


def _get_file_name(object_name: str) -> str:
    """Return the part of an object's name after the last slash."""
    return object_name.rpartition("/")[2]


def _list_encrypted_files(manifest: Manifest) -> list[ManifestFile]:
    return [file for copy in manifest.copies for file in copy.encrypted]


def _read_matching_manifest(store: BackupStore, name: str, local_manifest: Manifest) -> Manifest | None:
    """Return the store's manifest if it describes the same two files as the local one."""
    try:
        store_manifest = manifests.decode_manifest(manifests.read_from_store(store, name), name)
    except BadManifest:
        return None
    return store_manifest if store_manifest.files == local_manifest.files else None


def _upload_items(
    configured: ConfiguredStore,
    store: BackupStore,
    items: Sequence[UploadItem],
    report: Reporter,
    *,
    replace_leftovers: bool,
) -> tuple[UploadedFile, ...]:
    """Upload and verify the items. With ``replace_leftovers``, delete conflicting objects first."""
    if replace_leftovers:
        for item in items:
            if _has_conflicting_object(store, item, report):
                report.log(f"Replacing {item.name} in {configured.name}, left by an interrupted upload.")
                report.check_before_change()
                store.delete(item.name)
    report.check_before_change()
    return upload_and_verify(store, items, report.report_progress, report.cancelled)


def _has_conflicting_object(store: BackupStore, item: UploadItem, report: Reporter) -> bool:
    """Return whether the store has a different object under the item's name."""
    local_file = ManifestFile(item.path.name, item.path.stat().st_size, item.sha256)
    matching_object = find_matching_object(
        store, item.name, [local_file], report.report_progress, report.cancelled
    )
    return matching_object is None and store.stat(item.name) is not None
