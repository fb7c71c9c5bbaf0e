"""Verifies a snapshot file completely, without an etcd program.

A snapshot is a bbolt database as of one read transaction, followed by its SHA-256 (32 bytes).
``snapshot status`` up to etcd 3.7 checks only the structure: it accepts files with flipped bits or
without the digest. ``snapshot restore`` checks only the digest. Here both are checked, in at most two
passes and with little memory for any file size.

A copy of a database file has no digest, so its result is unknown, whereas a snapshot that has lost its digest
fails. In doubt, a file named *.db or snapshot* counts as a snapshot.
"""

import hashlib
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from threading import Event, Thread
from types import TracebackType
from typing import Final

from crc32c import CRC32CHash

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot.bbolt import (
    DamagedDatabase,
    MetaPage,
    PagedFile,
    PageReader,
    UnreadableDatabase,
    read_meta_pages,
)
from etcdtui.etcd.snapshot.bbolt_check import StructureReport, check_structure
from etcdtui.etcd.snapshot.bbolt_pages import iter_data_spans, parse_inline_leaf, parse_leaf
from etcdtui.etcd.snapshot.meta_buckets import (
    KEY_BUCKET,
    BucketCollector,
    extract_facts,
    read_cluster_version,
)
from etcdtui.etcd.snapshot.other_formats import refuse_other_file
from etcdtui.etcd.snapshot.revisions import LiveKeyCounter
from etcdtui.model.backups.verification import (
    ADDED_DIGEST_CHECK,
    Check,
    CheckOutcome,
    FileKind,
    SnapshotFacts,
    SnapshotVerification,
    make_openshift_checks,
)
from etcdtui.text import format_count, format_large_count, format_number, join_with_and

DIGEST_BYTES: Final = 32  # the SHA-256 after the database
Progress = Callable[[int, int], None]  # bytes done, bytes in total
_RENAME_ADVICE = (
    "If the file is a copy of member/snap/db, rename it to db so that it is not checked as a snapshot."
)


class _ProgressTracker:
    """Progress and cancellation of a verification. For one thread only."""

    def __init__(
        self, file: PagedFile, progress: Progress | None, cancelled: Callable[[], bool] | None
    ) -> None:
        self._file, self._progress, self._cancelled = file, progress, cancelled
        self._get_hashed_bytes: Callable[[], int] = lambda: 0
        self._checked_bytes = self._reported_bytes = 0
        self.total = 2 * file.size  # every byte is hashed and checked

    def track_hashing(self, get_hashed_bytes: Callable[[], int]) -> None:
        self._get_hashed_bytes = get_hashed_bytes

    def advance(self, checked_bytes: int) -> None:
        """Report ``checked_bytes`` of the structure as checked. Raises ``Cancelled``."""
        if self._cancelled is not None and self._cancelled():
            raise Cancelled(f"The verification of {self._file.path.name} was stopped.")
        self._checked_bytes = min(max(self._checked_bytes, checked_bytes), self._file.size)
        self._report(self._get_hashed_bytes() + self._checked_bytes)

    def finish(self) -> None:
        self._report(self.total)

    def _report(self, done: int) -> None:
        self._reported_bytes = max(self._reported_bytes, done)
        if self._progress is not None:
            self._progress(self._reported_bytes, self.total)


class _BackgroundHasher:
    """Computes the SHA-256 in a separate thread, because hashlib releases the GIL."""

    def __init__(self, file: PagedFile) -> None:
        self._file = file
        self._stop = Event()
        self._digest = hashlib.sha256()
        self._error: DamagedDatabase | UnreadableDatabase | None = None
        self._thread = Thread(target=self._run, name="sha256", daemon=True)
        self.hashed_bytes = 0  # bytes

    def __enter__(self) -> _BackgroundHasher:
        self._thread.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        try:
            for chunk in self._file.read_chunks(max(0, self._file.size - DIGEST_BYTES)):
                if self._stop.is_set():
                    return
                self._digest.update(chunk)
                self.hashed_bytes += len(chunk)
        except (DamagedDatabase, UnreadableDatabase) as exc:
            self._error = exc

    def wait_for_digests(self, tracker: _ProgressTracker) -> tuple[bytes, bytes, str]:
        """Return the computed digest, the stored digest, and the digest of the whole file."""
        while self._thread.is_alive():
            tracker.advance(0)  # reports the hashing progress, and raises if cancelled
            self._thread.join(0.05)
        if self._error is not None:
            raise self._error
        length = max(0, self._file.size - DIGEST_BYTES)
        trailer = self._file.read(length, self._file.size - length)
        file_digest = self._digest.copy()
        file_digest.update(trailer)
        return self._digest.digest(), trailer, file_digest.hexdigest()


def verify_snapshot(
    path: Path,
    *,
    progress: Progress | None = None,
    cancelled: Callable[[], bool] | None = None,
    etcd_hash: bool = False,
) -> SnapshotVerification:
    """Verify a snapshot file.

    Damage is reported in the checks. Raises ``UnreadableDatabase`` if the file cannot be read or is of
    another kind, and ``Cancelled``. ``etcd_hash`` adds the checksum of ``snapshot status``, which takes about
    ten seconds per gigabyte.
    """
    with PagedFile(path) as file, _BackgroundHasher(file) as hasher:
        tracker = _ProgressTracker(file, progress, cancelled)
        tracker.track_hashing(lambda: hasher.hashed_bytes)
        valid, problems = read_meta_pages(file)
        meta = valid[0] if valid else None
        facts: SnapshotFacts | None = None
        if meta is None:
            refuse_other_file(file)
            reason = "Not checked: the file has no valid meta page."
            content_checks = [
                Check(name, CheckOutcome.NOT_APPLICABLE, reason) for name in ("structure", "cluster")
            ]
        else:
            structure, facts, unreadable = _scan_database(file, meta, tracker)
            content_checks = [_summarize_structure(structure), _check_cluster(structure, facts, unreadable)]
            if etcd_hash and not structure.problem_count:
                facts = replace(facts, etcd_hash=_compute_etcd_hash(file, structure, tracker))
        sha256, digest_check = _check_digest(file, meta, hasher, tracker)
        length_check = _check_length(file, meta)
        kind = _classify_file(file, path.name, valid, digest_check.ok)
        if kind is not FileKind.SNAPSHOT:  # a copy of a database file needs no exact length and no digest
            length_check = Check("length", CheckOutcome.OK, "All pages of the database are present.")
            if digest_check.ok:
                digest_check = Check(
                    ADDED_DIGEST_CHECK, CheckOutcome.OK, "It matches, but etcd did not write it."
                )
            else:
                digest_check = Check("digest", CheckOutcome.NOT_APPLICABLE, "There is none.")
        elif all(check.ok for check in content_checks) and (
            _classify_file(file, "db", valid, digest_check.ok) is not kind  # a snapshot only by its name
        ):
            digest_check = replace(digest_check, message=f"{digest_check.message} {_RENAME_ADVICE}")
        checks = (
            length_check,
            digest_check,
            _check_meta_pages(valid, problems, kind),
            *content_checks,
            check_unchanged(file),
        )
        if facts is not None:
            checks = (*checks, *make_openshift_checks(facts.openshift))
        tracker.finish()
        return SnapshotVerification(path.name, file.size, sha256, checks, facts, kind)


def require_complete_file(file: PageReader, name: str, *, has_digest: bool) -> MetaPage:
    """Check only the meta pages and the length, and return the newest meta page. Raises DamagedDatabase."""
    valid, problems = read_meta_pages(file)
    kind = _classify_file(file, name, valid, has_digest)
    check = _check_meta_pages(valid, problems, kind)
    if check.ok and kind is FileKind.SNAPSHOT:
        check = _check_length(file, valid[0])
    if not check.ok:
        raise DamagedDatabase(check.message)
    return valid[0]


def _check_length(file: PageReader, meta: MetaPage | None) -> Check:
    """Check that the file is exactly as long as the database plus the digest."""
    name = "length"
    if file.size == 0:
        return Check(name, CheckOutcome.FAILED, "The file is empty.")
    if meta is None:
        if file.size < 1024:
            return Check(
                name, CheckOutcome.FAILED, f"The file has {file.size} bytes, too few for a database."
            )
        return Check(name, CheckOutcome.NOT_APPLICABLE, "Not checked: the file has no valid meta page.")
    expected_size = meta.size + DIGEST_BYTES
    if file.size == expected_size:
        text = (
            f"Exactly {format_large_count(meta.high_water, 'page')} of {meta.page_size} bytes and the digest."
        )
        return Check(name, CheckOutcome.OK, text)
    if file.size == meta.size:
        return Check(name, CheckOutcome.FAILED, "The last 32 bytes, the digest, are missing.")
    if file.size < expected_size:
        missing = format_large_count(expected_size - file.size, "byte")
        return Check(
            name, CheckOutcome.FAILED, f"The end of the file is missing: {missing} of {expected_size}."
        )
    excess = format_large_count(file.size - expected_size, "byte")
    return Check(name, CheckOutcome.FAILED, f"The file has {excess} more than its database and the digest.")


def _classify_file(file: PageReader, name: str, valid: list[MetaPage], has_digest: bool) -> FileKind:
    """Tell a snapshot from a copy of a database file, based on how bbolt writes each of them.

    ``valid`` are the valid meta pages, newest first. A damaged file counts as a snapshot, whose checks are
    stricter.
    """
    length = file.size - DIGEST_BYTES if has_digest else file.size
    if len(valid) < 2 or length < valid[0].size or length % valid[0].page_size:
        return FileKind.SNAPSHOT
    newer, older = valid
    # A snapshot has the same meta page twice, with the newer one in page 0.
    if newer.page != 0 or not _is_snapshot_meta_pair(newer, older):
        return FileKind.COPY
    # A clean stop can leave the same meta pages, but a database file has its even transactions in page 0.
    named_like_snapshot = name.endswith(".db") or "snapshot" in name.lower()
    if not has_digest and (newer.txid % 2 or named_like_snapshot):
        return FileKind.SNAPSHOT
    # bbolt's reserved space is empty, but a padded snapshot has its digest there
    if length > newer.size:
        return FileKind.SNAPSHOT if any(file.read(newer.size, DIGEST_BYTES)) else FileKind.COPY
    return FileKind.SNAPSHOT if has_digest else FileKind.COPY_OR_TRUNCATED


def _is_snapshot_meta_pair(newer: MetaPage, older: MetaPage) -> bool:
    return (newer.high_water, newer.root, newer.txid) == (older.high_water, older.root, older.txid + 1)


def _check_meta_pages(valid: list[MetaPage], problems: list[str], layout: FileKind) -> Check:
    """Check that both meta pages are valid and, unless the file is a copy, that they agree."""
    name = "meta pages"
    if problems:
        return Check(name, CheckOutcome.FAILED, problems[0], tuple(problems[1:]))
    if layout is FileKind.COPY:
        return Check(name, CheckOutcome.OK, "Both are valid, as in a copy of a database file.")
    if not _is_snapshot_meta_pair(*valid):
        return Check(name, CheckOutcome.FAILED, "The two meta pages differ, as they never do in a snapshot.")
    return Check(name, CheckOutcome.OK, f"Both are valid and agree, transaction {valid[0].txid}.")


def _check_digest(
    file: PagedFile, meta: MetaPage | None, hasher: _BackgroundHasher, tracker: _ProgressTracker
) -> tuple[str, Check]:
    """Return the SHA-256 of the whole file, and the check of the stored digest."""
    name = "digest"
    try:
        computed, trailer, file_digest = hasher.wait_for_digests(tracker)
    except DamagedDatabase as damage:
        return "", Check(name, CheckOutcome.FAILED, damage.message)
    if computed == trailer:
        return file_digest, Check(
            name, CheckOutcome.OK, f"The sha256 after the database matches: {trailer.hex()}."
        )
    # A database is a multiple of 512 bytes long, so the remainder shows whether a digest follows it.
    if file.size % 512 != DIGEST_BYTES or (meta is not None and file.size <= meta.size):
        text = "The sha256 at the end of the snapshot is missing."
    else:
        text = "The sha256 after the database does not match. The snapshot was modified after it was taken."
    return file_digest, Check(name, CheckOutcome.FAILED, text)


def _scan_database(
    file: PagedFile, meta: MetaPage, tracker: _ProgressTracker
) -> tuple[StructureReport, SnapshotFacts, list[str]]:
    """Return the structure, the cluster facts, and a message for each fact that could not be read."""
    collector = BucketCollector()
    structure = check_structure(
        file, meta, collector.make_visitors(), lambda pages: tracker.advance(pages * meta.page_size)
    )
    live = _count_live_keys(file, structure, collector.counter, tracker)
    snapshot_facts, unreadable = extract_facts(meta, structure, collector, live)
    openshift = read_cluster_version(file, structure, collector)
    return structure, replace(snapshot_facts, openshift=openshift), unreadable


def _count_live_keys(
    file: PagedFile, structure: StructureReport, first_pass: LiveKeyCounter, tracker: _ProgressTracker
) -> int:
    """Count the live keys. If they exceed the memory limit, the rest are counted in further passes."""
    live_keys, bucket = first_pass.live_keys, structure.buckets.get(KEY_BUCKET)
    if bucket is None or structure.problem_count:
        return live_keys
    for shard in range(1, first_pass.shard_count):
        counter = LiveKeyCounter(shard, first_pass.shard_count)
        for number in bucket.leaves:
            tracker.advance(0)  # raises if cancelled
            counter.count_page(parse_leaf(file, *file.read_page(number), number))
        live_keys += counter.live_keys
    return live_keys


def _summarize_structure(structure: StructureReport) -> Check:
    """Turn the structure report into a check. The first problem is its message, the others its details."""
    if structure.problem_count:
        unlisted = structure.problem_count - len(structure.problems)
        details = tuple(structure.problems[1:])
        if unlisted:
            details += (f"And {format_count(unlisted, 'further problem')}.",)
        return Check("structure", CheckOutcome.FAILED, structure.problems[0], details)
    text = (
        f"{format_large_count(structure.reached_pages, 'page')} in use, each reached once and in order; "
        f"{format_large_count(structure.free_pages, 'page')} free."
    )
    return Check("structure", CheckOutcome.OK, text)


def _check_cluster(structure: StructureReport, snapshot_facts: SnapshotFacts, problems: list[str]) -> Check:
    """Check that it is an etcd database with known members."""
    name = "cluster"
    missing = [
        bucket.decode() for bucket in (KEY_BUCKET, b"meta", b"members") if bucket not in structure.buckets
    ]
    if missing:
        problems = [f"It has no bucket {join_with_and(missing)}, so it is not an etcd database.", *problems]
    elif not snapshot_facts.members and not problems:
        problems = ["It lists no cluster members."]
    elif snapshot_facts.revisions and snapshot_facts.consistent_index is None and not problems:
        # Before the first write etcd 3.4 does not store it.
        problems = ["It does not record the raft position (consistent_index)."]
    if problems:
        if structure.problem_count:
            return Check(
                name, CheckOutcome.NOT_APPLICABLE, "Not readable: the structure is broken.", tuple(problems)
            )
        return Check(name, CheckOutcome.FAILED, problems[0], tuple(problems[1:]))
    members = join_with_and([f"{member.stored_label} ({member.hex_id})" for member in snapshot_facts.members])
    version = f", cluster version {snapshot_facts.cluster_version}" if snapshot_facts.cluster_version else ""
    text = f"Members {members}{version}, revision {format_number(snapshot_facts.revision)}."
    active = tuple(
        f"The alarm {alarm} was active when it was taken." for alarm in snapshot_facts.alarm_descriptions
    )
    return Check(name, CheckOutcome.OK, text, active)


def _compute_etcd_hash(file: PagedFile, structure: StructureReport, tracker: _ProgressTracker) -> int:
    """Compute the hash that ``snapshot status`` prints: a CRC-32C of all bucket names, keys and values."""
    checksum = CRC32CHash()
    for name in sorted(structure.buckets):
        bucket = structure.buckets[name]
        checksum.update(name)
        if not bucket.root:
            page = parse_inline_leaf(bucket.inline)
            for start, end in zip(page.starts, page.ends, strict=True):
                checksum.update(page.data[start:end])
        for number in bucket.leaves:
            tracker.advance(0)  # raises if cancelled
            for offset, length in iter_data_spans(file, number):
                for chunk_start in range(0, length, 1 << 20):
                    checksum.update(file.read(offset + chunk_start, min(1 << 20, length - chunk_start)))
    return int.from_bytes(checksum.digest(), "big")


def check_unchanged(file: PagedFile) -> Check:
    """Check that the file did not change while it was read. Also used for the resources of a backup."""
    if file.has_changed:
        text = "The file was written to while it was read, so the results are unreliable. Verify it again."
        return Check("unchanged", CheckOutcome.FAILED, text)
    return Check("unchanged", CheckOutcome.OK, "The file did not change while it was read.")
