"""The features of an OpenShift release, from ClusterVersion and the scripts on a host. No I/O.

Nothing is guessed: unknown features are None. Source: all release branches of the cluster-etcd-operator.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.openshift.csrs import V1, V1BETA1

MARK = "Created by cluster-etcd-operator"

RESTORE = "cluster-restore.sh"
DISABLE, QUORUM_RESTORE = "disable-etcd.sh", "quorum-restore.sh"

OLDEST = (4, 5)  # earlier releases are not supported
GUARD_SINCE = (4, 10)
V1_SINCE = (4, 6)
OVN_PER_NODE_SINCE = (4, 14)
DELAYED_CERTIFICATES_SINCE = (4, 17)


class RestoreScriptVariant(StrEnum):
    """Variant of cluster-restore.sh; the value names its releases."""

    ALL_UNCHECKED = "4.5"
    ALL_CHECKED = "4.6 to 4.10"
    ETCD_FIRST = "4.11 to 4.17"
    ETCD_ONLY = "4.18 and newer"


class Bump(StrEnum):
    """Whether a restore raises the revision, which makes watchers list everything again."""

    NEVER = "never"
    ON_REQUEST = "on request"
    ALWAYS = "always"


class Ovn(StrEnum):
    """Documented treatment of OVN-Kubernetes after a restore; the value names the releases."""

    BY_DOCUMENT = "4.11 to 4.13"  # separate steps in the documentation, not implemented here
    PER_NODE = "4.14 to 4.17"


@dataclass(frozen=True, slots=True)
class RestoreScript:
    """What a cluster-restore.sh does.

    ``containers`` are those it waits for, in order. ``stops_all_pods`` is True if it stops all four static
    pods, not only etcd's.
    """

    way: RestoreScriptVariant
    stops_all: bool
    bump: Bump
    containers: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Release:
    """Known features of a platform; None or empty if its release is unknown."""

    guard: bool | None = None  # the operator's quorum guard must be disabled to replace a member
    secrets: bool | None = None  # three secrets of the node must be deleted to replace its member
    csrs: str = ""  # API path of certificate signing requests
    rollout_delays_certificates: bool = False  # the operator issues none until its rollout has ended


def recognise(version: str) -> Release:
    """Return the features of a release. ``version`` comes from ClusterVersion, and is empty if unknown."""
    release = _release(version)
    if release is None or release < OLDEST:
        return Release()
    csrs = V1 if release >= V1_SINCE else V1BETA1
    return Release(release >= GUARD_SINCE, True, csrs, release >= DELAYED_CERTIFICATES_SINCE)


def ovn(version: str, way: RestoreScriptVariant) -> Ovn | None:
    """Return the OVN cleanup that a restore needs, or None if it needs none.

    The variant of cluster-restore.sh decides whether one is needed, and the release, if known, decides which.
    """
    release = _release(version)
    if way is not RestoreScriptVariant.ETCD_FIRST:
        return None
    return Ovn.PER_NODE if release and release >= OVN_PER_NODE_SINCE else Ovn.BY_DOCUMENT


def parse_restore(text: str) -> RestoreScript | None:
    """Derive what a cluster-restore.sh does from its commands. Return None if they match no known release."""
    code = _code(text)
    containers = _containers(code)
    stops_all, checks = "kube-apiserver" in containers, _checks(code)
    if "etcd" not in containers:
        return None
    switched = "ETCD_ETCDCTL_RESTORE" in code or "etcd-readyz" in containers
    match stops_all, checks, switched:
        case True, False, False:
            way = RestoreScriptVariant.ALL_UNCHECKED
        case True, True, False:
            way = RestoreScriptVariant.ALL_CHECKED
        case True, True, True:
            way = RestoreScriptVariant.ETCD_FIRST
        case False, True, True:
            way = RestoreScriptVariant.ETCD_ONLY
        case _:
            return None
    bump = Bump.ON_REQUEST if "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP" in code else Bump.NEVER
    if way is RestoreScriptVariant.ETCD_ONLY and bump is Bump.NEVER:
        bump = Bump.ALWAYS
    return RestoreScript(way, stops_all, bump, containers)


def _release(version: str) -> tuple[int, int] | None:
    match = re.match(r"v?(\d{1,3})\.(\d{1,3})(?:[.\-+]|\Z)", version)
    return (int(match[1]), int(match[2])) if match else None


def _code(text: str) -> str:
    """Remove the comments, which do not necessarily match the commands."""
    return "\n".join(line for line in text.splitlines() if not line.lstrip().startswith("#"))


def _checks(code: str) -> bool:
    return "check_snapshot_status" in code or "snapshot status" in code


def _containers(code: str) -> tuple[str, ...]:
    """Return the names in a list …_CONTAINERS=(…), or in the arguments of wait_for_containers_to_stop."""
    lists = re.findall(r"\w*CONTAINERS=\(([^)]*)\)", code)
    lists += re.findall(r"^\s*wait_for_containers_to_stop((?: [a-z][a-z0-9-]*)+)\s*$", code, re.MULTILINE)
    names = (word.strip("\"'") for one in lists for word in one.split())
    return tuple(dict.fromkeys(name for name in names if re.fullmatch(r"[a-z][a-z0-9-]*", name)))
