"""Writes snapshots of any size that take little disk space: large values are holes in a sparse file.

Their pages are those of a real database (see ``etcd.snapshot.bbolt``), as etcd writes it: without a free
list.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import BinaryIO

from etcdtui.etcd.snapshot.bbolt import (
    BRANCH,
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
from etcdtui.etcd.snapshot.verify import DIGEST_BYTES

PAGE = 4096
BRANCHES = (PAGE - HEADER_BYTES) // (HEADER_BYTES + 17)
"""Children of a branch page: an element and a revision of 17 bytes for each."""

_MEMBER = 0x8E9E05C52164694D
Entry = tuple[bytes, bytes, int]  # name, beginning of the value, its whole size; the rest is zeros


def write(path: Path, keys: int, size: int) -> int:
    """Write a snapshot with ``keys`` keys, whose values have ``size`` bytes; returns its number of pages.

    The digest at its end is left wrong: it would take as long as the check that is to be measured.
    """
    return _write_pages(path, _pages(keys, size))


def write_values(path: Path, values: Mapping[str, bytes]) -> None:
    """Write a snapshot with these keys and values, each written once. Its digest is wrong, too."""
    named = enumerate(values.items())
    entries = (_entry(number, len(value), key.encode(), value) for number, (key, value) in named)
    _write_pages(path, ([entry] for entry in entries))


def _write_pages(path: Path, pages: Iterator[list[Entry]]) -> int:
    with path.open("wb") as file:
        number, level = 2, []
        for page in pages:
            level.append((page[0][0], number))
            number = _leaf(file, number, page)
        while len(level) > 1:
            level, below = [], level
            for first in range(0, len(below), BRANCHES):
                children = below[first : first + BRANCHES]
                level.append((children[0][0], number))
                number = _branch(file, number, children)
        root = number
        number = _leaf(file, root, _buckets(level[0][1]), bucket=True)
        for meta in (0, 1):
            fields = (MAGIC, VERSION, PAGE, 0, root, 0, NO_FREELIST, number, 9 - meta)
            body = META_FORMAT.pack(*fields, 0)[:-8]
            file.seek(meta * PAGE)
            file.write(PAGE_FORMAT.pack(meta, META, 0, 0) + body + struct.pack("<Q", fnv64a(body)))
        file.truncate(number * PAGE + DIGEST_BYTES)
    return number


def _pages(keys: int, size: int) -> Iterator[list[Entry]]:
    """The entries of each leaf: as many as fit, or a single large one."""
    page: list[Entry] = []
    used = HEADER_BYTES
    for number in range(keys):
        entry = _entry(number, size)
        needed = HEADER_BYTES + len(entry[0]) + entry[2]
        if page and used + needed > PAGE:
            yield page
            page, used = [], HEADER_BYTES
        page.append(entry)
        used += needed
    yield page


def _entry(number: int, size: int, key: bytes = b"", value: bytes = b"") -> Entry:
    """A revision, and the KeyValue of a key that was written once."""
    key = key or b"/kubernetes.io/configmaps/namespace-%02d/name-%07d" % (number % 97, number)
    revision = number + 2
    told = b"\x0a%c%s\x10%s\x18%s\x20\x01\x2a%s" % (
        len(key),
        key,
        _varint(revision),
        _varint(revision),
        _varint(size),
    )
    return revision.to_bytes(8, "big") + b"_" + bytes(8), told + value, len(told) + size


def _varint(value: int) -> bytes:
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])


def _buckets(root: int) -> list[Entry]:
    """The buckets of keys, members and raft's position; the small ones are inline."""
    member = {"id": _MEMBER, "name": "masternode1", "peerURLs": ["https://10.0.0.1:2380"]}
    told = json.dumps(member).encode()
    members = [(b"%x" % _MEMBER, told, len(told))]
    meta = [(name, (7).to_bytes(8, "big"), 8) for name in (b"consistent_index", b"term")]
    values = {
        b"key": struct.pack("<QQ", root, 0),
        b"members": struct.pack("<QQ", 0, 0) + _elements(0, members, 0),
        b"meta": struct.pack("<QQ", 0, 0) + _elements(0, meta, 0),
    }
    return [(name, value, len(value)) for name, value in values.items()]


def _leaf(file: BinaryIO, number: int, page: Sequence[Entry], *, bucket: bool = False) -> int:
    """Write a leaf page; returns the number of the next page."""
    length = HEADER_BYTES + sum(HEADER_BYTES + len(name) + size for name, _, size in page)
    pages = -(-length // PAGE)
    file.seek(number * PAGE)
    file.write(_elements(number, page, pages - 1, bucket=bucket))
    return number + pages


def _elements(number: int, page: Sequence[Entry], overflow: int, *, bucket: bool = False) -> bytes:
    head, data, at = PAGE_FORMAT.pack(number, LEAF, len(page), overflow), b"", HEADER_BYTES * len(page)
    for place, (name, told, size) in enumerate(page):
        head += struct.pack("<IIII", bucket, at - HEADER_BYTES * place, len(name), size)
        alone = len(page) == 1  # what follows is a hole
        data += name + (told if alone else told.ljust(size, b"\0"))
        at += len(name) + size
    return head + data


def _branch(file: BinaryIO, number: int, children: Sequence[tuple[bytes, int]]) -> int:
    head, data, at = PAGE_FORMAT.pack(number, BRANCH, len(children), 0), b"", HEADER_BYTES * len(children)
    for place, (name, child) in enumerate(children):
        head += struct.pack("<IIQ", at - HEADER_BYTES * place, len(name), child)
        data += name
        at += len(name)
    file.seek(number * PAGE)
    file.write(head + data)
    return number + 1
