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

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from itertools import repeat
from operator import itemgetter, le, sub
from typing import Final

from etcdtui.etcd.snapshot.bbolt import Damaged
from etcdtui.etcd.snapshot.bbolt_pages import Leaf, varint
from etcdtui.text import grouped

PLAIN: Final = 17  # length of an entry's name
TOMBSTONE: Final = 18
LIMIT: Final = 1 << 20  # about 80 MB
_MARK: Final = hash(b"")  # stands for the key of a bump marker


def revision(name: bytes) -> tuple[int, int]:
    """Return the main and the sub revision in an entry's name."""
    if len(name) not in (PLAIN, TOMBSTONE) or name[8:9] != b"_" or name[17:] not in (b"", b"t"):
        raise Damaged(f"the key bucket holds an entry that is not a revision: {name[:24]!r}.")
    return int.from_bytes(name[:8], "big"), int.from_bytes(name[9:17], "big")


def _well_named(page: Leaf) -> bool:
    count, joined = len(page.keys), b"".join(page.keys)
    if len(joined) == PLAIN * count and page.key_sizes.count(PLAIN) == count:
        return joined[8::PLAIN] == b"_" * count
    return all(
        (len(key) == PLAIN or (len(key) == TOMBSTONE and key[17] == 0x74)) and key[8] == 0x5F
        for key in page.keys
    )


def user_keys(page: Leaf) -> list[bytes]:
    """Return the user key of each entry on a page of the bucket ``key``. A bump marker has an empty key."""
    if not page.keys:
        return []
    if not _well_named(page):
        revision(next(key for key in page.keys if _misnamed(key)))  # raises for the invalid name
    data, places, sizes = page.data, page.values_at, page.value_sizes
    if min(sizes) >= 2:
        # itemgetter reads the first bytes of all values at C speed.
        lengths = _bytes_at(data, [at + 1 for at in places])
        bounded = min(lengths) > 0 and all(map(le, lengths, map(sub, sizes, repeat(2))))
        if bounded and set(_bytes_at(data, places)) == {0x0A}:
            if max(lengths) < 0x80:
                return [data[at + 2 : at + 2 + length] for at, length in zip(places, lengths, strict=True)]
            return [
                data[at + 2 : at + 2 + length] if length < 0x80 else _user_key(name, data, at, size)
                for name, at, length, size in zip(page.keys, places, lengths, sizes, strict=True)
            ]
    return [_user_key(name, data, at, size) for name, at, size in zip(page.keys, places, sizes, strict=True)]


def _misnamed(name: bytes) -> bool:
    try:
        revision(name)
    except Damaged:
        return True
    return False


def _bytes_at(data: bytes, places: Sequence[int]) -> tuple[int, ...]:
    if len(places) == 1:
        return (data[places[0]],)
    return itemgetter(*places)(data)  # type: ignore[no-any-return]


def _user_key(name: bytes, data: bytes, at: int, size: int) -> bytes:
    if size == 0 and len(name) == PLAIN and revision(name)[1] == 0:
        return b""
    if size < 2 or data[at : at + 1] != b"\x0a":
        raise Damaged("an entry in the key bucket does not start with a key.")
    length, begin = varint(data, at + 1)
    if begin + length > at + size or begin + length > len(data):
        raise Damaged("the key of an entry extends beyond the end of the entry.")
    if length == 0:
        raise Damaged("an entry in the key bucket has an empty key.")
    return data[begin : begin + length]


def misplaced(marks: Sequence[int], finished: int | None, scheduled: int | None) -> list[str]:
    """Return messages about empty entries that cannot be bump markers, given the compaction revisions."""
    asked, done = max(finished or 0, scheduled or 0), finished or 0
    known = "etcd leaves an empty entry only where a restore raised the revision"
    if marks and marks[-1] > asked:
        return [f"The entry of revision {grouped(marks[-1])} is empty; {known}, and then compacts up to it."]
    if len(marks) > 1 and marks[1] <= done:
        both = f"{grouped(marks[0])} and {grouped(marks[1])}"
        return [
            f"The entries of revisions {both} are empty; {known}, and a compaction keeps only the newest."
        ]
    return []


class LiveCounter:
    """Counts live keys. It must receive the pages in the order of their revisions.

    Above ``limit`` keys it continues with half of them, then a quarter and so on, chosen by hash.
    ``shard_count`` is then the number of passes needed, including this one.
    """

    def __init__(self, share: int = 0, shares: int = 1, limit: int = LIMIT) -> None:
        self.share, self.shares, self._limit = share, shares, limit
        self._alive: set[int] = set()
        self.tombstones = 0
        self.marks: list[int] = []  # the first two bump markers and the last one

    def page(self, leaf: Leaf) -> Sequence[bytes]:
        """Count the keys of a page, and return them."""
        keys = user_keys(leaf)
        hashes: Iterable[int] = map(hash, keys)
        if 0 in leaf.value_sizes:
            self.marks += [
                revision(name)[0] for name, size in zip(leaf.keys, leaf.value_sizes, strict=True) if not size
            ]
            del self.marks[2:-1]
        dead = leaf.key_sizes.count(TOMBSTONE)
        if dead or self.shares > 1:
            self.tombstones += dead
            mask, share, alive = self.shares - 1, self.share, self._alive
            for key, size in zip(hashes, leaf.key_sizes, strict=True):
                if key & mask != share:
                    continue
                if size == TOMBSTONE:
                    alive.discard(key)
                else:
                    alive.add(key)
        else:
            self._alive.update(hashes)
        if len(self._alive) > self._limit and self.share == 0:
            self.shares *= 2
            mask = self.shares - 1
            self._alive = {key for key in self._alive if not key & mask}
        return keys

    @property
    def alive(self) -> int:
        """The number of live keys in this shard."""
        return len(self._alive) - self.raised

    @property
    def raised(self) -> bool:
        """Whether a bump marker was found. It always belongs to the first shard."""
        return _MARK in self._alive


def live_marks(backwards: Callable[[], Iterable[Leaf]], count: int, limit: int = LIMIT) -> bytearray:
    """Return one byte for each entry in the order of revisions, which is 1 for the newest entry of a live
    key.

    ``iter_pages_backwards`` returns the pages of keys from last to first, so the first entry found for a key
    is its newest. ``count`` is the number of entries.
    """
    marks = bytearray(count)
    shares = 1
    while count // shares > limit:
        shares *= 2
    for share in range(shares):
        seen = {_MARK}
        end = count
        for page in backwards():
            hashes = list(map(hash, user_keys(page)))
            begin = end - len(hashes)
            if begin < 0:
                raise Damaged("The key bucket holds more entries than were counted.")
            fresh = set(hashes)
            if shares == 1 and len(fresh) == len(hashes) and fresh.isdisjoint(seen):
                # All keys are new: the usual page of a compacted database.
                marks[begin:end] = bytes(map(PLAIN.__eq__, page.key_sizes))
                seen |= fresh
            else:
                for place in range(len(hashes) - 1, -1, -1):
                    key = hashes[place]
                    if key & (shares - 1) == share and key not in seen:
                        seen.add(key)
                        marks[begin + place] = page.key_sizes[place] == PLAIN
            end = begin
    return marks
