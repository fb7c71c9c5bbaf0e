"""etcd's revisions in the bucket ``key``: the newest entry of each key, and the live keys.

An entry's name is its revision: 8 bytes main, ``_``, 8 bytes sub, big endian, followed by ``t`` for a
deletion (tombstone). Its value is a protobuf KeyValue, whose first field is the user key. So entries are in
the order of their writes. Source: etcd's mvcc/revision.go.

A restore with ``--bump-revision`` adds an entry with an empty value at the raised revision. This bump
marker is not a key, and no request reads it. It is not a tombstone and has sub 0. A compaction up to
it is scheduled immediately, which removes all but the newest marker. Any other empty value is damage.
Source: etcdutl's snapshot package.

User keys are identified by Python's 64-bit hash, which keeps the set small: among a million keys a collision
has a probability of 3e-8. If there are too many keys for one set, they are counted in shards.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import repeat
from operator import itemgetter, le, sub
from typing import Final

from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, parse_varint
from etcdtui.text import format_number

REVISION_BYTES: Final = 17  # length of an entry's name
TOMBSTONE_BYTES: Final = 18
MAX_KEYS_IN_MEMORY: Final = 1 << 20  # about 80 MB
_KEY_TAG: Final = 0x0A  # the protobuf tag of a KeyValue's first field, the user key
_SEPARATOR_BYTE: Final = ord("_")
_TOMBSTONE_BYTE: Final = ord("t")
_BUMP_MARKER_HASH: Final = hash(b"")  # stands for the key of a bump marker


def parse_revision(name: bytes) -> tuple[int, int]:
    """Return the main and the sub revision in an entry's name."""
    if (
        len(name) not in (REVISION_BYTES, TOMBSTONE_BYTES)
        or name[8:9] != b"_"
        or name[17:] not in (b"", b"t")
    ):
        raise DamagedDatabase(f"the key bucket holds an entry that is not a revision: {name[:24]!r}.")
    return int.from_bytes(name[:8], "big"), int.from_bytes(name[9:17], "big")


def _has_valid_revisions(page: Leaf) -> bool:
    """Return whether all entries are named like revisions. This is a faster form of ``parse_revision``."""
    count, joined = len(page.keys), b"".join(page.keys)
    if len(joined) == REVISION_BYTES * count and page.key_sizes.count(REVISION_BYTES) == count:
        # No tombstones, so all separators can be compared at once.
        return joined[8::REVISION_BYTES] == b"_" * count
    return all(
        (len(key) == REVISION_BYTES or (len(key) == TOMBSTONE_BYTES and key[17] == _TOMBSTONE_BYTE))
        and key[8] == _SEPARATOR_BYTE
        for key in page.keys
    )


def parse_user_keys(page: Leaf) -> list[bytes]:
    """Return the user key of each entry on a page of the bucket ``key``. A bump marker has an empty key."""
    if not page.keys:
        return []
    if not _has_valid_revisions(page):
        invalid_name = next(key for key in page.keys if _is_invalid_revision(key))
        parse_revision(invalid_name)  # raises DamagedDatabase
    data, offsets, sizes = page.data, page.value_offsets, page.value_sizes
    # Fast path: a value starts with the key's tag and its length, which takes one byte if it is below 0x80.
    if min(sizes) >= 2:
        lengths = _gather_bytes(data, [offset + 1 for offset in offsets])
        keys_fit_in_values = min(lengths) > 0 and all(map(le, lengths, map(sub, sizes, repeat(2))))
        if keys_fit_in_values and set(_gather_bytes(data, offsets)) == {_KEY_TAG}:
            if max(lengths) < 0x80:
                return [
                    data[offset + 2 : offset + 2 + length]
                    for offset, length in zip(offsets, lengths, strict=True)
                ]
            return [
                data[offset + 2 : offset + 2 + length]
                if length < 0x80
                else _parse_user_key(name, data, offset, size)
                for name, offset, length, size in zip(page.keys, offsets, lengths, sizes, strict=True)
            ]
    return [
        _parse_user_key(name, data, offset, size)
        for name, offset, size in zip(page.keys, offsets, sizes, strict=True)
    ]


def _is_invalid_revision(name: bytes) -> bool:
    try:
        parse_revision(name)
    except DamagedDatabase:
        return True
    return False


def _gather_bytes(data: bytes, offsets: Sequence[int]) -> tuple[int, ...]:
    """Return the byte at each offset. ``itemgetter`` does this at C speed."""
    if len(offsets) == 1:  # itemgetter would not return a tuple
        return (data[offsets[0]],)
    return itemgetter(*offsets)(data)  # type: ignore[no-any-return]


def _parse_user_key(name: bytes, data: bytes, offset: int, size: int) -> bytes:
    """Return the user key in the value of ``size`` bytes at ``offset``. ``name`` is the entry's revision."""
    is_bump_marker = size == 0 and len(name) == REVISION_BYTES and parse_revision(name)[1] == 0
    if is_bump_marker:
        return b""
    if size < 2 or data[offset : offset + 1] != b"\x0a":
        raise DamagedDatabase("an entry in the key bucket does not start with a key.")
    length, start = parse_varint(data, offset + 1)
    if start + length > offset + size or start + length > len(data):
        raise DamagedDatabase("the key of an entry extends beyond the end of the entry.")
    if length == 0:
        raise DamagedDatabase("an entry in the key bucket has an empty key.")
    return data[start : start + length]


def describe_invalid_empty_entries(
    empty_revisions: Sequence[int], finished: int | None, scheduled: int | None
) -> list[str]:
    """Return messages about empty entries that cannot be bump markers, given the compaction revisions."""
    requested, completed = max(finished or 0, scheduled or 0), finished or 0
    rule = "etcd leaves an empty entry only where a restore raised the revision"
    if empty_revisions and empty_revisions[-1] > requested:
        return [
            f"The entry of revision {format_number(empty_revisions[-1])} is empty; {rule}, "
            "and then compacts up to it."
        ]
    if len(empty_revisions) > 1 and empty_revisions[1] <= completed:
        both = f"{format_number(empty_revisions[0])} and {format_number(empty_revisions[1])}"
        return [f"The entries of revisions {both} are empty; {rule}, and a compaction keeps only the newest."]
    return []


class LiveKeyCounter:
    """Counts live keys. It must receive the pages in the order of their revisions.

    Above ``limit`` keys it continues with half of them, then a quarter and so on, chosen by hash.
    ``shard_count`` is then the number of passes needed, including this one.
    """

    def __init__(self, shard: int = 0, shard_count: int = 1, limit: int = MAX_KEYS_IN_MEMORY) -> None:
        self.shard, self.shard_count, self._limit = shard, shard_count, limit
        self._live_hashes: set[int] = set()
        self.tombstones = 0
        self.bump_revisions: list[int] = []  # the first two bump markers and the last one

    def count_page(self, leaf: Leaf) -> Sequence[bytes]:
        """Count the keys of a page, and return them."""
        keys = parse_user_keys(leaf)
        hashes: Iterable[int] = map(hash, keys)
        if 0 in leaf.value_sizes:
            self.bump_revisions += [
                parse_revision(name)[0]
                for name, size in zip(leaf.keys, leaf.value_sizes, strict=True)
                if not size
            ]
            del self.bump_revisions[2:-1]  # only the first two and the last are checked later
        tombstones = leaf.key_sizes.count(TOMBSTONE_BYTES)
        if tombstones or self.shard_count > 1:
            self.tombstones += tombstones
            mask, shard, live_hashes = self.shard_count - 1, self.shard, self._live_hashes
            for key_hash, size in zip(hashes, leaf.key_sizes, strict=True):
                if key_hash & mask != shard:
                    continue
                if size == TOMBSTONE_BYTES:
                    live_hashes.discard(key_hash)
                else:
                    live_hashes.add(key_hash)
        else:
            self._live_hashes.update(hashes)
        if len(self._live_hashes) > self._limit and self.shard == 0:
            # Too many keys for memory: keep half of them, and leave the rest to further passes.
            self.shard_count *= 2
            mask = self.shard_count - 1
            self._live_hashes = {key_hash for key_hash in self._live_hashes if not key_hash & mask}
        return keys

    @property
    def live_keys(self) -> int:
        """The number of live keys in this shard."""
        return len(self._live_hashes) - int(self.has_bump_marker)  # the marker is not a key

    @property
    def has_bump_marker(self) -> bool:
        """Whether a bump marker was found. It always belongs to the first shard."""
        return _BUMP_MARKER_HASH in self._live_hashes


def flag_live_entries(
    iter_pages_backwards: Callable[[], Iterable[Leaf]], count: int, limit: int = MAX_KEYS_IN_MEMORY
) -> bytearray:
    """Return one byte per entry, in revision order: 1 for the newest entry of a live key, otherwise 0.

    ``iter_pages_backwards`` returns the pages of keys from last to first, so the first entry found for a key
    is its newest. ``count`` is the number of entries. Above ``limit`` entries, the keys are split by hash
    into shards, with one pass for each.
    """
    flags = bytearray(count)
    shard_count = 1
    while count // shard_count > limit:
        shard_count *= 2
    for shard in range(shard_count):
        visited_hashes = {_BUMP_MARKER_HASH}
        end = count
        for page in iter_pages_backwards():
            hashes = list(map(hash, parse_user_keys(page)))
            start = end - len(hashes)
            if start < 0:
                raise DamagedDatabase("The key bucket holds more entries than were counted.")
            page_hashes = set(hashes)
            if (
                shard_count == 1
                and len(page_hashes) == len(hashes)
                and page_hashes.isdisjoint(visited_hashes)
            ):
                # The usual page of a compacted database: all keys are new, so all but tombstones are live.
                flags[start:end] = bytes(map(REVISION_BYTES.__eq__, page.key_sizes))
                visited_hashes |= page_hashes
            else:
                for index in range(len(hashes) - 1, -1, -1):
                    key_hash = hashes[index]
                    if key_hash & (shard_count - 1) == shard and key_hash not in visited_hashes:
                        visited_hashes.add(key_hash)
                        flags[start + index] = page.key_sizes[index] == REVISION_BYTES
            end = start
    return flags
