"""Finds out how far a member's database has advanced, by reading a few pages whatever its size.

Only the path to the last revision and the small buckets are read, so this works for files on other machines.
It verifies nothing; for that see ``verify``.
"""

from collections.abc import Iterator
from itertools import chain, islice

from etcdtui.etcd.snapshot.bbolt import BRANCH, LEAF, DamagedDatabase, MetaPage, PageReader, read_meta_pages
from etcdtui.etcd.snapshot.bbolt_pages import (
    Leaf,
    parse_branch,
    parse_bucket_header,
    parse_inline_leaf,
    parse_leaf,
)
from etcdtui.etcd.snapshot.contents import LiveKey
from etcdtui.etcd.snapshot.leases import find_last_renewal
from etcdtui.etcd.snapshot.meta_buckets import (
    KEY_BUCKET,
    parse_alarms,
    parse_compaction_revision,
    parse_members,
    parse_number,
    parse_raft_members,
    parse_removed_ids,
    parse_text,
)
from etcdtui.etcd.snapshot.revisions import TOMBSTONE_BYTES, parse_revision, parse_user_keys
from etcdtui.model.backups.verification import SnapshotFacts
from etcdtui.model.cluster.storage.surviving_data import DataPosition
from etcdtui.model.membership.members import Member

MAX_TREE_DEPTH = 16  # a database of 8 GiB has five levels
MAX_SMALL_BUCKET_PAGES = 64
MAX_PAGES_FOR_KEYS = 16
MAX_PAGES_FOR_LEASE = 6  # each is a request to the host, and most writes renew a Lease


def read_position(pages: PageReader) -> DataPosition:
    """Return the position as of the last complete transaction.

    bbolt never overwrites the pages of its last transaction, so the pages are consistent if no newer
    transaction exists afterwards. Raises ``DamagedDatabase``, ``ConcurrentWrite``, and the errors of
    ``pages``.
    """
    valid, _ = read_meta_pages(pages)
    if not valid:
        raise DamagedDatabase("Both of its meta pages are invalid.")
    newest_meta = valid[0]
    try:
        result = _parse_position(pages, newest_meta.root)
    except DamagedDatabase:
        _check_unchanged(pages, newest_meta)  # a concurrent write can look like damage
        raise
    _check_unchanged(pages, newest_meta)
    return result


def read_members(pages: PageReader) -> tuple[Member, ...]:
    """Return the members with their addresses, from a file that nothing writes to. Raises DamagedDatabase."""
    valid, problems = read_meta_pages(pages)
    if not valid:
        raise DamagedDatabase(" ".join(problems))
    return parse_members(_read_bucket(pages, _read_entries(pages, valid[0].root, b""), b"members"))


def read_facts(pages: PageReader, meta: MetaPage) -> SnapshotFacts:
    """Return the revision, members and alarms, and 0 for all counts. Raises DamagedDatabase."""
    buckets = _read_entries(pages, meta.root, b"")
    members = parse_members(_read_bucket(pages, buckets, b"members"))
    if not (members and KEY_BUCKET in buckets and b"meta" in buckets):
        raise DamagedDatabase("It lacks etcd's keys, its raft position or its members.")
    return SnapshotFacts(
        revision=_parse_position(pages, meta.root).revision,
        entries=0,
        live_keys=0,
        size=meta.size,
        members=members,
        removed=parse_removed_ids(_read_bucket(pages, buckets, b"members_removed")),
        alarms=parse_alarms(_read_bucket(pages, buckets, b"alarm")),
    )


def read_newest_keys(pages: PageReader, count: int) -> list[LiveKey]:
    """Return up to ``count`` live keys, the last written first. Raises DamagedDatabase.

    Only at the end of the file can a few pages show that a key was not changed again.
    """
    valid, problems = read_meta_pages(pages)
    if not valid:
        raise DamagedDatabase(" ".join(problems))
    bucket = _read_entries(pages, valid[0].root, b"").get(KEY_BUCKET)
    live_keys: list[LiveKey] = []
    seen_keys = {b""}  # the marker of a raised revision
    for leaf in islice(_iter_leaves_backwards(pages, bucket), MAX_PAGES_FOR_KEYS):
        entries = zip(leaf.keys, parse_user_keys(leaf), leaf.value_sizes, strict=True)
        for name, key, size in reversed(list(entries)):
            if key not in seen_keys and len(name) != TOMBSTONE_BYTES:
                live_keys.append(LiveKey(key, parse_revision(name), size))
            seen_keys.add(key)
        if len(live_keys) >= count:
            break
    return live_keys[:count]


def _parse_position(pages: PageReader, root: int) -> DataPosition:
    """Read the raft index, term, revision, members and version. ``root`` is the page of the bucket list."""
    buckets = _read_entries(pages, root, b"")
    raft = _read_bucket(pages, buckets, b"meta")
    members = parse_members(_read_bucket(pages, buckets, b"members"))
    # The members bucket cannot tell: etcd 3.5.1 to 3.5.19 do not record a promotion there.
    _, learner_ids = parse_raft_members(raft)
    last_revision, last_write_time = _read_last_write(pages, buckets.get(KEY_BUCKET))
    return DataPosition(
        index=parse_number(raft, b"consistent_index"),
        # A compaction may have removed the entry of the last revision.
        revision=max(
            last_revision,
            parse_compaction_revision(raft, b"finishedCompactRev") or 0,
            parse_compaction_revision(raft, b"scheduledCompactRev") or 0,
        ),
        term=parse_number(raft, b"term") or None,
        members=tuple(member.id for member in members),
        version=parse_text(_read_bucket(pages, buckets, b"cluster"), b"clusterVersion"),
        learners=tuple(member.name for member in members if member.id in learner_ids),
        last_write_time=last_write_time,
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


def _iter_leaves(pages: PageReader, root: int, depth: int = 0, *, backwards: bool = False) -> Iterator[Leaf]:
    header, data = pages.read_page(root)
    if header.id != root or header.flags not in (BRANCH, LEAF) or depth > MAX_TREE_DEPTH:
        raise DamagedDatabase(f"page {root} says it is page {header.id}, {header.kind}.")
    if header.flags == LEAF:
        yield parse_leaf(pages, header, data, root)
        return
    _, children = parse_branch(pages, header, data, root)
    for child in reversed(children) if backwards else children:
        yield from _iter_leaves(pages, child, depth + 1, backwards=backwards)


def _iter_leaves_backwards(pages: PageReader, bucket: bytes | None) -> Iterator[Leaf]:
    if bucket is None:
        return iter(())
    root, _ = parse_bucket_header(bucket)
    return _iter_leaves(pages, root, backwards=True) if root else iter((parse_inline_leaf(bucket),))


def _read_last_write(pages: PageReader, value: bytes | None) -> tuple[int, float | None]:
    """Return the revision of the key bucket's last entry, or 0, and the time of its last Lease, or None."""
    leaves = _iter_leaves_backwards(pages, value)
    last_leaf = next(leaves, None)
    if last_leaf is None or not last_leaf.keys:
        return 0, None
    main_revision, _ = parse_revision(last_leaf.keys[-1])
    renewals = map(find_last_renewal, islice(chain((last_leaf,), leaves), MAX_PAGES_FOR_LEASE))
    return main_revision, next(filter(None, renewals), None)
