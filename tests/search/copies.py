"""Every copy of etcd's data that really exists, whether or not etcdtui can find it."""

import posixpath
from dataclasses import dataclass
from pathlib import Path

from tests.sim.data import EtcdState, MemberData
from tests.sim.files import LAYOUT, File

TRUNCATED_BYTES = 8192 + 32  # a plausible size for a snapshot, but not the one in its manifest


@dataclass(frozen=True)
class Copy:
    """A member's directory or an intact snapshot, with its state at one moment."""

    host: str  # empty for etcdtui's machine and its store
    path: str
    state: EtcdState
    data: MemberData | None = None  # None for a snapshot

    def has_all_of(self, state):
        return self.state.origin == state.origin and not self.state.count_missing_writes(state)

    def __str__(self):
        return f"{self.path} on {self.host or 'this machine'}: {self.state.writes}"


def list_databases(cluster):
    return [
        Copy(host.name, path, entry.state, entry)
        for host in cluster.hosts.values()
        for files in (host.files, host.unmounted_files or {})
        for path, entry in files.items()
        if isinstance(entry, MemberData)
    ]


def list_snapshots(cluster, directory):
    on_hosts = [
        (host.name, path, entry.content)
        for host in cluster.hosts.values()
        for path, entry in host.files.items()
        if isinstance(entry, File) and path.endswith(".db")
    ]
    local = [("", str(path), path.read_bytes()) for path in sorted(directory.rglob("*.db"))]
    return [
        Copy(host, path, state)
        for host, path, content in on_hosts + local
        if (state := cluster.etcd.read_snapshot(content))
    ]


def is_backup(cluster, directory, copy):
    """Return whether a snapshot has its archive, was not forced, and is where etcdtui looks for backups."""
    path = Path(copy.path)
    archive = path.with_name(f"{path.stem.replace('snapshot_', 'static_kuberesources_')}.tar.gz")
    if copy.data or "DIRTY" in path.name:
        return False
    if not copy.host:
        return path.parent.parent in (directory / "backups", directory / "nas/prod") and archive.exists()
    parents = {str(path.parent), posixpath.dirname(path.parent)}
    return bool(parents & set(LAYOUT.backup_search_paths)) and str(archive) in cluster.hosts[copy.host].files


def list_copies(cluster, directory):
    return list_databases(cluster) + list_snapshots(cluster, directory)
