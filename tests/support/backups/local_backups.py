"""Local backups for tests: recorded snapshots in directories, with their manifests."""

import gzip
import io
import stat
import tarfile
from datetime import UTC, datetime
from pathlib import Path

from etcdtui.etcd.snapshot.resources_archive import STATIC_PODS, verify_resources
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.backups.file_names import format_backup_directory_name
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import Manifest, ManifestFile, RecordedCopy
from etcdtui.model.membership.members import Member
from etcdtui.procedures.backup.manifests import save_manifest
from tests.support.backups.snapshot_files import OPENSHIFT_SNAPSHOT, REAL_SNAPSHOTS

TAKEN_AT = datetime(2026, 11, 23, 2, 0, 4, tzinfo=UTC)


def make_reproducible_resources_archive() -> bytes:
    """Return a static pod resources archive like that of cluster-backup.sh, with reproducible bytes."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        names = [
            f"static-pod-resources/{pod}-pod-{9 + n}/{pod}-pod.yaml" for n, pod in enumerate(STATIC_PODS)
        ]
        for name in [*names, "static-pod-resources/etcd-certs/configmaps/restore-etcd-pod/pod.yaml"]:
            entry = tarfile.TarInfo(name)
            entry.size = 5
            archive.addfile(entry, io.BytesIO(b"pod:\n"))
    return gzip.compress(buffer.getvalue(), 0, mtime=0)


def list_backup_files(directory: Path, host: str = "here") -> tuple[ListedFile, ...]:
    """List the files of the backup in ``directory``."""
    files = []
    for path in sorted(directory.iterdir()):
        file_stat = path.stat()
        mode = stat.S_IMODE(file_stat.st_mode)
        files.append(ListedFile(host, str(directory), path.name, file_stat.st_size, file_stat.st_mtime, mode))
    return tuple(files)


def write_local_copy(
    root: Path,
    stamp: str,
    version: str,
    *,
    resources: bool = True,
    verified: bool = True,
    members: tuple[Member, ...] | None = None,
    cluster: str = "prod",
) -> BackupCopy:
    """Write the files of a backup below ``root`` and return them as a local copy."""
    directory = root / format_backup_directory_name(stamp, "masternode1")
    directory.mkdir(mode=0o700)
    snapshot, archive = directory / f"snapshot_{stamp}.db", directory / f"static_kuberesources_{stamp}.tar.gz"
    snapshot.write_bytes(OPENSHIFT_SNAPSHOT if version == "openshift" else REAL_SNAPSHOTS[version])
    snapshot.chmod(0o600)
    if resources:
        archive.write_bytes(make_reproducible_resources_archive())
        archive.chmod(0o600)
    file_set = BackupSet("here", str(directory), stamp, list_backup_files(directory))
    manifest = None
    if verified:
        manifest = build_verified_manifest(snapshot, archive if resources else None, stamp, members, cluster)
        save_manifest(directory, file_set, manifest)
    return BackupCopy(LOCAL_MACHINE, file_set, manifest)


def build_verified_manifest(
    snapshot: Path, resources: Path | None, stamp: str, members: tuple[Member, ...] | None, cluster: str
) -> Manifest:
    snapshot_result = verify_snapshot(snapshot)
    archive_result = verify_resources(resources) if resources else None
    facts = snapshot_result.facts
    assert facts is not None
    taken_at = datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC)
    return Manifest(
        etcdtui_version="0.3.0",
        taken_at=taken_at,
        verified_at=taken_at.replace(minute=1),
        snapshot=ManifestFile(snapshot_result.name, snapshot_result.size, snapshot_result.sha256),
        resources=ManifestFile(archive_result.name, archive_result.size, archive_result.sha256)
        if archive_result
        else None,
        cluster=cluster,
        members=facts.members if members is None else members,
        revision=facts.revision,
        live_keys=facts.live_keys,
        entries=facts.entries,
        revisions=facts.revisions,
        checks=(*snapshot_result.checks, *(archive_result.checks if archive_result else ())),
        openshift_version="4.16.3",
        etcd_version="3.5.14",
        member="masternode1",
        host="core@masternode1",
        resource_revisions=archive_result.revisions if archive_result else (),
        copies=(RecordedCopy("here", str(snapshot.parent), taken_at, "sha256"),),
    )


def write_local_backup(
    root: Path, stamp: str, version: str, *, resources: bool = True, verified: bool = True
) -> Backup:
    """Write the files of a backup below ``root`` and return a backup with that single copy."""
    (backup,) = group_copies_into_backups(
        [write_local_copy(root, stamp, version, resources=resources, verified=verified)]
    )
    return backup


def make_host_only_backup(stamp: str, host: str = "masternode1") -> Backup:
    """Return a backup that exists only on a host."""
    files = tuple(
        ListedFile(host, "/home/core/assets/backup", name, size, 0.0)
        for name, size in ((f"snapshot_{stamp}.db", 49184), (f"static_kuberesources_{stamp}.tar.gz", 700))
    )
    file_set = BackupSet(host, "/home/core/assets/backup", stamp, files)
    (backup,) = group_copies_into_backups([BackupCopy(Location(LocationKind.HOST, host), file_set)])
    return backup


def write_encrypted_backup(root: Path) -> Backup:
    """Write a local backup and return it marked as encrypted."""
    plain_copy = write_local_copy(root, "2026-11-21_020000", "3.5.1")
    (backup,) = group_copies_into_backups(
        [BackupCopy(LOCAL_MACHINE, plain_copy.file_set, plain_copy.manifest, encrypted=True)]
    )
    return backup
