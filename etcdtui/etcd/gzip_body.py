"""Unpacks a response that its sender may have compressed."""

import zlib

from etcdtui.errors import UnexpectedOutput
from etcdtui.text import format_size

MAX_UNPACKED_BYTES = 32 * 1024 * 1024
_GZIP_MAGIC, _GZIP_WINDOW_BITS = b"\x1f\x8b", 16 + zlib.MAX_WBITS


def unpack_if_gzip(body: bytes) -> bytes:
    """Return the text of a response. Raises UnexpectedOutput."""
    if not body.startswith(_GZIP_MAGIC):
        return body
    unpacker = zlib.decompressobj(_GZIP_WINDOW_BITS)
    try:
        text = unpacker.decompress(body, MAX_UNPACKED_BYTES + 1)
    except zlib.error as error:
        raise UnexpectedOutput("A compressed response is damaged.") from error
    if len(text) > MAX_UNPACKED_BYTES:
        raise UnexpectedOutput(f"A response is larger than {format_size(MAX_UNPACKED_BYTES)}.")
    if not unpacker.eof:
        raise UnexpectedOutput("A compressed response is truncated.")
    return text
