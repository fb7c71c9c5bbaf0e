"""etcd's own data beside the user keys: raft position, members, version, alarms, users.

Source: etcd's mvcc/buckets, etcdserver/api/membership and schema. Values are big-endian numbers
of 8 bytes, JSON, text or protobuf.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Final, TypeVar

from etcdtui.etcd import cluster_version
from etcdtui.etcd.snapshot.bbolt import Damaged, Meta, PagedFile
from etcdtui.etcd.snapshot.bbolt_check import Structure
from etcdtui.etcd.snapshot.bbolt_pages import HEAD, Leaf, inline_leaf, varint
from etcdtui.etcd.snapshot.revisions import PLAIN, LiveCounter, misplaced, revision
from etcdtui.etcd.snapshot.stored_value import fields_of, stored, stored_inline
from etcdtui.model.backups.verification import Alarm, SnapshotFacts
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.members import Member
from etcdtui.text import clean

KEYS: Final = b"key"
# buckets that are read completely
READ: Final = (b"meta", b"members", b"members_removed", b"cluster", b"alarm", b"auth")
_T = TypeVar("_T")
MOST: Final = 10_000  # maximum number of entries in such a bucket
_ALARMS: Final = {1: "NOSPACE", 2: "CORRUPT"}


class Collected:
    """Data collected during the structure check: entries of small buckets, and the number of live keys."""

    def __init__(self) -> None:
        self.entries: dict[bytes, dict[bytes, bytes]] = {}
        self.counter = LiveCounter()
        self.last = b""  # name of the last revision
        self.cluster_version = b""  # name of the last revision of OpenShift's ClusterVersion
        self.may_be_encrypted = False

    def visitors(self) -> dict[bytes, Callable[[Leaf], None]]:
        """Return, for each bucket, the function that receives its pages."""
        return {name: self._reader(name) for name in READ} | {KEYS: self._keys}

    def _keys(self, page: Leaf) -> None:
        keys = self.counter.page(page)
        self.may_be_encrypted = self.may_be_encrypted or b"k8s:enc:" in page.data
        if page.keys:
            self.last = page.keys[-1]
        if cluster_version.KEY in keys:
            self.cluster_version = max(
                name for name, key in zip(page.keys, keys, strict=True) if key == cluster_version.KEY
            )

    def _reader(self, bucket: bytes) -> Callable[[Leaf], None]:
        content = self.entries.setdefault(bucket, {})

        def page(leaf: Leaf) -> None:
            if len(content) + len(leaf.keys) > MOST:
                raise Damaged(f"more than {MOST} entries are implausible for this bucket.")
            for at, key in enumerate(leaf.keys):
                begin, size = leaf.starts[at] + leaf.key_sizes[at], leaf.value_sizes[at]
                if not leaf.whole and size > HEAD:
                    raise Damaged(f"an entry of {size} bytes is implausible for this bucket.")
                content[key] = leaf.data[begin : begin + size]

        return page

    def of(self, bucket: bytes) -> dict[bytes, bytes]:
        return self.entries.get(bucket, {})


def facts(
    meta: Meta, structure: Structure, collected: Collected, live: int
) -> tuple[SnapshotFacts, list[str]]:
    """Return the cluster facts in the file, and a message for each fact that could not be read."""
    unreadable: list[str] = []

    def read(value: Callable[[], _T], otherwise: _T) -> _T:
        try:
            return value()
        except Damaged as damage:
            unreadable.append(damage.message)
            return otherwise

    def entries(bucket: bytes) -> int:
        tree = structure.buckets.get(bucket)
        return tree.entries if tree is not None else 0

    raft, last = collected.of(b"meta"), collected.last
    none: tuple[int, ...] = ()
    voters, learners = read(lambda: raft_members(raft), (none, none))
    compacted = read(lambda: compaction(raft, b"finishedCompactRev"), None)
    scheduled = read(lambda: compaction(raft, b"scheduledCompactRev"), None)
    unreadable += misplaced(collected.counter.marks, compacted, scheduled)
    snapshot_facts = SnapshotFacts(
        revision=read(lambda: revision(last)[0] if last else 0, 0),
        entries=structure.entries,
        live_keys=live,
        size=meta.size,
        page_size=meta.page_size,
        pages=meta.high_water,
        free_pages=structure.free,
        revisions=entries(KEYS),
        tombstones=collected.counter.tombstones,
        raised=collected.counter.raised,
        may_be_encrypted=collected.may_be_encrypted,
        compacted=compacted,
        compacting=scheduled if scheduled != compacted else None,
        consistent_index=read(lambda: number(raft, b"consistent_index"), None),
        term=read(lambda: number(raft, b"term"), None),
        voters=voters,
        learners=learners,
        members=read(lambda: members(collected.of(b"members")), ()),
        removed=read(lambda: removed(collected.of(b"members_removed")), none),
        cluster_version=text(collected.of(b"cluster"), b"clusterVersion"),
        storage_version=text(raft, b"storageVersion"),
        leases=entries(b"lease"),
        alarms=read(lambda: alarms(collected.of(b"alarm")), ()),
        auth=collected.of(b"auth").get(b"authEnabled") == b"\x01",
        users=entries(b"authUsers"),
        roles=entries(b"authRoles"),
    )
    return snapshot_facts, unreadable


def openshift(file: PagedFile, structure: Structure, collected: Collected) -> ClusterVersion:
    """Return the live ClusterVersion object, or an empty one if there is none or the file is too damaged."""
    name, bucket = collected.cluster_version, structure.buckets.get(KEYS)
    if len(name) != PLAIN or bucket is None or structure.count:  # a longer name is a tombstone
        return ClusterVersion()
    try:
        if bucket.root:
            value = stored(file, bucket.leaves, name)
        else:
            value = stored_inline(inline_leaf(bucket.inline), name)
        return cluster_version.parse_value(fields_of(value)[1][5])
    except Damaged:
        return ClusterVersion()


def number(content: dict[bytes, bytes], name: bytes) -> int | None:
    """Parse an 8-byte number. Return None if the entry is missing."""
    value = content.get(name)
    if value is None:
        return None
    if len(value) != 8:
        raise Damaged(f"{name.decode()} has {len(value)} bytes instead of 8.")
    return int.from_bytes(value, "big")


def compaction(content: dict[bytes, bytes], name: bytes) -> int | None:
    value = content.get(name)
    return None if value is None else revision(value)[0]


def raft_members(content: dict[bytes, bytes]) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Return the IDs of the voters and the learners in the raft configuration (etcd 3.5 and newer)."""
    value = content.get(b"confState")
    if value is None:
        return (), ()
    configuration = _json(value, "the raft configuration")
    return _ids(configuration.get("voters")), _ids(configuration.get("learners"))


def members(content: dict[bytes, bytes]) -> tuple[Member, ...]:
    """Parse the members and sort them by name, as etcdctl does."""
    result = []
    for key, value in content.items():
        hexadecimal = clean(key.decode("ascii", "backslashreplace"), 40)
        member_json = _json(value, f"member {hexadecimal}")
        identity = member_json.get("id")
        if type(identity) is not int or not 0 <= identity < 1 << 64 or _hex(key) != identity:
            raise Damaged(f"member {hexadecimal} says its ID is {clean(str(identity), 40)}.")
        name = member_json.get("name", "")
        if not isinstance(name, str):
            raise Damaged(f"member {hexadecimal} has no readable name.")
        urls = _strings(member_json.get("peerURLs")), _strings(member_json.get("clientURLs"))
        result.append(Member(identity, clean(name), *urls, learner=member_json.get("isLearner") is True))
    return tuple(sorted(result, key=lambda member: (member.name, member.id)))


def removed(content: dict[bytes, bytes]) -> tuple[int, ...]:
    return tuple(sorted(_hex(key) for key in content))


def alarms(content: dict[bytes, bytes]) -> tuple[Alarm, ...]:
    """Parse the alarms. Each key is a protobuf AlarmMember (field 1 is the member ID, 2 the kind)."""
    result = []
    for key in content:
        fields, at = {1: 0, 2: 0}, 0
        while at < len(key):
            tag, at = varint(key, at)
            if tag & 7:
                raise Damaged("an alarm is not readable.")
            fields[tag >> 3], at = varint(key, at)
        if fields[2]:
            result.append(Alarm(fields[1], _ALARMS.get(fields[2], f"alarm {fields[2]}")))
    return tuple(result)


def text(content: dict[bytes, bytes], name: bytes) -> str:
    return clean(content.get(name, b"").decode("utf-8", "backslashreplace"), 40)


def _hex(key: bytes) -> int:
    try:
        return int(key.decode("ascii"), 16)
    except ValueError as exc:
        raise Damaged(f"{clean(repr(key), 40)} is not a member ID.") from exc


def _json(value: bytes, what: str) -> dict[str, object]:
    try:
        told = json.loads(value)
    except (ValueError, RecursionError) as exc:
        raise Damaged(f"{what} is not readable.") from exc
    if not isinstance(told, dict):
        raise Damaged(f"{what} is not readable.")
    return told


def _strings(value: object) -> tuple[str, ...]:
    if value is None:
        return ()
    if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
        raise Damaged("the URLs of a member are not readable.")
    return tuple(clean(item) for item in value)


def _ids(value: object) -> tuple[int, ...]:
    if value is None:
        return ()
    if not isinstance(value, list) or not all(type(item) is int for item in value):
        raise Damaged("the raft configuration is not readable.")
    return tuple(value)
