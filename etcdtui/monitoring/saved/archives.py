"""Lists tar and zip archives in one pass, within limits that all archives of a search share."""

from __future__ import annotations

import io
import math
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any, cast

from etcdtui.monitoring.logs.saved_file import BLOCK_BYTES, GZIP_MAGIC, MAX_FILE_BYTES, UnreadableContent
from etcdtui.monitoring.saved.streams import DAMAGED, Blocks, ForwardFile, iter_blocks, peek_head
from etcdtui.openshift.logs.saved_layout import PackedFile
from etcdtui.text import format_size

MAX_ENTRIES = 1_000_000
MAX_UNPACKED_BYTES = 64 * 1024**3
MAX_KEPT_BYTES = 256 * 1024**2  # of compressed files
MAX_ZIP_INDEX_BYTES = 64 * 1024**2
MAX_ZIP_ENTRIES = 500_000
MAX_TAR_HEADER_BYTES = 1024**2  # of one entry, with its extensions
MAX_NAME_CHARS = 4096
_BYTES_PER_KEPT_FILE, _BYTES_PER_PATH_CHAR = 1000, 10  # what the objects that describe a file take
_ZIP_ENTRY_MAGIC = b"PK\x01\x02"

Entries = Iterator[tuple[str, Blocks]]  # A file's content can be read until the next one is yielded.


class LimitExceeded(Exception):
    """Ends the reading of an archive and of all that contain it."""


class Unpacker:
    """Its methods raise LimitExceeded, or one of ``STREAM_ERRORS``. Nothing is written to disk."""

    def __init__(self) -> None:
        self._entry_count = self._unpacked_bytes = self._kept_bytes = 0
        self._zip_entry_count = self._zip_index_bytes = 0

    def iter_tar_files(self, blocks: Blocks) -> Entries:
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
                if entry.isreg():
                    yield entry.name, _read_tar_entry(archive, entry)
        except (tarfile.TarError, RecursionError):
            raise UnreadableContent(DAMAGED) from None
        # tarfile takes any bad header for the end. Reading on also verifies the compression's checksum.
        file.limit = math.inf
        if file.last_read != bytes(tarfile.BLOCKSIZE) or any(file.read(BLOCK_BYTES)):
            raise UnreadableContent(DAMAGED)

    def iter_zip_files(self, source: Path | Blocks) -> Entries:
        with source.open("rb") if isinstance(source, Path) else self._hold(source) as file:
            watched = _WatchedZipFile(file, self)
            try:
                archive = zipfile.ZipFile(cast(Any, watched))
            except zipfile.BadZipFile:
                raise UnreadableContent(DAMAGED) from None
            watched.is_listed = True
            for entry in archive.infolist():
                self._count_entry(entry.filename, entry.file_size)
                if not entry.is_dir():
                    yield entry.filename, _read_zip_entry(archive, entry)

    def keep_file(self, path: Path, blocks: Blocks, modified_at: float) -> PackedFile:
        """Return a file in gzip format. Of one that is too long, enough is kept for its reader to notice."""
        head, blocks = peek_head(blocks)
        size = 0

        def compress() -> Blocks:
            nonlocal size
            is_gzipped = head.startswith(GZIP_MAGIC)
            compressor = zlib.compressobj(1, wbits=16 + zlib.MAX_WBITS)
            while size <= MAX_FILE_BYTES and (block := next(blocks, b"")):
                size += len(block)
                yield block if is_gzipped else compressor.compress(block)
            yield b"" if is_gzipped else compressor.flush()

        self._kept_bytes += _BYTES_PER_KEPT_FILE + _BYTES_PER_PATH_CHAR * len(str(path))
        gzipped = self._hold(compress()).getvalue()
        return PackedFile(gzipped, size, modified_at)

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

    def _hold(self, blocks: Blocks) -> io.BytesIO:
        output = io.BytesIO()
        for block in blocks:
            output.write(block)
            if self._kept_bytes + output.tell() > MAX_KEPT_BYTES:
                raise LimitExceeded(f"the files that are needed of it exceed {format_size(MAX_KEPT_BYTES)}")
        self._kept_bytes += output.tell()
        return output

    def _count_entry(self, name: str, size: int) -> None:
        if size < 0 or len(name) > MAX_NAME_CHARS:
            raise UnreadableContent(DAMAGED)
        self._entry_count += 1
        if self._entry_count > MAX_ENTRIES or self._unpacked_bytes + size > MAX_UNPACKED_BYTES:
            raise LimitExceeded(f"it exceeds {MAX_ENTRIES:,} files or {format_size(MAX_UNPACKED_BYTES)}")
        self._unpacked_bytes += size


class _WatchedZipFile:
    """zipfile loads its whole list of files in one read, before they can be counted."""

    def __init__(self, file: IO[bytes], unpacker: Unpacker) -> None:
        self._file, self._unpacker = file, unpacker
        self.seek, self.tell, self.seekable = file.seek, file.tell, file.seekable
        self.is_listed = False

    def read(self, size: int = -1, /) -> bytes:
        return self._file.read(size) if self.is_listed else self._unpacker.read_zip_index(self._file, size)


def _read_tar_entry(archive: tarfile.TarFile, entry: tarfile.TarInfo) -> Blocks:
    try:
        yield from iter_blocks(archive.extractfile(entry))
    except tarfile.TarError:
        raise UnreadableContent(DAMAGED) from None


def _read_zip_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo) -> Blocks:
    if entry.flag_bits & 1:
        raise UnreadableContent("it is encrypted")
    # zipfile expands the other methods without a limit.
    if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        raise UnreadableContent("its zip compression is not deflate")
    with archive.open(entry) as file:
        yield from iter_blocks(file)
