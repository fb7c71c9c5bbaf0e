"""File format of bbolt, etcd's database: pages and the two meta pages.

A page starts with 16 bytes: its number (u64), type (u16: 1 branch, 2 leaf, 4 meta, 16 free list), number
of elements (u16) and number of overflow pages (u32), all little endian. Source: bbolt's page.go, node.go
and bucket.go, versions 1.3.3 to 1.4.

``PageReader`` is a database in any location, and ``PagedFile`` is a local file. It is read with ``pread``
instead of mmap: a mapped file that shrinks kills the process, and mapped pages count as its memory. Invalid
data only ever raises ``DamagedDatabase``, and disk errors raise ``UnreadableDatabase``.
"""

import os
import stat
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from io import FileIO
from pathlib import Path
from types import TracebackType
from typing import Final, NamedTuple

from etcdtui.errors import EtcdTuiError

BRANCH: Final = 1
LEAF: Final = 2
META: Final = 4
FREELIST: Final = 16
PAGE_TYPE_NAMES: Final = {
    BRANCH: "a branch page",
    LEAF: "a leaf page",
    META: "a meta page",
    FREELIST: "a free list",
}

HEADER_BYTES: Final = 16  # bytes of a page header, an element, and a bucket header
NO_FREELIST: Final = 0xFFFFFFFFFFFFFFFF  # etcd stores no free list (NoFreelistSync)
MAGIC: Final = 0xED0CDAED
VERSION: Final = 2
META_FORMAT: Final = struct.Struct("<IIIIQQQQQQ")  # the last field is the checksum
MIN_PAGE_BYTES, MAX_PAGE_BYTES = 512, 1 << 20
# Pages up to this size are read completely, larger ones only in part.
MAX_FULL_READ_BYTES: Final = 1 << 16

PAGE_FORMAT: Final = struct.Struct("<QHHI")


class DamagedDatabase(EtcdTuiError):
    """The file is damaged. The message is a full sentence."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message[:1].upper() + message[1:], hint)


@dataclass(frozen=True, slots=True)
class MetaPage:
    """The content of a meta page. ``high_water`` is the number of pages in the database."""

    page: int
    page_size: int  # bytes
    root: int
    freelist: int
    high_water: int
    txid: int

    @property
    def size(self) -> int:
        """Size of the database in bytes, without the digest after it."""
        return self.high_water * self.page_size


class PageHeader(NamedTuple):
    """The header of a page."""

    id: int
    flags: int
    elements: int
    overflow: int  # number of overflow pages

    @property
    def kind(self) -> str:
        return PAGE_TYPE_NAMES.get(self.flags, f"of the unknown type 0x{self.flags:x}")


class UnreadableDatabase(EtcdTuiError):
    """The file cannot be opened or read."""


class PageReader:
    """A database with random access. ``size`` is in bytes."""

    size: int
    page_size: int = 4096  # until a meta page is read

    def read(self, offset: int, length: int) -> bytes:
        """Read exactly ``length`` bytes.

        Raises ``DamagedDatabase`` beyond the end of the file, and ``UnreadableDatabase`` for a disk error.
        """
        raise NotImplementedError

    def read_page(self, number: int) -> tuple[PageHeader, bytes]:
        """Return the header and the bytes of a page. A very large page is returned without its overflow
        pages.
        """
        offset = number * self.page_size
        data = self.read(offset, self.page_size)
        header = PageHeader._make(PAGE_FORMAT.unpack_from(data))
        length = (header.overflow + 1) * self.page_size
        if self.page_size < length <= MAX_FULL_READ_BYTES and offset + length <= self.size:
            data += self.read(offset + self.page_size, length - self.page_size)
        return header, data

    def read_header(self, number: int) -> PageHeader:
        return PageHeader._make(PAGE_FORMAT.unpack(self.read(number * self.page_size, HEADER_BYTES)))


class PagedFile(PageReader):
    """A local file, with its size at the time of opening. Raises ``UnreadableDatabase``."""

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            if not stat.S_ISREG(path.stat().st_mode):  # reading a pipe would block forever
                raise UnreadableDatabase(f"{path} is not a file.")
            self._file = FileIO(path)
        except (OSError, ValueError) as exc:
            raise UnreadableDatabase(
                f"{path} cannot be read: {getattr(exc, 'strerror', None) or exc}."
            ) from exc
        self._fd = self._file.fileno()
        self._initial_size_and_mtime = self._read_size_and_mtime()
        self.size, _ = self._initial_size_and_mtime

    def __enter__(self) -> PagedFile:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._file.close()

    def _read_size_and_mtime(self) -> tuple[int, int]:
        status = os.fstat(self._fd)
        return status.st_size, status.st_mtime_ns

    @property
    def has_changed(self) -> bool:
        """Whether size or modification time changed since the file was opened."""
        return self._read_size_and_mtime() != self._initial_size_and_mtime

    def read(self, offset: int, length: int) -> bytes:
        """Read exactly ``length`` bytes."""
        if offset < 0 or length < 0 or offset + length > self.size:
            raise DamagedDatabase(f"The file ends at byte {self.size}, but byte {offset + length} is needed.")
        try:
            data = os.pread(self._fd, length, offset)
            while len(data) < length:  # interrupted by a signal, or the file shrank
                more = os.pread(self._fd, length - len(data), offset + len(data))
                if not more:
                    raise DamagedDatabase(
                        f"The file became shorter than {self.size} bytes while it was read."
                    )
                data += more
        except OSError as exc:
            raise self._make_read_error(offset, exc) from exc
        return data

    def _make_read_error(self, offset: int, exc: OSError) -> UnreadableDatabase:
        return UnreadableDatabase(f"{self.path} cannot be read at byte {offset}: {exc.strerror}.")

    def read_chunks(self, length: int, chunk_bytes: int = 1 << 20) -> Iterator[memoryview]:
        """Yield the first ``length`` bytes in order. All chunks share one buffer."""
        buffer = memoryview(bytearray(min(chunk_bytes, max(1, length))))
        self._file.seek(0)
        while length:
            try:
                count = self._file.readinto(buffer[: min(length, len(buffer))])
            except OSError as exc:
                raise self._make_read_error(self._file.tell(), exc) from exc
            if not count:
                raise DamagedDatabase(f"The file became shorter than {self.size} bytes while it was read.")
            yield buffer[:count]
            length -= count


def fnv64a(data: bytes) -> int:
    """Return the 64-bit FNV-1a hash, which is the checksum of a meta page."""
    value = 0xCBF29CE484222325
    for byte in data:
        value = (value ^ byte) * 0x100000001B3 & 0xFFFFFFFFFFFFFFFF
    return value


def _parse_meta_page(file: PageReader, page: int, page_size: int | None) -> MetaPage:
    """Parse and validate meta page 0 or 1. Raises ``DamagedDatabase``.

    ``page_size`` locates the page in the file. It may be None for page 0, which is at the start.
    """
    label = f"meta page {page}"
    data = file.read(page * (page_size or 0), HEADER_BYTES + META_FORMAT.size)
    header = PageHeader._make(PAGE_FORMAT.unpack_from(data))
    magic, version, size, _flags, root, _sequence, freelist, high_water, txid, checksum = (
        META_FORMAT.unpack_from(data, HEADER_BYTES)
    )
    if not any(data):
        raise DamagedDatabase(f"{label} is all zeros.")
    if magic != MAGIC:
        raise DamagedDatabase(f"{label} does not start like a bbolt database.")
    if version != VERSION:
        raise DamagedDatabase(f"{label} has bbolt format {version}; only format {VERSION} is supported.")
    checked_bytes = data[HEADER_BYTES:-8]  # all fields except the checksum itself
    if checksum != fnv64a(checked_bytes):
        raise DamagedDatabase(f"{label} does not match its checksum, so it has been modified.")
    if header.id != page or header.flags != META:
        raise DamagedDatabase(f"{label} says it is page {header.id}, {header.kind}.")
    is_power_of_two = size & (size - 1) == 0
    if not MIN_PAGE_BYTES <= size <= MAX_PAGE_BYTES or not is_power_of_two:
        raise DamagedDatabase(f"{label} says a page has {size} bytes.")
    if high_water < 3 or not 2 <= root < high_water:  # pages 0 and 1 are the meta pages
        raise DamagedDatabase(f"{label} puts the root at page {root} of {high_water}.")
    if freelist != NO_FREELIST and not 2 <= freelist < high_water:
        raise DamagedDatabase(f"{label} puts the free list at page {freelist} of {high_water}.")
    return MetaPage(page, size, root, freelist, high_water, txid)


def read_meta_pages(file: PageReader) -> tuple[list[MetaPage], list[str]]:
    """Return the valid meta pages, newest first, and a message for each invalid one.

    Sets the file's page size. If page 0 is damaged, page 1 is searched for at every page size that bbolt
    supports.
    """
    valid: list[MetaPage] = []
    problems: list[str] = []
    sizes = [1 << power for power in range(9, 21)]  # MIN_PAGE_BYTES to MAX_PAGE_BYTES
    try:
        valid.append(_parse_meta_page(file, 0, None))
        sizes = [valid[0].page_size]
    except DamagedDatabase as damage:
        problems.append(damage.message)
    problem = ""
    for size in sizes:
        try:
            second = _parse_meta_page(file, 1, size)
        except DamagedDatabase as damage:
            if not problem or size == 4096:  # prefer the message for the usual page size
                problem = damage.message
            continue
        if second.page_size != size:
            problem = f"meta page 1 says a page has {second.page_size} bytes, page 0 says {size}."
            continue
        valid.append(second)
        break
    else:
        problems.append(problem)
    valid.sort(key=lambda meta: meta.txid, reverse=True)
    if valid:
        file.page_size = valid[0].page_size
    return valid, problems
