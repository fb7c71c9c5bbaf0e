"""Paths on a control plane host. Every path can be overridden in clusters.toml."""

import posixpath
from dataclasses import dataclass, fields

# From 4.8 to 4.14, the etcd operator takes a backup in a subdirectory of this before an update.
UPDATE_BACKUPS_PATH = "/etc/kubernetes/cluster-backup"


@dataclass(frozen=True, slots=True)
class Layout:
    """Paths on a control plane node. ``root`` is prepended to each of them (for a chroot or a lab).

    Source of the defaults: the cluster-etcd-operator's scripts and the documentation of OpenShift 4.
    """

    root: str = ""
    manifests: str = "/etc/kubernetes/manifests"
    resources: str = "/etc/kubernetes/static-pod-resources"
    etcd_scripts: str = "/etc/kubernetes/static-pod-resources/etcd-certs/configmaps/etcd-scripts"
    # etcd.env has the certificate paths inside the pod, which need not exist on the host.
    pod_certificates: str = "/etc/kubernetes/static-pod-certs"
    host_certificates: str = "/etc/kubernetes/static-pod-resources/etcd-certs"
    client_tools: str = "/etc/kubernetes/static-pod-resources/bin"
    data: str = "/var/lib/etcd"
    backup_script: str = "/usr/local/bin/cluster-backup.sh"
    restore_script: str = "/usr/local/bin/cluster-restore.sh"
    backups: str = "/home/core/backup"
    # The backup directory in the documentation of OpenShift 4. It is searched too, but never written to.
    other_backups: str = "/home/core/assets/backup"
    jobs: str = "/var/tmp/etcdtui"
    sudo: tuple[str, ...] = ("sudo", "-n")

    def resolve(self, path: str) -> str:
        """Return ``path`` below this host's root."""
        return f"{self.root}{path}" if self.root else path

    def build_old_data_path(self, name: str, *, inside_data_directory: bool = False) -> str:
        """Return a path for etcd's old data, next to the data directory, which must be empty for a restore.

        Pass ``inside_data_directory`` if that directory is a mount point, because moving the data out would
        copy gigabytes.
        """
        separator = "/member-" if inside_data_directory else "-"
        return f"{self.resolve(self.data)}{separator}{name}"

    @property
    def former_members_file(self) -> str:
        """Where a restore notes the IDs of the members that it has superseded, one in hex on each line."""
        return f"{self.resolve(self.data)}/member/etcdtui-former-members"

    @property
    def other_backup_directory(self) -> str:
        """``other_backups`` on this host, or "" if the search of ``backups`` covers it."""
        other = self.other_backups
        already_covered = other in ("", self.backups) or posixpath.dirname(other) == self.backups
        return "" if already_covered else self.resolve(other)

    @property
    def backup_search_paths(self) -> tuple[str, ...]:
        """The directories that are searched for backups, one level deep, without duplicates."""
        paths = (self.resolve(self.backups), self.other_backup_directory, self.resolve(UPDATE_BACKUPS_PATH))
        return tuple(dict.fromkeys(filter(None, paths)))

    @property
    def node_kubeconfigs(self) -> str:
        """The directory of the administrator's kubeconfigs, which exists from OpenShift 4.6."""
        return f"{self.resolve(self.resources)}/kube-apiserver-certs/secrets/node-kubeconfigs"

    @property
    def restore_pods(self) -> str:
        """The directory of the manifests that the restore scripts install."""
        return self.resolve(f"{self.host_certificates}/configmaps/restore-etcd-pod")

    @property
    def restore_pod(self) -> str:
        """The manifest that cluster-restore.sh installs. Its images are those of etcd's usual pod."""
        return f"{self.restore_pods}/pod.yaml"

    @property
    def etcd_env(self) -> str:
        return self.resolve(f"{self.etcd_scripts}/etcd.env")

    @property
    def common_tools(self) -> str:
        return self.resolve(f"{self.etcd_scripts}/etcd-common-tools")


PATH_FIELDS = tuple(f.name for f in fields(Layout) if f.name != "sudo")
