"""Summarise, verify, compare and search the backups on this machine.

These functions block, report their progress, and can be cancelled.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Protocol

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed
from etcdtui.etcd import cluster_version
from etcdtui.etcd.snapshot.contents import Contents, Entry
from etcdtui.etcd.snapshot.diff import compare_entries
from etcdtui.etcd.snapshot.stored_value import fields_of
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.etcd.snapshot.verify_resources import prove_resources
from etcdtui.model.backups.contents import Summary
from etcdtui.model.backups.diff import Differences, differences
from etcdtui.model.backups.file_names import manifest_name
from etcdtui.model.backups.locations import HERE, Backup, BackupCopy
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.manifest_check import NAME, resources_against, snapshot_against
from etcdtui.model.backups.verification import Check, Outcome, Proof, ResourcesProof
from etcdtui.model.cluster.backup_inventory import foreign_to
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.procedures.backup.manifests import correct, refute
from etcdtui.refusals import Refusal

if TYPE_CHECKING:
    from etcdtui.procedures.backup.rehearsal import Rehearsed

# A snapshot's keys are scanned twice: first to find the live ones, then to read them.
PASSES = 2


class ReadProgress:
    """The progress and cancellation state of a read, shared between the worker and the waiting thread."""

    def __init__(self) -> None:
        self.what = ""
        self.done = self.total = 0  # total is 0 if unknown
        self._stop = threading.Event()

    def stop(self) -> None:
        self._stop.set()

    def stopped(self) -> bool:
        return self._stop.is_set()

    def at(self, what: str, done: int = 0, total: int = 0) -> None:
        self.what, self.done, self.total = what, min(done, total), total


class LiveKeys(Protocol):
    """The keys of a running cluster at one revision, in the same form as the keys of a snapshot."""

    def live(self) -> Iterator[Entry]: ...
    def find_last_revision(self) -> int: ...


OpenLive = Callable[[Callable[[str, int, int], None], Callable[[], bool]], AbstractContextManager[LiveKeys]]


@dataclass(frozen=True, slots=True)
class Reverification:
    """The result of verifying local files again. ``manifest_checks`` compares them with their manifest."""

    snapshot: Proof
    resources: ResourcesProof | None
    against: tuple[Check, ...] = ()

    @property
    def checks(self) -> tuple[Check, ...]:
        return (*self.snapshot.checks, *(self.resources.checks if self.resources else ()), *self.against)

    @property
    def good(self) -> bool:
        """Whether both files exist and every check passed."""
        return self.resources is not None and all(check.ok for check in self.checks)


@dataclass(frozen=True, slots=True)
class SearchResult:
    """The versions of an object in one backup. ``error`` is set if the backup could not be searched."""

    backup: Backup
    entries: tuple[Entry, ...] = ()
    trouble: str = ""


def copy_here(backup: Backup) -> BackupCopy | None:
    """Return the local copy with a readable snapshot, if there is one. A verified copy is preferred."""
    there = [c for c in backup.copies if c.place == HERE and c.set.snapshot is not None and not c.encrypted]
    return next((c for c in there if c.proven), there[0] if there else None)


def list_own_here(view: ClusterView) -> list[Backup]:
    """List the complete backups on this machine, newest first, except those of another cluster."""
    return [
        one for one in view.known_backups if one.complete and copy_here(one) and not foreign_to(view, one)
    ]


def snapshot_here(backup: Backup) -> Path:
    """Return the path of the local snapshot. Raises NotAllowed if there is none."""
    copy = copy_here(backup)
    if copy is None or copy.set.snapshot is None:
        raise NotAllowed(
            f"The backup {backup.stamp} is not on this machine, so its contents cannot be read.",
            "Copy it to this machine first.",
            code=Refusal.NO_BACKUP,
        )
    return Path(copy.set.directory) / copy.set.snapshot.name


def contents(backup: Backup, look: ReadProgress) -> Summary:
    """Summarise the live keys of a backup. Raises NotAllowed, Damaged, Unreadable, Cancelled."""
    with _opened(backup, look, PASSES + 1) as opened:
        return opened.summary()


def summary_of(path: Path, progress: Callable[[int, int], None]) -> Summary:
    """Summarise the live keys of a verified snapshot.

    ``progress`` receives the number of pages read and the total. Raises Damaged, Unreadable.
    """
    with _watched(path, PASSES + 1, progress, lambda: False) as opened:
        return opened.summary()


def openshift_of(snapshot: Path) -> ClusterVersion:
    """Read the OpenShift ClusterVersion from a snapshot without verifying it. Raises Damaged, Unreadable."""
    with Contents(snapshot) as opened:
        stored = opened.newest(cluster_version.KEY)
    return cluster_version.parse_value(fields_of(stored)[1][5])


def prove_again(backup: Backup, look: ReadProgress, view: ClusterView | None = None) -> Reverification:
    """Verify both local files completely. Raises NotAllowed, Unreadable, Cancelled, LocalFault.

    If they are damaged, their manifest is renamed, so that this copy no longer counts as verified.
    """
    path, copy = snapshot_here(backup), copy_here(backup)
    look.at(path.name)
    proof = prove(path, progress=lambda d, t: look.at(path.name, d, t), cancelled=look.stopped)
    packed = copy.set.resources if copy else None
    resources = None
    if packed is not None:
        look.at(packed.name)
        resources = prove_resources(path.parent / packed.name, cancelled=look.stopped)
    told = copy.manifest if copy else None
    again = Reverification(proof, resources, _against(told, proof, resources) if told else ())
    if copy is None or told is None:
        if copy is None or copy.trouble or resources is None or view is None or not again.good:
            return again
        from etcdtui.procedures.backup.first_manifest import write_first

        return replace(again, against=(write_first(view, copy, proof, resources),))
    if again.good:
        said = correct(path, proof)
        return replace(again, against=(*again.against, Check(NAME, Outcome.OK, said))) if said else again
    put_aside = refute(path.with_name(manifest_name(copy.set)))
    said = put_aside or "It has no manifest, so it is not verified."
    return replace(again, against=(*again.against, Check("manifest", Outcome.FAILED, said)))


def rehearse_here(backup: Backup, look: ReadProgress) -> Rehearsed:
    """Restore the local copy into a temporary etcd on this machine. Raises NotAllowed, Cancelled."""
    from etcdtui.children import etcd_binaries as binaries
    from etcdtui.procedures.backup.rehearsal import rehearse

    return rehearse(snapshot_here(backup), binaries.find, look.at, look.stopped)


def compare(before: Backup, after: Backup, look: ReadProgress) -> Differences:
    """Return the differences between two local backups. Raises NotAllowed, Damaged, Unreadable, Cancelled."""
    with _opened(before, look, PASSES) as old, _opened(after, look, PASSES) as new:
        return differences(compare_entries(old.live(), new.live()))


def compare_with_live(before: Backup, open_live: OpenLive, look: ReadProgress) -> Differences:
    """Return the differences between a local backup and the running cluster.

    Raises the same errors as ``compare_backups`` and ``open_live``.
    """
    with _opened(before, look, PASSES) as old, open_live(look.at, look.stopped) as now:
        found = differences(compare_entries(old.live(), now.live(), exact=False))
        return replace(found, revision=now.find_last_revision())


def search(
    backups: Sequence[Backup], wanted: str, look: ReadProgress, tell: Callable[[SearchResult], None]
) -> None:
    """Search all local backups for an object, in the given order. Raises Cancelled."""
    for backup in backups:
        try:
            with _opened(backup, look, PASSES) as opened:
                tell(SearchResult(backup, opened.find(wanted)))
        except Cancelled:
            raise
        except EtcdTuiError as error:
            tell(SearchResult(backup, trouble=error.message))


def _opened(backup: Backup, look: ReadProgress, passes: int) -> Contents:
    path = snapshot_here(backup)
    look.at(path.name)
    return _watched(path, passes, lambda d, t: look.at(path.name, d, t), look.stopped)


def _watched(
    path: Path, passes: int, progress: Callable[[int, int], None], stopped: Callable[[], bool]
) -> Contents:
    opened: Contents | None = None

    def cancelled() -> bool:
        if opened is not None:
            progress(opened.read, passes * opened.pages)
        return stopped()

    opened = Contents(path, cancelled=cancelled)
    return opened


def _against(told: Manifest, proof: Proof, resources: ResourcesProof | None) -> tuple[Check, ...]:
    """Check that the files are the ones in the manifest and have the recorded contents."""
    if told.resources is None:
        return (snapshot_against(told, proof),)
    if resources is None:
        said = f"{told.resources.name} is listed in the manifest, but is missing."
        return snapshot_against(told, proof), Check("manifest", Outcome.FAILED, said)
    return snapshot_against(told, proof), resources_against(told, resources)
