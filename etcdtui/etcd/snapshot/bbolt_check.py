"""Checks the structure of a bbolt file: each page is referenced once, inside the file, and in key order.

One iterative walk over the page tree in key order. It checks more than bbolt's own ``tx.Check``: page
numbers, ascending keys within and between pages, elements inside their pages, no empty leaves. It
needs one byte of memory for each page.
"""

from __future__ import annotations

import sys
from array import array
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final

from etcdtui.etcd.snapshot.bbolt import (
    BRANCH,
    FREELIST,
    HEADER,
    KINDS,
    LEAF,
    NO_FREELIST,
    Damaged,
    Meta,
    Page,
    PagedFile,
)
from etcdtui.etcd.snapshot.bbolt_pages import (
    Leaf,
    ascending,
    branch,
    bucket_header,
    first_disorder,
    inline_leaf,
    joined,
    leaf,
)
from etcdtui.text import clean, counted, listed

TOLD: Final = 20  # maximum number of listed problems
BUCKETS: Final = 10_000  # maximum number of buckets; etcd has about ten
_REACHED, _FREE = 1, 2
_EVERY = 256  # pages between progress reports
_BATCH = 64  # leaves that are checked together

Visitor = Callable[[Leaf], None]
# page number, lowest key allowed, first key too high
_Place = tuple[int, bytes | None, bytes | None]
_Plain = tuple[_Place, Page, bytes]


@dataclass(slots=True)
class Bucket:
    """A top-level bucket. An inline one has no pages of its own."""

    name: bytes
    root: int
    leaves: array[int] = field(default_factory=lambda: array("Q"))
    inline: bytes = b""
    entries: int = 0


@dataclass(slots=True)
class Structure:
    """The result of the check. ``problems`` lists only the first of the ``problem_count`` problems."""

    pages: int = 0
    reached: int = 0
    free: int = 0
    freelist: bool = False  # whether the file has a free list
    count: int = 0
    problems: list[str] = field(default_factory=list)
    buckets: dict[bytes, Bucket] = field(default_factory=dict)

    @property
    def entries(self) -> int:
        """The entries of all buckets, not counting the buckets. etcdctl up to 3.5 calls them keys."""
        return sum(bucket.entries for bucket in self.buckets.values())


def check(
    file: PagedFile, meta: Meta, visitors: Mapping[bytes, Visitor], tick: Callable[[int], None]
) -> Structure:
    """Check the whole file. ``visitors`` receive the leaf pages of their buckets in order.

    ``on_progress`` periodically receives the number of visited pages, and may raise.
    """
    return _Walk(file, meta, visitors, tick).whole()


class _Walk:
    def __init__(
        self, file: PagedFile, meta: Meta, visitors: Mapping[bytes, Visitor], tick: Callable[[int], None]
    ) -> None:
        self._file, self._meta, self._visitors, self._tick = file, meta, visitors, tick
        self._result = Structure(pages=meta.high_water)
        # Sized by the file: a truncated file is checked as far as it goes, and a wrong
        # meta page cannot exhaust the memory.
        self._marks = bytearray(min(meta.high_water, file.size // meta.page_size))
        self._marks[:2] = bytes([_REACHED] * len(self._marks[:2]))
        self._visited = 0

    def whole(self) -> Structure:
        result = self._result
        root = Bucket(b"", self._meta.root)
        self._tree(root, self._buckets, "the list of buckets")
        for bucket in result.buckets.values():
            name = f"bucket {clean(bucket.name.decode('utf-8', 'backslashreplace'), 40)}"
            visit = self._visitors.get(bucket.name)
            if bucket.root:
                self._tree(bucket, visit, name)
            else:
                self._inline(bucket, visit, name)
        self._freelist()
        result.reached = self._marks.count(_REACHED)
        if not result.freelist:
            result.free = len(self._marks) - result.reached
        self._tick(self._visited)
        return result

    def _problem(self, sentence: str) -> None:
        self._result.count += 1
        if len(self._result.problems) < TOLD:
            self._result.problems.append(sentence)

    def _claim(self, number: int, by: str) -> None:
        """Mark a page as reached. Raises ``DamagedDatabase`` if it is out of range or already reached."""
        if not 2 <= number < self._meta.high_water:
            raise Damaged(
                f"{by} points to page {number}, but the database has pages 2 to {self._meta.high_water - 1}."
            )
        if number >= len(self._marks):
            raise Damaged(f"Page {number} lies beyond the end of the file.")
        if self._marks[number]:
            raise Damaged(f"Page {number} is reached twice, the second time from {by}.")
        self._marks[number] = _REACHED

    def _extent(self, number: int, header: Page) -> None:
        """Mark the overflow pages of a page as reached."""
        first, end = number + 1, number + 1 + header.overflow
        if end > self._meta.high_water:
            raise Damaged(
                f"Page {number} claims {counted(header.overflow, 'overflow page')}, "
                "which would extend beyond the end of the database."
            )
        if end > len(self._marks):
            raise Damaged(f"Page {number} runs beyond the end of the file.")
        if header.overflow:
            if any(taken := self._marks[first:end]):
                other = first + next(at for at, mark in enumerate(taken) if mark)
                raise Damaged(f"Page {other} belongs to page {number} and to something else.")
            self._marks[first:end] = bytes([_REACHED]) * header.overflow

    def _enter(self, number: int, allowed: tuple[int, ...]) -> tuple[Page, bytes]:
        header, data = self._file.page(number)
        if header.id != number:
            raise Damaged(f"Page {number} says it is page {header.id}: zeroed or overwritten.")
        if header.flags not in allowed:
            wanted = " or ".join(KINDS[kind] for kind in allowed)
            raise Damaged(f"Page {number} is {header.kind}, but should be {wanted}.")
        self._extent(number, header)
        self._visited += 1
        if self._visited % _EVERY == 0:
            self._tick(self._visited)
        return header, data

    def _tree(self, bucket: Bucket, visit: Visitor | None, name: str) -> None:
        """Check all pages of one bucket in key order."""
        try:
            self._claim(bucket.root, name)
        except Damaged as damage:
            return self._problem(damage.message)
        waiting: list[_Place] = [(bucket.root, None, None)]
        batch: list[_Plain] = []
        while waiting:
            place = waiting.pop()
            number, low, high = place
            try:
                header, data = self._enter(number, (BRANCH, LEAF))
                if header.flags == BRANCH:
                    waiting += self._children(number, header, data, low, high)
                elif header.overflow == 0 and header.elements:
                    batch.append((place, header, data))
                    if len(batch) >= _BATCH:
                        self._batch(bucket, batch, visit, name)
                else:
                    self._batch(bucket, batch, visit, name)
                    self._one(bucket, (place, header, data), visit, name)
            except Damaged as damage:
                self._problem(damage.message)
        self._batch(bucket, batch, visit, name)

    def _children(
        self, number: int, header: Page, data: bytes, low: bytes | None, high: bytes | None
    ) -> list[_Place]:
        """Return the children of a branch with their key ranges, last child first."""
        keys, children = branch(self._file, header, data, number)
        _in_order(number, keys, low, high)
        places: list[_Place] = []
        by = f"page {number}"
        for child, key, border in zip(children, keys, [*keys[1:], high], strict=True):
            try:
                self._claim(child, by)
            except Damaged as damage:
                self._problem(damage.message)
            else:
                places.append((child, key, border))
        places.reverse()
        return places

    def _batch(self, bucket: Bucket, batch: list[_Plain], visit: Visitor | None, name: str) -> None:
        """Check consecutive leaves together; if that fails, one by one to find the problem."""
        if not self._together(bucket, batch, visit):
            for plain in batch:
                try:
                    self._one(bucket, plain, visit, name)
                except Damaged as damage:
                    self._problem(damage.message)
        batch.clear()

    def _together(self, bucket: Bucket, batch: list[_Plain], visit: Visitor | None) -> bool:
        """Check a batch of leaves in one pass. Return False if they must be checked one by one."""
        if len(batch) < 2 or not bucket.name:
            return False
        page = joined([(header.elements, data) for _, header, data in batch], self._meta.page_size)
        if page is None or any(page.flags) or not ascending(page.keys):
            return False
        first = 0
        for ((_, low, high), _, _), edge in zip(batch, page.edges, strict=True):
            if low is not None and page.keys[first] < low:
                return False
            if high is not None and page.keys[edge - 1] >= high:
                return False
            first = edge
        if visit is not None:
            try:
                visit(page)
            except Damaged:
                return False
        bucket.entries += len(page.keys)
        bucket.leaves.extend(place[0] for place, _, _ in batch)
        return True

    def _one(self, bucket: Bucket, plain: _Plain, visit: Visitor | None, name: str) -> None:
        (number, low, high), header, data = plain
        page = leaf(self._file, header, data, number)
        if not page.keys and number != bucket.root:
            raise Damaged(f"Page {number} of {name} is an empty leaf.")
        _in_order(number, page.keys, low, high)
        self._leaf(bucket, page, visit, f"Page {number} of {name}")
        bucket.leaves.append(number)

    def _leaf(self, bucket: Bucket, page: Leaf, visit: Visitor | None, where: str) -> None:
        if bucket.name and any(page.flags):
            raise Damaged(f"{where} contains a nested bucket, which etcd never creates.")
        if visit is not None:
            try:
                visit(page)
            except Damaged as damage:
                raise Damaged(f"{where}: {damage.message}") from damage
        bucket.entries += len(page.keys)

    def _buckets(self, page: Leaf) -> None:
        """Record the bucket names and root pages that a top-level leaf lists."""
        if not page.whole:
            raise Damaged("it is far too large for a list of buckets.")
        for at, name in enumerate(page.keys):
            if page.flags[at] != 1:
                raise Damaged(f"element {at} is not a bucket.")
            value = page.data[page.starts[at] + page.key_sizes[at] : page.ends[at]]
            root, _ = bucket_header(value)
            if len(self._result.buckets) >= BUCKETS:
                raise Damaged(f"it lists more than {BUCKETS} buckets.")
            self._result.buckets[name] = Bucket(name, root, inline=b"" if root else value)

    def _inline(self, bucket: Bucket, visit: Visitor | None, name: str) -> None:
        where = f"The inline {name}"
        try:
            page = inline_leaf(bucket.inline)
            if not ascending(page.keys):
                raise Damaged(f"element {first_disorder(page.keys)} is out of order.")
        except Damaged as damage:
            return self._problem(f"{where}: {damage.message}")
        try:
            self._leaf(bucket, page, visit, where)
        except Damaged as damage:
            self._problem(damage.message)

    def _freelist(self) -> None:
        """Check that free pages are unused and, if there is a free list, that all others are used."""
        if self._meta.freelist == NO_FREELIST:
            return
        result, number, complete = self._result, self._meta.freelist, not self._result.count
        result.freelist = True
        try:
            self._claim(number, "the meta page")
            header, _ = self._enter(number, (FREELIST,))
            free = self._free_pages(number, header)
            if free and (free[0] < 2 or free[-1] >= self._meta.high_water):
                raise Damaged(f"The free list on page {number} names pages that do not exist.")
            result.free = len(free)
            used = [page for page in free if page < len(self._marks) and self._marks[page]]
            for page in free:
                if page < len(self._marks):
                    self._marks[page] = self._marks[page] or _FREE
        except Damaged as damage:
            return self._problem(damage.message)
        if used:
            shown = listed([str(page) for page in used[:5]])
            more = f" and {len(used) - 5} more" if len(used) > 5 else ""
            self._problem(f"The free list includes pages that are in use: {shown}{more}.")
        if complete and (lost := self._marks.count(0)):
            # If pages were skipped earlier, this would only repeat their problems.
            page = self._marks.find(0)
            self._problem(f"{counted(lost, 'page')} neither in use nor free, starting with page {page}.")

    def _free_pages(self, number: int, header: Page) -> array[int]:
        begin = number * self._file.page_size + HEADER
        room = ((header.overflow + 1) * self._file.page_size - HEADER) // 8
        count = header.elements
        if count == 0xFFFF:  # too large for the field, so the first entry holds the count
            count = int.from_bytes(self._file.read(begin, 8), "little")
            begin, room = begin + 8, room - 1
        if count > room:
            raise Damaged(f"The free list on page {number} claims {count} pages, more than fit into it.")
        free = array("Q", self._file.read(begin, 8 * count))
        if sys.byteorder == "big":
            free.byteswap()
        if free.itemsize != 8 or any(free[at] <= free[at - 1] for at in range(1, count)):
            raise Damaged(f"The free list on page {number} is not in order, or names a page twice.")
        return free


def _in_order(number: int, keys: list[bytes], low: bytes | None, high: bytes | None) -> None:
    if not ascending(keys):
        raise Damaged(f"element {first_disorder(keys)} of page {number} is out of order.")
    if keys and ((low is not None and keys[0] < low) or (high is not None and keys[-1] >= high)):
        raise Damaged(f"Page {number} holds keys outside the range that its parent page allows.")


def leaves(file: PagedFile, meta: Meta, root: int, lengths: array[int] | None = None) -> array[int]:
    """Return the numbers of the leaf pages below ``root`` in order, without reading their contents.

    ``lengths`` receives the length in pages of each branch and leaf. Raises ``DamagedDatabase`` for a cycle.
    """
    seen = bytearray(min(meta.high_water, file.size // meta.page_size))
    numbers, waiting = array("Q"), [root]
    while waiting:
        number = waiting.pop()
        if not 2 <= number < len(seen) or seen[number]:
            raise Damaged(f"Page {number} is outside the file, or reached twice.")
        seen[number] = 1
        header = file.header(number)
        if header.id != number or header.flags not in (BRANCH, LEAF):
            raise Damaged(f"Page {number} says it is page {header.id}, {header.kind}.")
        if lengths is not None:
            lengths.append(header.overflow + 1)
        if header.flags == LEAF:
            numbers.append(number)
            continue
        _, data = file.page(number)
        _, children = branch(file, header, data, number)
        if len(waiting) + len(children) > len(seen):
            raise Damaged(f"Page {number} leads to more pages than there are.")
        waiting.extend(reversed(children))
    return numbers
