"""Sample keys of a snapshot with all values that etcd must return after a restore."""

import hashlib
import heapq
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.etcd.snapshot.stored_value import VALUE_FIELD, parse_key_value


@dataclass(frozen=True, slots=True)
class Sample:
    """A live key: its revisions, version and lease, and the SHA-256 of its value in hex."""

    key: bytes
    created: int
    modified: int
    version: int
    lease: int
    sha256: str

    @property
    def text(self) -> str:
        return self.key.decode("utf-8", "backslashreplace")


def read_samples(
    path: Path, count: int, *, seed: int = 0, cancelled: Callable[[], bool] | None = None
) -> tuple[Sample, ...]:
    """Return ``count`` random keys, plus the first, the last and the most recently changed key.

    ``seed`` determines the choice, and the result is sorted by key. Raises ``DamagedDatabase``,
    ``UnreadableDatabase`` and ``Cancelled``.
    """
    with SnapshotReader(path, cancelled=cancelled) as contents:
        chosen = {entry.revision: entry for entry in _choose_keys(contents.iter_live_keys(), count, seed)}
        samples = [parse_sample(value) for value in contents.read_stored_values(sorted(chosen))]
    return tuple(sorted(samples, key=lambda sample: sample.key))


def _choose_keys(entries: Iterator[LiveKey], count: int, seed: int) -> list[LiveKey]:
    """Return ``count`` pseudo-random keys, then the first, the last and the newest. They may overlap."""
    first: LiveKey | None = None
    last: LiveKey | None = None
    newest: LiveKey | None = None

    def track_extremes() -> Iterator[LiveKey]:
        nonlocal first, last, newest
        for entry in entries:
            if first is None or entry.key < first.key:
                first = entry
            if last is None or entry.key > last.key:
                last = entry
            newest = entry
            yield entry

    # The smallest checksums select evenly distributed keys, whatever their names.
    random_keys = heapq.nsmallest(count, track_extremes(), key=lambda entry: zlib.crc32(entry.key, seed))
    return [*random_keys, *(entry for entry in (first, last, newest) if entry is not None)]


def parse_sample(value: bytes) -> Sample:
    """Parse a stored KeyValue into a sample. Raises ``DamagedDatabase``."""
    numbers, strings = parse_key_value(value)  # both by protobuf field number
    return Sample(
        key=strings[1],
        created=numbers[2],
        modified=numbers[3],
        version=numbers[4],
        lease=numbers[6],
        sha256=hashlib.sha256(strings[VALUE_FIELD]).hexdigest(),
    )
