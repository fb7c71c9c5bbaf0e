"""Lists tar and zip archives in one pass, within limits that all archives of a reader share."""

import math
import stat
import tarfile
import time
import zipfile
from collections.abc import Iterator
from typing import IO, Any, NamedTuple, cast

from etcdtui.packing.streams import (
    BLOCK_BYTES,
    DAMAGED,
    Blocks,
    ForwardFile,
    UnreadableContent,
    UnsupportedContent,
    iter_blocks,
)
from etcdtui.text import format_size

MAX_ZIP_INDEX_BYTES = 64 * 1024**2
MAX_ZIP_ENTRIES = 500_000
MAX_TAR_HEADER_BYTES = 1024**2  # of one entry, with its extensions
MAX_NAME_CHARS = 4096
_ZIP_ENTRY_MAGIC = b"PK\x01\x02"


class Entry(NamedTuple):
    """Anything but a directory. Its content can be read until the next entry is yielded."""

    name: str
    size: int
    modified_at: float
    is_regular: bool
    content: Blocks


class LimitExceeded(Exception):
    """Ends the reading of an archive and of all that contain it."""


class ArchiveReader:
    """Its methods raise LimitExceeded, or one of ``STREAM_ERRORS``. Nothing is written to disk."""

    def __init__(self, max_entries: int, max_bytes: int) -> None:
        self._max_entries, self._max_bytes = max_entries, max_bytes
        self._entry_count = self._unpacked_bytes = 0
        self._zip_entry_count = self._zip_index_bytes = 0

    def iter_tar_entries(self, blocks: Blocks) -> Iterator[Entry]:
        file = ForwardFile(blocks)
        file.limit = MAX_TAR_HEADER_BYTES  # tarfile loads an extended header of any size
        try:
            archive: Any = tarfile.TarFile(fileobj=cast(Any, file), encoding="utf-8", errors="replace")
            start = 0
            while entry := archive.next():
                archive.members.clear()  # These two would grow with the archive.
                archive.pax_headers.clear()
                self._count_entry(entry.name, max(entry.size, archive.offset - start))
                start = archive.offset
                file.limit = start + MAX_TAR_HEADER_BYTES
                if not entry.isdir():
                    content = _read_tar_entry(archive, entry)
                    yield Entry(entry.name, entry.size, entry.mtime, entry.isreg(), content)
        except tarfile.TarError, RecursionError:
            raise UnreadableContent(DAMAGED) from None
        # tarfile takes any bad header for the end. Reading on also verifies the compression's checksum.
        file.limit = math.inf
        if file.last_read != bytes(tarfile.BLOCKSIZE) or any(file.read(BLOCK_BYTES)):
            raise UnreadableContent(DAMAGED)

    def iter_zip_entries(self, file: IO[bytes]) -> Iterator[Entry]:
        watched = _WatchedZipFile(file, self)
        try:
            archive = zipfile.ZipFile(cast(Any, watched))
        except zipfile.BadZipFile:
            raise UnreadableContent(DAMAGED) from None
        watched.is_listed = True
        for entry in archive.infolist():
            self._count_entry(entry.filename, entry.file_size)
            if not entry.is_dir():
                modified_at = time.mktime((*entry.date_time, 0, 0, -1))
                is_regular = not stat.S_ISLNK(entry.external_attr >> 16)
                content = _read_zip_entry(archive, entry)
                yield Entry(entry.filename, entry.file_size, modified_at, is_regular, content)

    def read_zip_index(self, file: IO[bytes], size: int) -> bytes:
        self._zip_index_bytes += size
        if self._zip_index_bytes <= MAX_ZIP_INDEX_BYTES:
            index = file.read(size)
            self._zip_entry_count += index.count(_ZIP_ENTRY_MAGIC)
            if self._zip_entry_count <= MAX_ZIP_ENTRIES:
                return index
        raise LimitExceeded(
            f"a zip's list of files exceeds {format_size(MAX_ZIP_INDEX_BYTES)} or {MAX_ZIP_ENTRIES:,} files"
        )

    def _count_entry(self, name: str, size: int) -> None:
        if size < 0 or len(name) > MAX_NAME_CHARS:
            raise UnreadableContent(DAMAGED)
        self._entry_count += 1
        if self._entry_count > self._max_entries or self._unpacked_bytes + size > self._max_bytes:
            raise LimitExceeded(f"it exceeds {self._max_entries:,} files or {format_size(self._max_bytes)}")
        self._unpacked_bytes += size


class _WatchedZipFile:
    """zipfile loads its whole list of files in one read, before they can be counted."""

    def __init__(self, file: IO[bytes], reader: ArchiveReader) -> None:
        self._file, self._reader = file, reader
        self.seek, self.tell, self.seekable = file.seek, file.tell, file.seekable
        self.is_listed = False

    def read(self, size: int = -1, /) -> bytes:
        return self._file.read(size) if self.is_listed else self._reader.read_zip_index(self._file, size)


def _read_tar_entry(archive: tarfile.TarFile, entry: tarfile.TarInfo) -> Blocks:
    try:
        yield from iter_blocks(archive.extractfile(entry))
    except tarfile.TarError:
        raise UnreadableContent(DAMAGED) from None


def _read_zip_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> Blocks:
    if entry.flag_bits & 1:
        raise UnsupportedContent("it is encrypted")
    # zipfile expands the other methods without a limit.
    if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        raise UnsupportedContent("its zip compression is not deflate")
    with archive.open(entry) as file:
        yield from iter_blocks(file)
