"""Measures what fills a snapshot, in one pass from its newest revision to its oldest.

In that order the first entry of a key is its present value, and all others are history. A snapshot with more
entries than ``MAX_ENTRIES_PER_PASS`` is measured in shards of its keys, with one pass for each shard, so that
memory stays bounded.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Final

from etcdtui.etcd.snapshot.contents import Contents
from etcdtui.etcd.snapshot.revisions import PLAIN, user_keys
from etcdtui.model.backups.contents import ROOTS, key_name
from etcdtui.model.space import Group, KeySize, Space

LIMIT: Final = 1 << 19  # about 100 MB at worst
FOLDERS: Final = 100_000  # further prefixes count as "other keys"
TOP: Final = 20  # length of each list of single keys
OTHER: Final = "other keys"


def measure_space(
    path: Path, progress: Callable[[int, int], None], cancelled: Callable[[], bool], limit: int = LIMIT
) -> Space:
    """Measure what takes up the space in a snapshot.

    ``progress`` receives the number of pages read and the total. Raises ``DamagedDatabase``,
    ``UnreadableDatabase`` and ``Cancelled``.
    """
    tally = _Tally()
    with Contents(path, cancelled=cancelled) as contents:
        shares = contents.count_entries() // limit + 1

        def read_entries() -> Iterator[tuple[bytes, int, int]]:
            for page in contents.backwards():
                progress(contents.read, shares * contents.pages)
                yield from zip(
                    user_keys(page)[::-1], page.key_sizes[::-1], page.value_sizes[::-1], strict=True
                )

        for share in range(shares):
            entries = read_entries()
            tally.add(entries if shares == 1 else (one for one in entries if hash(one[0]) % shares == share))
        file, used = contents.measure_pages()
    return Space(
        file,
        used,
        _group(tally.folders),
        tuple(KeySize(_decode(key), size) for size, key in sorted(tally.largest, reverse=True)),
        tuple(KeySize(_decode(key), size, count) for count, size, key in tally.rewritten),
    )


class _Tally:
    """Counts by prefix (a key up to its last slash), because parsing each key would take most of the time."""

    def __init__(self) -> None:
        self.folders: dict[bytes, list[int]] = {}  # live keys, their bytes, bytes of history
        self.largest: list[tuple[int, bytes]] = []  # a heap
        self.rewritten: list[tuple[int, int, bytes]] = []

    def add(self, entries: Iterable[tuple[bytes, int, int]]) -> None:
        """Add all entries of some keys, newest first. An entry is (key, size of revision, size of value)."""
        folders, largest = self.folders, self.largest
        seen: set[int] = set()
        older: dict[bytes, tuple[int, int]] = {}
        for key, revision_size, size in entries:
            if not key:  # the marker of a raised revision
                continue
            folder = key[: key.rfind(b"/") + 1]
            counts = folders.get(folder) or folders.setdefault(
                folder if len(folders) < FOLDERS else b"", [0, 0, 0]
            )
            mark = hash(key)
            if mark in seen:
                counts[2] += size
                count, total = older.get(key, (0, 0))
                older[key] = count + 1, total + size
                continue
            seen.add(mark)
            if revision_size != PLAIN:  # deleted
                counts[2] += size
                continue
            counts[0] += 1
            counts[1] += size
            if len(largest) < TOP:
                heapq.heappush(largest, (size, key))
            elif size > largest[0][0]:
                heapq.heapreplace(largest, (size, key))
        most = heapq.nlargest(TOP, ((count, size, key) for key, (count, size) in older.items()))
        self.rewritten = heapq.nlargest(TOP, self.rewritten + most)


def _group(folders: dict[bytes, list[int]]) -> tuple[Group, ...]:
    parents = {folder for folder, following in pairwise(sorted(folders)) if following.startswith(folder)}
    groups: dict[tuple[str, str], Group] = {}
    for folder, counts in folders.items():
        group = _parse_folder(_decode(folder), *counts)
        if folder in parents or len(folders) >= FOLDERS or group.prefix.encode() != folder:
            group = replace(group, prefix="")
        if same := groups.get((group.kind, group.namespace)):
            keys, live, history = same.keys + group.keys, same.live + group.live, same.history + group.history
            group = replace(same, keys=keys, live=live, history=history, prefix="")
        groups[group.kind, group.namespace] = group
    return tuple(sorted(groups.values(), key=lambda group: (-group.live - group.history, group.name)))


def _parse_folder(folder: str, keys: int, live: int, history: int) -> Group:
    root, _, below = folder.strip("/").partition("/")
    if not root or (root in ROOTS and not below):
        return Group(OTHER, "", keys, live, history, kubernetes=False)
    if root not in ROOTS:
        return Group(folder, "", keys, live, history, folder, kubernetes=False)
    name = key_name(f"{folder}name")
    kind = f"{name.kind}.{name.group}" if name.group else name.kind
    return Group(kind, "" if name.kind == "namespaces" else name.namespace, keys, live, history, folder)


def _decode(key: bytes) -> str:
    return key.decode("utf-8", "backslashreplace")
