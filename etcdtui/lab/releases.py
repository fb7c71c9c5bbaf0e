"""The differences between OpenShift releases in a lab: versions, pods and scripts.

One script source serves several releases. The lines ``#if FEATURE``, ``#unless FEATURE``, ``#else`` and
``#end`` mark the parts for releases with or without that feature.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

_PODS = ("etcdctl", "etcd", "etcd-metrics")
_READY = (*_PODS, "etcd-readyz")
_NEWEST = (*_READY, "etcd-rev")


@dataclass(frozen=True, slots=True)
class LabRelease:
    """An OpenShift release as the lab imitates it.

    ``features`` selects the parts of its scripts and the behavior of its operator:

    - checked: backups and snapshots are verified.
    - first: a restore stops etcd before the other pods, and uses the restore pod on disk.
    - bump: a restore can raise the revision.
    - only: a restore stops and restores only etcd.
    - guard: there are no rollouts unless the cluster can tolerate a failure.
    - guard-minimum: the quorum guard first counts the healthy members.
    - guard-pods: the quorum guard runs as static pods instead of a Deployment.
    - lease: the operator's lock is a Lease.
    - csr-v1: the API serves certificates.k8s.io/v1.
    - split: each kind of certificate has its own directory.
    - exec-v5: the API can close a command's input.
    """

    name: str
    openshift: str
    kubernetes: str
    containers: tuple[str, ...]  # containers of the etcd pod in order
    has: frozenset[str]

    @property
    def scripts(self) -> dict[str, str]:
        """The scripts in /usr/local/bin, each with the name of its source file."""
        restore = "cluster-restore-etcd.sh" if "only" in self.has else "cluster-restore.sh"
        found = {"cluster-backup.sh": "cluster-backup.sh", "cluster-restore.sh": restore}
        if "only" in self.has:
            found |= {name: name for name in ("disable-etcd.sh", "quorum-restore.sh")}
        return found

    @property
    def bump(self) -> int:
        """The amount by which a restore raises the revision by default."""
        return 1_000_000_000 if "only" in self.has else 0


def _words(*words: str) -> frozenset[str]:
    return frozenset(words)


_SINCE_6 = _words("checked", "csr-v1")
_SINCE_10 = _SINCE_6 | {"guard", "lease"}
_SINCE_12 = _SINCE_10 | {"guard-pods", "first", "bump"}
_SINCE_18 = _words("checked", "csr-v1", "guard", "guard-pods", "lease", "only")
_SINCE_19 = _SINCE_18 | {"guard-minimum"}

ERAS = {
    era.name: era
    for era in (
        LabRelease("4.5", "4.5.41", "v1.18.3", _PODS, _words("split")),
        LabRelease("4.10", "4.10.67", "v1.23.17", _PODS, _SINCE_10),
        LabRelease("4.12", "4.12.45", "v1.25.14", _READY, _SINCE_12),
        LabRelease("4.16", "4.16.3", "v1.29.6", _READY, _SINCE_12),
        LabRelease("4.19", "4.19.7", "v1.32.6", _NEWEST, _SINCE_19),
        LabRelease("newest", "4.21.2", "v1.34.2", _NEWEST, _SINCE_19),
    )
}
DEFAULT = ERAS["4.16"]


def kept(text: str, words: Collection[str]) -> str:
    """Return ``text`` without the parts that are meant for releases with other features."""
    lines, keep = [], True
    for line in text.splitlines(keepends=True):
        mark, _, word = line.strip().partition(" ")
        if mark == "#if":
            keep = word in words
        elif mark == "#unless":
            keep = word not in words
        elif mark == "#else":
            keep = not keep
        elif mark == "#end":
            keep = True
        elif keep:
            lines.append(line)
    return "".join(lines)
