"""Decides which cluster a backup was taken from. This is the only rule for that. Pure."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum

from etcdtui.model.backups.copy_readings import SnapshotContents
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import (
    IDENTITY_CHECK,
    Check,
    CheckOutcome,
    SnapshotFacts,
)
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member
from etcdtui.text import join_with_and


class Origin(StrEnum):
    """Where a backup comes from, relative to the running cluster."""

    THIS = "this-cluster"
    # This cluster, but a restore has since changed its etcd IDs
    BEFORE_RESTORE = "before-restore"
    OTHER = "other-cluster"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class RunningCluster:
    """What identifies the running cluster. Unknown values are empty, and ``etcd_id`` is in hex.

    ``stored_member_ids`` are those in the databases on its hosts. They are current even if ``members`` is a
    list that an earlier run saved.
    """

    name: str = ""
    members: tuple[Member, ...] = ()
    openshift: ClusterVersion = field(default_factory=ClusterVersion)
    etcd_id: str = ""
    stored_member_ids: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True)
class OriginVerdict:
    """The origin of a backup, and a sentence that gives the evidence."""

    origin: Origin
    evidence: str

    @property
    def is_foreign(self) -> bool | None:
        """Whether the backup is from another cluster, or None if that is unknown."""
        return None if self.origin is Origin.UNKNOWN else self.origin is Origin.OTHER

    @property
    def check(self) -> Check:
        if self.is_foreign is None:
            outcome = CheckOutcome.NOT_APPLICABLE
        else:
            outcome = CheckOutcome.FAILED if self.is_foreign else CheckOutcome.OK
        return Check(IDENTITY_CHECK, outcome, self.evidence)


def identify_origin(
    backup: Manifest | SnapshotFacts | SnapshotContents | None, cluster: RunningCluster
) -> OriginVerdict:
    """Compare a backup, given by its manifest or its snapshot, with the running cluster.

    A different OpenShift ID is conclusive, even though a reinstalled cluster has the same addresses and maybe
    the same member IDs. An equal ID is not conclusive, because clones share it. In that case the members
    decide, and a different etcd cluster ID indicates a restore.
    """
    if backup is None:
        return OriginVerdict(Origin.UNKNOWN, "Nothing identifies its cluster.")
    if backup.openshift.is_different_cluster(cluster.openshift):
        running_id = cluster.openshift.cluster_id
        return OriginVerdict(
            Origin.OTHER, f"Taken from another cluster: {backup.openshift}; this one's ID is {running_id}."
        )
    stored_ids = set(cluster.stored_member_ids) - {member.id for member in cluster.members}
    if any(member.id in stored_ids for member in backup.members):
        return OriginVerdict(Origin.THIS, "Taken from this cluster: the data on its hosts has the same IDs.")
    if isinstance(backup, SnapshotFacts):
        return _compare_members(backup.members, cluster.members, backup.removed)
    if isinstance(backup, SnapshotContents) or backup.is_external:
        return _compare_members(backup.members, cluster.members)
    # A manifest has no cluster name if it was corrected because it named the wrong cluster.
    if not backup.cluster and not cluster.openshift.cluster_id:
        return OriginVerdict(
            Origin.UNKNOWN, f"Taken from {backup.openshift}; the ID of {cluster.name} is unknown."
        )
    verdict = _compare_members(backup.members, cluster.members)
    same_name = backup.cluster == cluster.name
    comparable = bool(backup.members and cluster.members)
    same_etcd = bool(cluster.etcd_id) and backup.cluster_id == cluster.etcd_id
    if verdict.is_foreign is not False:  # the members do not show that it is from this cluster
        if same_name and backup.is_identified and (same_etcd or not comparable):
            verdict = OriginVerdict(Origin.THIS, f"It was verified as a backup of {cluster.name}.")
        elif same_name and comparable:
            return OriginVerdict(
                Origin.UNKNOWN, "Only the cluster's name matches, but no ID or address does."
            )
        elif backup.cluster and comparable:
            return OriginVerdict(
                Origin.OTHER, f"Taken from another cluster, {backup.cluster}: no member matches."
            )
        else:
            return verdict
    if backup.cluster_id and cluster.etcd_id and not same_etcd:
        return OriginVerdict(
            Origin.BEFORE_RESTORE, "Taken from this cluster before a restore: etcd has a new ID."
        )
    return OriginVerdict(Origin.THIS, verdict.evidence) if same_etcd else verdict


def _compare_members(
    backup_members: Iterable[Member], running_members: tuple[Member, ...], removed: Iterable[int] = ()
) -> OriginVerdict:
    """Identify a backup's origin by its members. ``removed`` holds the IDs of members removed before the
    backup.

    Member IDs are derived from the peer URLs, the cluster token and the time, so one common ID is conclusive.
    A restore changes all IDs, and those of a cluster that is down may be unknown. In that case a common
    address decides. Equal names mean nothing, because names are reused.
    """

    def make_own_verdict(evidence: str, origin: Origin = Origin.THIS) -> OriginVerdict:
        return OriginVerdict(origin, f"Taken from this cluster: {evidence}.")

    stored = {member.id: member for member in backup_members}
    current = {member.id: member for member in running_members if member.listed}  # others have no real ID
    if not stored:
        return OriginVerdict(Origin.UNKNOWN, "The snapshot lists no members, so its cluster is unknown.")
    if not running_members:
        return OriginVerdict(
            Origin.UNKNOWN, "The members of the running cluster are unknown, so they cannot be compared."
        )
    common = [current[member_id].label for member_id in current if member_id in stored]
    if len(common) == len(current) == len(stored):
        return make_own_verdict(f"same names and IDs ({join_with_and(common)})")
    if common:
        departed = [stored[member_id].stored_label for member_id in stored if member_id not in current]
        joined = [current[member_id].label for member_id in current if member_id not in stored]
        replaced = [name for name in departed if name in joined]
        changes: list[str] = []
        if replaced:
            changes.append(f"{join_with_and(replaced)} replaced since")
        if departed := [name for name in departed if name not in replaced]:
            changes.append(f"now without {join_with_and(departed)}")
        if joined := [name for name in joined if name not in replaced]:
            changes.append(f"now with {join_with_and(joined)}")
        return make_own_verdict(f"same IDs ({join_with_and(common)}), {join_with_and(changes)}")
    returned = [current[member_id].label for member_id in current if member_id in set(removed)]
    if returned:  # the running cluster still has members that the backup lists as removed
        return make_own_verdict(f"at a later time, when {join_with_and(returned)} had been removed")
    shared_urls = sorted(_collect_urls(running_members) & _collect_urls(stored.values()))
    if shared_urls:
        noun = "address" if len(shared_urls) == 1 else "addresses"
        same_addresses = f"same {noun} ({join_with_and(shared_urls)})"
        if current:
            return make_own_verdict(
                f"{same_addresses} but different IDs, as after a restore", Origin.BEFORE_RESTORE
            )
        return make_own_verdict(f"{same_addresses}; the current member IDs are unknown")
    if not current:
        return OriginVerdict(Origin.UNKNOWN, "The current member IDs are unknown, and no address matches.")
    stored_names = {member.name for member in stored.values() if member.name}
    shared_names = sorted(stored_names & {member.name for member in current.values()})
    if shared_names:
        reason = f"only the names match ({join_with_and(shared_names)}), but no ID or address does"
    else:
        its_members = join_with_and(
            [f"{member.stored_label} ({member.hex_id})" for member in stored.values()]
        )
        reason = f"its members are {its_members}, and none of them is in this cluster"
    return OriginVerdict(Origin.OTHER, f"Taken from another cluster: {reason}.")


def _collect_urls(members: Iterable[Member]) -> set[str]:
    return {url for member in members for url in (*_list_peer_urls(member), *member.client_urls)}


def _list_peer_urls(member: Member) -> tuple[str, ...]:
    """A snapshot may have only peer URLs, and a host's etcd.env only client URLs, on the standard ports."""
    if member.listed:
        return member.peer_urls
    return tuple(f"{url.removesuffix(':2379')}:2380" for url in member.client_urls if url.endswith(":2379"))
