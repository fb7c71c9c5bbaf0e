"""The parameters of a restore, as stored in its record, and values derived from them."""

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass, field

from etcdtui.model.backups.file_names import format_backup_directory_name
from etcdtui.model.backups.host_files import PRE_RESTORE_PREFIX, ListedFile
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.openshift import releases
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup.downloads.fetch_steps import FetchDecision
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.text import format_number

QUORUM_RESTORE_KIND = "quorum-restore"
"""The kind of the procedures that have a QuorumDecision."""
UNDO_KIND = "restore-undone"

STATIC_PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
"""Static pods in the documented stop order."""

HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK = "answers", "may answer"
"""The keys of the risks to accept when the cluster has quorum, and when that is unknown."""

NEWER_DATA_RISK, UNREADABLE_DATA_RISK = "newer", "unknown"

IDENTITY_RISK, RELEASE_RISK = "identity", "release"

QUORUM_ACCEPTED = "may_have_quorum"
"""In ``Gate.accepts`` of an undo: the user agreed to stop a cluster that may be working."""

RESTORED_OVERRIDES_PLACEHOLDER = {"others": "as they are in the backup"}
"""The operator's overrides after a restore cannot be known in advance, so only the guard's is changed."""


@dataclass(frozen=True, slots=True)
class ControlPlaneNode:
    """A control plane host. ``node`` is its name in etcd and Kubernetes.

    ``reached`` is False if it did not respond at planning time; it must then be powered off. ``disabled`` is
    set if the run stopped etcd with disable-etcd.sh: the directory to which that moves the manifest.
    """

    host: str
    node: str
    layout: Layout
    client_url: str = ""
    reached: bool = True
    disabled: str = ""
    is_surplus: bool = False  # it must be off, but the cluster is complete without it

    @property
    def member_directory(self) -> str:
        return f"{self.layout.resolve(self.layout.data)}/member"

    @property
    def disabled_manifest(self) -> str:
        """The path to which disable-etcd.sh moves etcd's manifest, if this run uses that script."""
        return f"{self.disabled}/etcd-pod.yaml" if self.disabled else ""

    def get_manifest_path(self, pod: str) -> str:
        return f"{self.layout.resolve(self.layout.manifests)}/{pod}-pod.yaml"


@dataclass(frozen=True, slots=True)
class ChosenBackup:
    """The backup to restore: what is known of it, and the location of the copy.

    ``directory`` contains the files: on ``host``, in the store of ``store_copy``, or else on this machine.
    Before its first verification, the files have no digests, and numbers that were not read are 0.
    """

    stamp: str
    taken: float  # epoch seconds
    when: str  # the same time, formatted for display
    revision: int
    live_keys: int
    version: str  # OpenShift version; empty if unknown
    snapshot: ManifestFile
    resources: ManifestFile
    host: str
    directory: str
    origin: str  # names its download: the host on which it was taken, if that is known
    store_copy: FetchDecision | None = None
    listed_files: tuple[ListedFile, ...] = ()  # of the copy, at planning time
    recovery_directory: str = ""  # where the recovery host has a further copy
    next_choice: str = ""  # another copy, to use if this one is damaged
    next_backup: str = ""  # the stamp of the backup to use if no copy will do
    skipped: str = ""  # names a newer backup that could not be read, and says why
    openshift_id: str = ""  # of its cluster; empty if unknown

    @property
    def is_verified(self) -> bool:
        return bool(self.snapshot.sha256)

    @property
    def source(self) -> str:
        """The host or store to fetch it from, or "" if it is on this machine."""
        return self.store_copy.store if self.store_copy else self.host

    @property
    def files(self) -> tuple[ManifestFile, ManifestFile]:
        return self.snapshot, self.resources

    @property
    def size(self) -> int:
        """Total size of both files, in bytes."""
        return self.snapshot.size + self.resources.size

    @property
    def local_directory_name(self) -> str:
        """The name of the backup's directory on this machine."""
        return format_backup_directory_name(self.stamp, self.origin)


@dataclass(frozen=True, slots=True)
class FreshBackup:
    """Where to take a fresh backup before anything is stopped.

    If ``host`` is empty, no backup is possible, and ``why`` gives the reason. ``size`` is the size of the
    host's database in bytes.
    """

    host: str = ""
    size: int = 0
    why: str = ""


@dataclass(frozen=True, slots=True)
class OldFile:
    """A database or a resources archive from before a restore. Size and revision are those of a database."""

    host: str
    path: str
    size: int = 0
    revision: int = 0
    is_backup: bool = False  # the restore's fresh backup, not a member's own file


@dataclass(frozen=True, slots=True)
class OldData:
    """What an undo can restore, the best files first, and what is known of the cluster they are from."""

    databases: tuple[OldFile, ...]
    archives: tuple[OldFile, ...]
    last_revision: int
    had_quorum: bool
    unread_hosts: tuple[str, ...] = ()  # they may have newer data
    later_backup: str = ""  # the label of a backup of that cluster that has newer data
    last_write_time: float | None = None  # of the best database


@dataclass(frozen=True, slots=True)
class Transfers:
    """How long the data would take over the link, or None where that was not measured."""

    download_seconds: float | None = None
    upload_seconds: float | None = None
    avoids_downloads: bool = False  # the cluster is down, and the link is too slow for its database


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreTargets:
    """The hosts and paths that every kind of restore needs.

    ``stamp`` is part of the names of moved files. ``moved_manifests`` and ``moved_data`` are the directories
    to which cluster-restore.sh moves manifests and old data. ``lost`` describes the data that is lost.
    ``highest_revision`` is the highest revision of the members, and ``earlier_revision`` the highest in the
    journal and the backups.

    With ``etcd_only``, only etcd is stopped and restarted, as in OpenShift 4.18 and later. ``beside`` lists
    the hosts whose old data is kept next to etcd's directory instead of inside it.
    """

    cluster: str
    stamp: str
    recovery: ControlPlaneNode
    others: tuple[ControlPlaneNode, ...]
    waiting_pods: tuple[str, ...]
    moved_manifests: str
    moved_data: str
    lost: str
    data_size: int
    highest_revision: int = 0
    earlier_revision: int = 0
    unread_hosts: tuple[str, ...] = ()  # the stated loss allows for newer data on them
    accept: tuple[AcceptableRisk, ...] = ()
    guard: bool = False  # the quorum guard has to be turned off
    etcd_only: bool = False
    beside: tuple[str, ...] = ()
    hosts_with_data: tuple[str, ...] = ()  # seen in etcd's directory at planning time
    stops_all_pods_first: bool = False  # otherwise, the script moves the recovery host's other manifests
    was_down: bool = False  # it was seen to have no quorum at planning time

    @property
    def source(self) -> RestoreSource:
        raise NotImplementedError

    @property
    def planned_revision(self) -> int:
        """The revision of the data to restore, at planning time."""
        raise NotImplementedError

    @property
    def file_sizes(self) -> tuple[int, int]:
        """The sizes of the snapshot and the archive that are written on the recovery host."""
        return 0, 0

    @property
    def requests_bump(self) -> bool:
        """Whether the script is asked to raise the revision."""
        return False

    @property
    def main_risk(self) -> str:
        """The key of the loss that the restore's own question states."""
        return UNREADABLE_DATA_RISK if self.source.is_survivor else NEWER_DATA_RISK

    @property
    def extra_risks(self) -> tuple[AcceptableRisk, ...]:
        """The risks that have a phrase of their own."""
        return tuple(risk for risk in self.accept if risk.key != self.main_risk)

    @property
    def overrides(self) -> Mapping[str, str]:
        return RESTORED_OVERRIDES_PLACEHOLDER

    @property
    def reachable_others(self) -> tuple[ControlPlaneNode, ...]:
        """The other hosts that the restore stops."""
        return tuple(node for node in self.others if node.reached)

    def is_joining(self, node_name: str) -> bool:
        """Return whether the restore waits for a member on this node."""
        return any(node.node == node_name for node in (self.recovery, *self.reachable_others))

    @property
    def stopped_nodes(self) -> tuple[ControlPlaneNode, ...]:
        """All hosts that the restore stops, in that order."""
        return (*self.reachable_others, self.recovery)

    @property
    def had_quorum(self) -> bool:
        """Whether the cluster had quorum at planning time, which the user then had to accept."""
        return any(risk.key == HAS_QUORUM_RISK for risk in self.accept)

    @property
    def may_have_had_quorum(self) -> bool:
        return any(risk.key in (HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK) for risk in self.accept)

    @property
    def powered_off_others(self) -> tuple[ControlPlaneNode, ...]:
        return tuple(node for node in self.others if not node.reached)

    @property
    def missing_nodes(self) -> tuple[ControlPlaneNode, ...]:
        """The hosts that are off, and that the restored cluster will lack."""
        return tuple(node for node in self.powered_off_others if not node.is_surplus)

    @property
    def cluster_size(self) -> int:
        return len(self.stopped_nodes) + len(self.missing_nodes)

    @property
    def turns_guard_off(self) -> bool:
        """Whether the restore turns off the quorum guard.

        A single node has no guard, and every OpenShift release that restores only etcd has one.
        """
        return self.cluster_size > 1 and (self.etcd_only or self.guard)

    @property
    def pods_to_stop(self) -> tuple[str, ...]:
        """The static pods that are stopped, in the documented order."""
        return ("etcd",) if self.etcd_only else STATIC_PODS

    @property
    def non_etcd_pods_to_stop(self) -> tuple[str, ...]:
        """The static pods that are stopped besides etcd, in the documented order."""
        return tuple(pod for pod in self.pods_to_stop if pod != "etcd")

    @property
    def file_left_in_data_dir(self) -> str:
        """The file that must stay in the data directory, because the script moves it too; empty if none."""
        return "revision.json" if self.etcd_only else ""

    @property
    def safety_copy(self) -> str:
        """The path on the recovery host of the copy of its current data, next to the data directory."""
        layout = self.recovery.layout
        return f"{layout.resolve(layout.data)}-before-{self.stamp}"

    @property
    def saved_resources(self) -> str:
        """The path on the recovery host of the archive with the static pods' current files."""
        return f"{self.safety_copy}/static-pod-resources.tar.gz"

    @property
    def first_database_copy(self) -> str:
        """The path of the survivor's copy that is verified before the stop, until it becomes the snapshot."""
        return f"{self.safety_copy}/first-copy"

    @property
    def unreadable_data(self) -> str:
        """Where the recovery host's data is renamed to if it cannot be copied, or "" if it must stay."""
        return ""

    @property
    def revision_file(self) -> str:
        layout = self.recovery.layout
        return f"{layout.resolve(layout.data)}/revision.json"

    @property
    def copied_data(self) -> str:
        """The path on the recovery host of etcd's data inside the safety copy."""
        return f"{self.safety_copy}/member"

    @property
    def previous_data(self) -> str:
        """The path on the recovery host of its old data once the script has run."""
        return f"{self.moved_data}/member"

    @property
    def script_path(self) -> str:
        return self.recovery.layout.resolve(self.recovery.layout.restore_script)

    @property
    def description(self) -> str:
        """How messages refer to the procedure."""
        return "the restore"

    @property
    def cluster_label(self) -> str:
        """The cluster's name in titles and typed phrases.

        If the cluster is named after one of its hosts, the word "cluster" is added.
        """
        hosts = {node.host for node in (self.recovery, *self.others)}
        return f"cluster {self.cluster}" if self.cluster in hosts else self.cluster

    @property
    def phrase(self) -> str:
        """The phrase to type at the gate."""
        return self.cluster_label

    def list_stopped_pods(self, node: ControlPlaneNode) -> tuple[str, ...]:
        """List the pods that the run stops on a host before the script."""
        return self.pods_to_stop if self.stops_all_pods_first or node != self.recovery else ("etcd",)

    def get_moved_manifest_path(self, node: ControlPlaneNode, pod: str) -> str:
        """Return where a pod's manifest is moved: next to the kubelet's directory, on the same filesystem."""
        directory = posixpath.dirname(node.layout.resolve(node.layout.manifests))
        return f"{directory}/{pod}-pod.restore-{self.stamp}.yaml"

    def get_moved_file_path(self, path: str) -> str:
        """Return where any other file is moved: next to itself, so that it is renamed and never copied."""
        return f"{path}.restore-{self.stamp}"

    def get_old_manifest_path(self, pod: str) -> str:
        """Return where the recovery host's manifest of a pod other than etcd is once the script has run."""
        if self.stops_all_pods_first:
            return self.get_moved_manifest_path(self.recovery, pod)
        return f"{self.moved_manifests}/{pod}-pod.yaml"

    def get_moved_data_path(self, node: ControlPlaneNode) -> str:
        """Return where the data of one of the other hosts is moved."""
        return node.layout.build_old_data_path(
            f"restore-{self.stamp}", inside_data_directory=node.host not in self.beside
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreDecision(RestoreTargets):
    """The parameters of a restore with cluster-restore.sh.

    With ``bump``, the script is asked to raise the revision. ``raising`` is the text that says whether it
    will be raised. ``ovn`` is a releases.Ovn value that names the documented procedure for OVN-Kubernetes, or
    empty.
    """

    backup: ChosenBackup
    fresh: FreshBackup = FreshBackup()
    newest: str = ""  # stamp of the newest backup on the recovery host before the restore
    stores: tuple[str, ...] = ()  # destinations of a new backup
    bump: bool = False
    raising: str = ""
    etcd_without_bump: str = ""  # the version of etcd, if it is known to be too old to raise the revision
    ovn: str = ""
    counted: bool = True  # whether the loss can be counted in revisions
    old_data: OldData | None = None  # set in an undo, which makes its backup from these files
    from_survivor: bool = False  # the backup is made from the recovery host's own database
    moved_database: str = ""  # the path of that database, if it is not in etcd's directory
    renames_unreadable_data: bool = False  # the current data is moved aside if it cannot be copied
    identity: RunningCluster = field(default_factory=RunningCluster)  # as the survey found it
    newest_member_ids: tuple[int, ...] = ()  # of the data that the loss is counted against
    transfers: Transfers = Transfers()

    @property
    def is_data_on_recovery_host(self) -> bool:
        return self.backup.host == self.recovery.host or bool(self.backup.recovery_directory)

    @property
    def verifies_on_host(self) -> bool:
        """Whether the recovery host checks its data. A copy on this machine is always verified in full."""
        return self.transfers.avoids_downloads and self.backup.host == self.recovery.host

    @property
    def awaits_verification(self) -> bool:
        """Whether the run verifies an existing backup for the first time."""
        return not (self.makes_backup or self.backup.is_verified)

    @property
    def early_risks(self) -> tuple[AcceptableRisk, ...]:
        """The risks to accept at the start. Those that a first verification decides come after it."""
        later = (IDENTITY_RISK, RELEASE_RISK) if self.awaits_verification else ()
        return tuple(risk for risk in self.extra_risks if risk.key not in later)

    @property
    def backup_state(self) -> str:
        revision = format_number(self.backup.revision)
        if not self.awaits_verification:
            return f"verified, revision {revision}"
        check = "checked" if self.verifies_on_host else "verified"
        return f"revision {revision if self.backup.revision else 'unknown'}, to be {check} first"

    @property
    def source(self) -> RestoreSource:
        if self.from_survivor:
            return RestoreSource.MOVED_DATABASE if self.moved_database else RestoreSource.MEMBER_COPY
        return RestoreSource.OLD_DATA if self.old_data else RestoreSource.BACKUP

    @property
    def requests_bump(self) -> bool:
        return self.bump

    @property
    def unreadable_data(self) -> str:
        is_needed = self.source.needs_member_data
        can_rename = self.renames_unreadable_data and self.recovery.host in self.beside and not is_needed
        return self.get_moved_data_path(self.recovery) if can_rename else ""

    @property
    def makes_backup(self) -> bool:
        """Whether the run makes the backup that it restores, so that ``backup`` is only the planned one."""
        return self.source is not RestoreSource.BACKUP

    @property
    def source_noun(self) -> str:
        """How messages refer to what is restored."""
        return "snapshot" if self.makes_backup else "backup"

    @property
    def planned_revision(self) -> int:
        return self.backup.revision

    @property
    def fresh_backup_directory(self) -> str:
        """The directory of the fresh backup, on the host that takes it."""
        nodes = (self.recovery, *self.others)
        backup_node = next((node for node in nodes if node.host == self.fresh.host), self.recovery)
        layout = backup_node.layout
        return f"{layout.resolve(layout.backups)}/{PRE_RESTORE_PREFIX}{self.stamp}"

    @property
    def restore_directory(self) -> str:
        """The directory on the recovery host that holds only the files to restore."""
        layout = self.recovery.layout
        return f"{layout.resolve(layout.backups)}/restore-{self.stamp}"

    @property
    def raised_snapshot(self) -> str:
        """The path of the snapshot's copy with a higher revision. The script takes the last name in order."""
        return f"{self.restore_directory}/snapshot_raised.db"

    @property
    def description(self) -> str:
        if self.from_survivor:
            return _describe_quorum_restore(self)
        return f"the restore to {self.backup.when}"

    @property
    def file_sizes(self) -> tuple[int, int]:
        return self.backup.snapshot.size, self.backup.resources.size

    @property
    def phrase(self) -> str:
        """The phrase to type at the gate: the cluster, and the backup's time or the survivor."""
        if self.from_survivor:
            return _format_survivor_phrase(self)
        return f"{self.cluster_label} {self.backup.when}"


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumDecision(RestoreTargets):
    """The parameters of a run of quorum-restore.sh. ``revision`` is the survivor's at planning time."""

    revision: int

    @property
    def source(self) -> RestoreSource:
        return RestoreSource.MEMBER_IN_PLACE

    @property
    def planned_revision(self) -> int:
        return self.revision

    @property
    def script_path(self) -> str:
        layout = self.recovery.layout
        return posixpath.join(
            posixpath.dirname(layout.resolve(layout.restore_script)), releases.QUORUM_RESTORE_SCRIPT_NAME
        )

    @property
    def previous_data(self) -> str:
        """The safety copy, because etcd keeps writing to the original data."""
        return self.copied_data

    @property
    def description(self) -> str:
        return _describe_quorum_restore(self)

    @property
    def phrase(self) -> str:
        return _format_survivor_phrase(self)


def _describe_quorum_restore(decision: RestoreTargets) -> str:
    return f"the quorum restore on {decision.recovery.host}"


def _format_survivor_phrase(decision: RestoreTargets) -> str:
    return f"{decision.cluster_label} goes on from {decision.recovery.host}"
