"""Writes snapshots of any size that take little disk space: large values are holes in a sparse file.

Their pages are those of a real database (see ``etcd.snapshot.bbolt``), as etcd writes it: without a free
list.
"""

import json
import struct
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import BinaryIO

from etcdtui.etcd.snapshot.bbolt import (
    BRANCH,
    HEADER_BYTES,
    PAGE_FORMAT,
)
from etcdtui.etcd.snapshot.verify import DIGEST_BYTES
from tests.support.bbolt_pages import (
    PAGE_BYTES,
    Entry,
    encode_key_value,
    pack_inline_bucket,
    pack_leaf,
    pack_meta_page,
)

MAX_BRANCH_CHILDREN = (PAGE_BYTES - HEADER_BYTES) // (HEADER_BYTES + 17)
"""Children of a branch page: an element and a revision of 17 bytes for each."""

_MEMBER_ID = 0x8E9E05C52164694D


def write_snapshot(path: Path, keys: int, size: int) -> int:
    """Write a snapshot with ``keys`` keys, whose values have ``size`` bytes; returns its number of pages.

    The digest at its end is left wrong: it would take as long as the check that is to be measured.
    """
    return _write_pages(path, _group_into_pages(keys, size))


def write_values(path: Path, values: Mapping[str, bytes]) -> None:
    """Write a snapshot with these keys and values, each written once. Its digest is wrong, too."""
    named = enumerate(values.items())
    entries = (_make_entry(number, len(value), key.encode(), value) for number, (key, value) in named)
    _write_pages(path, ([entry] for entry in entries))


def _write_pages(path: Path, pages: Iterator[list[Entry]]) -> int:
    with path.open("wb") as file:
        number, level = 2, []
        for page in pages:
            level.append((page[0][0], number))
            number = _write_leaf(file, number, page)
        while len(level) > 1:
            level, below = [], level
            for first in range(0, len(below), MAX_BRANCH_CHILDREN):
                children = below[first : first + MAX_BRANCH_CHILDREN]
                level.append((children[0][0], number))
                number = _write_branch(file, number, children)
        root = number
        number = _write_leaf(file, root, _make_buckets(level[0][1]), bucket=True)
        for meta in (0, 1):
            file.seek(meta * PAGE_BYTES)
            file.write(pack_meta_page(meta, root, number))
        file.truncate(number * PAGE_BYTES + DIGEST_BYTES)
    return number


def _group_into_pages(keys: int, size: int) -> Iterator[list[Entry]]:
    """The entries of each leaf: as many as fit, or a single large one."""
    page: list[Entry] = []
    used = HEADER_BYTES
    for number in range(keys):
        entry = _make_entry(number, size)
        needed = HEADER_BYTES + len(entry[0]) + entry[2]
        if page and used + needed > PAGE_BYTES:
            yield page
            page, used = [], HEADER_BYTES
        page.append(entry)
        used += needed
    yield page


def _make_entry(number: int, size: int, key: bytes = b"", value: bytes = b"") -> Entry:
    """A revision, and the KeyValue of a key that was written once."""
    key = key or b"/kubernetes.io/configmaps/namespace-%02d/name-%07d" % (number % 97, number)
    revision = number + 2
    encoded = encode_key_value(key, revision, size)
    return revision.to_bytes(8, "big") + b"_" + bytes(8), encoded + value, len(encoded) + size


def _make_buckets(root: int) -> list[Entry]:
    """The buckets of keys, members and raft's position; the small ones are inline."""
    member = {"id": _MEMBER_ID, "name": "masternode1", "peerURLs": ["https://10.0.0.1:2380"]}
    member_json = json.dumps(member).encode()
    members = [(b"%x" % _MEMBER_ID, member_json, len(member_json))]
    meta = [(name, (7).to_bytes(8, "big"), 8) for name in (b"consistent_index", b"term")]
    values = {
        b"key": struct.pack("<QQ", root, 0),
        b"members": pack_inline_bucket(members),
        b"meta": pack_inline_bucket(meta),
    }
    return [(name, value, len(value)) for name, value in values.items()]


def _write_leaf(file: BinaryIO, number: int, page: Sequence[Entry], *, bucket: bool = False) -> int:
    """Write a leaf page; returns the number of the next page."""
    length = HEADER_BYTES + sum(HEADER_BYTES + len(name) + size for name, _, size in page)
    pages = -(-length // PAGE_BYTES)
    file.seek(number * PAGE_BYTES)
    file.write(pack_leaf(number, page, pages - 1, bucket=bucket))
    return number + pages


def _write_branch(file: BinaryIO, number: int, children: Sequence[tuple[bytes, int]]) -> int:
    head, data, offset = PAGE_FORMAT.pack(number, BRANCH, len(children), 0), b"", HEADER_BYTES * len(children)
    for index, (name, child) in enumerate(children):
        head += struct.pack("<IIQ", offset - HEADER_BYTES * index, len(name), child)
        data += name
        offset += len(name)
    file.seek(number * PAGE_BYTES)
    file.write(head + data)
    return number + 1
