"""Decisions of a restore plan, as stored in its record, and values derived from them."""

from __future__ import annotations

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.model.advice.risks import Acceptance
from etcdtui.model.backups.file_names import folder_name
from etcdtui.model.backups.host_files import PRE_RESTORE_PREFIX
from etcdtui.model.backups.manifest import File
from etcdtui.openshift import releases
from etcdtui.openshift.paths import Layout

QUORUM = "quorum-restore"
"""Kind of the procedures with a QuorumDecision."""
UNDOING = "restore-undone"

PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
"""Static pods in the documented stop order."""

ANSWERS, MAY_ANSWER = "answers", "may answer"
"""Keys of the acceptances for a cluster with quorum, and with unknown quorum."""

OTHERS = {"others": "as they are in the backup"}
"""The operator's overrides after a restore cannot be known in advance, so only the guard's is changed."""


@dataclass(frozen=True, slots=True)
class Master:
    """A control plane host. ``node``: its name in etcd and Kubernetes.

    ``reached`` is False if it did not respond at planning time; it must then be powered off. ``disabled``:
    folder to which its disable-etcd.sh moves the manifest of etcd, empty without that script.
    """

    host: str
    node: str
    layout: Layout
    client_url: str = ""
    reached: bool = True
    disabled: str = ""

    @property
    def data(self) -> str:
        return f"{self.layout.at(self.layout.data)}/member"

    @property
    def disabled_manifest(self) -> str:
        """The destination of etcd's manifest in disable-etcd.sh; empty without that script."""
        return f"{self.disabled}/etcd-pod.yaml" if self.disabled else ""

    def manifest(self, pod: str) -> str:
        return f"{self.layout.at(self.layout.manifests)}/{pod}-pod.yaml"


@dataclass(frozen=True, slots=True)
class ChosenBackup:
    """The backup to restore: facts of its manifest, and the location of the copy. ``host`` is empty for this
    machine; ``directory`` contains the files."""

    stamp: str
    taken: float  # epoch seconds
    when: str  # the time for people
    revision: int
    live_keys: int
    version: str  # OpenShift version; empty if unknown
    snapshot: File
    resources: File
    host: str
    directory: str
    origin: str  # the host on which it was taken

    @property
    def files(self) -> tuple[File, File]:
        return self.snapshot, self.resources

    @property
    def size(self) -> int:
        """Total size of both files, in bytes."""
        return self.snapshot.size + self.resources.size

    @property
    def home(self) -> str:
        """The name of its folder on this machine."""
        return folder_name(self.stamp, self.origin)


@dataclass(frozen=True, slots=True)
class FreshBackup:
    """The host of a fresh backup before anything is stopped. If ``host`` is empty none is possible, for the
    reason ``why``; ``size`` is its database's, in bytes."""

    host: str = ""
    size: int = 0
    why: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreTargets:
    """Hosts and paths that every kind of restore decides.

    ``stamp`` is part of the names of moved files; ``moved_manifests`` and ``moved_data`` are the folders to
    which cluster-restore.sh moves manifests and old data; ``lost`` describes what is lost;
    ``highest_revision`` is the highest ever seen. ``etcd_only``: only etcd is stopped and restarted, as from
    4.18 on. ``beside``: hosts whose old data is kept beside etcd's folder instead of inside it, as in older
    records.
    """

    cluster: str
    stamp: str
    recovery: Master
    others: tuple[Master, ...]
    waiting_pods: tuple[str, ...]
    moved_manifests: str
    moved_data: str
    lost: str
    data_size: int
    highest_revision: int = 0
    accept: tuple[Acceptance, ...] = ()
    api: bool = True  # whether rollouts can be requested and watched through it
    guard: bool = False  # the quorum guard has to be turned off
    etcd_only: bool = False
    beside: tuple[str, ...] = ()

    @property
    def overrides(self) -> Mapping[str, str]:
        return OTHERS

    @property
    def reached(self) -> tuple[Master, ...]:
        """The other hosts that the restore stops."""
        return tuple(m for m in self.others if m.reached)

    @property
    def off(self) -> tuple[Master, ...]:
        return tuple(m for m in self.others if not m.reached)

    @property
    def turns_guard_off(self) -> bool:
        """One node has no guard. Older records of a restore of etcd alone wrongly lack ``guard``."""
        return bool(self.others) if self.etcd_only else self.guard

    @property
    def pods(self) -> tuple[str, ...]:
        """The static pods that are stopped, in the documented order."""
        return PODS[:1] if self.etcd_only else PODS

    @property
    def file_left_in_data_dir(self) -> str:
        """A file that must stay in the data folder, because the script moves it along; empty for none."""
        return "revision.json" if self.etcd_only else ""

    @property
    def safety_copy(self) -> str:
        """On the recovery host: the copy of its present data, beside the data folder."""
        layout = self.recovery.layout
        return f"{layout.at(layout.data)}-before-{self.stamp}"

    @property
    def copied_data(self) -> str:
        """On the recovery host: the data of etcd within the safety copy."""
        return f"{self.safety_copy}/member"

    @property
    def previous_data(self) -> str:
        """On the recovery host: the location of its old data after the script."""
        return f"{self.moved_data}/member"

    @property
    def script(self) -> str:
        return self.recovery.layout.at(self.recovery.layout.restore_script)

    @property
    def what(self) -> str:
        """The procedure in words."""
        return "the restore"

    @property
    def size(self) -> int:
        """Bytes that are copied to the recovery host."""
        return 0

    @property
    def named(self) -> str:
        """The cluster in titles and in what is typed. With --ssh it has the name of one of its hosts."""
        hosts = {master.host for master in (self.recovery, *self.others)}
        return f"cluster {self.cluster}" if self.cluster in hosts else self.cluster

    @property
    def phrase(self) -> str:
        """The phrase to type at the gate."""
        return self.named

    def manifest_aside(self, master: Master, pod: str) -> str:
        """Beside the folder that the kubelet reads, on the same filesystem."""
        folder = posixpath.dirname(master.layout.at(master.layout.manifests))
        return f"{folder}/{pod}-pod.restore-{self.stamp}.yaml"

    def file_aside(self, path: str) -> str:
        """The new location of any other file: beside it, so that it is renamed and never copied."""
        return f"{path}.restore-{self.stamp}"

    def stopped_manifest(self, pod: str) -> str:
        """On the recovery host: the destination of a pod's manifest in cluster-restore.sh."""
        return f"{self.moved_manifests}/{pod}-pod.yaml"

    def data_aside(self, master: Master) -> str:
        """The new location of another host's data."""
        return master.layout.old_data(f"restore-{self.stamp}", within=master.host not in self.beside)


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreDecision(RestoreTargets):
    """All decisions of a restore from a backup.

    ``bump``: the script is asked to raise the revision. ``raising``: text that says whether
    it will be raised, empty in older records. ``ovn``: a releases.Ovn, the documented
    procedure for OVN-Kubernetes, or empty.
    """

    backup: ChosenBackup
    fresh: FreshBackup = FreshBackup()
    newest: str = ""  # stamp of the newest backup in the recovery host's folder before the restore
    stores: tuple[str, ...] = ()  # destinations of a new backup
    bump: bool = False
    raising: str = ""
    ovn: str = ""
    counted: bool = True  # whether revisions tell what is lost

    @property
    def fresh_folder(self) -> str:
        """On the host of the fresh backup: its folder."""
        masters = (self.recovery, *self.others)
        layout = next((m for m in masters if m.host == self.fresh.host), self.recovery).layout
        return f"{layout.at(layout.backups)}/{PRE_RESTORE_PREFIX}{self.stamp}"

    @property
    def folder(self) -> str:
        """On the recovery host: a folder with exactly the two files to restore."""
        layout = self.recovery.layout
        return f"{layout.at(layout.backups)}/restore-{self.stamp}"

    @property
    def what(self) -> str:
        return f"the restore of {self.backup.when}"

    @property
    def size(self) -> int:
        return self.backup.size

    @property
    def phrase(self) -> str:
        """The phrase to type at the gate: the cluster, and the backup's time."""
        return f"{self.named} {self.backup.when}"


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumDecision(RestoreTargets):
    """All decisions of a quorum restore. ``revision`` is that of the survivor's data at planning time."""

    revision: int

    @property
    def script(self) -> str:
        layout = self.recovery.layout
        return posixpath.join(posixpath.dirname(layout.at(layout.restore_script)), releases.QUORUM_RESTORE)

    @property
    def previous_data(self) -> str:
        """etcd continues to write to its own data: the old state is in the copy."""
        return self.copied_data

    @property
    def what(self) -> str:
        return f"the quorum restore on {self.recovery.host}"

    @property
    def phrase(self) -> str:
        return f"{self.named} goes on from {self.recovery.host}"
