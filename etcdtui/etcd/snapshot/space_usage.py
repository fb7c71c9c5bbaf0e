"""Measures what fills a snapshot, in one pass from its newest revision to its oldest.

In that order the first entry of a key is its present value, and all others are history. A snapshot with more
entries than ``MAX_ENTRIES_PER_PASS`` is measured in shards of its keys, with one pass for each shard, so that
memory stays bounded.
"""

import heapq
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Final

from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.revisions import REVISION_BYTES, parse_user_keys
from etcdtui.model.backups.contents import KEY_ROOTS, parse_object_name
from etcdtui.model.cluster.storage.database_usage import KeyGroup, KeySize, SpaceUsage

MAX_ENTRIES_PER_PASS: Final = 1 << 19  # about 100 MB at worst
MAX_PREFIXES: Final = 100_000  # further prefixes count as "other keys"
MAX_TOP_KEYS: Final = 20  # length of each list of single keys
OTHER_KEYS_LABEL: Final = "other keys"
_LIVE_KEYS, _LIVE_BYTES, _HISTORY_BYTES = range(3)  # positions in the counts of a prefix

Entry = tuple[bytes, int, int]
"""One revision of a key: the key, the size of the revision's name, and the size of its value."""


def measure_space(
    path: Path,
    progress: Callable[[int, int], None],
    cancelled: Callable[[], bool],
    limit: int = MAX_ENTRIES_PER_PASS,
) -> SpaceUsage:
    """Measure what takes up the space in a snapshot.

    ``progress`` receives the number of pages read and the total. Raises ``DamagedDatabase``,
    ``UnreadableDatabase`` and ``Cancelled``.
    """
    return tally_snapshot(path, PrefixTally(), progress, cancelled, limit)


def tally_snapshot(
    path: Path,
    tally: PrefixTally,
    progress: Callable[[int, int], None],
    cancelled: Callable[[], bool],
    limit: int,
) -> SpaceUsage:
    """Add every entry of a snapshot to ``tally``, and return the totals."""
    with SnapshotReader(path, cancelled=cancelled) as contents:
        shard_count = contents.count_entries() // limit + 1

        def read_entries() -> Iterator[Entry]:
            """Yield the entries, newest first."""
            for page in contents.iter_leaves_backwards():
                progress(contents.page_reads, shard_count * contents.page_count)
                yield from zip(
                    parse_user_keys(page)[::-1], page.key_sizes[::-1], page.value_sizes[::-1], strict=True
                )

        for shard in range(shard_count):
            entries = read_entries()
            if shard_count > 1:
                entries = _filter_shard(entries, shard, shard_count)
            tally.add(entries)
        file_bytes, used_bytes = contents.measure_pages()
    return SpaceUsage(
        file_bytes,
        used_bytes,
        _group_by_kind(tally.prefixes),
        tuple(KeySize(decode_key(key), size) for size, key in sorted(tally.largest, reverse=True)),
        tuple(KeySize(decode_key(key), size, count) for count, size, key in tally.rewritten),
    )


def _filter_shard(entries: Iterable[Entry], shard: int, shard_count: int) -> Iterator[Entry]:
    """Yield the entries whose key belongs to this shard."""
    for key, revision_size, size in entries:
        if hash(key) % shard_count == shard:
            yield key, revision_size, size


class PrefixTally:
    """Counts by prefix (a key up to its last slash), because parsing each key would take most of the time."""

    def __init__(self) -> None:
        self.prefixes: dict[bytes, list[int]] = {}  # live keys, their bytes, bytes of history
        self.largest: list[tuple[int, bytes]] = []  # a min-heap of (size, key)
        self.rewritten: list[tuple[int, int, bytes]] = []  # (old revisions, their bytes, key)

    def add(self, entries: Iterable[Entry]) -> None:
        """Add all entries of some keys, newest first."""
        prefixes, largest = self.prefixes, self.largest
        visited_hashes: set[int] = set()
        history: dict[bytes, tuple[int, int]] = {}
        for key, revision_size, size in entries:
            if not key:  # the marker of a raised revision
                continue
            prefix = key[: key.rfind(b"/") + 1]
            counts = prefixes.get(prefix)
            if counts is None:
                if len(prefixes) >= MAX_PREFIXES:
                    prefix = b""  # counted as "other keys"
                counts = prefixes.setdefault(prefix, [0, 0, 0])
            key_hash = hash(key)
            if key_hash in visited_hashes:  # an older revision of the key
                counts[_HISTORY_BYTES] += size
                count, total = history.get(key, (0, 0))
                history[key] = count + 1, total + size
                continue
            visited_hashes.add(key_hash)
            if revision_size != REVISION_BYTES:  # deleted
                counts[_HISTORY_BYTES] += size
                continue
            counts[_LIVE_KEYS] += 1
            counts[_LIVE_BYTES] += size
            if len(largest) < MAX_TOP_KEYS:
                heapq.heappush(largest, (size, key))
            elif size > largest[0][0]:
                heapq.heapreplace(largest, (size, key))
        most_rewritten = heapq.nlargest(
            MAX_TOP_KEYS, ((count, size, key) for key, (count, size) in history.items())
        )
        self.rewritten = heapq.nlargest(MAX_TOP_KEYS, self.rewritten + most_rewritten)


def _group_by_kind(prefixes: dict[bytes, list[int]]) -> tuple[KeyGroup, ...]:
    """Merge the counts of the prefixes by kind and namespace, largest first.

    A group keeps its prefix only if that prefix selects exactly the group's keys.
    """
    parents = {prefix for prefix, following in pairwise(sorted(prefixes)) if following.startswith(prefix)}
    groups: dict[tuple[str, str], KeyGroup] = {}
    for prefix, counts in prefixes.items():
        group = parse_prefix(decode_key(prefix), *counts)
        if prefix in parents or len(prefixes) >= MAX_PREFIXES or group.prefix.encode() != prefix:
            group = replace(group, prefix="")
        if existing := groups.get((group.kind, group.namespace)):
            group = replace(
                existing,
                keys=existing.keys + group.keys,
                live=existing.live + group.live,
                history=existing.history + group.history,
                prefix="",
            )
        groups[group.kind, group.namespace] = group
    return tuple(sorted(groups.values(), key=lambda group: (-group.live - group.history, group.name)))


def parse_prefix(prefix: str, keys: int, live: int, history: int) -> KeyGroup:
    """Return a group with these counts, and the kind and namespace that the prefix stands for."""
    root, _, below = prefix.strip("/").partition("/")
    if not root or (root in KEY_ROOTS and not below):
        return KeyGroup(OTHER_KEYS_LABEL, "", keys, live, history, kubernetes=False)
    if root not in KEY_ROOTS:
        return KeyGroup(prefix, "", keys, live, history, prefix, kubernetes=False)
    name = parse_object_name(f"{prefix}name")  # a placeholder name completes the prefix to a key
    kind = f"{name.kind}.{name.group}" if name.group else name.kind
    namespace = "" if name.is_namespace else name.namespace
    return KeyGroup(kind, namespace, keys, live, history, prefix)


def decode_key(key: bytes) -> str:
    return key.decode("utf-8", "backslashreplace")
