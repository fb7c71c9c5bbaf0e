"""The files of a host. A directory exists if it was made, or if anything is in it."""

import copy
from dataclasses import dataclass

from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.openshift.paths import Layout
from tests.sim.data import MemberData

LAYOUT = Layout()
DATA = f"{LAYOUT.data}/member"
OLD_DATA_DIRECTORY = "/var/lib/etcd-backup"
STOPPED_MANIFESTS = "/home/core/assets/manifests-stopped"
# Where OpenShift's manual procedures put the data and the manifests
MOVED_DATA = ("/tmp/etcd/member", "/home/core/assets/old-member-data/member")
MOVED_MANIFEST_DIRECTORIES = ("/tmp", OLD_DATA_DIRECTORY, "/root/manifests-backup", STOPPED_MANIFESTS)
STATIC_PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
MANIFESTS = {pod: f"{LAYOUT.manifests}/{pod}-pod.yaml" for pod in STATIC_PODS}
# What the installer leaves for the restore scripts to copy
RESTORE_PODS = {
    RestorePod.BACKUP: f"{LAYOUT.host_certificates}/configmaps/restore-etcd-pod/pod.yaml",
    RestorePod.QUORUM: f"{LAYOUT.host_certificates}/configmaps/restore-etcd-pod/quorum-restore-pod.yaml",
}
DIRECTORY = "directory"


@dataclass(frozen=True)
class File:
    content: bytes = b""
    modified: float = 0.0
    mode: int = 0o600
    disk_bytes: int = 0  # of a snapshot, whose content stands for a database of this size


@dataclass(frozen=True)
class Manifest:
    revision: int
    restore: RestorePod | None = None
    bumps_revision: bool = False
    edited_label: int | None = None

    @property
    def label(self):
        """The revision that the operator sees."""
        return self.revision if self.edited_label is None else self.edited_label


class HostFiles(dict):
    """Maps each path to a File, a Manifest, a MemberData or DIRECTORY."""

    def __deepcopy__(self, memo):
        """Only a member's data is ever changed in place."""
        copies = {
            path: copy.deepcopy(entry, memo) for path, entry in self.items() if isinstance(entry, MemberData)
        }
        return HostFiles(self | copies)

    def count_bytes(self):
        """Return the space that the files and the members' databases take."""
        total = 0
        for entry in self.values():
            if type(entry) is File:
                total += entry.disk_bytes or len(entry.content)
            elif type(entry) is MemberData:
                total += entry.file_bytes
        return total

    def list_tree(self, path):
        prefix = f"{path}/"
        return [name for name in self if name == path or name.startswith(prefix)]

    def exists(self, path):
        return bool(path) and (path in self or bool(self.list_tree(path)))

    def is_directory(self, path):
        return self.exists(path) and not isinstance(self.get(path), File | Manifest)

    def list_directory(self, directory):
        below = (
            name.removeprefix(f"{directory}/") for name in self.list_tree(directory) if name != directory
        )
        return sorted({name.partition("/")[0] for name in below})

    def list_manifests(self, pod):
        """Return the files that define the pod, in the kubelet's order. Here, a copy's name says which."""
        prefix = f"{LAYOUT.manifests}/{pod}"
        return sorted([path for path in self if path.startswith(prefix)])

    def find_manifest(self, pod):
        """The kubelet reads every file whose name has no leading dot, and keeps the last for each pod."""
        paths = self.list_manifests(pod)
        return self[paths[-1]] if paths else None

    def make_directory(self, path):
        self.setdefault(path, DIRECTORY)

    def remove(self, path):
        for name in self.list_tree(path):
            del self[name]

    def copy_tree(self, source, target):
        for name in self.list_tree(source):
            entry = self[name]
            self[target + name.removeprefix(source)] = copy.copy(entry)

    def move(self, source, target):
        """Like ``mv -n -T``. Return whether anything was moved."""
        if self.exists(target):
            return False
        moved = {target + name.removeprefix(source): self.pop(name) for name in self.list_tree(source)}
        self.update(moved)
        return bool(moved)

    def replace(self, source, target):
        """Like ``mv -f -T``."""
        self.remove(target)
        self.move(source, target)
