"""Snapshot files for tests: small real ones, and functions that modify them."""

import hashlib
import random
import struct
from pathlib import Path

from etcdtui.etcd.snapshot.bbolt import fnv64a
from tests.support.recorded_output import DATA_DIRECTORY, RECORDED_VERSIONS

PAGE_SIZE = 4096
REAL_SNAPSHOTS = {
    version: (DATA_DIRECTORY / "snapshots" / f"{version}.db").read_bytes() for version in RECORDED_VERSIONS
}

BUMPED_SNAPSHOT = (DATA_DIRECTORY / "snapshots" / "3.5.16-raised.db").read_bytes()
"""A snapshot taken after a restore that bumped the revision by a billion."""


OPENSHIFT_SNAPSHOT = (DATA_DIRECTORY / "snapshots" / "3.5.1-openshift.db").read_bytes()
"""Holds a ClusterVersion with the ID ``SNAPSHOT_OPENSHIFT_ID``, updated from 4.15.9 to 4.16.3."""
SNAPSHOT_OPENSHIFT_ID = "11111111-2222-3333-4444-555555555555"


def append_digest(database: bytes) -> bytes:
    """Append a valid digest."""
    return database + hashlib.sha256(database).digest()


def recompute_digest(snapshot: bytes) -> bytes:
    """Replace the digest with a valid one."""
    return append_digest(snapshot[:-32])


def with_page(snapshot: bytes, number: int, content: bytes, offset: int = 0) -> bytes:
    """Overwrite page ``number`` with ``content`` from byte ``offset``, keeping the digest valid."""
    start = number * PAGE_SIZE + offset
    return recompute_digest(snapshot[:start] + content + snapshot[start + len(content) :])


def make_database_file(snapshot: bytes, first_txid: int, second_txid: int, reserved_pages: int = 0) -> bytes:
    """Convert a snapshot to the form of etcd's own database file.

    The result has no digest, has the given transaction IDs in its meta pages, and ends with empty pages.
    """
    return with_meta(with_meta(snapshot, (0,), txid=first_txid), (1,), txid=second_txid)[:-32] + bytes(
        reserved_pages * PAGE_SIZE
    )


def with_meta(snapshot: bytes, pages: tuple[int, ...] = (0, 1), **fields: int) -> bytes:
    """Change meta pages, with valid checksums."""
    field_layouts = {
        "page_size": (8, "<I"),
        "root": (16, "<Q"),
        "freelist": (32, "<Q"),
        "high_water": (40, "<Q"),
    }
    field_layouts["txid"] = (48, "<Q")
    for number in pages:
        start = number * PAGE_SIZE + 16
        meta = bytearray(snapshot[start : start + 64])
        for name, value in fields.items():
            offset, layout = field_layouts[name]
            struct.pack_into(layout, meta, offset, value)
        struct.pack_into("<Q", meta, 56, fnv64a(bytes(meta[:56])))
        snapshot = snapshot[:start] + bytes(meta) + snapshot[start + 64 :]
    return recompute_digest(snapshot)


def read_page_header(snapshot: bytes, number: int) -> tuple[int, int, int, int]:
    """Return the page number, type, element count and overflow count from a page header."""
    fields: tuple[int, int, int, int] = struct.unpack_from("<QHHI", snapshot, number * PAGE_SIZE)
    return fields


def damage_randomly(data: bytes, rng: random.Random) -> bytes:
    """Return ``data`` with one randomly chosen, typical kind of damage."""
    pages = len(data) // PAGE_SIZE
    page, other_page, offset = rng.randrange(pages), rng.randrange(pages), rng.randrange(len(data))
    first, second = (data[n * PAGE_SIZE : (n + 1) * PAGE_SIZE] for n in (page, other_page))
    kind = rng.choice(("flip", "flip", "byte", "word", "truncate", "zero", "duplicate", "swap", "append"))
    if kind == "flip":
        return data[:offset] + bytes([data[offset] ^ 1 << rng.randrange(8)]) + data[offset + 1 :]
    if kind == "byte":
        return data[:offset] + rng.randbytes(1) + data[offset + 1 :]
    if kind == "word":  # near the page header, where the counts and offsets are
        offset = page * PAGE_SIZE + 4 * rng.randrange(40)
        value = rng.choice(
            (0, 1, 2, 0xFFFF, 0x7FFFFFFF, 0xFFFFFFFF, pages, pages + 1, page, rng.randrange(64))
        )
        return data[:offset] + struct.pack("<I", value) + data[offset + 4 :]
    if kind == "truncate":
        return data[: rng.choice((offset, page * PAGE_SIZE, page * PAGE_SIZE + 32))]
    if kind == "zero":
        length = rng.choice((1, 16, 512, PAGE_SIZE))
        return data[:offset] + bytes(length) + data[offset + length :]
    if kind == "append":
        return data + rng.randbytes(rng.choice((1, 32, PAGE_SIZE)))
    low, high = min(page, other_page), max(page, other_page)
    if kind == "duplicate":
        return data[: high * PAGE_SIZE] + (first if low == page else second) + data[(high + 1) * PAGE_SIZE :]
    if low == high:
        return data
    left, right = (
        data[low * PAGE_SIZE : (low + 1) * PAGE_SIZE],
        data[high * PAGE_SIZE : (high + 1) * PAGE_SIZE],
    )
    return (
        data[: low * PAGE_SIZE]
        + right
        + data[(low + 1) * PAGE_SIZE : high * PAGE_SIZE]
        + left
        + data[(high + 1) * PAGE_SIZE :]
    )


def with_entry(
    data: bytes, revision: int, *, size: int = -1, offset: int = 0, content: bytes = b"", mark: bytes = b""
) -> bytes:
    """Truncate the value of a revision's first entry to ``size``, or overwrite the entry from ``offset``.

    ``mark`` is ``t`` for a tombstone. All pages that contain the entry are changed, including outdated ones.
    The digest stays valid.
    """
    key = revision.to_bytes(8, "big") + b"_" + bytes(8) + mark
    changed, key_offset = bytearray(data), -1
    while (key_offset := data.find(key, key_offset + 1)) >= 0:
        for element in range(key_offset - 16, max(key_offset - PAGE_SIZE, 0), -1):
            if struct.unpack_from("<III", data, element) == (0, key_offset - element, len(key)):
                if size >= 0:
                    struct.pack_into("<I", changed, element + 12, size)
                changed[key_offset + offset : key_offset + offset + len(content)] = content
    return recompute_digest(bytes(changed))


def write_snapshot_file(directory: Path, data: bytes, name: str = "snapshot.db") -> Path:
    path = directory / name
    path.write_bytes(data)
    return path
