"""Builders for what a cluster can be recovered from: the surviving data of a member, and backups."""

from __future__ import annotations

import time
from dataclasses import replace
from datetime import UTC, datetime

from etcdtui.model.advice.surviving_data import (
    DataPosition,
    Survivor,
)
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from tests.views import NOW, member

MEMBERS = tuple(member(n) for n in (1, 2, 3))


def survivor(number: int, revision: int = 900, **changes: object) -> Survivor:
    name = f"masternode{number}"
    base = Survivor(name, name, position=DataPosition(revision + 100, revision, 7), last_write_time=NOW - 60)
    return replace(base, **changes)  # type: ignore[arg-type]


def backup(ago: float = 3 * 3600, revision: int | None = 900, name: str = "prod") -> Backup:
    taken = datetime.fromtimestamp(NOW - ago, UTC)
    stamp = time.strftime("%Y-%m-%d_%H%M%S", time.localtime(NOW - ago))
    told = None
    if revision is not None:
        file, ok = ManifestFile("snapshot.db", 1, "ab" * 32), (Check("all", CheckOutcome.OK, "Good."),)
        ids = MEMBERS if name == "prod" else (member(9),)
        told = Manifest("1", taken, taken, file, None, name, ids, revision, 1, 1, 1, ok)
    files = ((f"snapshot_{stamp}.db", 512 + 32), (f"static_kuberesources_{stamp}.tar.gz", 9))
    found = tuple(ListedFile("here", "/x", called, size, NOW - ago) for called, size in files)
    placed = BackupCopy(LOCAL_MACHINE, BackupSet("here", "/x", stamp, found), told)
    return Backup(stamp, False, (placed,), told)
