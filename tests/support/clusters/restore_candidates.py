"""Builders for what a cluster can be recovered from: the surviving data of a member, and backups."""

import time
from dataclasses import replace
from datetime import UTC, datetime

from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.storage.surviving_data import (
    DataPosition,
    Survivor,
)
from tests.support.clusters.views import NOW, make_member

MEMBERS = tuple(make_member(n) for n in (1, 2, 3))


def make_survivor(number: int, revision: int = 900, **changes: object) -> Survivor:
    name = f"masternode{number}"
    base = Survivor(name, name, position=DataPosition(revision + 100, revision, 7), last_write_time=NOW - 60)
    return replace(base, **changes)  # type: ignore[arg-type]


def make_aged_backup(
    age_seconds: float = 3 * 3600, revision: int | None = 900, cluster: str = "prod"
) -> Backup:
    taken_at = datetime.fromtimestamp(NOW - age_seconds, UTC)
    stamp = time.strftime("%Y-%m-%d_%H%M%S", time.localtime(NOW - age_seconds))
    manifest = None
    if revision is not None:
        file, checks = ManifestFile("snapshot.db", 1, "ab" * 32), (Check("all", CheckOutcome.OK, "Good."),)
        members = MEMBERS if cluster == "prod" else (make_member(9),)
        manifest = Manifest("1", taken_at, taken_at, file, None, cluster, members, revision, 1, 1, 1, checks)
    files = ((f"snapshot_{stamp}.db", 512 + 32), (f"static_kuberesources_{stamp}.tar.gz", 9))
    listed_files = tuple(
        ListedFile("here", "/x", file_name, size, NOW - age_seconds) for file_name, size in files
    )
    copy = BackupCopy(LOCAL_MACHINE, BackupSet("here", "/x", stamp, listed_files), manifest)
    return Backup(stamp, False, (copy,), manifest)
