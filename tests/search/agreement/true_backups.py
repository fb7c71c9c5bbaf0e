"""The backups that really exist, read from the files without any of etcdtui's rules."""

import json
import posixpath
import re
from collections import defaultdict
from dataclasses import dataclass

from tests.search.agreement.user_files import STORE_NAME
from tests.sim.cluster import OPENSHIFT_ID
from tests.sim.files import LAYOUT, File

STAMP_PATTERN = re.compile(r"\d{4}-\d\d-\d\d_\d{6}")


@dataclass(frozen=True)
class TrueBackup:
    stamp: str
    location: str  # a host's name, "here" or the store's name
    is_ours: bool  # it has both files, and no other cluster's manifest
    is_verified: bool
    is_packed: bool
    is_reachable: bool


def list_true_backups(cluster, directory):
    """Return the backups and parts of backups, newest first. Each is in one location."""
    groups = defaultdict(dict)
    for location, name, content in _iter_files(cluster, directory):
        if stamp := STAMP_PATTERN.search(name):
            groups[stamp[0], location][name] = content
    return [_describe(cluster, *key, groups[key]) for key in sorted(groups, reverse=True)]


def _iter_files(cluster, directory):
    for host in cluster.hosts.values():
        for path, file in host.files.items():
            if path.startswith(f"{LAYOUT.backups}/") and isinstance(file, File):
                yield host.name, posixpath.basename(path), file.content
    for location, root in (("here", "backups"), (STORE_NAME, STORE_NAME)):
        for path in (directory / root).rglob("*.*"):
            yield location, path.name, path.read_bytes()


def _describe(cluster, stamp, location, files):
    def has_file(suffix):
        return any(name.endswith(suffix) for name in files)

    manifests = [json.loads(content) for name, content in files.items() if name.endswith(".json")]
    is_foreign = any(manifest["cluster"]["openshift_id"] != OPENSHIFT_ID for manifest in manifests)
    is_ours = has_file((".db", ".db.gz")) and has_file(".tar.gz") and not is_foreign
    host = cluster.hosts.get(location)
    return TrueBackup(
        stamp,
        location,
        is_ours,
        is_verified=is_ours and has_file(".db") and bool(manifests),
        is_packed=has_file(".db.gz"),
        is_reachable=host is None or (host.is_on and not host.ssh_fault),
    )
