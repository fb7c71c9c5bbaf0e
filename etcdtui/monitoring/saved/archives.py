"""Keeps the needed files of archives in memory, within limits that all archives of a search share."""

import io
import zlib
from collections.abc import Iterator
from pathlib import Path

from etcdtui.monitoring.logs.saved_file import MAX_FILE_BYTES
from etcdtui.openshift.logs.saved_layout import PackedFile
from etcdtui.packing.archives import ArchiveReader, LimitExceeded
from etcdtui.packing.streams import Blocks, Packing, identify_packing, peek_head
from etcdtui.text import format_size

MAX_ENTRIES = 1_000_000
MAX_UNPACKED_BYTES = 64 * 1024**3
MAX_KEPT_BYTES = 256 * 1024**2  # of compressed files
_BYTES_PER_KEPT_FILE, _BYTES_PER_PATH_CHAR = 1000, 10  # what the objects that describe a file take

Entries = Iterator[tuple[str, Blocks]]  # A file's content can be read until the next one is yielded.


class Unpacker:
    """Its methods raise LimitExceeded, or one of ``STREAM_ERRORS``. Nothing is written to disk."""

    def __init__(self) -> None:
        self._reader = ArchiveReader(MAX_ENTRIES, MAX_UNPACKED_BYTES)
        self._kept_bytes = 0

    def iter_tar_files(self, blocks: Blocks) -> Entries:
        entries = self._reader.iter_tar_entries(blocks)
        return ((entry.name, entry.content) for entry in entries if entry.is_regular)

    def iter_zip_files(self, source: Path | Blocks) -> Entries:
        with source.open("rb") if isinstance(source, Path) else self._hold(source) as file:
            entries = self._reader.iter_zip_entries(file)
            yield from ((entry.name, entry.content) for entry in entries if entry.is_regular)

    def keep_file(self, path: Path, blocks: Blocks, modified_at: float) -> PackedFile:
        """Return a file in gzip format. Of one that is too long, enough is kept for its reader to notice."""
        head, blocks = peek_head(blocks)
        size = 0

        def compress() -> Blocks:
            nonlocal size
            is_gzipped = identify_packing(head) is Packing.GZIP
            compressor = zlib.compressobj(1, wbits=16 + zlib.MAX_WBITS)
            while size <= MAX_FILE_BYTES and (block := next(blocks, b"")):
                size += len(block)
                yield block if is_gzipped else compressor.compress(block)
            yield b"" if is_gzipped else compressor.flush()

        self._kept_bytes += _BYTES_PER_KEPT_FILE + _BYTES_PER_PATH_CHAR * len(str(path))
        gzipped = self._hold(compress()).getvalue()
        return PackedFile(gzipped, size, modified_at)

    def _hold(self, blocks: Blocks) -> io.BytesIO:
        output = io.BytesIO()
        for block in blocks:
            output.write(block)
            if self._kept_bytes + output.tell() > MAX_KEPT_BYTES:
                raise LimitExceeded(f"the files that are needed of it exceed {format_size(MAX_KEPT_BYTES)}")
        self._kept_bytes += output.tell()
        return output
