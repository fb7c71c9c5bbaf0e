"""Write the manifest to every verified copy of a backup, and report where the copies are."""

from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Final

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.host_files import parse_stamp
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX, BadManifest, Manifest, ManifestFile, RecordedCopy
from etcdtui.model.cluster.storage.backup_inventory import find_unavailable_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.downloads.download import BackupPathsResolver, resolve_backup_paths
from etcdtui.procedures.backup.second_node import remove_declined_copy
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext, pass_with_warnings
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.base import BackupStore, UploadItem, upload_and_verify
from etcdtui.text import format_count, join_with_and

MANIFEST_WRITTEN: Final = StepChange("the backup's manifest is stored with every copy")
"""The change that ``distribute_manifest`` declares."""


def load_run_manifest(context: StepContext, decision: BackupDecision) -> Manifest:
    """Load the local manifest of this run's backup. Raises like ``manifests.load_manifest``."""
    resolve_paths = resolve_backup_paths(decision)
    _, manifest = manifests.load_manifest(resolve_paths(context).directory)
    return manifest


@deferred_work
def distribute_manifest(
    context: StepContext,
    report: Reporter,
    resolve_paths: BackupPathsResolver,
    decision: BackupDecision | None = None,
) -> CheckResult:
    """Write the final manifest next to every copy. A copy counts only if it has a manifest.

    Copies on hosts get it only if the ``decision`` of the run that made them is passed.
    """
    backup_paths = resolve_paths(context)
    path, manifest, raw = manifests.load_manifest_with_bytes(backup_paths.directory)
    digest = sha256(raw).hexdigest()
    written_to = [LOCAL_MACHINE]
    errors: list[str] = []
    warnings: list[str] = []
    if decision and all(copy.location_name != decision.second for copy in manifest.copies):
        remove_declined_copy(context, report, decision, backup_paths.directory.name)
    for host, directory in _list_host_copies(decision, manifest):
        remote_path = f"{directory}/{path.name}"
        sudo = context.get_layout(host).sudo
        report.check_before_change()
        try:
            manifests.write_to_host(context.runner(host), sudo, remote_path, raw, digest)
            written_to.append(Location(LocationKind.HOST, host))
        except EtcdTuiError as exc:
            if isinstance(exc, Unreachable) and decision and decision.answers_early:  # it may be rebooting
                warnings.append(f"{host} is not responding, so its copy has no manifest.")
            else:
                errors.append(str(exc))
    item = UploadItem(path, f"{backup_paths.prefix}/{path.name}", digest)
    for copy in manifest.copies:
        configured_stores = context.backup_locations.stores
        configured = next((known for known in configured_stores if known.name == copy.location_name), None)
        if configured is None:
            continue  # this copy is not in a configured store
        try:
            store = configured.open()
            names = [file.name for file in _get_stored_files(manifest, copy)]
            if missing := [name for name in names if store.stat(f"{backup_paths.prefix}/{name}") is None]:
                report.log(
                    f"{configured.name} no longer has {join_with_and(missing)}, so it gets no manifest."
                )
                continue
            _upload_manifest(store, item, manifest, report)
            written_to.append(Location(LocationKind.STORE, configured.name))
        except Cancelled:
            raise
        except EtcdTuiError as exc:
            errors.append(str(exc))
    locations_text = join_with_and([location.phrase for location in written_to])
    if errors:
        return CheckResult(False, f"The manifest is only stored {locations_text}. {' '.join(errors)}")
    return pass_with_warnings(f"The manifest is stored {locations_text}.", *warnings)


def _list_host_copies(decision: BackupDecision | None, manifest: Manifest) -> Iterator[tuple[str, str]]:
    """Yield each host on which this run made a copy, with the copy's directory."""
    if decision is None:
        return
    yield decision.host, decision.directory
    if decision.second:
        yield from (
            (copy.location_name, copy.location)
            for copy in manifest.copies
            if copy.location_name == decision.second
        )


def describe_copy_locations(
    view: ClusterView,
    locations: BackupLocations,
    manifest: Manifest,
    stores: Sequence[str],
    second_node: str = "",
) -> str:
    """Describe where the verified copies are, and which of ``stores`` and ``second_node`` have none.

    The text continues a sentence such as "The backup is …".

    A copy that is listed in the manifest may have been removed since, or may lack its own manifest. If a
    store's listing does not show the copy, each file is queried, because some stores update their listings
    late or never.
    """
    backups = [
        backup
        for backup in view.known_backups
        if backup.manifest and backup.manifest.snapshot == manifest.snapshot
    ]
    unavailable = find_unavailable_locations(view)
    verified = [
        copy.location
        for backup in backups
        for copy in backup.copies
        if copy.is_verified and copy.location not in unavailable
    ]
    unknown: list[str] = []
    unverified: list[Location] = []
    expected = [Location(LocationKind.STORE, name) for name in stores]
    if second_node:
        expected.append(Location(LocationKind.HOST, second_node))
    for location in expected:
        if location in verified:
            continue
        try:
            if location.is_host and location in unavailable:
                unknown.append(location.name)
            elif not location.is_host and _has_complete_copy(locations, manifest, location.name):
                verified.append(location)
            else:
                unverified.append(location)
        except EtcdTuiError:
            unknown.append(location.name)
    stamp = parse_stamp(manifest.snapshot.name)
    locations_with_files = {
        copy.location
        for backup in view.known_backups
        if backup.stamp == stamp
        for copy in backup.copies
        if copy.is_complete
    }
    without_manifest = [location.name for location in unverified if location in locations_with_files]
    absent = [location for location in unverified if location not in locations_with_files]
    verified_labels = list(dict.fromkeys(location.phrase for location in verified))
    if verified_labels:
        copy_count = format_count(len(verified_labels), "copy", "copies")
        messages = [f"stored {join_with_and(verified_labels)}: {copy_count}."]
    else:
        messages = ["not in any location that is reachable now."]
    if missing_stores := [f"“{location.name}”" for location in absent if not location.is_host]:
        messages.append(
            f"It is NOT in {join_with_and(missing_stores)}. The upload is offered again at the next start."
        )
    messages += [f"It is NOT on {location.name}." for location in absent if location.is_host]
    if without_manifest:
        messages.append(
            f"{join_with_and(without_manifest)} has the files but no manifest, so that copy is not verified."
        )
    if unknown:
        messages.append(f"{join_with_and(unknown)} is not responding, so it may or may not have the backup.")
    return " ".join(messages)


def _has_complete_copy(locations: BackupLocations, manifest: Manifest, name: str) -> bool:
    """Return whether the store has all files of its copy, and the manifest. Raises the store's errors."""
    copy = next((copy for copy in manifest.copies if copy.location_name == name), None)
    if copy is None:
        return False
    store = locations.get_store(name).open()
    sizes = {file.name: file.size for file in _get_stored_files(manifest, copy)}
    objects = {file: store.stat(f"{copy.location}/{file}") for file in sizes}
    is_complete = all(
        object_info is not None and object_info.size == sizes[file] for file, object_info in objects.items()
    )
    manifest_name = manifest.snapshot.name.removesuffix(".db") + MANIFEST_SUFFIX
    return is_complete and store.stat(f"{copy.location}/{manifest_name}") is not None


def _get_stored_files(manifest: Manifest, copy: RecordedCopy) -> tuple[ManifestFile, ...]:
    """Return the files of a copy as they are stored: encrypted, if the copy is."""
    return copy.encrypted or manifest.files


def _upload_manifest(store: BackupStore, item: UploadItem, manifest: Manifest, report: Reporter) -> None:
    """Upload the manifest, replacing an invalid one.

    An existing manifest of the same backup is kept, because the copy would not count while it is being
    replaced.
    """
    if store.stat(item.name) is not None:
        raw = manifests.read_from_store(store, item.name)
        try:
            existing = manifests.decode_manifest(raw, item.name)
        except BadManifest:
            report.check_before_change()
            store.delete(item.name)
        else:
            if existing.files != manifest.files:
                raise NotAllowed(
                    f"{item.name} in {store.name} is another backup's manifest, so it was not overwritten.",
                    "Check it in the store, and move it away if it is not needed.",
                    code=Refusal.FILE_EXISTS,
                )
            if sha256(raw).hexdigest() != item.sha256:
                report.log(f"{store.name} keeps its existing manifest, which describes the same files.")
            return
    report.check_before_change()
    upload_and_verify(store, [item], None, report.cancelled)
