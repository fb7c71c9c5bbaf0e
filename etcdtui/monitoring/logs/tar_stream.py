"""Lists a tar stream in one pass. A must-gather has too many headers for tarfile, which is much slower."""

from __future__ import annotations

import io
import re
from collections.abc import Iterator
from typing import IO

from etcdtui.monitoring.logs.saved_file import BLOCK_BYTES, UnreadableContent

HEADER_BYTES = 512
_MAX_EXTENSION_BYTES = 1024**2
_NAME, _SIZE, _CHECKSUM, _TYPE = slice(0, 100), slice(124, 136), slice(148, 156), slice(156, 157)
_MAGIC, _PREFIX = slice(257, 263), slice(345, 500)
_FILE_TYPES, _TYPES_WITHOUT_CONTENT = (b"0", b"\0", b"7"), (b"1", b"2", b"3", b"4", b"5", b"6")
_PAX_RECORD_PATTERN = re.compile(rb"^\d+ (path|size)=(.*)$", re.MULTILINE)
_DAMAGED = "it is truncated or damaged"


class _EntryContent(io.RawIOBase):
    """The next ``remaining`` bytes of a stream."""

    def __init__(self, stream: io.BufferedIOBase, size: int) -> None:
        self._stream, self.remaining = stream, size

    def read(self, size: int = -1, /) -> bytes:
        size = self.remaining if size < 0 else min(size, self.remaining)
        self.remaining -= size
        return _read_exactly(self._stream, size)


def iter_tar_files(stream: io.BufferedIOBase) -> Iterator[tuple[str, int, IO[bytes] | None]]:
    """Yield each entry's name, size and content, which can be read until the next one is yielded.

    Only regular files have content. Raises UnreadableContent, ValueError and the errors of the stream.
    """
    extension: dict[bytes, bytes] = {}
    while (header := _read_exactly(stream, HEADER_BYTES)).count(0) < HEADER_BYTES:
        if _parse_number(header[_CHECKSUM]) != sum(header) - sum(header[_CHECKSUM]) + 8 * ord(" "):
            raise UnreadableContent(_DAMAGED)
        kind = header[_TYPE]
        size = (
            0 if kind in _TYPES_WITHOUT_CONTENT else int(extension.get(b"size", _parse_number(header[_SIZE])))
        )
        if size < 0 or (kind in (b"L", b"K", b"x") and size > _MAX_EXTENSION_BYTES):
            raise UnreadableContent(_DAMAGED)
        content = _EntryContent(stream, size)
        if kind == b"L":  # GNU tar's long name
            extension[b"path"] = content.read().rstrip(b"\0")
        elif kind == b"x":
            extension.update(_PAX_RECORD_PATTERN.findall(content.read()))
        elif kind != b"K":
            name = (extension.get(b"path") or _parse_name(header)).decode(errors="replace")
            extension = {}
            yield name, size, content if kind in _FILE_TYPES else None  # type: ignore[misc]
        content.remaining += -size % HEADER_BYTES
        while content.remaining:
            content.read(BLOCK_BYTES)
    # Zeros in the middle are damage too. Reading on also verifies the checksum of the compression.
    if any(stream.read(BLOCK_BYTES)):
        raise UnreadableContent(_DAMAGED)


def _read_exactly(stream: io.BufferedIOBase, size: int) -> bytes:
    data = stream.read(size)
    if len(data) < size:
        raise UnreadableContent(_DAMAGED)
    return data


def _parse_number(field: bytes) -> int:
    if field[0] == 0x80:  # for 8 GiB and more
        return int.from_bytes(field[1:], "big")
    try:
        return int(field.partition(b"\0")[0].strip() or b"0", 8)
    except ValueError:
        raise UnreadableContent(_DAMAGED) from None


def _parse_name(header: bytes) -> bytes:
    name = header[_NAME].partition(b"\0")[0]
    prefix = header[_PREFIX].partition(b"\0")[0] if header[_MAGIC] == b"ustar\0" else b""
    return prefix + b"/" + name if prefix else name
