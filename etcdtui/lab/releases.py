"""The differences between OpenShift releases in a lab: versions, pods and scripts.

One script source serves several releases. The lines ``#if FEATURE``, ``#unless FEATURE``, ``#else`` and
``#end`` mark the parts for releases with or without that feature.
"""

from collections.abc import Collection
from dataclasses import dataclass
from functools import cache

_BASE_CONTAINERS = ("etcdctl", "etcd", "etcd-metrics")
_WITH_READYZ = (*_BASE_CONTAINERS, "etcd-readyz")
_WITH_ETCD_REV = (*_WITH_READYZ, "etcd-rev")


@dataclass(frozen=True, slots=True)
class LabRelease:
    """An OpenShift release as the lab imitates it.

    ``features`` selects the parts of its scripts and the behavior of its operator:

    - checked: backups and snapshots are verified.
    - cached-tools: the scripts keep the host's etcdctl instead of overwriting it each time.
    - host-pod: a restore uses the host's restore pod instead of the backup's.
    - first: a restore stops etcd before the other pods.
    - bump: a restore can raise the revision.
    - only: a restore stops and restores only etcd.
    - guard: there are no rollouts unless the cluster can tolerate a failure.
    - guard-minimum: the quorum guard first counts the healthy members.
    - guard-pods: the quorum guard runs as static pods instead of a Deployment.
    - lease: the operator's lock is a Lease.
    - machine-hooks: the operator adds and removes members with their Machines.
    - csr-v1: the API serves certificates.k8s.io/v1.
    - cached-lists: the API serves plain lists from its cache, as Kubernetes does from 1.31.
    - own-signer: etcd's signer is in openshift-etcd instead of openshift-config.
    - split: each kind of certificate has its own directory.
    - exec-v5: the API can close a command's input.
    """

    name: str
    openshift_version: str
    kubernetes_version: str
    containers: tuple[str, ...]  # containers of the etcd pod in order
    features: frozenset[str]

    @property
    def scripts(self) -> dict[str, str]:
        """The scripts in /usr/local/bin, each with the name of its source file."""
        restore = "cluster-restore-etcd.sh" if "only" in self.features else "cluster-restore.sh"
        sources = {"cluster-backup.sh": "cluster-backup.sh", "cluster-restore.sh": restore}
        if "only" in self.features:
            sources |= {name: name for name in ("disable-etcd.sh", "quorum-restore.sh")}
        return sources

    def is_at_least(self, release: str) -> bool:
        """Return whether this is that release, such as 4.18, or a later one."""
        return _parse_release(self.openshift_version) >= _parse_release(release)

    @property
    def signer_namespace(self) -> str:
        return "openshift-etcd" if "own-signer" in self.features else "openshift-config"

    @property
    def revision_bump(self) -> int:
        """The amount by which a restore raises the revision by default."""
        return 1_000_000_000 if "only" in self.features else 0


@cache
def _parse_release(version: str) -> tuple[int, ...]:
    return tuple(map(int, version.split(".")[:2]))


def _make_feature_set(*features: str) -> frozenset[str]:
    return frozenset(features)


_SINCE_4_6 = _make_feature_set("checked", "csr-v1", "host-pod")
_SINCE_4_10 = _SINCE_4_6 | {"guard", "lease"}
_SINCE_4_12 = _SINCE_4_10 | {"guard-pods", "first", "bump", "machine-hooks"}
_SINCE_4_18 = _SINCE_4_10 | {"guard-pods", "only", "cached-lists", "own-signer", "machine-hooks"}
_SINCE_4_19 = _SINCE_4_18 | {"guard-minimum"}

LAB_RELEASES = {
    release.name: release
    for release in (
        LabRelease("4.5", "4.5.41", "v1.18.3", _BASE_CONTAINERS, _make_feature_set("split")),
        LabRelease("4.10", "4.10.67", "v1.23.17", _BASE_CONTAINERS, _SINCE_4_10 | {"cached-tools"}),
        LabRelease("4.12", "4.12.45", "v1.25.14", _WITH_READYZ, _SINCE_4_12),
        LabRelease("4.16", "4.16.3", "v1.29.6", _WITH_READYZ, _SINCE_4_12),
        LabRelease("4.19", "4.19.7", "v1.32.6", _WITH_ETCD_REV, _SINCE_4_19),
        LabRelease("newest", "4.21.2", "v1.34.2", _WITH_ETCD_REV, _SINCE_4_19),
    )
}
DEFAULT_RELEASE = LAB_RELEASES["4.16"]


def select_release_parts(text: str, features: Collection[str]) -> str:
    """Return ``text`` without the parts that are meant for releases with other features."""
    lines: list[str] = []
    keep = True
    for line in text.splitlines(keepends=True):
        directive, _, feature = line.strip().partition(" ")
        if directive == "#if":
            keep = feature in features
        elif directive == "#unless":
            keep = feature not in features
        elif directive == "#else":
            keep = not keep
        elif directive == "#end":
            keep = True
        elif keep:
            lines.append(line)
    return "".join(lines)
