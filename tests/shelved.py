"""Local backups for tests: recorded snapshots in directories, with their manifests."""

from __future__ import annotations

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
from tests.snapshotfiles import OPENSHIFT, REAL

TAKEN = datetime(2026, 11, 23, 2, 0, 4, tzinfo=UTC)


def packed() -> bytes:
    """Return a static pod resources archive like that of cluster-backup.sh, with reproducible bytes."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        names = [
            f"static-pod-resources/{pod}-pod-{9 + n}/{pod}-pod.yaml" for n, pod in enumerate(STATIC_PODS)
        ]
        for name in [*names, "static-pod-resources/etcd-certs/configmaps/restore-etcd-pod/pod.yaml"]:
            entry = tarfile.TarInfo(name)
            entry.size = 5
            archive.addfile(entry, io.BytesIO(b"pod:\n"))
    return gzip.compress(out.getvalue(), 0, mtime=0)


def found(folder: Path, host: str = "here") -> tuple[ListedFile, ...]:
    """List the files of the backup in ``directory``."""
    out = []
    for path in sorted(folder.iterdir()):
        seen = path.stat()
        mode = stat.S_IMODE(seen.st_mode)
        out.append(ListedFile(host, str(folder), path.name, seen.st_size, seen.st_mtime, mode))
    return tuple(out)


def placed(
    root: Path,
    stamp: str,
    version: str,
    *,
    resources: bool = True,
    proven: bool = True,
    members: tuple[Member, ...] | None = None,
    cluster: str = "prod",
) -> BackupCopy:
    """Write the files of a backup below ``root`` and return them as a local copy."""
    folder = root / format_backup_directory_name(stamp, "masternode1")
    folder.mkdir(mode=0o700)
    snapshot, packed_ = folder / f"snapshot_{stamp}.db", folder / f"static_kuberesources_{stamp}.tar.gz"
    snapshot.write_bytes(OPENSHIFT if version == "openshift" else REAL[version])
    snapshot.chmod(0o600)
    if resources:
        packed_.write_bytes(packed())
        packed_.chmod(0o600)
    made = BackupSet("here", str(folder), stamp, found(folder))
    manifest = None
    if proven:
        manifest = manifest_of(snapshot, packed_ if resources else None, stamp, members, cluster)
        save_manifest(folder, made, manifest)
    return BackupCopy(LOCAL_MACHINE, made, manifest)


def manifest_of(
    snapshot: Path, resources: Path | None, stamp: str, members: tuple[Member, ...] | None, cluster: str
) -> Manifest:
    proof = verify_snapshot(snapshot)
    tar = verify_resources(resources) if resources else None
    facts = proof.facts
    assert facts is not None
    taken = datetime.strptime(stamp, "%Y-%m-%d_%H%M%S").replace(tzinfo=UTC)
    return Manifest(
        etcdtui_version="0.3.0",
        taken_at=taken,
        verified_at=taken.replace(minute=1),
        snapshot=ManifestFile(proof.name, proof.size, proof.sha256),
        resources=ManifestFile(tar.name, tar.size, tar.sha256) if tar else None,
        cluster=cluster,
        members=facts.members if members is None else members,
        revision=facts.revision,
        live_keys=facts.live_keys,
        entries=facts.entries,
        revisions=facts.revisions,
        checks=(*proof.checks, *(tar.checks if tar else ())),
        openshift_version="4.16.3",
        etcd_version="3.5.14",
        member="masternode1",
        host="core@masternode1",
        resource_revisions=tar.revisions if tar else (),
        copies=(RecordedCopy("here", str(snapshot.parent), taken, "sha256"),),
    )


def shelved(root: Path, stamp: str, version: str, *, resources: bool = True, proven: bool = True) -> Backup:
    """Write the files of a backup below ``root`` and return a backup with that single copy."""
    (backup,) = group_copies_into_backups([placed(root, stamp, version, resources=resources, proven=proven)])
    return backup


def on_host(stamp: str, host: str = "masternode1") -> Backup:
    """Return a backup that exists only on a host."""
    files = tuple(
        ListedFile(host, "/home/core/assets/backup", name, size, 0.0)
        for name, size in ((f"snapshot_{stamp}.db", 49184), (f"static_kuberesources_{stamp}.tar.gz", 700))
    )
    made = BackupSet(host, "/home/core/assets/backup", stamp, files)
    (backup,) = group_copies_into_backups([BackupCopy(Location(LocationKind.HOST, host), made)])
    return backup


def encrypted(root: Path) -> Backup:
    """Write a local backup and return it marked as encrypted."""
    whole = placed(root, "2026-11-21_020000", "3.5.1")
    (backup,) = group_copies_into_backups(
        [BackupCopy(LOCAL_MACHINE, whole.file_set, whole.manifest, encrypted=True)]
    )
    return backup
