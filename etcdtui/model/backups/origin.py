"""The one rule for which cluster a backup was taken from. Pure."""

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
    """The cluster of a backup, seen from the running one."""

    THIS = "this-cluster"
    BEFORE_RESTORE = "before-restore"  # this cluster, whose etcd has had other IDs since
    OTHER = "other-cluster"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class RunningCluster:
    """What identifies the running cluster; empty where unknown. ``etcd_id``: etcd's cluster ID in hex."""

    name: str = ""
    members: tuple[Member, ...] = ()
    openshift: ClusterVersion = field(default_factory=ClusterVersion)
    etcd_id: str = ""


@dataclass(frozen=True, slots=True)
class Identity:
    """The origin of a backup, and the evidence in a sentence."""

    origin: Origin
    sentence: str

    @property
    def foreign(self) -> bool | None:
        """Whether it is of another cluster; None if unknown."""
        return None if self.origin is Origin.UNKNOWN else self.origin is Origin.OTHER

    @property
    def check(self) -> Check:
        outcome = {None: Outcome.NOT_APPLICABLE, True: Outcome.FAILED, False: Outcome.OK}[self.foreign]
        return Check(IDENTITY, outcome, self.sentence)


def identify(backup: Manifest | SnapshotFacts | None, cluster: RunningCluster) -> Identity:
    """Compare a backup, known by its manifest or by its snapshot, with the running cluster.

    Another OpenShift ID decides: a reinstalled cluster has the same addresses, and maybe the same member IDs.
    An equal one does not, because clones share it. Then members decide, and etcd's ID tells of a restore.
    """
    if backup is None:
        return Identity(Origin.UNKNOWN, "Nothing tells its cluster.")
    if backup.openshift.other_than(cluster.openshift):
        own = cluster.openshift.cluster_id
        return Identity(
            Origin.OTHER, f"Taken from another cluster: {backup.openshift}; this one's ID is {own}."
        )
    if isinstance(backup, SnapshotFacts):
        return _compare_members(backup.members, cluster.members, backup.removed)
    if (
        not backup.cluster and not cluster.openshift.cluster_id
    ):  # corrected: not of the cluster first recorded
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
            return Identity(Origin.UNKNOWN, "Only the cluster's name matches, no ID and no address.")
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
    """``removed``: IDs of members that were removed before the backup.

    Member IDs are derived from peer URLs, cluster token and time, so one common ID is proof. A restore
    changes all IDs, and those of a dead cluster may be unknown: then a common address decides. Equal names
    prove nothing, because names are reused.
    """

    def ours(evidence: str, origin: Origin = Origin.THIS) -> Identity:
        return Identity(origin, f"Taken from this cluster: {evidence}.")

    stored = {member.id: member for member in then}
    current = {member.id: member for member in live if member.listed}  # others have no real ID
    if not stored:
        return Identity(Origin.UNKNOWN, "The snapshot names no members: its cluster is unknown.")
    if not live:
        return Identity(
            Origin.UNKNOWN, "The members of the running cluster are unknown: nothing to compare with."
        )
    common = [current[key].label for key in current if key in stored]
    if len(common) == len(current) == len(stored):
        return ours(f"same names and IDs ({listed(common)})")
    if common:
        gone = [stored[key].label for key in stored if key not in current]
        new = [current[key].label for key in current if key not in stored]
        parts = [f"without {listed(gone)} now" if gone else "", f"with {listed(new)} now" if new else ""]
        return ours(f"same IDs ({listed(common)}), {listed([part for part in parts if part])}")
    if returned := [current[key].label for key in current if key in set(removed)]:
        return ours(f"at a later time, when {listed(returned)} had been removed")
    if shared := sorted(_urls(live) & _urls(stored.values())):
        same = f"same {'address' if len(shared) == 1 else 'addresses'} ({listed(shared)})"
        if current:
            return ours(f"{same}; other IDs, as after a restore", Origin.BEFORE_RESTORE)
        return ours(f"{same}; the IDs of its members are unknown now")
    if not current:
        why = "the IDs of the members are unknown now, and no address matches"
        return Identity(Origin.UNKNOWN, f"It may be of another cluster: {why}.")
    if names := sorted({m.name for m in stored.values() if m.name} & {m.name for m in current.values()}):
        why = f"only the names match ({listed(names)}), no ID and no address"
    else:
        its_members = listed([f"{m.label} ({m.hex_id})" for m in stored.values()])
        why = f"its members are {its_members}, none of them is in this one"
    return Identity(Origin.OTHER, f"Taken from another cluster: {why}.")


def _urls(members: Iterable[Member]) -> set[str]:
    return {url for member in members for url in (*member.peer_urls, *member.client_urls)}
