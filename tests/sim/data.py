"""etcd's data: the replicated state, a member's copy of it, and its form as a database file."""

import json
import struct
from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from etcdtui.model.membership.members import Member
from tests.support.bbolt_pages import (
    PAGE_BYTES,
    encode_key_value,
    encode_lease,
    pack_inline_bucket,
    pack_leaf,
    pack_meta_page,
)

INSTALLATION = "installation"
HEARTBEAT_KEY = "/kubernetes.io/leases/kube-node-lease/heartbeat"  # stands for the cluster's constant writes
FILE_PAGES = 16


@dataclass(frozen=True)
class EtcdState:
    """What the members of a cluster agree on.

    ``origin`` names the event that founded the cluster: the installation or a restore. Members with data of
    different origins never form one cluster. ``log`` holds (revision, key, value), with None for a deletion.
    ``objects`` are those of the Kubernetes API, so that a restore rolls them back.
    """

    origin: str
    cluster_id: int
    members: tuple[Member, ...]
    revision: int = 900
    index: int = 1000
    term: int = 7
    compacted: int = 0
    log: tuple[tuple[int, str, str | None], ...] = ()
    objects: Mapping[str, Mapping[str, dict]] = field(default_factory=dict)
    alarms: tuple[tuple[int, str], ...] = ()  # member ID and kind
    live_bytes: int = 48 << 10
    history_bytes: int = 0  # what a compaction frees
    inherited_writes: tuple[tuple[str, int], ...] = ()  # how many writes it has of each earlier origin
    base_revision: int = 0  # how many of its revisions are not writes of this origin
    renewal: tuple[int, float] | None = None  # the revision and the time of the last renewal of a Lease
    has_raft_snapshot: bool = True  # without one, a new member replays the whole log
    unlogged_revisions: int = 0  # a quorum restore added them to the database only

    def __deepcopy__(self, memo):
        return self

    @property
    def voters(self):
        return tuple(member for member in self.members if not member.learner)

    @property
    def writes(self):
        """How many writes it has of each origin. The revisions that a restore skipped are none."""
        return {**dict(self.inherited_writes), self.origin: self.revision - self.base_revision}

    def count_missing_writes(self, other):
        """Return how many writes ``other`` has that this state lacks."""
        own = self.writes
        return sum(max(0, count - own.get(origin, 0)) for origin, count in other.writes.items())

    def found_cluster(self, origin, **changes):
        """Return the first state of a new cluster with this data."""
        inherited = tuple(self.writes.items())
        return replace(
            self, origin=origin, inherited_writes=inherited, base_revision=self.revision, **changes
        )

    @property
    def keys(self):
        return {key: value for key, (_, value) in self.read_keys(self.revision).items()}

    def read_keys(self, revision):
        """Return the revision and value of each key as they were at ``revision``."""
        latest = {key: (written_at, value) for written_at, key, value in self.log if written_at <= revision}
        return {key: entry for key, entry in latest.items() if entry[1] is not None}

    def find_member(self, member_id):
        return next((member for member in self.members if member.id == member_id), None)

    def with_heartbeat(self):
        """Return the state with a key at its last revision, from which a database file takes its revision."""
        log, renewed_revision = self.log, self.renewal[0] if self.renewal else 0
        if renewed_revision > self.compacted and all(entry[0] != renewed_revision for entry in log):
            log = tuple(
                sorted((*log, (renewed_revision, HEARTBEAT_KEY, "alive")), key=lambda entry: entry[0])
            )
        if self.revision not in (log[-1][0], self.compacted):
            log = (*log, (self.revision, HEARTBEAT_KEY, "alive"))
        return self if log is self.log else replace(self, log=log)


@dataclass(eq=False)
class MemberData:
    """A ``member`` directory. Like an open file, it stays with a running etcd when it is moved or deleted."""

    member_id: int
    state: EtcdState
    file_bytes: int = FILE_PAGES * PAGE_BYTES
    damage: str = ""  # the line with which etcd exits when it opens this data
    is_garbled: bool = False  # not even the position can be read from its database
    is_diverged: bool = False  # its keys differ from those of the other members
    modified: float = 0.0
    created: float = 0.0  # 0 if that was long ago
    logged: EtcdState | None = None  # what its WAL has, if it acknowledged writes without applying them
    missing_revisions: int = 0  # the unlogged revisions, if it got its data by replaying the log

    @property
    def stored_state(self):
        """The state as its own database has it."""
        state = self.state
        if not self.missing_revisions:
            return state
        return replace(state, revision=state.revision - self.missing_revisions, compacted=0, renewal=None)

    @property
    def latest_state(self):
        return self.logged if self.logged and self.logged.index > self.state.index else self.state


def encode_database(state):
    """Return a bbolt file with the state's keys, members and position."""
    entries = sorted(
        (
            revision,
            key,
            encode_lease(state.renewal[1]) if key == HEARTBEAT_KEY and state.renewal else value.encode(),
        )
        for key, (revision, value) in state.read_keys(state.revision).items()
    )
    keys = [
        (_encode_revision(revision), encode_key_value(key.encode(), revision, len(value)) + value)
        for revision, key, value in entries
    ]
    members = sorted(
        (b"%x" % member.id, json.dumps(encode_member(member, "id")).encode()) for member in state.members
    )
    roles = {"voters": [member.id for member in state.voters]}
    roles["learners"] = [member.id for member in state.members if member.learner]
    meta = [(b"confState", json.dumps(roles).encode()), (b"consistent_index", state.index.to_bytes(8, "big"))]
    if state.compacted:
        meta += [
            (name, _encode_revision(state.compacted))
            for name in (b"finishedCompactRev", b"scheduledCompactRev")
        ]
    meta.append((b"term", state.term.to_bytes(8, "big")))
    buckets = [
        (b"key", struct.pack("<QQ", 3, 0)),
        (b"members", pack_inline_bucket(_add_sizes(members))),
        (b"meta", pack_inline_bucket(_add_sizes(meta))),
    ]
    pages = [
        *(pack_meta_page(number, root=2, page_count=FILE_PAGES, transaction=10) for number in (0, 1)),
        pack_leaf(2, _add_sizes(buckets), bucket=True),
        pack_leaf(3, _add_sizes(keys)),
    ]
    assert all(len(page) <= PAGE_BYTES for page in pages), "the simulated keys must fit into one page"
    return b"".join(page.ljust(PAGE_BYTES, b"\0") for page in pages).ljust(FILE_PAGES * PAGE_BYTES, b"\0")


def encode_member(member, id_field="ID"):
    fields = {"name": member.name, "peerURLs": member.peer_urls, "clientURLs": member.client_urls}
    return {id_field: member.id, **fields, "isLearner": member.learner}


def _encode_revision(revision):
    return revision.to_bytes(8, "big") + b"_" + bytes(8)


def _add_sizes(entries):
    return [(name, value, len(value)) for name, value in entries]
