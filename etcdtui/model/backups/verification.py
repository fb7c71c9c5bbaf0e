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
"""Name of the digest check for a copy of a database file. It says nothing about earlier damage."""
UNPROVEN: Final = "no digest covers its values, and it lacks the last writes, which were only in the WAL"
RESTORED: Final = "restored"
"""Name of the check that records the result of a rehearsal."""


class Outcome(StrEnum):
    """The outcome of a check. NOT_APPLICABLE means that there is nothing to compare or a required check
    failed.
    """

    OK = "ok"
    FAILED = "failed"
    NOT_APPLICABLE = "not applicable"


class FileKind(StrEnum):
    """The kind of a database file.

    A copy of ``member/snap/db`` has no digest, and may look exactly like a snapshot that has lost its digest.
    """

    SNAPSHOT = "snapshot"
    COPY = "database-copy"
    COPY_OR_CUT = "database-copy-or-cut-snapshot"


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one check. ``details`` holds additional messages."""

    name: str
    outcome: Outcome
    sentence: str
    details: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        return self.outcome is Outcome.OK

    @property
    def whose_unknown(self) -> bool:
        """Whether this check found that the backup's cluster is unknown.

        The files may still be good. A restore warns about it and asks for confirmation.
        """
        return self.name == IDENTITY and self.outcome is Outcome.NOT_APPLICABLE


@dataclass(frozen=True, slots=True)
class Alarm:
    """An alarm that was active when the snapshot was taken. ``kind`` is spelled as etcdctl prints it."""

    member_id: int
    kind: str


@dataclass(frozen=True, slots=True)
class SnapshotFacts:
    """The cluster facts stored in a snapshot. None means missing or unreadable.

    ``revision`` is that of the last key, as in ``snapshot status``. ``entries`` counts the entries of all
    buckets, which etcdctl up to 3.5 calls keys. ``live_keys`` counts the existing user keys, which 3.6 and
    newer call keys.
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
    # A restore bumped the revision. Its marker is in the key bucket, but is not a key.
    raised: bool = False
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
    may_be_encrypted: bool = False  # if False, the values need not be read

    @property
    def last_revision(self) -> int:
        """The revision that a restored etcd starts at. A compaction can be newer than all remaining keys."""
        return max(self.revision, self.compacted or 0, self.compacting or 0)

    @property
    def sentences(self) -> tuple[tuple[str, str], ...]:
        """The facts that no check covers, as pairs of title and text."""
        raft = [f"term {self.term}" if self.term is not None else ""]
        raft.append(f"consistent index {grouped(self.consistent_index)}" if self.consistent_index else "")
        raft.append(f"voters {self._named(self.voters)}" if self.voters else "")
        raft.append(f"learners {self._named(self.learners)}" if self.learners else "")
        history = f"compacted up to revision {grouped(self.compacted)}" if self.compacted else "not compacted"
        if self.compacting is not None and self.compacting > (self.compacted or 0):
            history += f", with an unfinished compaction up to {grouped(self.compacting)}"
        history += "; a restore has bumped the revision" if self.raised else ""
        users = f"{counted(self.users, 'user')}, {counted(self.roles, 'role')}"
        live, entries = grouped(self.live_keys), grouped(self.entries)
        named = (
            ("keys", f"{live} live (as etcdctl 3.6 and newer counts), {entries} entries (up to 3.5)"),
            ("raft", ", ".join(filter(None, raft)) or "not recorded"),
            ("history", f"{history}; {counted_grouped(self.tombstones, 'tombstone')}"),
            ("leases", grouped(self.leases)),
            ("auth", f"{'on' if self.auth else 'off'}; {users}"),
            ("alarms", listed(self.alarm_sentences) or "none was active"),
            ("etcd's hash", f"{self.etcd_hash:x}" if self.etcd_hash is not None else ""),
        )
        return tuple((title, text) for title, text in named if text)

    @property
    def alarm_sentences(self) -> tuple[str, ...]:
        """A description of each alarm that was active."""
        return tuple(f"{alarm.kind} on {self._named((alarm.member_id,))}" for alarm in self.alarms)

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
        """Whether the file may be a copy of a database file, and lacks nothing but a digest."""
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
                f"{self.name} is good: checksum and structure are valid, revision {grouped(facts.revision)}, "
                f"{counted_grouped(facts.live_keys, 'live key')}, members "
                f"{listed([member.label for member in facts.members])}."
            )
        if self.unsealed:
            what, then = "not a snapshot", "It"
            if self.kind is FileKind.COPY_OR_CUT:
                what, then = "or a snapshot that lost its digest", "If it is a copy, it"
            return (
                f"{self.name} is a copy of etcd's database file, {what}. Its structure is intact, but no "
                f"digest covers its values. {then} can be restored, outside OpenShift with etcdutl snapshot "
                "restore --skip-hash-check. To plan a restore on OpenShift, run: "
                f"{name_command('restore --dry-run --backup FILE')}"
            )
        return bad_verdict(self.name, self.checks)


@dataclass(frozen=True, slots=True)
class ResourcesProof:
    """The verification result of the resources file, which holds the resources of the static pods.

    ``revisions`` pairs each static pod with the revision in its directory name. ``has_restore_pod`` says
    whether the file contains the pod that a restore starts.
    """

    name: str
    size: int
    sha256: str
    checks: tuple[Check, ...]
    revisions: tuple[tuple[str, int], ...] = ()
    restore_pod: bool = False
    files: int = 0
    unpacked: int = 0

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
    """Return whether there are checks and all of them passed."""
    outcomes = [check.outcome for check in checks]
    return bool(outcomes) and all(outcome is Outcome.OK for outcome in outcomes)


def bad_verdict(name: str, checks: Iterable[Check]) -> str:
    failed = [check for check in checks if check.outcome is Outcome.FAILED]
    if not failed:
        return f"{name} is not verified."
    more = f" ({counted(len(failed) - 1, 'further check')} failed too)" if len(failed) > 1 else ""
    return f"{name} is NOT good: {failed[0].sentence}{more}"


def counted_grouped(number: int, one: str) -> str:
    """Format a count with thousands separators, such as "18,442,107 live keys"."""
    return f"{grouped(number)} {one if number == 1 else one + 's'}"


def openshift_check(found: ClusterVersion) -> tuple[Check, ...]:
    """Return the check that records the snapshot's OpenShift cluster, or no check if it has none."""
    return (Check(OPENSHIFT, Outcome.OK, f"Taken from {found}."),) if found.cluster_id else ()


def behind(own: int, live_revision: int) -> str:
    """Describe how many writes (revisions) a snapshot is behind the running cluster."""
    revisions = f"revision {grouped(own)}, live {grouped(live_revision)}"
    if own == live_revision:
        return f"Nothing has been written since: {revisions}."
    if own < live_revision:
        return f"{in_revisions(live_revision - own)} behind: {revisions}."
    return (
        f"{in_revisions(own - live_revision)} AHEAD of the running cluster: {revisions}. "
        "The cluster was restored to an older state, or the snapshot is from another cluster."
    )
