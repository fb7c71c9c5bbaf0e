"""Reads the contents of a snapshot from its keys: kinds, namespaces, single objects and differences.

Only the user key at the start of each value is read. Kubernetes keys start with ``/registry/`` (in OpenShift
with ``/kubernetes.io/`` or ``/openshift.io/``), followed by the group (if it has a dot), kind, namespace (if
any) and name.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final, NamedTuple

from etcdtui.errors import Cancelled
from etcdtui.etcd.snapshot.bbolt import LEAF, Damaged, PagedFile, metas
from etcdtui.etcd.snapshot.bbolt_check import leaves
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, bucket_header, inline_leaf, joined, leaf
from etcdtui.etcd.snapshot.meta_buckets import KEYS
from etcdtui.etcd.snapshot.revisions import LIMIT, TOMBSTONE, live_marks, revision, user_keys
from etcdtui.etcd.snapshot.stored_value import fields_of, stored, stored_inline
from etcdtui.model.backups.contents import Summary, Tally, key_name

_BATCH = 64  # pages that are read together
DEPTH: Final = 3  # parts of a key that form a prefix, for example /kubernetes.io/secrets/


class Entry(NamedTuple):
    """A live key. ``revision`` is the (main, sub) of its last change, and ``size`` is its stored bytes."""

    key: bytes
    revision: tuple[int, int]
    size: int

    @property
    def text(self) -> str:
        return self.key.decode("utf-8", "backslashreplace")


class Contents:
    """A snapshot that is open for reading its keys. The file must have been verified first.

    Needs one byte of memory for each revision, and eight for each page of keys. Raises ``DamagedDatabase``
    and ``UnreadableDatabase``.
    """

    def __init__(
        self, path: Path, *, cancelled: Callable[[], bool] | None = None, limit: int = LIMIT
    ) -> None:
        self._cancelled, self._limit = cancelled, limit
        self._file = PagedFile(path)
        self._marks: bytearray | None = None
        self._inline: Leaf | None = None
        self._pages: array[int] = array("Q")
        self.read = 0  # number of page reads so far, including repeated ones
        try:
            self._open()
        except BaseException:
            self._file.__exit__(None, None, None)
            raise

    def __enter__(self) -> Contents:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._file.__exit__(kind, error, trace)

    @property
    def pages(self) -> int:
        """Number of pages with keys, which determines the duration of a pass."""
        return len(self._pages)

    def _open(self) -> None:
        valid, problems = metas(self._file)
        if not valid:
            raise Damaged(" ".join(problems))
        self._meta = valid[0]
        value = next((value for name, value in self._list_buckets() if name == KEYS), None)
        if value is None:
            raise Damaged(f"{self._file.path.name} has no key bucket, so it is not an etcd database.")
        if root := bucket_header(value)[0]:
            self._pages = leaves(self._file, self._meta, root)
        else:
            self._inline = inline_leaf(value)

    def _list_buckets(self) -> Iterator[tuple[bytes, bytes]]:
        for number in leaves(self._file, self._meta, self._meta.root):
            names = leaf(self._file, *self._file.page(number), number)
            for at, name in enumerate(names.keys):
                if names.flags[at] == 1 and names.whole:
                    yield name, names.data[names.starts[at] + names.key_sizes[at] : names.ends[at]]

    def measure_pages(self) -> tuple[int, int]:
        """Return the size of the database and of its pages in use, in bytes. Assumes no nested buckets, as in
        etcd.
        """
        lengths = array("Q", [2])  # the meta pages
        for root in (self._meta.root, *(bucket_header(value)[0] for _, value in self._list_buckets())):
            if root:
                leaves(self._file, self._meta, root, lengths)
        return self._meta.size, sum(lengths) * self._meta.page_size

    def count_entries(self) -> int:
        """Count the revisions of all keys."""
        inline = len(self._inline.keys) if self._inline is not None else 0
        return inline + sum(self._file.header(number).elements for number in self._pages)

    def find_last_revision(self) -> int:
        """Return the revision of the last change, even if it was a deletion, or 0 if there is none."""
        return next((revision(max(page.keys))[0] for page in self.backwards() if page.keys), 0)

    def _read(self, numbers: Sequence[int]) -> Iterator[Leaf]:
        """Parse pages of keys in order. Plain pages are parsed together, which is faster."""
        self.read += len(numbers)
        pages = [(number, *self._file.page(number)) for number in numbers]
        for number, header, _ in pages:
            if header.id != number or header.flags != LEAF:
                raise Damaged(f"Page {number} says it is page {header.id}, {header.kind}.")
        if len(pages) > 1 and all(header.overflow == 0 and header.elements for _, header, _ in pages):
            plain = [(header.elements, data) for _, header, data in pages]
            together = joined(plain, self._file.page_size)
            if together is not None:
                yield together
                return
        for number, header, data in pages:
            yield leaf(self._file, header, data, number)

    def _leaves(self) -> Iterator[Leaf]:
        if self._inline is not None:
            yield self._inline
        for first in range(0, len(self._pages), _BATCH):
            self._check()
            yield from self._read(self._pages[first : first + _BATCH])

    def backwards(self) -> Iterator[Leaf]:
        """Yield the pages of keys, from the newest revisions to the oldest."""
        for end in range(len(self._pages), 0, -_BATCH):
            self._check()
            yield from reversed(list(self._read(self._pages[max(0, end - _BATCH) : end])))
        if self._inline is not None:
            yield self._inline

    def _check(self) -> None:
        if self._cancelled is not None and self._cancelled():
            raise Cancelled(f"Reading {self._file.path.name} was stopped.")

    def _living(self) -> bytearray:
        if self._marks is None:
            self._marks = live_marks(self.backwards, self.count_entries(), self._limit)
        return self._marks

    def live(self) -> Iterator[Entry]:
        """Yield the live keys in the order of their last changes, reading them on demand."""
        return (entry for entry, _, _ in self._locate_live())

    def read_live(self, wanted: Callable[[Entry], bool]) -> Iterator[tuple[Entry, bytes]]:
        """Yield each live key that ``is_wanted`` accepts, with the value that its client wrote."""
        for entry, page, place in self._locate_live():
            if wanted(entry):
                if page.whole:
                    key_value = page.data[page.ends[place] - entry.size : page.ends[place]]
                else:
                    key_value = next(self.values([entry.revision]))
                yield entry, fields_of(key_value)[1][5]

    def _locate_live(self) -> Iterator[tuple[Entry, Leaf, int]]:
        marks, at = self._living(), 0
        for page in self._leaves():
            chosen = marks[at : at + len(page.keys)]
            at += len(page.keys)
            if any(chosen):
                keys = user_keys(page)
                for place, mark in enumerate(chosen):
                    if mark:
                        name = page.keys[place]
                        main, sub = int.from_bytes(name[:8], "big"), int.from_bytes(name[9:17], "big")
                        yield Entry(keys[place], (main, sub), page.value_sizes[place]), page, place

    def values(self, revisions: Iterable[tuple[int, int]]) -> Iterator[bytes]:
        """Yield the complete stored value (etcd's KeyValue as protobuf) at each of these revisions."""
        for main, sub in revisions:
            self._check()
            name = main.to_bytes(8, "big") + b"_" + sub.to_bytes(8, "big")
            if self._inline is not None:
                yield stored_inline(self._inline, name)
            else:
                yield stored(self._file, self._pages, name)

    def newest(self, key: bytes) -> bytes:
        """Return the stored value of a key's last change, or empty bytes if the key does not exist.

        The search starts at the newest revision, so it is fast for frequently changed keys.
        """
        for page in self.backwards():
            keys = user_keys(page)
            if key in keys:
                name = max(name for name, other in zip(page.keys, keys, strict=True) if other == key)
                return b"" if len(name) == TOMBSTONE else next(self.values([revision(name)]))
        return b""

    def summary(self) -> Summary:
        """Count the live keys and the sizes of their values by kind, namespace and prefix."""
        kinds: dict[tuple[str, str], list[int]] = {}
        spaces: dict[str, list[int]] = {}
        prefixes: dict[bytes, list[int]] = {}
        newest: Entry | None = None
        count = size = 0
        for entry in self.live():
            name = key_name(entry.text)
            prefix = b"/".join(entry.key.split(b"/", DEPTH)[:DEPTH])
            for tally in (
                kinds.setdefault((name.group, name.kind), [0, 0]),
                spaces.setdefault(name.namespace, [0, 0]),
                prefixes.setdefault(prefix, [0, 0]),
            ):
                tally[0] += 1
                tally[1] += entry.size
            newest, count, size = entry, count + 1, size + entry.size
        dead = sum(page.key_sizes.count(TOMBSTONE) for page in self._leaves())
        return Summary(
            count,
            size,
            _tallies({f"{group}/{kind}" if group else kind: t for (group, kind), t in kinds.items()}),
            _tallies({name: t for name, t in spaces.items() if name}),
            _tallies({prefix.decode("utf-8", "backslashreplace"): t for prefix, t in prefixes.items()}),
            newest.text if newest is not None else "",
            newest.revision[0] if newest is not None else 0,
            dead,
        )

    def find(self, wanted: str) -> tuple[Entry, ...]:
        """Return the live keys that match ``query``, which is a key (``/…``) or ``kind namespace/name``."""
        if wanted.startswith("/"):
            key = wanted.encode()
            return tuple(entry for entry in self.live() if entry.key == key)
        kind, _, rest = wanted.strip().partition(" ")
        namespace, slash, name = rest.strip().rpartition("/")
        ending = (rest if slash else name).strip().encode()
        return tuple(
            entry
            for entry in self.live()
            if entry.key.endswith(ending) and key_name(entry.text).meant(kind, namespace, name)
        )


def _tallies(counts: dict[str, list[int]]) -> tuple[Tally, ...]:
    ranked = sorted(counts.items(), key=lambda item: (-item[1][1], item[0]))
    return tuple(Tally(name, count, size) for name, (count, size) in ranked)
