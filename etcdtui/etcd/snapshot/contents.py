"""Reads the contents of a snapshot from its keys: kinds, namespaces, single objects and differences.

Only the user key at the start of each value is read. Kubernetes keys start with ``/registry/`` (in OpenShift
with ``/kubernetes.io/`` or ``/openshift.io/``), followed by the group (if it has a dot), kind, namespace (if
any) and name.
"""

from array import array
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final, NamedTuple

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot.bbolt import LEAF, DamagedDatabase, PagedFile, read_meta_pages
from etcdtui.etcd.snapshot.bbolt_check import list_leaf_pages
from etcdtui.etcd.snapshot.bbolt_pages import (
    Leaf,
    parse_bucket_header,
    parse_inline_leaf,
    parse_joined_leaves,
    parse_leaf,
)
from etcdtui.etcd.snapshot.meta_buckets import KEY_BUCKET
from etcdtui.etcd.snapshot.revisions import (
    MAX_KEYS_IN_MEMORY,
    TOMBSTONE_BYTES,
    flag_live_entries,
    parse_revision,
    parse_user_keys,
)
from etcdtui.etcd.snapshot.stored_value import (
    KEY_FIELD,
    VALUE_FIELD,
    parse_key_value,
    read_inline_value,
    read_stored_value,
)
from etcdtui.model.backups.contents import ContentSummary, Tally, parse_object_name

_BATCH_PAGES = 64  # pages that are read together
PREFIX_DEPTH: Final = 3  # parts of a key that form a prefix, for example /kubernetes.io/secrets/


class LiveKey(NamedTuple):
    """A live key. ``revision`` is the (main, sub) of its last change, and ``size`` is its stored bytes."""

    key: bytes
    revision: tuple[int, int]
    size: int

    @property
    def text(self) -> str:
        return self.key.decode("utf-8", "backslashreplace")


class ValueLocation(NamedTuple):
    """Where a stored value is in the file. In an inline bucket, it has no offset and is found by revision."""

    revision: tuple[int, int]
    offset: int | None
    size: int


class SnapshotReader:
    """A snapshot that is open for reading its keys. The file must have been verified first.

    Needs one byte of memory for each revision, and eight for each page of keys. Raises ``DamagedDatabase``
    and ``UnreadableDatabase``.
    """

    def __init__(
        self, path: Path, *, cancelled: Callable[[], bool] | None = None, limit: int = MAX_KEYS_IN_MEMORY
    ) -> None:
        self._cancelled, self._limit = cancelled, limit
        self._file = PagedFile(path)
        self._live_flags: bytearray | None = None
        self._inline: Leaf | None = None
        self._pages: array[int] = array("Q")
        self.page_reads = 0  # number of page reads so far, including repeated ones
        try:
            self._open()
        except BaseException:
            self._file.__exit__(None, None, None)
            raise

    def __enter__(self) -> SnapshotReader:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._file.__exit__(kind, error, trace)

    @property
    def page_count(self) -> int:
        """Number of pages with keys, which determines the duration of a pass."""
        return len(self._pages)

    def _open(self) -> None:
        """Read the newest meta page, and locate the pages of the key bucket."""
        valid, problems = read_meta_pages(self._file)
        if not valid:
            raise DamagedDatabase(" ".join(problems))
        self._meta = valid[0]
        key_bucket = next((value for name, value in self._list_buckets() if name == KEY_BUCKET), None)
        if key_bucket is None:
            raise DamagedDatabase(f"{self._file.path.name} has no key bucket, so it is not an etcd database.")
        root, _ = parse_bucket_header(key_bucket)
        if root:
            self._pages = list_leaf_pages(self._file, self._meta, root)
        else:
            self._inline = parse_inline_leaf(key_bucket)

    def _list_buckets(self) -> Iterator[tuple[bytes, bytes]]:
        """Yield the name and the stored value of each top-level bucket."""
        for number in list_leaf_pages(self._file, self._meta, self._meta.root):
            leaf = parse_leaf(self._file, *self._file.read_page(number), number)
            for index, name in enumerate(leaf.keys):
                is_bucket = leaf.flags[index] == 1
                if is_bucket and leaf.whole:
                    value_start = leaf.starts[index] + leaf.key_sizes[index]
                    yield name, leaf.data[value_start : leaf.ends[index]]

    def measure_pages(self) -> tuple[int, int]:
        """Return the size of the database and of its pages in use, in bytes. Assumes no nested buckets, as in
        etcd.
        """
        lengths = array("Q", [2])  # the meta pages
        bucket_headers = [parse_bucket_header(value) for _, value in self._list_buckets()]
        bucket_roots = [root for root, _ in bucket_headers if root]  # an inline bucket has no pages
        for root in (self._meta.root, *bucket_roots):
            list_leaf_pages(self._file, self._meta, root, lengths)  # appends to lengths
        return self._meta.size, sum(lengths) * self._meta.page_size

    def count_entries(self) -> int:
        """Count the revisions of all keys."""
        inline = len(self._inline.keys) if self._inline is not None else 0
        return inline + sum(self._file.read_header(number).elements for number in self._pages)

    def find_last_revision(self) -> int:
        """Return the revision of the last change, even if it was a deletion, or 0 if there is none."""
        for page in self.iter_leaves_backwards():
            if page.keys:
                main_revision, _ = parse_revision(max(page.keys))
                return main_revision
        return 0

    def _parse_pages(self, numbers: Sequence[int]) -> Iterator[Leaf]:
        """Parse pages of keys in order. Plain pages are parsed together, which is faster."""
        self.page_reads += len(numbers)
        pages = [(number, *self._file.read_page(number)) for number in numbers]
        for number, header, _ in pages:
            if header.id != number or header.flags != LEAF:
                raise DamagedDatabase(f"Page {number} says it is page {header.id}, {header.kind}.")
        if len(pages) > 1 and all(header.overflow == 0 and header.elements for _, header, _ in pages):
            plain = [(header.elements, data) for _, header, data in pages]
            combined = parse_joined_leaves(plain, self._file.page_size)
            if combined is not None:
                combined.page_numbers = numbers
                yield combined
                return
        for number, header, data in pages:
            yield parse_leaf(self._file, header, data, number)

    def _iter_leaves(self) -> Iterator[Leaf]:
        if self._inline is not None:
            yield self._inline
        for first in range(0, len(self._pages), _BATCH_PAGES):
            self._raise_if_cancelled()
            yield from self._parse_pages(self._pages[first : first + _BATCH_PAGES])

    def iter_leaves_backwards(self) -> Iterator[Leaf]:
        """Yield the pages of keys, from the newest revisions to the oldest."""
        for end in range(len(self._pages), 0, -_BATCH_PAGES):
            self._raise_if_cancelled()
            numbers = self._pages[max(0, end - _BATCH_PAGES) : end]
            yield from reversed(list(self._parse_pages(numbers)))
        if self._inline is not None:
            yield self._inline

    def _raise_if_cancelled(self) -> None:
        if self._cancelled is not None and self._cancelled():
            raise Cancelled(f"Reading {self._file.path.name} was stopped.")

    def _load_live_flags(self) -> bytearray:
        if self._live_flags is None:
            self._live_flags = flag_live_entries(
                self.iter_leaves_backwards, self.count_entries(), self._limit
            )
        return self._live_flags

    def iter_live_keys(self) -> Iterator[LiveKey]:
        """Yield the live keys in the order of their last changes, reading them on demand."""
        return (entry for entry, _, _ in self._locate_live_keys())

    def read_live_values(self, is_wanted: Callable[[LiveKey], bool]) -> Iterator[tuple[LiveKey, bytes]]:
        """Yield each live key that ``is_wanted`` accepts, with the value that its client wrote."""
        for entry, page, index in self._locate_live_keys():
            if is_wanted(entry):
                if page.whole:
                    key_value = page.data[page.ends[index] - entry.size : page.ends[index]]
                else:
                    key_value = next(self.read_stored_values([entry.revision]))
                _, strings = parse_key_value(key_value)
                yield entry, strings[VALUE_FIELD]

    def locate_live_values(self) -> Iterator[tuple[LiveKey, ValueLocation]]:
        """Yield each live key with the location of its value, for reading the values in another order."""
        for entry, page, index in self._locate_live_keys():
            yield (
                entry,
                ValueLocation(entry.revision, page.locate_value(index, self._file.page_size), entry.size),
            )

    def read_key_and_value(self, location: ValueLocation) -> tuple[bytes, bytes]:
        """Return the key at this location, and the value that its client wrote."""
        if location.offset is None:
            stored = next(self.read_stored_values([location.revision]))
        else:
            stored = self._file.read(location.offset, location.size)
        _, strings = parse_key_value(stored)
        return strings[KEY_FIELD], strings[VALUE_FIELD]

    def _locate_live_keys(self) -> Iterator[tuple[LiveKey, Leaf, int]]:
        """Yield each live key with its page and its index in that page, oldest change first."""
        live_flags, position = self._load_live_flags(), 0
        for page in self._iter_leaves():
            page_flags = live_flags[position : position + len(page.keys)]
            position += len(page.keys)
            if any(page_flags):
                keys = parse_user_keys(page)
                for index, is_live in enumerate(page_flags):
                    if is_live:
                        name = page.keys[index]
                        # parse_revision() without its checks, which parse_user_keys() has made
                        main, sub = int.from_bytes(name[:8], "big"), int.from_bytes(name[9:17], "big")
                        yield LiveKey(keys[index], (main, sub), page.value_sizes[index]), page, index

    def read_stored_values(self, revisions: Iterable[tuple[int, int]]) -> Iterator[bytes]:
        """Yield the complete stored value (etcd's KeyValue as protobuf) at each of these revisions."""
        for main, sub in revisions:
            self._raise_if_cancelled()
            name = main.to_bytes(8, "big") + b"_" + sub.to_bytes(8, "big")
            if self._inline is not None:
                yield read_inline_value(self._inline, name)
            else:
                yield read_stored_value(self._file, self._pages, name)

    def read_value(self, revision: tuple[int, int]) -> bytes:
        """Return the value that a client wrote at this revision."""
        _, strings = parse_key_value(next(self.read_stored_values([revision])))
        return strings[VALUE_FIELD]

    def read_newest_value(self, key: bytes) -> bytes:
        """Return the stored value of a key's last change, or empty bytes if the key does not exist.

        The search starts at the newest revision, so it is fast for frequently changed keys.
        """
        for page in self.iter_leaves_backwards():
            keys = parse_user_keys(page)
            if key in keys:
                name = max(name for name, other in zip(page.keys, keys, strict=True) if other == key)
                if len(name) == TOMBSTONE_BYTES:
                    return b""
                return next(self.read_stored_values([parse_revision(name)]))
        return b""

    def summarize(self) -> ContentSummary:
        """Count the live keys and the sizes of their values by kind, namespace and prefix."""
        # Each tally is [number of keys, bytes of their values].
        kinds: dict[tuple[str, str], list[int]] = {}
        namespaces: dict[str, list[int]] = {}
        prefixes: dict[bytes, list[int]] = {}
        newest: LiveKey | None = None
        count = size = 0
        for entry in self.iter_live_keys():
            name = parse_object_name(entry.text)
            prefix = b"/".join(entry.key.split(b"/", PREFIX_DEPTH)[:PREFIX_DEPTH])
            for tally in (
                kinds.setdefault((name.group, name.kind), [0, 0]),
                namespaces.setdefault(name.namespace, [0, 0]),
                prefixes.setdefault(prefix, [0, 0]),
            ):
                tally[0] += 1
                tally[1] += entry.size
            newest = entry  # the keys come in the order of their last changes
            count += 1
            size += entry.size
        tombstones = sum(page.key_sizes.count(TOMBSTONE_BYTES) for page in self._iter_leaves())
        by_kind = {f"{group}/{kind}" if group else kind: tally for (group, kind), tally in kinds.items()}
        by_namespace = {namespace: tally for namespace, tally in namespaces.items() if namespace}
        by_prefix = {prefix.decode("utf-8", "backslashreplace"): tally for prefix, tally in prefixes.items()}
        newest_revision, _ = newest.revision if newest is not None else (0, 0)
        return ContentSummary(
            keys=count,
            size=size,
            kinds=_rank_tallies(by_kind),
            namespaces=_rank_tallies(by_namespace),
            prefixes=_rank_tallies(by_prefix),
            newest_key=newest.text if newest is not None else "",
            newest_revision=newest_revision,
            tombstones=tombstones,
        )


def _rank_tallies(counts: dict[str, list[int]]) -> tuple[Tally, ...]:
    """Return the tallies, largest first."""
    tallies = [Tally(name, count, size) for name, (count, size) in counts.items()]
    return tuple(sorted(tallies, key=lambda tally: (-tally.size, tally.name)))
