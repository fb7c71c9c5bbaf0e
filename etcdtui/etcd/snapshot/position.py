"""Finds out how far a member's database has advanced, by reading a few pages whatever its size.

Only the path to the last revision and the small buckets are read, so this works for files on other machines.
It verifies nothing; for that see ``verify``.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.etcd.snapshot.bbolt import BRANCH, LEAF, DamagedDatabase, MetaPage, PageReader, read_meta_pages
from etcdtui.etcd.snapshot.bbolt_pages import (
    Leaf,
    parse_branch,
    parse_bucket_header,
    parse_inline_leaf,
    parse_leaf,
)
from etcdtui.etcd.snapshot.meta_buckets import (
    KEY_BUCKET,
    parse_compaction_revision,
    parse_members,
    parse_number,
    parse_raft_members,
    parse_text,
)
from etcdtui.etcd.snapshot.revisions import parse_revision
from etcdtui.model.cluster.storage.surviving_data import DataPosition

MAX_TREE_DEPTH = 16  # a database of 8 GiB has five levels
MAX_SMALL_BUCKET_PAGES = 64


def read_position(pages: PageReader) -> DataPosition:
    """Return the position as of the last complete transaction.

    bbolt never overwrites the pages of its last transaction, so the pages are consistent if no newer
    transaction exists afterwards. Raises ``DamagedDatabase``, ``ConcurrentWrite``, and the errors of
    ``pages``.
    """
    valid, problems = read_meta_pages(pages)
    if not valid:
        raise DamagedDatabase(" ".join(problems))
    newest_meta = valid[0]
    try:
        result = _parse_position(pages, newest_meta.root)
    except DamagedDatabase:
        _check_unchanged(pages, newest_meta)  # a concurrent write can look like damage
        raise
    _check_unchanged(pages, newest_meta)
    return result


def _parse_position(pages: PageReader, root: int) -> DataPosition:
    """Read the raft index, term, revision, members and version. ``root`` is the page of the bucket list."""
    buckets = _read_entries(pages, root, b"")
    raft = _read_bucket(pages, buckets, b"meta")
    members = parse_members(_read_bucket(pages, buckets, b"members"))
    # The members bucket cannot tell: etcd 3.5.1 to 3.5.19 do not record a promotion there.
    _, learner_ids = parse_raft_members(raft)
    return DataPosition(
        index=parse_number(raft, b"consistent_index"),
        # A compaction may have removed the entry of the last revision.
        revision=max(
            _read_last_revision(pages, buckets.get(KEY_BUCKET)),
            parse_compaction_revision(raft, b"finishedCompactRev") or 0,
            parse_compaction_revision(raft, b"scheduledCompactRev") or 0,
        ),
        term=parse_number(raft, b"term") or None,
        members=tuple(member.id for member in members),
        version=parse_text(_read_bucket(pages, buckets, b"cluster"), b"clusterVersion"),
        learners=tuple(member.name for member in members if member.id in learner_ids),
    )


def _check_unchanged(pages: PageReader, meta: MetaPage) -> None:
    """Raise ``ConcurrentWrite`` unless ``meta`` is still the newest meta page."""
    after, _ = read_meta_pages(pages)
    if not after or after[0].txid != meta.txid:
        raise ConcurrentWrite("The database was written to while it was read.")


class ConcurrentWrite(DamagedDatabase):
    """A newer transaction was committed during the read. The caller should read again."""


def _read_bucket(pages: PageReader, buckets: dict[bytes, bytes], name: bytes) -> dict[bytes, bytes]:
    value = buckets.get(name)
    if value is None:
        return {}
    root, _ = parse_bucket_header(value)
    return _read_entries(pages, root, value)


def _read_entries(pages: PageReader, root: int, inline: bytes) -> dict[bytes, bytes]:
    """Return all entries of a small bucket."""
    content: dict[bytes, bytes] = {}
    leaves: Iterator[Leaf] = _iter_leaves(pages, root) if root else iter((parse_inline_leaf(inline),))
    for count, page in enumerate(leaves):
        if count >= MAX_SMALL_BUCKET_PAGES or not page.whole:
            raise DamagedDatabase("a bucket that should be small is implausibly large.")
        for index, key in enumerate(page.keys):
            start = page.starts[index] + page.key_sizes[index]
            content[key] = page.data[start : start + page.value_sizes[index]]
    return content


def _iter_leaves(pages: PageReader, root: int, depth: int = 0) -> Iterator[Leaf]:
    header, data = pages.read_page(root)
    if header.id != root or header.flags not in (BRANCH, LEAF) or depth > MAX_TREE_DEPTH:
        raise DamagedDatabase(f"page {root} says it is page {header.id}, {header.kind}.")
    if header.flags == LEAF:
        yield parse_leaf(pages, header, data, root)
        return
    _, children = parse_branch(pages, header, data, root)
    for child in children:
        yield from _iter_leaves(pages, child, depth + 1)


def _read_last_revision(pages: PageReader, value: bytes | None) -> int:
    """Return the revision of the last entry in the key bucket, or 0 if the bucket is empty."""
    if value is None:
        return 0
    root, _ = parse_bucket_header(value)
    last_leaf = _read_last_leaf(pages, root) if root else parse_inline_leaf(value)
    if not last_leaf.keys:
        return 0
    main_revision, _ = parse_revision(last_leaf.keys[-1])
    return main_revision


def _read_last_leaf(pages: PageReader, root: int) -> Leaf:
    """Follow the last child of each branch down to the leaf with the highest keys."""
    for _ in range(MAX_TREE_DEPTH):
        header, data = pages.read_page(root)
        if header.id != root or header.flags not in (BRANCH, LEAF):
            break
        if header.flags == LEAF:
            return parse_leaf(pages, header, data, root)
        _, children = parse_branch(pages, header, data, root)
        root = children[-1]
    raise DamagedDatabase(f"page {root} does not belong to the key bucket.")
