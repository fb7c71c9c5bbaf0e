"""Checks the structure of a bbolt file: each page is referenced once, inside the file, and in key order.

One iterative walk over the page tree in key order. It checks more than bbolt's own ``tx.Check``: page
numbers, ascending keys within and between pages, elements inside their pages, no empty leaves. It
needs one byte of memory for each page.
"""

import sys
from array import array
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final

from etcdtui.etcd.snapshot.bbolt import (
    BRANCH,
    FREELIST,
    HEADER_BYTES,
    LEAF,
    NO_FREELIST,
    PAGE_TYPE_NAMES,
    DamagedDatabase,
    MetaPage,
    PagedFile,
    PageHeader,
)
from etcdtui.etcd.snapshot.bbolt_pages import (
    Leaf,
    find_first_out_of_order,
    is_ascending,
    parse_branch,
    parse_bucket_header,
    parse_inline_leaf,
    parse_joined_leaves,
    parse_leaf,
)
from etcdtui.text import format_count, join_with_and, sanitize

MAX_LISTED_PROBLEMS: Final = 20  # maximum number of listed problems
MAX_BUCKETS: Final = 10_000  # maximum number of buckets; etcd has about ten
_UNSEEN, _REACHED, _FREE = 0, 1, 2  # the states of a page
_PROGRESS_INTERVAL_PAGES = 256  # pages between progress reports
_BATCH_PAGES = 64  # leaves that are checked together

Visitor = Callable[[Leaf], None]
# page number, lowest key allowed, first key too high
_PageBounds = tuple[int, bytes | None, bytes | None]
_LoadedPage = tuple[_PageBounds, PageHeader, bytes]


@dataclass(slots=True)
class Bucket:
    """A top-level bucket. An inline one has no pages of its own."""

    name: bytes
    root: int
    leaves: array[int] = field(default_factory=lambda: array("Q"))
    inline: bytes = b""
    entries: int = 0


@dataclass(slots=True)
class StructureReport:
    """The result of the check. ``problems`` lists only the first of the ``problem_count`` problems."""

    pages: int = 0
    reached_pages: int = 0
    free_pages: int = 0
    has_freelist: bool = False  # whether the file has a free list
    problem_count: int = 0
    problems: list[str] = field(default_factory=list)
    buckets: dict[bytes, Bucket] = field(default_factory=dict)

    @property
    def entries(self) -> int:
        """The entries of all buckets, not counting the buckets. etcdctl up to 3.5 calls them keys."""
        return sum(bucket.entries for bucket in self.buckets.values())


def check_structure(
    file: PagedFile, meta: MetaPage, visitors: Mapping[bytes, Visitor], on_progress: Callable[[int], None]
) -> StructureReport:
    """Check the whole file. ``visitors`` receive the leaf pages of their buckets in order.

    ``on_progress`` periodically receives the number of visited pages, and may raise.
    """
    return _StructureChecker(file, meta, visitors, on_progress).check_file()


class _StructureChecker:
    def __init__(
        self,
        file: PagedFile,
        meta: MetaPage,
        visitors: Mapping[bytes, Visitor],
        on_progress: Callable[[int], None],
    ) -> None:
        self._file, self._meta, self._visitors, self._on_progress = file, meta, visitors, on_progress
        self._result = StructureReport(pages=meta.high_water)
        # Sized by the file: a truncated file is checked as far as it goes, and a wrong
        # meta page cannot exhaust the memory.
        self._page_states = bytearray(min(meta.high_water, file.size // meta.page_size))
        # The two meta pages count as reached.
        self._page_states[:2] = bytes([_REACHED] * len(self._page_states[:2]))
        self._visited = 0

    def check_file(self) -> StructureReport:
        """Check the list of buckets, then each bucket and the free list, and return the report."""
        result = self._result
        root = Bucket(b"", self._meta.root)
        self._check_tree(root, self._collect_buckets, "the list of buckets")
        for bucket in result.buckets.values():
            name = f"bucket {sanitize(bucket.name.decode('utf-8', 'backslashreplace'), 40)}"
            visit = self._visitors.get(bucket.name)
            if bucket.root:
                self._check_tree(bucket, visit, name)
            else:
                self._check_inline_bucket(bucket, visit, name)
        self._check_freelist()
        result.reached_pages = self._page_states.count(_REACHED)
        if not result.has_freelist:
            result.free_pages = len(self._page_states) - result.reached_pages
        self._on_progress(self._visited)
        return result

    def _report_problem(self, message: str) -> None:
        self._result.problem_count += 1
        if len(self._result.problems) < MAX_LISTED_PROBLEMS:
            self._result.problems.append(message)

    def _claim_page(self, number: int, referrer: str) -> None:
        """Mark a page as reached. Raises ``DamagedDatabase`` if it is out of range or already reached."""
        if not 2 <= number < self._meta.high_water:
            raise DamagedDatabase(
                f"{referrer} points to page {number}, "
                f"but the database has pages 2 to {self._meta.high_water - 1}."
            )
        if number >= len(self._page_states):
            raise DamagedDatabase(f"Page {number} lies beyond the end of the file.")
        if self._page_states[number]:
            raise DamagedDatabase(f"Page {number} is reached twice, the second time from {referrer}.")
        self._page_states[number] = _REACHED

    def _claim_overflow_pages(self, number: int, header: PageHeader) -> None:
        """Mark the overflow pages of a page as reached."""
        first, end = number + 1, number + 1 + header.overflow
        if end > self._meta.high_water:
            raise DamagedDatabase(
                f"Page {number} claims {format_count(header.overflow, 'overflow page')}, "
                "which would extend beyond the end of the database."
            )
        if end > len(self._page_states):
            raise DamagedDatabase(f"Page {number} runs beyond the end of the file.")
        if header.overflow:
            if any(states := self._page_states[first:end]):
                other = first + next(index for index, state in enumerate(states) if state)
                raise DamagedDatabase(f"Page {other} belongs to page {number} and to something else.")
            self._page_states[first:end] = bytes([_REACHED]) * header.overflow

    def _visit_page(self, number: int, allowed: tuple[int, ...]) -> tuple[PageHeader, bytes]:
        """Read a page, check that its number and type are right, and claim its overflow pages."""
        header, data = self._file.read_page(number)
        if header.id != number:
            raise DamagedDatabase(f"Page {number} says it is page {header.id}: zeroed or overwritten.")
        if header.flags not in allowed:
            wanted = " or ".join(PAGE_TYPE_NAMES[kind] for kind in allowed)
            raise DamagedDatabase(f"Page {number} is {header.kind}, but should be {wanted}.")
        self._claim_overflow_pages(number, header)
        self._visited += 1
        if self._visited % _PROGRESS_INTERVAL_PAGES == 0:
            self._on_progress(self._visited)
        return header, data

    def _check_tree(self, bucket: Bucket, visit: Visitor | None, name: str) -> None:
        """Check all pages of one bucket in key order."""
        try:
            self._claim_page(bucket.root, name)
        except DamagedDatabase as damage:
            return self._report_problem(damage.message)
        stack: list[_PageBounds] = [(bucket.root, None, None)]
        batch: list[_LoadedPage] = []
        while stack:
            bounds = stack.pop()
            number, low, high = bounds
            try:
                header, data = self._visit_page(number, (BRANCH, LEAF))
                if header.flags == BRANCH:
                    stack += self._claim_children(number, header, data, low, high)
                # Plain leaves are collected and checked in batches, which is faster.
                elif header.overflow == 0 and header.elements:
                    batch.append((bounds, header, data))
                    if len(batch) >= _BATCH_PAGES:
                        self._check_batch(bucket, batch, visit, name)
                else:
                    self._check_batch(bucket, batch, visit, name)  # first, to keep the key order
                    self._check_single_leaf(bucket, (bounds, header, data), visit, name)
            except DamagedDatabase as damage:
                self._report_problem(damage.message)
        self._check_batch(bucket, batch, visit, name)

    def _claim_children(
        self, number: int, header: PageHeader, data: bytes, low: bytes | None, high: bytes | None
    ) -> list[_PageBounds]:
        """Return the children of a branch with their key ranges, last child first."""
        keys, children = parse_branch(self._file, header, data, number)
        _check_key_order(number, keys, low, high)
        child_bounds: list[_PageBounds] = []
        referrer = f"page {number}"
        upper_keys = [*keys[1:], high]  # a child's range ends where the next child's begins
        for child, key, upper_key in zip(children, keys, upper_keys, strict=True):
            try:
                self._claim_page(child, referrer)
            except DamagedDatabase as damage:
                self._report_problem(damage.message)
            else:
                child_bounds.append((child, key, upper_key))
        child_bounds.reverse()
        return child_bounds

    def _check_batch(
        self, bucket: Bucket, batch: list[_LoadedPage], visit: Visitor | None, name: str
    ) -> None:
        """Check consecutive leaves together; if that fails, one by one to find the problem."""
        if not self._check_leaves_together(bucket, batch, visit):
            for loaded_page in batch:
                try:
                    self._check_single_leaf(bucket, loaded_page, visit, name)
                except DamagedDatabase as damage:
                    self._report_problem(damage.message)
        batch.clear()

    def _check_leaves_together(self, bucket: Bucket, batch: list[_LoadedPage], visit: Visitor | None) -> bool:
        """Check a batch of leaves in one pass. Return False if they must be checked one by one."""
        if len(batch) < 2 or not bucket.name:  # only the list of buckets has no name
            return False
        page = parse_joined_leaves(
            [(header.elements, data) for _, header, data in batch], self._meta.page_size
        )
        if page is None or any(page.flags) or not is_ascending(page.keys):
            return False
        page_bounds = [bounds for bounds, _, _ in batch]
        start = 0
        for (_, low, high), end in zip(page_bounds, page.edges, strict=True):
            if low is not None and page.keys[start] < low:
                return False
            if high is not None and page.keys[end - 1] >= high:
                return False
            start = end
        if visit is not None:
            try:
                visit(page)
            except DamagedDatabase:
                return False
        bucket.entries += len(page.keys)
        bucket.leaves.extend(number for number, _, _ in page_bounds)
        return True

    def _check_single_leaf(
        self, bucket: Bucket, loaded_page: _LoadedPage, visit: Visitor | None, name: str
    ) -> None:
        """Check one leaf page and its key order, pass it to the visitor, and record it in the bucket."""
        (number, low, high), header, data = loaded_page
        page = parse_leaf(self._file, header, data, number)
        if not page.keys and number != bucket.root:
            raise DamagedDatabase(f"Page {number} of {name} is an empty leaf.")
        _check_key_order(number, page.keys, low, high)
        self._visit_leaf(bucket, page, visit, f"Page {number} of {name}")
        bucket.leaves.append(number)

    def _visit_leaf(self, bucket: Bucket, page: Leaf, visit: Visitor | None, label: str) -> None:
        """Pass a leaf to the visitor and count its entries. ``label`` names the leaf in error messages."""
        if bucket.name and any(page.flags):  # only the unnamed list of buckets may contain buckets
            raise DamagedDatabase(f"{label} contains a nested bucket, which etcd never creates.")
        if visit is not None:
            try:
                visit(page)
            except DamagedDatabase as damage:
                raise DamagedDatabase(f"{label}: {damage.message}") from damage
        bucket.entries += len(page.keys)

    def _collect_buckets(self, page: Leaf) -> None:
        """Record the bucket names and root pages that a top-level leaf lists."""
        if not page.whole:
            raise DamagedDatabase("it is far too large for a list of buckets.")
        for index, name in enumerate(page.keys):
            if page.flags[index] != 1:  # the flag of a bucket
                raise DamagedDatabase(f"element {index} is not a bucket.")
            value = page.data[page.starts[index] + page.key_sizes[index] : page.ends[index]]
            root, _ = parse_bucket_header(value)
            if len(self._result.buckets) >= MAX_BUCKETS:
                raise DamagedDatabase(f"it lists more than {MAX_BUCKETS} buckets.")
            self._result.buckets[name] = Bucket(name, root, inline=b"" if root else value)

    def _check_inline_bucket(self, bucket: Bucket, visit: Visitor | None, name: str) -> None:
        """Check a bucket that is stored inside the list of buckets, and pass its leaf to the visitor."""
        label = f"The inline {name}"
        try:
            page = parse_inline_leaf(bucket.inline)
            if not is_ascending(page.keys):
                raise DamagedDatabase(f"element {find_first_out_of_order(page.keys)} is out of order.")
        except DamagedDatabase as damage:
            return self._report_problem(f"{label}: {damage.message}")
        try:
            self._visit_leaf(bucket, page, visit, label)
        except DamagedDatabase as damage:
            self._report_problem(damage.message)

    def _check_freelist(self) -> None:
        """Check that free pages are unused and, if there is a free list, that all others are used."""
        if self._meta.freelist == NO_FREELIST:
            return
        result, number = self._result, self._meta.freelist
        walk_was_complete = not result.problem_count
        result.has_freelist = True
        try:
            self._claim_page(number, "the meta page")
            header, _ = self._visit_page(number, (FREELIST,))
            free = self._read_free_pages(number, header)
            if free and (free[0] < 2 or free[-1] >= self._meta.high_water):  # the list is sorted
                raise DamagedDatabase(f"The free list on page {number} names pages that do not exist.")
            result.free_pages = len(free)
            used = [page for page in free if page < len(self._page_states) and self._page_states[page]]
            for page in free:
                if page < len(self._page_states):
                    self._page_states[page] = self._page_states[page] or _FREE
        except DamagedDatabase as damage:
            return self._report_problem(damage.message)
        if used:
            page_list = join_with_and([str(page) for page in used[:5]])
            more = f" and {len(used) - 5} more" if len(used) > 5 else ""
            self._report_problem(f"The free list includes pages that are in use: {page_list}{more}.")
        # If pages were skipped earlier, reporting them as orphans would only repeat their problems.
        if walk_was_complete and (orphaned := self._page_states.count(_UNSEEN)):
            page = self._page_states.find(_UNSEEN)
            self._report_problem(
                f"{format_count(orphaned, 'page')} neither in use nor free, starting with page {page}."
            )

    def _read_free_pages(self, number: int, header: PageHeader) -> array[int]:
        """Return the page numbers in the free list (8 bytes each), after checking that they ascend."""
        offset = number * self._file.page_size + HEADER_BYTES
        capacity = ((header.overflow + 1) * self._file.page_size - HEADER_BYTES) // 8
        count = header.elements
        if count == 0xFFFF:  # too large for the field, so the first entry holds the count
            count = int.from_bytes(self._file.read(offset, 8), "little")
            offset, capacity = offset + 8, capacity - 1
        if count > capacity:
            raise DamagedDatabase(
                f"The free list on page {number} claims {count} pages, more than fit into it."
            )
        free = array("Q", self._file.read(offset, 8 * count))
        if sys.byteorder == "big":
            free.byteswap()
        if free.itemsize != 8 or any(free[index] <= free[index - 1] for index in range(1, count)):
            raise DamagedDatabase(f"The free list on page {number} is not in order, or names a page twice.")
        return free


def _check_key_order(number: int, keys: list[bytes], low: bytes | None, high: bytes | None) -> None:
    if not is_ascending(keys):
        raise DamagedDatabase(f"element {find_first_out_of_order(keys)} of page {number} is out of order.")
    if keys and ((low is not None and keys[0] < low) or (high is not None and keys[-1] >= high)):
        raise DamagedDatabase(f"Page {number} holds keys outside the range that its parent page allows.")


def list_leaf_pages(
    file: PagedFile, meta: MetaPage, root: int, lengths: array[int] | None = None
) -> array[int]:
    """Return the numbers of the leaf pages below ``root`` in order, without reading their contents.

    ``lengths`` receives the length in pages of each branch and leaf. Raises ``DamagedDatabase`` for a cycle.
    """
    visited = bytearray(min(meta.high_water, file.size // meta.page_size))
    numbers, stack = array("Q"), [root]
    while stack:
        number = stack.pop()
        if not 2 <= number < len(visited) or visited[number]:
            raise DamagedDatabase(f"Page {number} is outside the file, or reached twice.")
        visited[number] = 1
        header = file.read_header(number)
        if header.id != number or header.flags not in (BRANCH, LEAF):
            raise DamagedDatabase(f"Page {number} says it is page {header.id}, {header.kind}.")
        if lengths is not None:
            lengths.append(header.overflow + 1)
        if header.flags == LEAF:
            numbers.append(number)
            continue
        _, data = file.read_page(number)
        _, children = parse_branch(file, header, data, number)
        if len(stack) + len(children) > len(visited):
            raise DamagedDatabase(f"Page {number} leads to more pages than there are.")
        stack.extend(reversed(children))
    return numbers
