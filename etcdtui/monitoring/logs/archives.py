"""Takes the logs out of a tar or zip archive in one pass. They stay in memory, compressed."""

from __future__ import annotations

import gzip
import io
import lzma
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import IO

from etcdtui.errors import EtcdTuiError
from etcdtui.monitoring.logs.saved_file import (
    BLOCK_BYTES,
    GZIP_MAGIC,
    MAX_FILE_BYTES,
    READ_ERRORS,
    UnreadableContent,
    is_tar_header,
)
from etcdtui.openshift.logs.saved_layout import PackedFile, has_log_suffix, recognize_log
from etcdtui.text import describe_exception, format_size, sanitize

MAX_ENTRIES = 1_000_000
MAX_UNPACKED_BYTES = 64 * 1024**3
MAX_KEPT_BYTES = 256 * 1024**2  # of compressed logs
MAX_ZIP_INDEX_BYTES = 64 * 1024**2
_MAX_LOOSE_LOG_DEPTH = 2  # as in an archive of one directory
# zipfile raises RuntimeError for encryption and for unknown compression methods.
_ARCHIVE_ERRORS = (
    *READ_ERRORS,
    lzma.LZMAError,
    tarfile.TarError,
    zipfile.BadZipFile,
    RuntimeError,
    ValueError,
)

_Entry = tuple[str, int, Callable[[], IO[bytes] | None]]  # name, size, and a function that opens it


def is_archive(path: Path) -> bool:
    try:
        with _open_decompressed(path) as file:
            return _is_zip(path) or is_tar_header(file.read(tarfile.BLOCKSIZE))
    except _ARCHIVE_ERRORS:  # Reading it as a log reports the error.
        return False


def read_packed_logs(archive: Path) -> dict[Path, PackedFile]:
    """Return the logs by their paths below ``archive``. Raises EtcdTuiError if it fails before the first."""
    files: dict[Path, PackedFile] = {}
    unpacked_bytes = kept_bytes = 0
    try:
        entries = _iter_zip_entries(archive) if _is_zip(archive) else _iter_tar_entries(archive)
        for count, (name, size, open_entry) in enumerate(entries, 1):
            unpacked_bytes += size
            if count > MAX_ENTRIES or unpacked_bytes > MAX_UNPACKED_BYTES:
                raise UnreadableContent(
                    f"it exceeds {MAX_ENTRIES:,} files or {format_size(MAX_UNPACKED_BYTES)}"
                )
            relative = Path(name.replace("\\", "/").lstrip("/"))
            if not has_log_suffix(relative) or relative.name.startswith("._"):  # macOS adds such files
                continue
            is_wanted = len(relative.parts) <= _MAX_LOOSE_LOG_DEPTH or recognize_log(archive / relative)
            if is_wanted and (file := open_entry()):
                with file:
                    gzipped = _compress(file, MAX_KEPT_BYTES - kept_bytes)
                kept_bytes += len(gzipped)
                files[archive / relative] = PackedFile(gzipped, size, archive.stat().st_mtime)
    except _ARCHIVE_ERRORS as error:
        problem = (
            f"Cannot read all of {sanitize(str(archive), 1000)}: {describe_exception(error)}. "
            "Unpack it first, or copy it again if it is damaged."
        )
        if not files:
            raise EtcdTuiError(problem) from error
        return {path: replace(file, archive_problem=problem) for path, file in files.items()}
    return files


def _compress(file: IO[bytes], max_bytes: int) -> bytes:
    """Return a file in gzip format. Of one that is too long, enough is kept for its reader to notice."""
    block = file.read(BLOCK_BYTES)
    compressor = None if block.startswith(GZIP_MAGIC) else zlib.compressobj(1, wbits=16 + zlib.MAX_WBITS)
    output, read_bytes = io.BytesIO(), 0
    while block and read_bytes <= MAX_FILE_BYTES:
        read_bytes += len(block)
        output.write(compressor.compress(block) if compressor else block)
        if output.tell() > max_bytes:
            raise UnreadableContent(f"its compressed logs exceed {format_size(MAX_KEPT_BYTES)}")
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


def _iter_tar_entries(path: Path) -> Iterator[_Entry]:
    with _open_decompressed(path) as stream, tarfile.open(fileobj=stream, mode="r:") as archive:
        while entry := archive.next():
            archive.members.clear()  # type: ignore[attr-defined]  # It would keep every header.
            yield (
                entry.name,
                entry.size,
                partial(archive.extractfile, entry) if entry.isfile() else lambda: None,
            )
        # tarfile takes a damaged header for the end. Reading on also verifies the stream's checksum.
        padding = stream.read(BLOCK_BYTES)
        if not padding or any(padding):
            raise UnreadableContent("it is truncated or damaged")


def _starts_with(path: Path, magic: bytes) -> bool:
    with path.open("rb") as file:
        return file.read(len(magic)) == magic


def _is_zip(path: Path) -> bool:
    return _starts_with(path, b"PK\x03\x04")


def _open_decompressed(path: Path) -> io.BufferedIOBase:
    if _starts_with(path, GZIP_MAGIC):
        return gzip.open(path)
    return lzma.open(path) if _starts_with(path, b"\xfd7zXZ") else path.open("rb")
