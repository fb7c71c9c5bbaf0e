"""Snapshot files for tests: small real ones, and functions that modify them."""

from __future__ import annotations

import hashlib
import random
import struct
from pathlib import Path

from etcdtui.etcd.snapshot.bbolt import fnv64a
from tests.recorded import DATA, VERSIONS

PAGE = 4096
REAL = {version: (DATA / "snapshots" / f"{version}.db").read_bytes() for version in VERSIONS}

RAISED = (DATA / "snapshots" / "3.5.16-raised.db").read_bytes()
"""A snapshot taken after a restore that bumped the revision by a billion."""


OPENSHIFT = (DATA / "snapshots" / "3.5.1-openshift.db").read_bytes()
"""Holds a ClusterVersion with the ID ``SNAPSHOT_OPENSHIFT_ID``, updated from 4.15.9 to 4.16.3."""
FORMER = "11111111-2222-3333-4444-555555555555"


def sealed(database: bytes) -> bytes:
    """Append a valid digest."""
    return database + hashlib.sha256(database).digest()


def resealed(snapshot: bytes) -> bytes:
    """Replace the digest with a valid one."""
    return sealed(snapshot[:-32])


def with_page(snapshot: bytes, number: int, content: bytes, at: int = 0) -> bytes:
    """Overwrite page ``number`` with ``content`` from byte ``offset``, keeping the digest valid."""
    begin = number * PAGE + at
    return resealed(snapshot[:begin] + content + snapshot[begin + len(content) :])


def database(snapshot: bytes, first: int, second: int, reserved: int = 0) -> bytes:
    """Convert a snapshot to the form of etcd's own database file.

    The result has no digest, has the given transaction IDs in its meta pages, and ends with empty pages.
    """
    return with_meta(with_meta(snapshot, (0,), txid=first), (1,), txid=second)[:-32] + bytes(reserved * PAGE)


def with_meta(snapshot: bytes, pages: tuple[int, ...] = (0, 1), **fields: int) -> bytes:
    """Change meta pages, with valid checksums."""
    places = {"page_size": (8, "<I"), "root": (16, "<Q"), "freelist": (32, "<Q"), "high_water": (40, "<Q")}
    places["txid"] = (48, "<Q")
    for number in pages:
        begin = number * PAGE + 16
        meta = bytearray(snapshot[begin : begin + 64])
        for name, value in fields.items():
            at, layout = places[name]
            struct.pack_into(layout, meta, at, value)
        struct.pack_into("<Q", meta, 56, fnv64a(bytes(meta[:56])))
        snapshot = snapshot[:begin] + bytes(meta) + snapshot[begin + 64 :]
    return resealed(snapshot)


def header(snapshot: bytes, number: int) -> tuple[int, int, int, int]:
    """Return the page number, type, element count and overflow count from a page header."""
    found: tuple[int, int, int, int] = struct.unpack_from("<QHHI", snapshot, number * PAGE)
    return found


def mutated(data: bytes, pick: random.Random) -> bytes:
    """Return ``data`` with one randomly chosen, typical kind of damage."""
    pages = len(data) // PAGE
    one, other, at = pick.randrange(pages), pick.randrange(pages), pick.randrange(len(data))
    first, second = (data[n * PAGE : (n + 1) * PAGE] for n in (one, other))
    kind = pick.choice(("flip", "flip", "byte", "word", "truncate", "zero", "duplicate", "swap", "append"))
    if kind == "flip":
        return data[:at] + bytes([data[at] ^ 1 << pick.randrange(8)]) + data[at + 1 :]
    if kind == "byte":
        return data[:at] + pick.randbytes(1) + data[at + 1 :]
    if kind == "word":  # near the page header, where the counts and offsets are
        at = one * PAGE + 4 * pick.randrange(40)
        word = pick.choice(
            (0, 1, 2, 0xFFFF, 0x7FFFFFFF, 0xFFFFFFFF, pages, pages + 1, one, pick.randrange(64))
        )
        return data[:at] + struct.pack("<I", word) + data[at + 4 :]
    if kind == "truncate":
        return data[: pick.choice((at, one * PAGE, one * PAGE + 32))]
    if kind == "zero":
        length = pick.choice((1, 16, 512, PAGE))
        return data[:at] + bytes(length) + data[at + length :]
    if kind == "append":
        return data + pick.randbytes(pick.choice((1, 32, PAGE)))
    low, high = min(one, other), max(one, other)
    if kind == "duplicate":
        return data[: high * PAGE] + (first if low == one else second) + data[(high + 1) * PAGE :]
    if low == high:
        return data
    left, right = data[low * PAGE : (low + 1) * PAGE], data[high * PAGE : (high + 1) * PAGE]
    return (
        data[: low * PAGE] + right + data[(low + 1) * PAGE : high * PAGE] + left + data[(high + 1) * PAGE :]
    )


def with_entry(
    data: bytes, revision: int, *, size: int = -1, at: int = 0, content: bytes = b"", mark: bytes = b""
) -> bytes:
    """Truncate the value of a revision's first entry to ``size``, or overwrite the entry from ``offset``.

    ``mark`` is ``t`` for a tombstone. All pages that contain the entry are changed, including outdated ones.
    The digest stays valid.
    """
    name = revision.to_bytes(8, "big") + b"_" + bytes(8) + mark
    changed, found = bytearray(data), -1
    while (found := data.find(name, found + 1)) >= 0:
        for element in range(found - 16, max(found - PAGE, 0), -1):
            if struct.unpack_from("<III", data, element) == (0, found - element, len(name)):
                if size >= 0:
                    struct.pack_into("<I", changed, element + 12, size)
                changed[found + at : found + at + len(content)] = content
    return resealed(bytes(changed))


def written(folder: Path, data: bytes, name: str = "snapshot.db") -> Path:
    path = folder / name
    path.write_bytes(data)
    return path
