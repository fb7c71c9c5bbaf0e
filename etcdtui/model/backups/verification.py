"""Results of verifying backup files: checks, facts, and the verdict."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.backups.revision_bump import format_revision_count
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member
from etcdtui.text import format_count, format_large_count, format_number, join_with_and

IDENTITY_CHECK: Final = "identity"
"""Name of the check that identifies the cluster of a backup."""
OPENSHIFT_CHECK: Final = "openshift"
"""Name of the check for the OpenShift cluster ID in the snapshot; absent if the snapshot has none."""
EXTERNAL_CHECK: Final = "source"
"""Name of the check that marks the manifest of a backup that etcdtui did not take."""
ADDED_DIGEST_CHECK: Final = "added digest"
"""Name of the digest check for a copy of a database file. It says nothing about earlier damage."""
DATABASE_COPY_CAVEAT: Final = (
    "no digest covers its values, and it lacks the last writes, which were only in the WAL"
)
REHEARSAL_CHECK: Final = "restored"
"""Name of the check that records the result of a rehearsal."""

_PLAIN_RESTORE_COMMAND = "etcdutl snapshot restore --skip-hash-check FILE"


class CheckOutcome(StrEnum):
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
    COPY_OR_TRUNCATED = "database-copy-or-cut-snapshot"


@dataclass(frozen=True, slots=True)
class Check:
    """The result of one check. ``details`` holds additional messages."""

    name: str
    outcome: CheckOutcome
    message: str
    details: tuple[str, ...] = ()

    @property
    def ok(self) -> bool:
        return self.outcome is CheckOutcome.OK

    @property
    def is_origin_unknown(self) -> bool:
        """Whether this check found that the backup's cluster is unknown.

        The files may still be good. A restore warns about it and asks for confirmation.
        """
        return self.name == IDENTITY_CHECK and self.outcome is CheckOutcome.NOT_APPLICABLE


@dataclass(frozen=True, slots=True)
class SnapshotAlarm:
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
    revision_bumped: bool = False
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
    alarms: tuple[SnapshotAlarm, ...] = ()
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
    def descriptions(self) -> tuple[tuple[str, str], ...]:
        """The facts that no check covers, as pairs of title and text."""
        live = format_number(self.live_keys)
        entries = format_large_count(self.entries, "entry", "entries")
        auth_state = "on" if self.auth else "off"
        accounts = f"{format_count(self.users, 'user')}, {format_count(self.roles, 'role')}"
        descriptions = [
            ("keys", f"{live} live (as etcdctl 3.6 and newer counts), {entries} (up to 3.5)"),
            ("raft", self._describe_raft()),
            ("history", self._describe_history()),
            ("leases", format_number(self.leases)),
            ("auth", f"{auth_state}; {accounts}"),
            ("alarms", join_with_and(self.alarm_descriptions) or "none was active"),
        ]
        if self.etcd_hash is not None:
            descriptions.append(("etcd's hash", f"{self.etcd_hash:x}"))
        return tuple(descriptions)

    def _describe_raft(self) -> str:
        parts: list[str] = []
        if self.term is not None:
            parts.append(f"term {self.term}")
        if self.consistent_index:
            parts.append(f"consistent index {format_number(self.consistent_index)}")
        if self.voters:
            parts.append(f"voters {self._format_members(self.voters)}")
        if self.learners:
            parts.append(f"learners {self._format_members(self.learners)}")
        return ", ".join(parts) or "not recorded"

    def _describe_history(self) -> str:
        history = "not compacted"
        if self.compacted:
            history = f"compacted up to revision {format_number(self.compacted)}"
        if self.compacting is not None and self.compacting > (self.compacted or 0):
            history += f", with an unfinished compaction up to {format_number(self.compacting)}"
        if self.revision_bumped:
            history += "; a restore has bumped the revision"
        return f"{history}; {format_large_count(self.tombstones, 'tombstone')}"

    @property
    def alarm_descriptions(self) -> tuple[str, ...]:
        """A description of each alarm that was active."""
        return tuple(f"{alarm.kind} on {self._format_members((alarm.member_id,))}" for alarm in self.alarms)

    def _format_members(self, ids: Iterable[int]) -> str:
        labels = {member.id: member.stored_label for member in self.members}
        return join_with_and([labels.get(member_id, f"{member_id:x}") for member_id in ids])


@dataclass(frozen=True, slots=True)
class SnapshotVerification:
    """Verification result of a snapshot file. ``facts`` is None if the file is too damaged."""

    name: str  # file name
    size: int  # file size in bytes
    sha256: str  # of the whole file in hex; empty if it could not be read completely
    checks: tuple[Check, ...]
    facts: SnapshotFacts | None = None
    kind: FileKind = FileKind.SNAPSHOT

    @property
    def is_good(self) -> bool:
        return all_passed(self.checks)

    @property
    def lacks_only_digest(self) -> bool:
        """Whether the file may be a copy of a database file, and lacks nothing but a digest."""
        return self.kind is not FileKind.SNAPSHOT and not self.failed_checks and not self.is_good

    @property
    def failed_checks(self) -> tuple[Check, ...]:
        return tuple(check for check in self.checks if check.outcome is CheckOutcome.FAILED)

    def format_verdict(self, hints: HintStyle) -> str:
        """Return the overall result of all checks, as a message for the user."""
        if self.is_good and self.kind is not FileKind.SNAPSHOT:
            return (
                f"{self.name} is a copy of etcd's database file, unchanged since its digest was added. Its "
                f"structure is intact, and it can be restored. But {DATABASE_COPY_CAVEAT}."
            )
        if self.is_good and self.facts is not None:
            facts = self.facts
            return (
                f"{self.name} is good: checksum and structure are valid, "
                f"revision {format_number(facts.revision)}, "
                f"{format_large_count(facts.live_keys, 'live key')}, members "
                f"{join_with_and([member.stored_label for member in facts.members])}."
            )
        if self.lacks_only_digest:
            qualifier, subject = "not a snapshot", "It"
            if self.kind is FileKind.COPY_OR_TRUNCATED:
                qualifier, subject = "or a snapshot that lost its digest", "If it is a copy, it"
            return Advice(
                f"{self.name} is a copy of etcd's database file, {qualifier}. Its structure is "
                f"intact, but no digest covers its values. {subject} can be restored, outside "
                "OpenShift with",
                ShellCommand(_PLAIN_RESTORE_COMMAND),
                "To plan a restore on OpenShift, run:",
                hints.format_cli_command("restore --dry-run --backup FILE"),
            )
        return describe_failed_verification(self.name, self.checks)


@dataclass(frozen=True, slots=True)
class ResourcesVerification:
    """The verification result of the resources file, which holds the resources of the static pods.

    ``revisions`` pairs each static pod with the revision in its directory name. ``has_restore_pod`` says
    whether the file contains the pod that a restore starts.
    """

    name: str
    size: int
    sha256: str
    checks: tuple[Check, ...]
    revisions: tuple[tuple[str, int], ...] = ()
    has_restore_pod: bool = False
    file_count: int = 0
    unpacked_bytes: int = 0

    @property
    def is_good(self) -> bool:
        return all_passed(self.checks)

    @property
    def verdict(self) -> str:
        if self.is_good:
            pods = join_with_and([f"{pod} {revision}" for pod, revision in self.revisions])
            return f"{self.name} is good: it holds the resources of {pods}."
        return describe_failed_verification(self.name, self.checks)


def all_passed(checks: Iterable[Check]) -> bool:
    """Return whether there are checks and all of them passed."""
    outcomes = [check.outcome for check in checks]
    return bool(outcomes) and all(outcome is CheckOutcome.OK for outcome in outcomes)


def describe_failed_verification(name: str, checks: Iterable[Check]) -> str:
    failed = [check for check in checks if check.outcome is CheckOutcome.FAILED]
    if not failed:
        return f"{name} is not verified."
    suffix = f" ({format_count(len(failed) - 1, 'further check')} failed too)" if len(failed) > 1 else ""
    return f"{name} is NOT good: {failed[0].message}{suffix}"


def make_openshift_checks(cluster_version: ClusterVersion) -> tuple[Check, ...]:
    """Return the check that records the snapshot's OpenShift cluster, or no check if it has none."""
    if not cluster_version.cluster_id:
        return ()
    return (Check(OPENSHIFT_CHECK, CheckOutcome.OK, f"Taken from {cluster_version}."),)


def describe_revision_lag(snapshot_revision: int, live_revision: int) -> str:
    """Describe how many writes (revisions) a snapshot is behind the running cluster."""
    revisions = f"revision {format_number(snapshot_revision)}, live {format_number(live_revision)}"
    if snapshot_revision == live_revision:
        return f"Nothing has been written since: {revisions}."
    if snapshot_revision < live_revision:
        return f"{format_revision_count(live_revision - snapshot_revision)} behind: {revisions}."
    return (
        f"{format_revision_count(snapshot_revision - live_revision)} AHEAD of the running cluster: "
        f"{revisions}. "
        "The cluster was restored to an older state, or the snapshot is from another cluster."
    )
