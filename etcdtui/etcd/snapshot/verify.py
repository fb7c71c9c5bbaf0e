"""Verifies a snapshot file completely, without an etcd program.

A snapshot is a bbolt database as of one read transaction, followed by its SHA-256 (32 bytes).
``snapshot status`` up to etcd 3.7 checks only the structure: it accepts files with flipped bits or
without the digest. ``snapshot restore`` checks only the digest. Here both are checked, in at most two
passes and with little memory for any file size.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from threading import Event, Thread
from types import TracebackType
from typing import Final

from crc32c import CRC32CHash

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot.bbolt import Damaged, Meta, PagedFile, Unreadable, metas
from etcdtui.etcd.snapshot.bbolt_check import Structure, check
from etcdtui.etcd.snapshot.bbolt_pages import inline_leaf, leaf, spans
from etcdtui.etcd.snapshot.meta_buckets import KEYS, Collected, facts, openshift
from etcdtui.etcd.snapshot.revisions import LiveCounter
from etcdtui.model.backups.verification import (
    ADDED_DIGEST,
    Check,
    FileKind,
    Outcome,
    Proof,
    SnapshotFacts,
    counted_grouped,
    openshift_check,
)
from etcdtui.text import counted, grouped, listed

TRAILER: Final = 32  # the SHA-256 after the database
Progress = Callable[[int, int], None]  # bytes done, bytes in total


class _Watch:
    """Progress and cancellation of a verification. For one thread only."""

    def __init__(
        self, file: PagedFile, progress: Progress | None, cancelled: Callable[[], bool] | None
    ) -> None:
        self._file, self._progress, self._cancelled = file, progress, cancelled
        self._hashed: Callable[[], int] = lambda: 0
        self._walked = self._told = 0
        self.total = 2 * file.size  # every byte is hashed and checked

    def beside(self, hashed: Callable[[], int]) -> None:
        self._hashed = hashed

    def at(self, walked: int) -> None:
        """Report ``checked_bytes`` of the structure as checked. Raises ``Cancelled``."""
        if self._cancelled is not None and self._cancelled():
            raise Cancelled(f"The verification of {self._file.path.name} was stopped.")
        self._walked = min(max(self._walked, walked), self._file.size)
        self._tell(self._hashed() + self._walked)

    def finished(self) -> None:
        self._tell(self.total)

    def _tell(self, done: int) -> None:
        self._told = max(self._told, done)
        if self._progress is not None:
            self._progress(self._told, self.total)


class _Hashing:
    """Computes the SHA-256 in a separate thread, because hashlib releases the GIL."""

    def __init__(self, file: PagedFile) -> None:
        self._file = file
        self._stop = Event()
        self._digest = hashlib.sha256()
        self._failed: Damaged | Unreadable | None = None
        self._thread = Thread(target=self._run, name="sha256", daemon=True)
        self.done = 0  # bytes

    def __enter__(self) -> _Hashing:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        try:
            for chunk in self._file.chunks(max(0, self._file.size - TRAILER)):
                if self._stop.is_set():
                    return
                self._digest.update(chunk)
                self.done += len(chunk)
        except (Damaged, Unreadable) as exc:
            self._failed = exc

    def result(self, watch: _Watch) -> tuple[bytes, bytes, str]:
        """Return the computed digest, the stored digest, and the digest of the whole file."""
        while self._thread.is_alive():
            watch.at(0)
            self._thread.join(0.05)
        if self._failed is not None:
            raise self._failed
        length = max(0, self._file.size - TRAILER)
        trailer = self._file.read(length, self._file.size - length)
        whole = self._digest.copy()
        whole.update(trailer)
        return self._digest.digest(), trailer, whole.hexdigest()


def prove(
    path: Path,
    *,
    progress: Progress | None = None,
    cancelled: Callable[[], bool] | None = None,
    etcd_hash: bool = False,
) -> Proof:
    """Verify a snapshot file.

    Damage is reported in the checks. Raises ``UnreadableDatabase`` if the file cannot be read or is
    compressed, and ``Cancelled``. ``etcd_hash`` adds the checksum of ``snapshot status``, which takes about
    ten seconds per gigabyte.
    """
    with PagedFile(path) as file:
        file.refuse_packed()
    with PagedFile(path) as file, _Hashing(file) as hashing:
        watch = _Watch(file, progress, cancelled)
        watch.beside(lambda: hashing.done)
        valid, problems = metas(file)
        meta = valid[0] if valid else None
        facts: SnapshotFacts | None = None
        if meta is None:
            why = "Not checked: the file has no valid meta page."
            later = [Check(name, Outcome.NOT_APPLICABLE, why) for name in ("structure", "cluster")]
        else:
            structure, facts, unreadable = _walk(file, meta, watch)
            later = [_structure(structure), _cluster(structure, facts, unreadable)]
            if etcd_hash and not structure.count:
                facts = replace(facts, etcd_hash=_crc(file, structure, watch))
        sha256, digest = _digest(file, meta, hashing, watch)
        length, kind = _length(file, meta), _kind(file, valid, digest.ok)
        if kind is not FileKind.SNAPSHOT:
            length = Check("length", Outcome.OK, "All pages of the database are present.")
            if digest.ok:
                digest = Check(ADDED_DIGEST, Outcome.OK, "It matches, but etcd did not write it.")
            else:
                digest = Check("digest", Outcome.NOT_APPLICABLE, "There is none.")
        checks = (length, digest, _metas(valid, problems, kind), *later, unchanged(file))
        if facts is not None:
            checks = (*checks, *openshift_check(facts.openshift))
        watch.finished()
        return Proof(path.name, file.size, sha256, checks, facts, kind)


def _length(file: PagedFile, meta: Meta | None) -> Check:
    name = "length"
    if file.size == 0:
        return Check(name, Outcome.FAILED, "The file is empty.")
    if meta is None:
        if file.size < 1024:
            return Check(name, Outcome.FAILED, f"The file has {file.size} bytes, too few for a database.")
        return Check(name, Outcome.NOT_APPLICABLE, "Not checked: the file has no valid meta page.")
    wanted = meta.size + TRAILER
    if file.size == wanted:
        text = f"Exactly {counted_grouped(meta.high_water, 'page')} of {meta.page_size} bytes and the digest."
        return Check(name, Outcome.OK, text)
    if file.size == meta.size:
        return Check(name, Outcome.FAILED, "The last 32 bytes, the digest, are missing.")
    if file.size < wanted:
        missing = counted_grouped(wanted - file.size, "byte")
        return Check(name, Outcome.FAILED, f"The end of the file is missing: {missing} of {wanted}.")
    more = counted_grouped(file.size - wanted, "byte")
    return Check(name, Outcome.FAILED, f"The file has {more} more than its database and the digest.")


def _kind(file: PagedFile, valid: list[Meta], sealed: bool) -> FileKind:
    """Tell a snapshot from a copy of a database file, based on how bbolt writes each of them."""
    length = file.size - TRAILER * sealed
    if len(valid) < 2 or length < valid[0].size or length % valid[0].page_size:
        return FileKind.SNAPSHOT
    newer, older = valid
    if newer.page or not _agree(newer, older):  # a snapshot writes the same meta page twice, the newer first
        return FileKind.COPY
    # A clean stop can leave the same meta pages, but a database file has its even transactions in page 0.
    named = file.path.name.endswith(".db") or "snapshot" in file.path.name.lower()
    if not sealed and (newer.txid % 2 or named):
        return FileKind.SNAPSHOT
    # bbolt's reserved space is empty, but a padded snapshot has its digest there
    if length > newer.size:
        return FileKind.SNAPSHOT if any(file.read(newer.size, TRAILER)) else FileKind.COPY
    return FileKind.SNAPSHOT if sealed else FileKind.COPY_OR_CUT


def _agree(newer: Meta, older: Meta) -> bool:
    return (newer.high_water, newer.root, newer.txid) == (older.high_water, older.root, older.txid + 1)


def _metas(valid: list[Meta], problems: list[str], layout: FileKind) -> Check:
    name = "meta pages"
    if problems:
        return Check(name, Outcome.FAILED, problems[0], tuple(problems[1:]))
    if layout is FileKind.COPY:
        return Check(name, Outcome.OK, "Both are valid, as in a copy of a database file.")
    if not _agree(*valid):
        return Check(name, Outcome.FAILED, "The two meta pages differ, as they never do in a snapshot.")
    return Check(name, Outcome.OK, f"Both are valid and agree, transaction {valid[0].txid}.")


def _digest(file: PagedFile, meta: Meta | None, hashing: _Hashing, watch: _Watch) -> tuple[str, Check]:
    """Return the SHA-256 of the whole file, and the check of the stored digest."""
    name = "digest"
    try:
        computed, trailer, whole = hashing.result(watch)
    except Damaged as damage:
        return "", Check(name, Outcome.FAILED, damage.message)
    if computed == trailer:
        return whole, Check(name, Outcome.OK, f"The sha256 after the database matches: {trailer.hex()}.")
    if file.size % 512 != TRAILER or (meta is not None and file.size <= meta.size):
        text = "There is no sha256 after the database. If this is a copy of member/snap/db, name it db."
    else:
        text = "The sha256 after the database does not match. The snapshot was modified after it was taken."
    return whole, Check(name, Outcome.FAILED, text)


def _walk(file: PagedFile, meta: Meta, watch: _Watch) -> tuple[Structure, SnapshotFacts, list[str]]:
    """Return the structure, the cluster facts, and a message for each fact that could not be read."""
    collected = Collected()
    structure = check(file, meta, collected.visitors(), lambda pages: watch.at(pages * meta.page_size))
    live = _live(file, structure, collected.counter, watch)
    known, unreadable = facts(meta, structure, collected, live)
    return structure, replace(known, openshift=openshift(file, structure, collected)), unreadable


def _live(file: PagedFile, structure: Structure, first: LiveCounter, watch: _Watch) -> int:
    """Count the live keys. If they exceed the memory limit, the rest are counted in further passes."""
    alive, bucket = first.alive, structure.buckets.get(KEYS)
    if bucket is None or structure.count:
        return alive
    for share in range(1, first.shares):
        counter = LiveCounter(share, first.shares)
        for number in bucket.leaves:
            watch.at(0)
            counter.page(leaf(file, *file.page(number), number))
        alive += counter.alive
    return alive


def _structure(structure: Structure) -> Check:
    if structure.count:
        more = structure.count - len(structure.problems)
        details = tuple(structure.problems[1:])
        if more:
            details += (f"And {counted(more, 'further problem')}.",)
        return Check("structure", Outcome.FAILED, structure.problems[0], details)
    text = (
        f"{counted_grouped(structure.reached, 'page')} in use, each reached once and in order; "
        f"{counted_grouped(structure.free, 'page')} free."
    )
    return Check("structure", Outcome.OK, text)


def _cluster(structure: Structure, known: SnapshotFacts, problems: list[str]) -> Check:
    """Check that it is an etcd database with known members."""
    name = "cluster"
    missing = [bucket.decode() for bucket in (KEYS, b"meta", b"members") if bucket not in structure.buckets]
    if missing:
        problems = [f"It has no bucket {listed(missing)}, so it is not an etcd database.", *problems]
    elif not known.members and not problems:
        problems = ["It lists no cluster members."]
    elif known.revisions and known.consistent_index is None and not problems:
        # Before the first write etcd 3.4 does not store it.
        problems = ["It does not record the raft position (consistent_index)."]
    if problems:
        if structure.count:
            return Check(
                name, Outcome.NOT_APPLICABLE, "Not readable: the structure is broken.", tuple(problems)
            )
        return Check(name, Outcome.FAILED, problems[0], tuple(problems[1:]))
    members = listed([f"{member.label} ({member.hex_id})" for member in known.members])
    version = f", cluster version {known.cluster_version}" if known.cluster_version else ""
    text = f"Members {members}{version}, revision {grouped(known.revision)}."
    active = tuple(f"The alarm {alarm} was active when it was taken." for alarm in known.alarm_sentences)
    return Check(name, Outcome.OK, text, active)


def _crc(file: PagedFile, structure: Structure, watch: _Watch) -> int:
    checksum = CRC32CHash()
    for name in sorted(structure.buckets):
        bucket = structure.buckets[name]
        checksum.update(name)
        if not bucket.root:
            page = inline_leaf(bucket.inline)
            for start, end in zip(page.starts, page.ends, strict=True):
                checksum.update(page.data[start:end])
        for number in bucket.leaves:
            watch.at(0)
            for offset, length in spans(file, number):
                for at in range(0, length, 1 << 20):
                    checksum.update(file.read(offset + at, min(1 << 20, length - at)))
    return int.from_bytes(checksum.digest(), "big")


def unchanged(file: PagedFile) -> Check:
    """Check that the file did not change while it was read. Also used for the resources of a backup."""
    if file.changed:
        text = "The file was written to while it was read, so the results are unreliable. Verify it again."
        return Check("unchanged", Outcome.FAILED, text)
    return Check("unchanged", Outcome.OK, "The file did not change while it was read.")
