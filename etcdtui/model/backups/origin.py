"""Decides which cluster a backup was taken from. This is the only rule for that. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum

from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import IDENTITY, Check, Outcome, SnapshotFacts
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.members import Member
from etcdtui.text import listed


class Origin(StrEnum):
    """Where a backup comes from, relative to the running cluster."""

    THIS = "this-cluster"
    # This cluster, but a restore has since changed its etcd IDs
    BEFORE_RESTORE = "before-restore"
    OTHER = "other-cluster"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class RunningCluster:
    """What identifies the running cluster. Unknown values are empty, and ``etcd_id`` is in hex."""

    name: str = ""
    members: tuple[Member, ...] = ()
    openshift: ClusterVersion = field(default_factory=ClusterVersion)
    etcd_id: str = ""


@dataclass(frozen=True, slots=True)
class Identity:
    """The origin of a backup, and a sentence that gives the evidence."""

    origin: Origin
    sentence: str

    @property
    def foreign(self) -> bool | None:
        """Whether the backup is from another cluster, or None if that is unknown."""
        return None if self.origin is Origin.UNKNOWN else self.origin is Origin.OTHER

    @property
    def check(self) -> Check:
        outcome = {None: Outcome.NOT_APPLICABLE, True: Outcome.FAILED, False: Outcome.OK}[self.foreign]
        return Check(IDENTITY, outcome, self.sentence)


def identify(backup: Manifest | SnapshotFacts | None, cluster: RunningCluster) -> Identity:
    """Compare a backup, given by its manifest or its snapshot, with the running cluster.

    A different OpenShift ID is conclusive, even though a reinstalled cluster has the same addresses and maybe
    the same member IDs. An equal ID is not conclusive, because clones share it. In that case the members
    decide, and a different etcd cluster ID indicates a restore.
    """
    if backup is None:
        return Identity(Origin.UNKNOWN, "Nothing identifies its cluster.")
    if backup.openshift.other_than(cluster.openshift):
        own = cluster.openshift.cluster_id
        return Identity(
            Origin.OTHER, f"Taken from another cluster: {backup.openshift}; this one's ID is {own}."
        )
    if isinstance(backup, SnapshotFacts):
        return _compare_members(backup.members, cluster.members, backup.removed)
    # A manifest without a cluster name was corrected, because it is not from the cluster first recorded.
    if not backup.cluster and not cluster.openshift.cluster_id:
        return Identity(
            Origin.UNKNOWN, f"Taken from {backup.openshift}; the ID of {cluster.name} is unknown."
        )
    found, named = _compare_members(backup.members, cluster.members), backup.cluster == cluster.name
    comparable = bool(backup.members and cluster.members)
    same_etcd = bool(cluster.etcd_id) and backup.cluster_id == cluster.etcd_id
    if found.foreign is not False:
        if named and backup.identified and (same_etcd or not comparable):
            found = Identity(Origin.THIS, f"It was verified as a backup of {cluster.name}.")
        elif named and comparable:
            return Identity(Origin.UNKNOWN, "Only the cluster's name matches, but no ID or address does.")
        elif backup.cluster and comparable:
            return Identity(Origin.OTHER, f"Taken from another cluster, {backup.cluster}: no member matches.")
        else:
            return found
    if backup.cluster_id and cluster.etcd_id and not same_etcd:
        return Identity(Origin.BEFORE_RESTORE, "Taken from this cluster before a restore: etcd has a new ID.")
    return Identity(Origin.THIS, found.sentence) if same_etcd else found


def _compare_members(
    then: Iterable[Member], live: tuple[Member, ...], removed: Iterable[int] = ()
) -> Identity:
    """Identify a backup's origin by its members. ``removed`` holds the IDs of members removed before the
    backup.

    Member IDs are derived from the peer URLs, the cluster token and the time, so one common ID is conclusive.
    A restore changes all IDs, and those of a cluster that is down may be unknown. In that case a common
    address decides. Equal names mean nothing, because names are reused.
    """

    def ours(evidence: str, origin: Origin = Origin.THIS) -> Identity:
        return Identity(origin, f"Taken from this cluster: {evidence}.")

    stored = {member.id: member for member in then}
    current = {member.id: member for member in live if member.listed}  # others have no real ID
    if not stored:
        return Identity(Origin.UNKNOWN, "The snapshot lists no members, so its cluster is unknown.")
    if not live:
        return Identity(
            Origin.UNKNOWN, "The members of the running cluster are unknown, so they cannot be compared."
        )
    common = [current[key].label for key in current if key in stored]
    if len(common) == len(current) == len(stored):
        return ours(f"same names and IDs ({listed(common)})")
    if common:
        gone = [stored[key].label for key in stored if key not in current]
        new = [current[key].label for key in current if key not in stored]
        parts = [f"now without {listed(gone)}" if gone else "", f"now with {listed(new)}" if new else ""]
        return ours(f"same IDs ({listed(common)}), {listed([part for part in parts if part])}")
    if returned := [current[key].label for key in current if key in set(removed)]:
        return ours(f"at a later time, when {listed(returned)} had been removed")
    if shared := sorted(_urls(live) & _urls(stored.values())):
        same = f"same {'address' if len(shared) == 1 else 'addresses'} ({listed(shared)})"
        if current:
            return ours(f"{same} but different IDs, as after a restore", Origin.BEFORE_RESTORE)
        return ours(f"{same}; the current member IDs are unknown")
    if not current:
        why = "the current member IDs are unknown, and no address matches"
        return Identity(Origin.UNKNOWN, f"It may be from another cluster: {why}.")
    if names := sorted({m.name for m in stored.values() if m.name} & {m.name for m in current.values()}):
        why = f"only the names match ({listed(names)}), but no ID or address does"
    else:
        its_members = listed([f"{m.label} ({m.hex_id})" for m in stored.values()])
        why = f"its members are {its_members}, and none of them is in this cluster"
    return Identity(Origin.OTHER, f"Taken from another cluster: {why}.")


def _urls(members: Iterable[Member]) -> set[str]:
    return {url for member in members for url in (*member.peer_urls, *member.client_urls)}
