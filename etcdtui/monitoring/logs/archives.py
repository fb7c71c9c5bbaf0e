"""Takes files out of a tar or zip archive in one pass. They stay in memory, compressed."""

from __future__ import annotations

import gzip
import io
import lzma
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing
from functools import partial
from pathlib import Path
from typing import IO, Any

from etcdtui.errors import EtcdTuiError
from etcdtui.monitoring.logs.saved_file import (
    BLOCK_BYTES,
    GZIP_MAGIC,
    MAX_FILE_BYTES,
    READ_ERRORS,
    UnreadableContent,
    is_tar_header,
)
from etcdtui.monitoring.logs.tar_stream import HEADER_BYTES, iter_tar_files
from etcdtui.openshift.logs.saved_layout import PackedFile
from etcdtui.text import describe_exception, format_size, sanitize

MAX_ENTRIES = 1_000_000
MAX_UNPACKED_BYTES = 64 * 1024**3
MAX_KEPT_BYTES = 256 * 1024**2  # of compressed files
MAX_ZIP_INDEX_BYTES = 64 * 1024**2
# zipfile raises RuntimeError for encryption and for unknown compression methods.
_ARCHIVE_ERRORS = (
    *READ_ERRORS,
    lzma.LZMAError,
    zipfile.BadZipFile,
    RuntimeError,
    ValueError,
)

# The name, the size, and for a regular file a function that opens it
_Entry = tuple[str, int, Callable[[], AbstractContextManager[IO[bytes]]] | None]


def is_archive(path: Path) -> bool:
    try:
        with _open_decompressed(path) as file:
            return _is_zip(path) or is_tar_header(file.read(HEADER_BYTES))
    except _ARCHIVE_ERRORS:  # Reading it as a log reports the error.
        return False


def read_packed_files(archive: Path, is_wanted: Callable[[str], bool]) -> tuple[dict[Path, PackedFile], str]:
    """Return the files whose names ``is_wanted`` accepts, by their paths below ``archive``.

    The message says why the archive was not read to its end. Raises EtcdTuiError if no file was read by then.
    """
    files: dict[Path, PackedFile] = {}
    unpacked_bytes = kept_bytes = 0
    try:
        modified_at = archive.stat().st_mtime
        entries = _iter_zip_entries(archive) if _is_zip(archive) else _iter_tar_entries(archive)
        for count, (name, size, open_entry) in enumerate(entries, 1):
            unpacked_bytes += size
            if count > MAX_ENTRIES or unpacked_bytes > MAX_UNPACKED_BYTES:
                raise UnreadableContent(
                    f"it exceeds {MAX_ENTRIES:,} files or {format_size(MAX_UNPACKED_BYTES)}"
                )
            name = name.replace("\\", "/").lstrip("/").removeprefix("./")
            is_macos_metadata = name.rpartition("/")[2].startswith("._")
            if open_entry and not is_macos_metadata and is_wanted(name):
                with open_entry() as file:
                    gzipped = _compress(file, MAX_KEPT_BYTES - kept_bytes)
                kept_bytes += len(gzipped)
                files[archive / name] = PackedFile(gzipped, size, modified_at)
    except _ARCHIVE_ERRORS as error:
        problem = (
            f"Cannot read all of {sanitize(str(archive), 1000)}: {describe_exception(error)}. "
            "Unpack it first, or copy it again if it is damaged."
        )
        if not files:
            raise EtcdTuiError(problem) from error
        return files, problem
    return files, ""


def _compress(file: IO[bytes], max_bytes: int) -> bytes:
    """Return a file in gzip format. Of one that is too long, enough is kept for its reader to notice."""
    block = file.read(BLOCK_BYTES)
    compressor = None if block.startswith(GZIP_MAGIC) else zlib.compressobj(1, wbits=16 + zlib.MAX_WBITS)
    output, read_bytes = io.BytesIO(), 0
    while block and read_bytes <= MAX_FILE_BYTES:
        read_bytes += len(block)
        output.write(compressor.compress(block) if compressor else block)
        if output.tell() > max_bytes:
            raise UnreadableContent(f"the files that are needed of it exceed {format_size(MAX_KEPT_BYTES)}")
        block = file.read(BLOCK_BYTES)
    output.write(compressor.flush() if compressor else b"")
    return output.getvalue()


class _LimitedZipFile(io.FileIO):
    """zipfile loads its whole list of files in one read, before they can be counted."""

    def read(self, size: int | None = -1, /) -> bytes:
        if size is not None and size > MAX_ZIP_INDEX_BYTES:
            raise UnreadableContent(f"its list of files exceeds {format_size(MAX_ZIP_INDEX_BYTES)}")
        return super().read(size)


def _iter_zip_entries(path: Path) -> Iterator[_Entry]:
    with _LimitedZipFile(path) as file, zipfile.ZipFile(file) as archive:
        for entry in archive.infolist():
            if not entry.is_dir():
                yield entry.filename, entry.file_size, partial(archive.open, entry.filename)


class _Unbuffered(io.RawIOBase):
    """Returns what a stream has at hand, so that the data before a damaged part is still delivered."""

    def __init__(self, stream: io.BufferedIOBase) -> None:
        self._stream = stream

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any, /) -> int:
        return self._stream.readinto1(buffer)


def _iter_tar_entries(path: Path) -> Iterator[_Entry]:
    # Small reads from a decompressor are slow.
    with _open_decompressed(path) as file, io.BufferedReader(_Unbuffered(file), BLOCK_BYTES) as stream:
        for name, size, content in iter_tar_files(stream):
            yield name, size, partial(closing, content) if content else None


def _starts_with(path: Path, magic: bytes) -> bool:
    with path.open("rb") as file:
        return file.read(len(magic)) == magic


def _is_zip(path: Path) -> bool:
    return _starts_with(path, b"PK\x03\x04")


def _open_decompressed(path: Path) -> io.BufferedIOBase:
    if _starts_with(path, GZIP_MAGIC):
        return gzip.open(path)
    return lzma.open(path) if _starts_with(path, b"\xfd7zXZ") else path.open("rb")
