"""Finds out how far a member's database has advanced, by reading a few pages whatever its size.

Only the path to the last revision and the small buckets are read, so this works for files on other machines.
It verifies nothing; for that see ``verify``.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.etcd.snapshot.bbolt import BRANCH, LEAF, Damaged, Meta, Pages, metas
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, branch, bucket_header, inline_leaf, leaf
from etcdtui.etcd.snapshot.meta_buckets import KEYS, compaction, members, number, text
from etcdtui.etcd.snapshot.revisions import revision
from etcdtui.model.advice.surviving_data import Position

DEEPEST = 16  # a database of 8 GiB has five levels
MOST = 64


def position(pages: Pages) -> Position:
    """Return the position as of the last complete transaction.

    bbolt never overwrites the pages of its last transaction, so the pages are consistent if no newer
    transaction exists afterwards. Raises ``DamagedDatabase``, ``ConcurrentWrite``, and the errors of
    ``pages``.
    """
    valid, problems = metas(pages)
    if not valid:
        raise Damaged(" ".join(problems))
    try:
        result = _read(pages, valid[0].root)
    except Damaged:
        _check_unchanged(pages, valid[0])
        raise
    _check_unchanged(pages, valid[0])
    return result


def _read(pages: Pages, root: int) -> Position:
    buckets = _entries(pages, root, b"")
    raft = _bucket(pages, buckets, b"meta")
    return Position(
        index=number(raft, b"consistent_index"),
        revision=max(
            _last_revision(pages, buckets.get(KEYS)),
            compaction(raft, b"finishedCompactRev") or 0,
            compaction(raft, b"scheduledCompactRev") or 0,
        ),
        term=number(raft, b"term") or None,
        members=tuple(member.id for member in members(_bucket(pages, buckets, b"members"))),
        version=text(_bucket(pages, buckets, b"cluster"), b"clusterVersion"),
    )


def _check_unchanged(pages: Pages, meta: Meta) -> None:
    after, _ = metas(pages)
    if not after or after[0].txid != meta.txid:
        raise Overtaken("The database was written to while it was read.")


class Overtaken(Damaged):
    """A newer transaction was committed during the read. The caller should read again."""


def _bucket(pages: Pages, buckets: dict[bytes, bytes], name: bytes) -> dict[bytes, bytes]:
    value = buckets.get(name)
    if value is None:
        return {}
    root, _ = bucket_header(value)
    return _entries(pages, root, value)


def _entries(pages: Pages, root: int, inline: bytes) -> dict[bytes, bytes]:
    """Return all entries of a small bucket."""
    content: dict[bytes, bytes] = {}
    leaves: Iterator[Leaf] = _leaves(pages, root) if root else iter((inline_leaf(inline),))
    for count, page in enumerate(leaves):
        if count >= MOST or not page.whole:
            raise Damaged("a bucket that should be small is implausibly large.")
        for at, key in enumerate(page.keys):
            begin = page.starts[at] + page.key_sizes[at]
            content[key] = page.data[begin : begin + page.value_sizes[at]]
    return content


def _leaves(pages: Pages, root: int, depth: int = 0) -> Iterator[Leaf]:
    header, data = pages.page(root)
    if header.id != root or header.flags not in (BRANCH, LEAF) or depth > DEEPEST:
        raise Damaged(f"page {root} says it is page {header.id}, {header.kind}.")
    if header.flags == LEAF:
        yield leaf(pages, header, data, root)
        return
    for child in branch(pages, header, data, root)[1]:
        yield from _leaves(pages, child, depth + 1)


def _last_revision(pages: Pages, value: bytes | None) -> int:
    """Return the revision of the last entry in the key bucket, or 0 if the bucket is empty."""
    if value is None:
        return 0
    root, _ = bucket_header(value)
    found = _last_leaf(pages, root) if root else inline_leaf(value)
    return revision(found.keys[-1])[0] if found.keys else 0


def _last_leaf(pages: Pages, root: int) -> Leaf:
    for _ in range(DEEPEST):
        header, data = pages.page(root)
        if header.id != root or header.flags not in (BRANCH, LEAF):
            break
        if header.flags == LEAF:
            return leaf(pages, header, data, root)
        root = branch(pages, header, data, root)[1][-1]
    raise Damaged(f"page {root} does not belong to the key bucket.")
