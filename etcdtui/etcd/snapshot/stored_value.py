"""Finds an entry of the bucket ``key`` by its revision, and parses its KeyValue."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final

from etcdtui.etcd.snapshot.bbolt import Damaged, Pages
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, leaf, spans, varint

MOST: Final = 1 << 30


def stored(file: Pages, pages: Sequence[int], name: bytes) -> bytes:
    """Return the complete stored value of the revision ``name``, whatever its size.

    ``pages`` are the leaves of the bucket in the order of revisions. Raises ``DamagedDatabase`` and
    ``UnreadableDatabase``.
    """

    def read(number: int) -> Leaf:
        return leaf(file, *file.page(number), number)

    number = pages[max(0, bisect_right(pages, name, key=lambda page: read(page).keys[0]) - 1)]
    leaf_page = read(number)
    place = place_of(leaf_page, name)
    there = list(spans(file, number))
    before = sum(leaf_page.key_sizes[:place]) + sum(leaf_page.value_sizes[:place])
    # One span for each entry, or a single one for entries without gaps.
    offset = there[place][0] if len(there) > 1 else there[0][0] + before
    return file.read(offset + len(name), leaf_page.value_sizes[place])


def stored_inline(page: Leaf, name: bytes) -> bytes:
    """Return the stored value of the revision ``name`` from an inline bucket. Raises ``DamagedDatabase``."""
    place = place_of(page, name)
    return page.data[page.starts[place] + page.key_sizes[place] : page.ends[place]]


def place_of(page: Leaf, name: bytes) -> int:
    try:
        return page.keys.index(name)
    except ValueError as exc:
        raise Damaged("A revision is not where it was a moment ago.") from exc


def fields_of(value: bytes) -> tuple[dict[int, int], dict[int, bytes]]:
    """Return the numbers and the strings of a KeyValue, each by field number.

    The fields are 1 key, 2 create revision, 3 mod revision, 4 version, 5 value and 6 lease. Raises
    ``DamagedDatabase``.
    """
    numbers, texts, at = {2: 0, 3: 0, 4: 0, 6: 0}, {1: b"", 5: b""}, 0
    while at < len(value):
        tag, at = varint(value, at)
        field, kind = tag >> 3, tag & 7
        if kind == 0:
            numbers[field], at = varint(value, at)
        elif kind == 2:
            length, at = varint(value, at)
            if length > min(MOST, len(value) - at):
                raise Damaged("a value extends beyond the end of its entry.")
            texts[field] = value[at : at + length]
            at += length
        else:
            raise Damaged("an entry in the key bucket is not readable.")
    return numbers, texts
