"""Reads data that can be read only once, as blocks. What precedes a damaged part is still delivered."""

import bz2
import gzip
import io
import lzma
import math
import re
import struct
import zipfile
import zlib
from collections.abc import Iterator
from compression import zstd
from enum import Enum
from functools import partial
from typing import Any

BLOCK_BYTES = 256 * 1024
HEAD_BYTES = 64 * 1024
MAX_XZ_MEMORY_BYTES = 80 * 1024**2  # xz -9 needs 65 MiB
DAMAGED = "it is truncated or damaged"
# tarfile and zipfile let the errors of their own parsing through.
STREAM_ERRORS: tuple[type[Exception], ...] = (
    OSError,
    EOFError,
    zlib.error,
    zstd.ZstdError,
    ValueError,
    LookupError,
    ArithmeticError,
    struct.error,
    lzma.LZMAError,
    zipfile.BadZipFile,
    RuntimeError,
)

Blocks = Iterator[bytes]


class UnreadableContent(OSError):
    """A file that is not read, or not to its end. The text says why."""


class UnsupportedContent(UnreadableContent):
    """The file may well be intact."""


class Packing(Enum):
    """Each value is the pattern of a file's first bytes."""

    GZIP = rb"\x1f\x8b"
    ZIP = rb"PK(?:\x03\x04|\x05\x06)"
    XZ = rb"\xfd7zXZ"
    BZIP2 = rb"BZh\d1AY"
    ZSTD = rb"\x28\xb5\x2f\xfd|\x50\x2a\x4d\x18"  # pzstd starts with a skippable frame
    TAR = rb".{257}ustar(?:  )?\0"


def identify_packing(head: bytes) -> Packing | None:
    return next((packing for packing in Packing if re.match(packing.value, head, re.DOTALL)), None)


class ForwardFile:
    """Presents blocks as a file that seeks only forward. Reading beyond ``limit`` counts as damage."""

    def __init__(self, blocks: Blocks) -> None:
        self._blocks, self._block, self._position = blocks, io.BytesIO(), 0
        self.limit = math.inf
        self.last_read = b""

    def read(self, size: int = -1, /) -> bytes:
        if size < 0 or self._position + size > self.limit:
            raise UnreadableContent(DAMAGED)
        data = self._block.read(size)
        while len(data) < size and (block := next(self._blocks, b"")):
            self._block = io.BytesIO(block)
            data += self._block.read(size - len(data))
        self._position += len(data)
        self.last_read = data
        return data

    def seek(self, position: int, /) -> int:
        while self._position != position:
            if not self.read(min(position - self._position, BLOCK_BYTES)):
                raise UnreadableContent(DAMAGED)
        return position

    def tell(self) -> int:
        return self._position

    def seekable(self) -> bool:
        return True


def iter_blocks(file: Any) -> Blocks:
    """``file`` needs ``read1``, which the declared types of tarfile and zipfile lack."""
    return iter(partial(file.read1, BLOCK_BYTES), b"")


def peek_head(blocks: Blocks) -> tuple[bytes, Blocks]:
    """Return the start of the data, and all of it. An error is raised only when the latter reaches it."""
    head, failure = b"", None
    try:
        while len(head) < HEAD_BYTES and (block := next(blocks, b"")):
            head += block
    except STREAM_ERRORS as error:
        failure = error

    def replay() -> Blocks:
        if head:
            yield head
        if failure:
            raise failure
        yield from blocks

    return head[:HEAD_BYTES], replay()


def decompress(blocks: Blocks) -> Blocks:
    """Remove one layer of compression, if there is any."""
    head, blocks = peek_head(blocks)
    file: Any = ForwardFile(blocks)
    match identify_packing(head):
        case Packing.GZIP:
            return iter_blocks(gzip.open(file))
        case Packing.BZIP2:
            return iter_blocks(bz2.open(file))
        case Packing.ZSTD:
            return _translate_memory_limit(iter_blocks(zstd.open(file)))  # a window of 128 MiB
        case Packing.XZ:
            return _translate_memory_limit(_decompress_xz(blocks))
        case _:
            return blocks


def _translate_memory_limit(blocks: Blocks) -> Blocks:
    try:
        yield from blocks
    except (lzma.LZMAError, zstd.ZstdError) as error:
        if "memory" in str(error).lower():  # neither module exposes its library's error code
            raise UnsupportedContent("its decompression needs too much memory") from error
        raise


def _decompress_xz(blocks: Blocks) -> Blocks:
    """lzma.open takes as much memory as a file asks for, which can be 4 GiB."""
    data = b""
    while data := data or next(blocks, b""):
        if not (data := data.lstrip(b"\0")):  # padding between streams
            continue
        decompressor = lzma.LZMADecompressor(memlimit=MAX_XZ_MEMORY_BYTES)
        while not decompressor.eof:
            if decompressor.needs_input and not (data := data or next(blocks, b"")):
                raise UnreadableContent(DAMAGED)
            if block := decompressor.decompress(data, BLOCK_BYTES):
                yield block
            data = decompressor.unused_data
