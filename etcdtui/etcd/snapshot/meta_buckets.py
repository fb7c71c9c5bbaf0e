"""etcd's own data beside the user keys: raft position, members, version, alarms, users.

Source: etcd's mvcc/buckets, etcdserver/api/membership and schema. Values are big-endian numbers
of 8 bytes, JSON, text or protobuf.
"""

import json
from collections.abc import Callable
from typing import Final

from etcdtui.etcd import cluster_version
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, MetaPage, PagedFile
from etcdtui.etcd.snapshot.bbolt_check import StructureReport
from etcdtui.etcd.snapshot.bbolt_pages import VALUE_PREFIX_BYTES, Leaf, parse_inline_leaf, parse_varint
from etcdtui.etcd.snapshot.revisions import (
    REVISION_BYTES,
    LiveKeyCounter,
    describe_invalid_empty_entries,
    parse_revision,
)
from etcdtui.etcd.snapshot.stored_value import (
    VALUE_FIELD,
    parse_key_value,
    read_inline_value,
    read_stored_value,
)
from etcdtui.model.backups.verification import SnapshotAlarm, SnapshotFacts
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member
from etcdtui.text import sanitize

KEY_BUCKET: Final = b"key"
# buckets that are read completely
SMALL_BUCKETS: Final = (b"meta", b"members", b"members_removed", b"cluster", b"alarm", b"auth")
MAX_SMALL_BUCKET_ENTRIES: Final = 10_000  # maximum number of entries in such a bucket
_ALARM_NAMES: Final = {1: "NOSPACE", 2: "CORRUPT"}


class BucketCollector:
    """Data collected during the structure check: entries of small buckets, and the number of live keys."""

    def __init__(self) -> None:
        self.entries: dict[bytes, dict[bytes, bytes]] = {}
        self.counter = LiveKeyCounter()
        self.last_revision_name = b""  # name of the last revision
        self.cluster_version_revision_name = b""  # name of the last revision of OpenShift's ClusterVersion
        self.may_be_encrypted = False

    def make_visitors(self) -> dict[bytes, Callable[[Leaf], None]]:
        """Return, for each bucket, the function that receives its pages."""
        visitors = {name: self._make_bucket_visitor(name) for name in SMALL_BUCKETS}
        visitors[KEY_BUCKET] = self._visit_key_page
        return visitors

    def _visit_key_page(self, page: Leaf) -> None:
        """Count the keys of a page, and note encryption, the last revision and the latest ClusterVersion."""
        keys = self.counter.count_page(page)
        self.may_be_encrypted = self.may_be_encrypted or b"k8s:enc:" in page.data
        if page.keys:
            self.last_revision_name = page.keys[-1]
        if cluster_version.CLUSTER_VERSION_KEY in keys:
            self.cluster_version_revision_name = max(
                name
                for name, key in zip(page.keys, keys, strict=True)
                if key == cluster_version.CLUSTER_VERSION_KEY
            )

    def _make_bucket_visitor(self, bucket: bytes) -> Callable[[Leaf], None]:
        """Return a visitor that copies the entries of a small bucket into ``entries``."""
        content = self.entries.setdefault(bucket, {})

        def collect_entries(leaf: Leaf) -> None:
            if len(content) + len(leaf.keys) > MAX_SMALL_BUCKET_ENTRIES:
                raise DamagedDatabase(
                    f"more than {MAX_SMALL_BUCKET_ENTRIES} entries are implausible for this bucket."
                )
            for index, key in enumerate(leaf.keys):
                start, size = leaf.starts[index] + leaf.key_sizes[index], leaf.value_sizes[index]
                if not leaf.whole and size > VALUE_PREFIX_BYTES:
                    raise DamagedDatabase(f"an entry of {size} bytes is implausible for this bucket.")
                content[key] = leaf.data[start : start + size]

        return collect_entries

    def get_entries(self, bucket: bytes) -> dict[bytes, bytes]:
        return self.entries.get(bucket, {})


def extract_facts(
    meta: MetaPage, structure: StructureReport, collector: BucketCollector, live_keys: int
) -> tuple[SnapshotFacts, list[str]]:
    """Return the cluster facts in the file, and a message for each fact that could not be read."""
    unreadable: list[str] = []

    def parse_or_default[T](parse: Callable[[], T], default: T) -> T:
        try:
            return parse()
        except DamagedDatabase as damage:
            unreadable.append(damage.message)
            return default

    def count_entries(bucket: bytes) -> int:
        tree = structure.buckets.get(bucket)
        return tree.entries if tree is not None else 0

    raft = collector.get_entries(b"meta")
    last_revision_name = collector.last_revision_name
    no_ids: tuple[int, ...] = ()
    voters, learners = parse_or_default(lambda: parse_raft_members(raft), (no_ids, no_ids))
    compacted = parse_or_default(lambda: parse_compaction_revision(raft, b"finishedCompactRev"), None)
    scheduled = parse_or_default(lambda: parse_compaction_revision(raft, b"scheduledCompactRev"), None)
    unreadable += describe_invalid_empty_entries(collector.counter.bump_revisions, compacted, scheduled)
    snapshot_facts = SnapshotFacts(
        revision=parse_or_default(
            lambda: parse_revision(last_revision_name)[0] if last_revision_name else 0, 0
        ),
        entries=structure.entries,
        live_keys=live_keys,
        size=meta.size,
        page_size=meta.page_size,
        pages=meta.high_water,
        free_pages=structure.free_pages,
        revisions=count_entries(KEY_BUCKET),
        tombstones=collector.counter.tombstones,
        revision_bumped=collector.counter.has_bump_marker,
        may_be_encrypted=collector.may_be_encrypted,
        compacted=compacted,
        compacting=scheduled if scheduled != compacted else None,
        consistent_index=parse_or_default(lambda: parse_number(raft, b"consistent_index"), None),
        term=parse_or_default(lambda: parse_number(raft, b"term"), None),
        voters=voters,
        learners=learners,
        members=parse_or_default(lambda: parse_members(collector.get_entries(b"members")), ()),
        removed=parse_or_default(
            lambda: parse_removed_ids(collector.get_entries(b"members_removed")), no_ids
        ),
        cluster_version=parse_text(collector.get_entries(b"cluster"), b"clusterVersion"),
        storage_version=parse_text(raft, b"storageVersion"),
        leases=count_entries(b"lease"),
        alarms=parse_or_default(lambda: parse_alarms(collector.get_entries(b"alarm")), ()),
        auth=collector.get_entries(b"auth").get(b"authEnabled") == b"\x01",
        users=count_entries(b"authUsers"),
        roles=count_entries(b"authRoles"),
    )
    return snapshot_facts, unreadable


def read_cluster_version(
    file: PagedFile, structure: StructureReport, collector: BucketCollector
) -> ClusterVersion:
    """Return the live ClusterVersion object, or an empty one if there is none or the file is too damaged."""
    name = collector.cluster_version_revision_name
    bucket = structure.buckets.get(KEY_BUCKET)
    is_live = len(name) == REVISION_BYTES  # the name is empty if there is none, and longer for a tombstone
    if not is_live or bucket is None or structure.problem_count:
        return ClusterVersion()
    try:
        if bucket.root:
            value = read_stored_value(file, bucket.leaves, name)
        else:
            value = read_inline_value(parse_inline_leaf(bucket.inline), name)
        _, strings = parse_key_value(value)
        return cluster_version.parse_value(strings[VALUE_FIELD])
    except DamagedDatabase:
        return ClusterVersion()


def parse_number(content: dict[bytes, bytes], name: bytes) -> int | None:
    """Parse an 8-byte number. Return None if the entry is missing."""
    value = content.get(name)
    if value is None:
        return None
    if len(value) != 8:
        raise DamagedDatabase(f"{name.decode()} has {len(value)} bytes instead of 8.")
    return int.from_bytes(value, "big")


def parse_compaction_revision(content: dict[bytes, bytes], name: bytes) -> int | None:
    value = content.get(name)
    return None if value is None else parse_revision(value)[0]


def parse_raft_members(content: dict[bytes, bytes]) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Return the IDs of the voters and the learners in the raft configuration (etcd 3.5 and newer)."""
    value = content.get(b"confState")
    if value is None:
        return (), ()
    configuration = _parse_json_object(value, "the raft configuration")
    return _parse_ids(configuration.get("voters")), _parse_ids(configuration.get("learners"))


def parse_members(content: dict[bytes, bytes]) -> tuple[Member, ...]:
    """Parse the members and sort them by name, as etcdctl does."""
    result = []
    for key, value in content.items():
        hex_id = sanitize(key.decode("ascii", "backslashreplace"), 40)
        member_json = _parse_json_object(value, f"member {hex_id}")
        member_id = member_json.get("id")
        if type(member_id) is not int or not 0 <= member_id < 1 << 64 or _parse_hex_id(key) != member_id:
            raise DamagedDatabase(f"member {hex_id} says its ID is {sanitize(str(member_id), 40)}.")
        name = member_json.get("name", "")
        if not isinstance(name, str):
            raise DamagedDatabase(f"member {hex_id} has no readable name.")
        peer_urls = _parse_urls(member_json.get("peerURLs"))
        client_urls = _parse_urls(member_json.get("clientURLs"))
        is_learner = member_json.get("isLearner") is True
        result.append(Member(member_id, sanitize(name), peer_urls, client_urls, learner=is_learner))
    return tuple(sorted(result, key=lambda member: (member.name, member.id)))


def parse_removed_ids(content: dict[bytes, bytes]) -> tuple[int, ...]:
    return tuple(sorted(_parse_hex_id(key) for key in content))


def parse_alarms(content: dict[bytes, bytes]) -> tuple[SnapshotAlarm, ...]:
    """Parse the alarms. Each key is a protobuf AlarmMember (field 1 is the member ID, 2 the kind)."""
    result = []
    for key in content:
        fields, offset = {1: 0, 2: 0}, 0
        while offset < len(key):
            tag, offset = parse_varint(key, offset)
            field_number, wire_type = tag >> 3, tag & 7
            if wire_type != 0:  # both fields are varints
                raise DamagedDatabase("an alarm is not readable.")
            fields[field_number], offset = parse_varint(key, offset)
        member_id, kind = fields[1], fields[2]
        if kind:
            result.append(SnapshotAlarm(member_id, _ALARM_NAMES.get(kind, f"alarm {kind}")))
    return tuple(result)


def parse_text(content: dict[bytes, bytes], name: bytes) -> str:
    return sanitize(content.get(name, b"").decode("utf-8", "backslashreplace"), 40)


def _parse_hex_id(key: bytes) -> int:
    try:
        return int(key.decode("ascii"), 16)
    except ValueError as exc:
        raise DamagedDatabase(f"{sanitize(repr(key), 40)} is not a member ID.") from exc


def _parse_json_object(value: bytes, label: str) -> dict[str, object]:
    try:
        document = json.loads(value)
    except (ValueError, RecursionError) as exc:
        raise DamagedDatabase(f"{label} is not readable.") from exc
    if not isinstance(document, dict):
        raise DamagedDatabase(f"{label} is not readable.")
    return document


def _parse_urls(value: object) -> tuple[str, ...]:
    if value is None:
        return ()
    if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
        raise DamagedDatabase("the URLs of a member are not readable.")
    return tuple(sanitize(item) for item in value)


def _parse_ids(value: object) -> tuple[int, ...]:
    if value is None:
        return ()
    if not isinstance(value, list) or not all(type(item) is int for item in value):
        raise DamagedDatabase("the raft configuration is not readable.")
    return tuple(value)
