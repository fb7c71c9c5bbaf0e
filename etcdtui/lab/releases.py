"""Differences between OpenShift releases in a lab: versions, pods, scripts.

One script text serves several releases. ``#if WORD`` or ``#unless WORD``, ``#else`` and ``#end`` on separate
lines mark the parts for releases with or without that word.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

_PODS = ("etcdctl", "etcd", "etcd-metrics")
_READY = (*_PODS, "etcd-readyz")
_NEWEST = (*_READY, "etcd-rev")


@dataclass(frozen=True, slots=True)
class LabRelease:
    """A release. ``has``: words for its script parts and for the features of its operator:

    checked (verifies backups and snapshots), first (stops etcd before the others, and restores it with the
    pod on disk), bump (a restore can raise the revision), only (stops and restores only etcd), guard (no
    rollouts unless a failure is tolerated), guard-minimum (the guard first counts the healthy members),
    guard-pods (static pods instead of a Deployment), lease (the operator's lock is a Lease), csr-v1, split (a
    folder for each kind of certificate), exec-v5 (its API can close a command's input).
    """

    name: str
    openshift: str
    kubernetes: str
    containers: tuple[str, ...]  # containers of the etcd pod in order
    has: frozenset[str]

    @property
    def scripts(self) -> dict[str, str]:
        """Scripts in /usr/local/bin with their source files."""
        restore = "cluster-restore-etcd.sh" if "only" in self.has else "cluster-restore.sh"
        found = {"cluster-backup.sh": "cluster-backup.sh", "cluster-restore.sh": restore}
        if "only" in self.has:
            found |= {name: name for name in ("disable-etcd.sh", "quorum-restore.sh")}
        return found

    @property
    def bump(self) -> int:
        """Amount by which a restore raises the revision by default."""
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
    """``text`` without the parts of other releases."""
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
