"""Results of verifying backup files: checks, facts, and the verdict."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.hints import name_command
from etcdtui.model.members import Member
from etcdtui.model.revision_bump import in_revisions
from etcdtui.text import counted, grouped, listed

IDENTITY: Final = "identity"
"""Name of the check that identifies the cluster of a backup."""
OPENSHIFT: Final = "openshift"
"""Name of the check for the OpenShift cluster ID in the snapshot; absent if the snapshot has none."""
ADDED_DIGEST: Final = "added digest"
"""Name of the digest's check in a copy of a database file: it proves nothing about the time before."""
UNPROVEN: Final = "no digest proves its values, and it lacks the last writes, which were only in the WAL"
RESTORED: Final = "restored"
"""Name of the check with a rehearsal's result."""


class Outcome(StrEnum):
    """Outcome of a check. NOT_APPLICABLE: there is nothing to compare with, or a required check failed."""

    OK = "ok"
    FAILED = "failed"
    NOT_APPLICABLE = "not applicable"


class FileKind(StrEnum):
    """What a database file is. A copy of ``member/snap/db`` has no digest, and may look exactly like a
    snapshot that lost its own."""

    SNAPSHOT = "snapshot"
    COPY = "database-copy"
    COPY_OR_CUT = "database-copy-or-cut-snapshot"


@dataclass(frozen=True, slots=True)
class Check:
    """Result of one check. ``details``: further sentences."""

    name: str
    outcome: Outcome
    sentence: str
    details: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        return self.outcome is Outcome.OK

    @property
    def whose_unknown(self) -> bool:
        """Whether the backup's cluster is unknown. The files may still be good: a
        restore warns and asks for confirmation."""
        return self.name == IDENTITY and self.outcome is Outcome.NOT_APPLICABLE


@dataclass(frozen=True, slots=True)
class Alarm:
    """An alarm that was active when the snapshot was taken. ``kind``: as etcdctl prints it."""

    member_id: int
    kind: str


@dataclass(frozen=True, slots=True)
class SnapshotFacts:
    """Cluster facts stored in a snapshot. None: missing or unreadable.

    ``revision``: of the last key, as in ``snapshot status``. ``entries``: entries of all buckets, called keys
    by etcdctl up to 3.5. ``live_keys``: existing user keys, called keys by 3.6 and newer.
    """

    revision: int
    entries: int
    live_keys: int
    size: int  # bytes of the database, without the digest
    page_size: int = 4096  # bytes
    pages: int = 0
    free_pages: int = 0
    revisions: int = 0  # entries of the key bucket: live and old revisions, and tombstones
    tombstones: int = 0
    raised: bool = False  # a restore raised the revision: its marker is in the key bucket, but is not a key
    compacted: int | None = None  # last compacted revision
    compacting: int | None = None  # revision of an unfinished compaction
    consistent_index: int | None = None
    term: int | None = None  # since etcd 3.5
    voters: tuple[int, ...] = ()  # member IDs in the raft configuration, since etcd 3.5
    learners: tuple[int, ...] = ()
    members: tuple[Member, ...] = ()
    removed: tuple[int, ...] = ()  # IDs of former members
    cluster_version: str = ""
    storage_version: str = ""  # since etcd 3.6
    leases: int = 0
    alarms: tuple[Alarm, ...] = ()
    auth: bool = False
    users: int = 0
    roles: int = 0
    openshift: ClusterVersion = field(default_factory=ClusterVersion)
    etcd_hash: int | None = None  # CRC-32C as ``snapshot status`` prints it; None if not requested
    may_be_encrypted: bool = False  # False is certain, and saves reading the values

    @property
    def last_revision(self) -> int:
        """First revision of an etcd restored from it: a compaction can be newer than all remaining keys."""
        return max(self.revision, self.compacted or 0, self.compacting or 0)

    @property
    def sentences(self) -> tuple[tuple[str, str], ...]:
        """Facts that no check covers: title and text."""
        raft = [f"term {self.term}" if self.term is not None else ""]
        raft.append(f"consistent index {grouped(self.consistent_index)}" if self.consistent_index else "")
        raft.append(f"voters {self._named(self.voters)}" if self.voters else "")
        raft.append(f"learners {self._named(self.learners)}" if self.learners else "")
        history = f"compacted up to revision {grouped(self.compacted)}" if self.compacted else "not compacted"
        if self.compacting is not None and self.compacting > (self.compacted or 0):
            history += f", and up to {grouped(self.compacting)} not to its end"
        history += "; a restore has raised the revision" if self.raised else ""
        users = f"{counted(self.users, 'user')}, {counted(self.roles, 'role')}"
        live, entries = grouped(self.live_keys), grouped(self.entries)
        named = (
            ("keys", f"{live} live, as etcdctl from 3.6 on counts; {entries} as it counts up to 3.5"),
            ("raft", ", ".join(filter(None, raft)) or "it does not tell"),
            ("history", f"{history}; {counted_grouped(self.tombstones, 'tombstone')}"),
            ("leases", grouped(self.leases)),
            ("auth", f"{'on' if self.auth else 'off'}; {users}"),
            ("alarms", listed(self.alarm_sentences) or "none was active"),
            ("etcd's hash", f"{self.etcd_hash:x}" if self.etcd_hash is not None else ""),
        )
        return tuple((title, text) for title, text in named if text)

    @property
    def alarm_sentences(self) -> tuple[str, ...]:
        """Alarms that were active."""
        return tuple(f"{alarm.kind} of {self._named((alarm.member_id,))}" for alarm in self.alarms)

    def _named(self, ids: Iterable[int]) -> str:
        labels = {member.id: member.label for member in self.members}
        return listed([labels.get(one, f"{one:x}") for one in ids])


@dataclass(frozen=True, slots=True)
class Proof:
    """Verification result of a snapshot file. ``facts`` is None if the file is too damaged."""

    name: str  # file name
    size: int  # file size in bytes
    sha256: str  # of the whole file in hex; empty if it could not be read completely
    checks: tuple[Check, ...]
    facts: SnapshotFacts | None = None
    kind: FileKind = FileKind.SNAPSHOT

    @property
    def good(self) -> bool:
        return all_passed(self.checks)

    @property
    def unsealed(self) -> bool:
        """Whether it may be a copy of a database file, and lacks nothing but a digest."""
        return self.kind is not FileKind.SNAPSHOT and not self.failed and not self.good

    @property
    def failed(self) -> tuple[Check, ...]:
        return tuple(check for check in self.checks if check.outcome is Outcome.FAILED)

    @property
    def verdict(self) -> str:
        """The result of all checks in one sentence."""
        if self.good and self.kind is not FileKind.SNAPSHOT:
            return (
                f"{self.name} is a copy of etcd's database file, unchanged since its digest was added. Its "
                f"structure is intact, and it can be restored. But {UNPROVEN}."
            )
        if self.good and self.facts is not None:
            facts = self.facts
            return (
                f"{self.name} is good: checksum and structure are right, revision {grouped(facts.revision)}, "
                f"{counted_grouped(facts.live_keys, 'live key')}, members "
                f"{listed([member.label for member in facts.members])}."
            )
        if self.unsealed:
            what, then = "not a snapshot", "It"
            if self.kind is FileKind.COPY_OR_CUT:
                what, then = "or a snapshot that lost its digest", "If it is a copy, it"
            return (
                f"{self.name} is a copy of etcd's database file, {what}: its structure is intact, but no "
                f"digest proves its values. {then} can be restored: by "
                f"{name_command('restore --dry-run --backup FILE')}, "
                "or outside OpenShift by etcdutl snapshot restore --skip-hash-check."
            )
        return bad_verdict(self.name, self.checks)


@dataclass(frozen=True, slots=True)
class ResourcesProof:
    """Verification result of the second file, the resources of the static pods.

    ``revisions``: (static pod, revision) from the folder names. ``restore_pod``: whether it
    contains the pod that a restore starts.
    """

    name: str
    size: int
    sha256: str
    checks: tuple[Check, ...]
    revisions: tuple[tuple[str, int], ...] = ()
    restore_pod: bool = False
    files: int = 0
    unpacked: int = 0  # bytes

    @property
    def good(self) -> bool:
        return all_passed(self.checks)

    @property
    def verdict(self) -> str:
        if self.good:
            told = listed([f"{pod} {revision}" for pod, revision in self.revisions])
            return f"{self.name} is good: it holds the resources of {told}."
        return bad_verdict(self.name, self.checks)


def all_passed(checks: Iterable[Check]) -> bool:
    """Whether there are checks and all of them passed."""
    outcomes = [check.outcome for check in checks]
    return bool(outcomes) and all(outcome is Outcome.OK for outcome in outcomes)


def bad_verdict(name: str, checks: Iterable[Check]) -> str:
    failed = [check for check in checks if check.outcome is Outcome.FAILED]
    if not failed:
        return f"{name} is not verified."
    more = f" ({counted(len(failed) - 1, 'further check')} failed too)" if len(failed) > 1 else ""
    return f"{name} is NOT good: {failed[0].sentence}{more}"


def counted_grouped(number: int, one: str) -> str:
    """For example: 18 442 107 live keys."""
    return f"{grouped(number)} {one if number == 1 else one + 's'}"


def openshift_check(found: ClusterVersion) -> tuple[Check, ...]:
    """Check result with the snapshot's OpenShift cluster; empty if the snapshot has none."""
    return (Check(OPENSHIFT, Outcome.OK, f"Taken from {found}."),) if found.cluster_id else ()


def behind(own: int, live_revision: int) -> str:
    """Sentence with the number of writes (revisions) that a snapshot is behind the running cluster."""
    revisions = f"revision {grouped(own)}, live {grouped(live_revision)}"
    if own == live_revision:
        return f"Nothing was written since: {revisions}."
    if own < live_revision:
        return f"{in_revisions(live_revision - own)} behind: {revisions}."
    return (
        f"{in_revisions(own - live_revision)} AHEAD of the running cluster: {revisions}. "
        "The cluster was restored from something older, or the snapshot is of another one."
    )
