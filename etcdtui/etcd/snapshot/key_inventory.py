"""Lists the keys of a snapshot with their sizes, in the same pass that measures its space.

Only names and sizes are kept, and only those of the ``MAX_LISTED_KEYS`` largest keys.

The other keys are summed up, so their growth may be unknown. Comparing two databases of 500,000 keys takes
about 340 MB of memory.
"""

import heapq
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Final

from etcdtui.etcd.snapshot.revisions import REVISION_BYTES
from etcdtui.etcd.snapshot.space_usage import (
    MAX_ENTRIES_PER_PASS,
    OTHER_KEYS_LABEL,
    Entry,
    PrefixTally,
    decode_key,
    parse_prefix,
    tally_snapshot,
)
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.space.inventory import GroupId, GroupKeys, KeyInventory, KeyUsage

MAX_LISTED_KEYS: Final = 200_000
MAX_LISTED_KEY_BYTES: Final = 1024  # Kubernetes writes no longer keys


def take_inventory(
    path: Path,
    progress: Callable[[int, int], None],
    cancelled: Callable[[], bool],
    limit: int = MAX_ENTRIES_PER_PASS,
    max_keys: int = MAX_LISTED_KEYS,
) -> KeyInventory:
    """Measure a snapshot and list its largest keys. Takes and raises the same as ``measure_space``."""
    tally = _KeyTally(max_keys)
    space = tally_snapshot(path, tally, progress, cancelled, limit)
    return KeyInventory(space, tally.list_by_group())


class _KeyTally(PrefixTally):
    """Also counts each key."""

    def __init__(self, max_keys: int) -> None:
        super().__init__()
        self._max_keys = max_keys
        self._listed: list[tuple[int, bytes, int, int]] = []  # (size, key, live bytes, rewrites)
        self._unlisted_rewrites: Counter[bytes] = Counter()  # has every prefix with keys that are not listed

    def add(self, entries: Iterable[Entry]) -> None:
        counts: dict[bytes, tuple[int, bytes, int, int]] = {}
        long_key_hashes: set[int] = set()

        def count_entries() -> Iterator[Entry]:
            for entry in entries:
                yield entry
                key, revision_size, size = entry
                if len(key) > MAX_LISTED_KEY_BYTES:
                    self._leave_unlisted(key, rewrites=int(hash(key) in long_key_hashes))
                    long_key_hashes.add(hash(key))
                elif (newer := counts.get(key)) is not None:
                    total, stored_key, live, rewrites = newer
                    counts[key] = total + size, stored_key, live, rewrites + 1
                elif key:
                    counts[key] = size, key, size if revision_size == REVISION_BYTES else 0, 0

        super().add(count_entries())
        self._listed += counts.values()
        counts.clear()
        if len(self._listed) > self._max_keys:
            heapq.heapify(self._listed)  # in steps, because one long sort would block the other threads
            while len(self._listed) > self._max_keys:
                _, key, _, rewrites = heapq.heappop(self._listed)
                self._leave_unlisted(key, rewrites)

    def _leave_unlisted(self, key: bytes, rewrites: int) -> None:
        self._unlisted_rewrites[self._find_prefix(key)] += rewrites

    def _find_prefix(self, key: bytes) -> bytes:
        """Return the prefix under which the key was counted."""
        prefix = key[: key.rfind(b"/") + 1]
        return prefix if prefix in self.prefixes else b""

    def list_by_group(self) -> dict[GroupId, GroupKeys]:
        """Return the keys of each group. This empties the tally, so that memory holds them only once."""
        locations = {prefix: _locate_prefix(decode_key(prefix)) for prefix in self.prefixes}
        keys: dict[GroupId, list[KeyUsage]] = {group_id: [] for group_id, _ in locations.values()}
        while self._listed:
            size, key, live, rewrites = self._listed.pop()
            group_id, name_prefix = locations[self._find_prefix(key)]
            name = decode_key(key).removeprefix(name_prefix)
            keys[group_id].append(KeyUsage(name_prefix, name, live, size - live, rewrites))
        unlisted_rewrites: Counter[GroupId] = Counter()
        for prefix, rewrites in self._unlisted_rewrites.items():
            group_id, _ = locations[prefix]
            unlisted_rewrites[group_id] += rewrites
        return {
            group_id: GroupKeys(
                tuple(listed),
                rewrites=sum(key.rewrites for key in listed) + unlisted_rewrites[group_id],
                is_complete=group_id not in unlisted_rewrites,
            )
            for group_id, listed in keys.items()
        }


def _locate_prefix(prefix: str) -> tuple[GroupId, str]:
    """Return the group of the keys with this prefix, and the part of the prefix that precedes their names."""
    group = parse_prefix(prefix, 0, 0, 0)
    if group.kubernetes:
        # In an unusually deep key, the name starts within the prefix.
        name_start = parse_object_name(f"{prefix}name").name.removesuffix("name")
        prefix = prefix.removesuffix(name_start)
    elif group.kind == OTHER_KEYS_LABEL:
        prefix = ""
    return (group.kind, group.namespace), prefix
