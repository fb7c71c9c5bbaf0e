"""Packs the pages of a bbolt database as etcd writes them: without a free list."""

import struct
from collections.abc import Sequence

from etcdtui.etcd.snapshot.bbolt import (
    HEADER_BYTES,
    LEAF,
    MAGIC,
    META,
    META_FORMAT,
    NO_FREELIST,
    PAGE_FORMAT,
    VERSION,
    fnv64a,
)

PAGE_BYTES = 4096
Entry = tuple[bytes, bytes, int]  # name, beginning of the value, its whole size; the rest is zeros


def pack_meta_page(number: int, root: int, page_count: int, transaction: int = 9) -> bytes:
    fields = (MAGIC, VERSION, PAGE_BYTES, 0, root, 0, NO_FREELIST, page_count, transaction - number)
    body = META_FORMAT.pack(*fields, 0)[:-8]
    return PAGE_FORMAT.pack(number, META, 0, 0) + body + struct.pack("<Q", fnv64a(body))


def pack_leaf(number: int, page: Sequence[Entry], overflow: int = 0, *, bucket: bool = False) -> bytes:
    head, data, offset = PAGE_FORMAT.pack(number, LEAF, len(page), overflow), b"", HEADER_BYTES * len(page)
    for index, (name, value, size) in enumerate(page):
        head += struct.pack("<IIII", bucket, offset - HEADER_BYTES * index, len(name), size)
        is_only_entry = len(page) == 1  # what follows is a hole
        data += name + (value if is_only_entry else value.ljust(size, b"\0"))
        offset += len(name) + size
    return head + data


def pack_inline_bucket(entries: Sequence[Entry]) -> bytes:
    return struct.pack("<QQ", 0, 0) + pack_leaf(0, entries)


def encode_key_value(key: bytes, revision: int, value_size: int) -> bytes:
    """Return the KeyValue message of a key that was written once, up to the first byte of its value."""
    revision_field = _encode_varint(revision)
    fields = (len(key), key, revision_field, revision_field, _encode_varint(value_size))
    return b"\x0a%c%s\x10%s\x18%s\x20\x01\x2a%s" % fields


def encode_lease(renewed_at: float) -> bytes:
    """Return a Lease with only its renewTime, as an API server stores it."""
    message = b"\x08" + _encode_varint(int(renewed_at))
    for tag in (0x22, 0x12, 0x12):  # renewTime, spec, and the envelope's raw
        message = bytes([tag, len(message)]) + message
    return b"k8s\0" + message


def _encode_varint(value: int) -> bytes:
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])
