"""Backup manifests, which are created after verification and stored next to every copy."""

import json
import os
from collections.abc import Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from etcdtui import __version__
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import choose_wording, format_cli_command, format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.local_files import lock_file, translate_os_errors, write_file_atomically
from etcdtui.model.backups.file_names import format_manifest_name
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.listing import MAX_MANIFEST_BYTES, parse_manifest
from etcdtui.model.backups.manifest import (
    MANIFEST_SUFFIX,
    BadManifest,
    Manifest,
    ManifestFile,
    RecordedCopy,
    manifest_to_json,
)
from etcdtui.model.backups.manifest_check import correct_cluster_identity
from etcdtui.model.backups.origin import Origin, RunningCluster, identify_origin
from etcdtui.model.backups.verification import Check, ResourcesVerification, SnapshotVerification
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.unknown import get_seen
from etcdtui.remote.host_download import compute_digest_on_host
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script
from etcdtui.stores.base import BackupStore

HOST_WRITE_TIMEOUT = 30.0  # seconds
REHEARSAL_FAILED_MESSAGE: Final = (
    "a rehearsal could not restore it. Rehearse it again, or use another backup."
)

_WRITE_MANIFEST_SCRIPT = load_script("backup/write_manifest")


def build_manifest(
    view: ClusterView,
    backup: BackupSet,
    verification: SnapshotVerification,
    resources: ResourcesVerification | None,
    checks: Sequence[Check],
    *,
    taken_at: float,
    verified_at: float,
    copies: Sequence[RecordedCopy],
    current_version: ClusterVersion,
    just_taken: bool = True,
) -> Manifest:
    """Build the manifest of a verified backup. Times are epoch seconds. Raises NotAllowed.

    The cluster's current versions are recorded only if the backup was ``just_taken``. The OpenShift cluster
    stored in the snapshot takes precedence over ``current_version``, which is the observed one.
    """
    facts = verification.facts
    if facts is None:
        raise NotAllowed(
            f"No manifest can be written for {verification.name}: its contents are unknown.",
            "Take another backup.",
            code=Refusal.BAD_BACKUP,
        )
    version = get_seen(view.platform.version, None)
    member_list = view.members.value
    host = next((host_view for host_view in view.hosts if host_view.name == backup.host), None)
    host_names = {backup.host}
    if host:
        host_names.add(host.node)
        host_names.add(host.facts.value.hostname if host.facts.value else "")
    members = member_list.members if member_list else ()
    member = next((candidate for candidate in members if candidate.name in host_names), None)
    endpoint = view.find_endpoint(member) if member else None
    status = endpoint.status.value if endpoint else None
    # A snapshot does not contain etcd's cluster ID. Recording the current ID for a backup from before a
    # restore would let the retention rules remove that backup.
    listed_members = tuple(candidate for candidate in members if candidate.listed)
    origin = identify_origin(facts, RunningCluster(members=listed_members, openshift=current_version)).origin
    is_current_cluster = origin is Origin.THIS or (just_taken and origin is not Origin.BEFORE_RESTORE)
    etcd_cluster_id = ""
    if is_current_cluster and member_list and member_list.cluster_id:
        etcd_cluster_id = f"{member_list.cluster_id:x}"
    manifest = Manifest(
        etcdtui_version=__version__,
        taken_at=to_utc_datetime(taken_at),
        verified_at=to_utc_datetime(verified_at),
        snapshot=ManifestFile(verification.name, verification.size, verification.sha256),
        resources=ManifestFile(resources.name, resources.size, resources.sha256) if resources else None,
        cluster=view.storage_name,
        members=facts.members,
        revision=facts.revision,
        live_keys=facts.live_keys,
        entries=facts.entries,
        revisions=facts.revisions,
        checks=tuple(checks),
        cluster_id=etcd_cluster_id,
        openshift_id=current_version.cluster_id if just_taken or facts.openshift.cluster_id else "",
        openshift_version=version.version if version and just_taken else "",
        etcd_version=status.version if status and just_taken else "",
        storage_version=facts.storage_version,
        member=member.name if member else "",
        host=backup.host,
        resource_revisions=resources.revisions if resources else (),
        copies=tuple(copies),
    )
    return correct_cluster_identity(manifest, facts)


def with_copy(manifest: Manifest, copy: RecordedCopy) -> Manifest:
    """Return the manifest with ``copy`` added. It replaces an earlier copy in the same location."""
    others = tuple(other for other in manifest.copies if other.location_name != copy.location_name)
    return replace(manifest, copies=(*others, copy))


def encode_manifest(manifest: Manifest) -> bytes:
    """Encode the manifest. The bytes are the same for every location."""
    return (json.dumps(manifest_to_json(manifest), indent=2, ensure_ascii=False) + "\n").encode()


def correct_stored_manifest(snapshot: Path, verification: SnapshotVerification) -> str:
    """Correct the OpenShift cluster in the manifest next to a verified snapshot.

    Return a message if the manifest named another cluster, even if it could not be corrected.
    """
    path = get_manifest_path(snapshot)
    facts = verification.facts
    mismatch = ""
    if facts is None or not facts.openshift.cluster_id:
        return ""
    try:
        with lock_manifest(path):
            if (manifest := read_manifest(path)) is None:
                return ""
            corrected_manifest = correct_cluster_identity(manifest, facts)
            if corrected_manifest == manifest or manifest.snapshot.sha256 != verification.sha256:
                return ""
            if manifest.openshift_id not in ("", corrected_manifest.openshift_id):
                mismatch = f"The manifest named the wrong cluster ({manifest.openshift_id})"
            write_manifest(path, corrected_manifest)
    except EtcdTuiError as error:
        return f"{mismatch} and could not be corrected: {error.message}" if mismatch else ""
    return f"{mismatch} and has been corrected." if mismatch else ""


def invalidate_manifest(path: Path) -> str:
    """Rename a manifest that turned out to be wrong, so that the copy no longer counts as verified.

    Return a message that says so, or "" if there is no manifest. Raises LocalFileError.
    """
    renamed_path = path.with_name(f"{path.name}.refuted")
    with lock_manifest(path), translate_os_errors(f"{path} cannot be renamed"):
        try:
            os.replace(path, renamed_path)
        except FileNotFoundError:
            return ""
    return f"This copy no longer counts as verified. Its manifest was renamed to {renamed_path.name}."


def lock_manifest(path: Path) -> AbstractContextManager[None]:
    """Lock the manifest at ``path`` against other etcdtui processes while it is read and rewritten.

    Raises NotAllowed, LocalFileError.
    """
    snapshot = path.with_name(path.name.removesuffix(MANIFEST_SUFFIX) + ".db")
    return lock_file(snapshot)  # the manifest itself is replaced by every write, so it cannot hold the lock


def save_manifest(directory: Path, backup: BackupSet, manifest: Manifest) -> None:
    """Write the manifest beside the local files, replacing an older one. Raises LocalFileError."""
    write_manifest(directory / format_manifest_name(backup), manifest)


def write_manifest(path: Path, manifest: Manifest) -> None:
    """Write the manifest to ``path`` atomically. Raises LocalFileError."""
    write_file_atomically(path, encode_manifest(manifest))


def record_copy(path: Path, copied_manifest: Manifest, copy: RecordedCopy) -> None:
    """Add ``copy`` to the local manifest at ``path``.

    Copying takes a long time, so the manifest may have changed since it was read as ``copied_manifest``.
    Raises NotAllowed if the backup was removed, replaced or found to be bad in the meantime.
    """
    with lock_manifest(path):
        current: Manifest | None = None
        if path.exists():
            _, current = load_manifest(path.parent)
        if current is None or not current.is_good or current.snapshot != copied_manifest.snapshot:
            verify_hint = choose_wording(
                "press v in its details", format_cli_command("verify", str(path.parent))
            )
            raise NotAllowed(
                f"The backup in {path.parent} failed verification or was removed while it was being copied. "
                f"The copy in {copy.location_name} gets no manifest and does not count as a backup.",
                cite_hint("Verify it again", verify_hint, ", or take another backup."),
                code=Refusal.FILE_CHANGED,
            )
        write_manifest(path, with_copy(current, copy))


def load_manifest(directory: Path) -> tuple[Path, Manifest]:
    """Return the path and the manifest in ``directory``. See ``load_manifest_with_bytes`` for errors."""
    path, manifest, _ = load_manifest_with_bytes(directory)
    return path, manifest


def load_manifest_with_bytes(directory: Path) -> tuple[Path, Manifest, bytes]:
    """Return the path, the parsed manifest and the raw bytes of the manifest in ``directory``.

    Raises NotAllowed unless there is exactly one. Also raises BadManifest and LocalFileError.
    """
    with translate_os_errors(f"{directory} cannot be read"):
        files = sorted(directory.glob(f"*{MANIFEST_SUFFIX}"))
    if len(files) != 1:
        quantity = "more than one" if files else "no"
        raise NotAllowed(
            f"{directory} has {quantity} manifest, so its backup is not verified.",
            cite_hint(
                "Resume the run that copied it",
                format_key(WriteKey.RESUME),
                ", or copy it from the cluster again.",
            ),
            code=Refusal.BAD_BACKUP,
        )
    path = files[0]
    with translate_os_errors(f"{path} cannot be read"):
        raw = path.read_bytes()
    return path, decode_manifest(raw, str(path)), raw


def read_manifest(path: Path) -> Manifest | None:
    """Return the manifest at ``path``, or None if there is no such file. Raises BadManifest,
    LocalFileError."""
    with translate_os_errors(f"{path} cannot be read"), suppress(FileNotFoundError), path.open("rb") as file:
        raw = file.read(MAX_MANIFEST_BYTES + 1)  # the extra byte reveals a file that is too large
        return decode_manifest(raw, str(path))
    return None


def get_manifest_path(snapshot: Path) -> Path:
    """Return the path of the manifest that belongs to a snapshot."""
    return snapshot.with_name(snapshot.name.removesuffix(".db") + MANIFEST_SUFFIX)


def decode_manifest(raw: bytes, source: str) -> Manifest:
    """Parse a manifest. Raises BadManifest with a message that names ``source``."""
    reading = parse_manifest(raw, source)
    if reading.manifest is None:
        raise BadManifest(reading.error)
    return reading.manifest


def read_from_store(store: BackupStore, name: str) -> bytes:
    """Return the raw bytes of the manifest ``name`` in a store.

    Raises NotAllowed if the object is too large to be a manifest. The store's errors are passed on.
    """
    raw = bytearray()
    with store.open_object(name) as blocks:
        for block in blocks:
            raw += block
            if len(raw) > MAX_MANIFEST_BYTES:
                raise NotAllowed(
                    f"{name} in {store.name} is far too large to be a manifest.",
                    "Check that object in the store.",
                    code=Refusal.OVER_LIMIT,
                )
    return bytes(raw)


def write_to_host(runner: Runner, sudo: Sequence[str], path: str, raw: bytes, sha256: str) -> None:
    """Write the manifest beside the files on a host, and verify it there.

    Raises CommandFailed and the Runner's errors.
    """
    result = runner.run(
        (*sudo, "sh", "-c", _WRITE_MANIFEST_SCRIPT, "place-manifest", path, sha256),
        timeout=HOST_WRITE_TIMEOUT,
        stdin=raw,
    )
    if not result.ok:
        raise CommandFailed(
            f"{path} on {runner.host} cannot be written: {result.reason}.", stderr=result.stderr_text()
        )
    remote_sha256 = compute_digest_on_host(runner, sudo, path)
    if remote_sha256 != sha256:
        raise CommandFailed(
            f"{path} on {runner.host} does not match what was written: its SHA-256 is {remote_sha256[:16]}…."
        )


def to_utc_datetime(epoch: float) -> datetime:
    """Convert epoch seconds to the timezone-aware time that manifests store."""
    return datetime.fromtimestamp(epoch, UTC)
