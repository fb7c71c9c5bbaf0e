"""The features of an OpenShift release, from ClusterVersion and the scripts on a host. No I/O.

Nothing is guessed: unknown features are None. Source: all release branches of the cluster-etcd-operator.
"""

import re
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift.csrs import V1_PATH, V1BETA1_PATH

OPERATOR_SCRIPT_MARKER = "Created by cluster-etcd-operator"

RESTORE_SCRIPT_NAME = "cluster-restore.sh"
QUORUM_RESTORE_SCRIPT_NAME = "quorum-restore.sh"

OLDEST_SUPPORTED = (4, 5)  # earlier releases are not supported
QUORUM_GUARD_SINCE = (4, 8)  # a backport; the early updates of 4.8 to 4.11 lack it
CSR_V1_SINCE = (4, 6)
OVN_CLEANUP_SINCE, OVN_PER_NODE_SINCE, OVN_CLEANUP_BEFORE = (4, 11), (4, 14), (4, 18)
DELAYED_CERTIFICATES_SINCE = (4, 17)


class RestoreScriptVariant(StrEnum):
    """Variant of cluster-restore.sh; the value names its releases."""

    ALL_UNCHECKED = "4.5"
    ALL_CHECKED = "4.6 to 4.10"
    ETCD_FIRST = "4.11 to 4.17"
    ETCD_ONLY = "4.18 and newer"


class RevisionBump(StrEnum):
    """Whether a restore raises the revision, which makes watchers list everything again."""

    NEVER = "never"
    ON_REQUEST = "on request"
    ALWAYS = "always"


class OvnCleanup(StrEnum):
    """Documented treatment of OVN-Kubernetes after a restore; the value names the releases."""

    MANUAL = "4.11 to 4.13"  # separate steps in the documentation, not implemented here
    PER_NODE = "4.14 to 4.17"


@dataclass(frozen=True, slots=True)
class RestoreScriptTraits:
    """What a cluster-restore.sh does.

    ``containers`` are those it waits for, in order. ``stops_all_pods`` is True if it stops all four static
    pods, not only etcd's.
    """

    variant: RestoreScriptVariant
    stops_all_pods: bool
    bump: RevisionBump
    containers: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ReleaseFeatures:
    """Known features of a platform; None or empty if its release is unknown."""

    has_quorum_guard: bool | None = None  # it holds back rollouts while no failure is tolerated
    # Whether three secrets of the node must be deleted to replace its member.
    needs_secret_deletion: bool | None = None
    csr_path: str = ""  # API path of certificate signing requests
    rollout_delays_certificates: bool = False  # the operator issues none until its rollout has ended
    guard_keeps_certificates: bool = False  # those of a deleted Node stay while the quorum guard holds


def get_release_features(version: str) -> ReleaseFeatures:
    """Return the features of a release. ``version`` comes from ClusterVersion, and is empty if unknown."""
    release = _parse_release(version)
    if release is None or release < OLDEST_SUPPORTED:
        return ReleaseFeatures()
    csr_path = V1_PATH if release >= CSR_V1_SINCE else V1BETA1_PATH
    return ReleaseFeatures(
        has_quorum_guard=release >= QUORUM_GUARD_SINCE,
        needs_secret_deletion=True,
        csr_path=csr_path,
        rollout_delays_certificates=release >= DELAYED_CERTIFICATES_SINCE,
        guard_keeps_certificates=release == DELAYED_CERTIFICATES_SINCE,
    )


def get_ovn_cleanup(version: str) -> OvnCleanup | None:
    """Return the OVN cleanup that a restore of this release needs, or None if it needs none.

    Raises UnexpectedOutput if ``version`` names no release.
    """
    release = _parse_release(version)
    if release is None:
        raise UnexpectedOutput("The ClusterVersion names no release.")
    if not OVN_CLEANUP_SINCE <= release < OVN_CLEANUP_BEFORE:
        return None
    return OvnCleanup.PER_NODE if release >= OVN_PER_NODE_SINCE else OvnCleanup.MANUAL


def choose_ovn_cleanup(version: str, variant: RestoreScriptVariant) -> str:
    """Return the releases that need an OVN cleanup, or "" if this is known to be none of them."""
    if variant is RestoreScriptVariant.ETCD_ONLY:
        return ""
    return "" if _parse_release(version) and not get_ovn_cleanup(version) else "4.11 to 4.17"


def parse_restore_script(text: str) -> RestoreScriptTraits | None:
    """Derive what a cluster-restore.sh does from its commands. Return None if they match no known release."""
    code = _strip_comments(text)
    containers = _parse_awaited_containers(code)
    stops_all = "kube-apiserver" in containers
    checks_snapshot = _has_snapshot_check(code)
    if "etcd" not in containers:
        return None
    has_newer_features = "ETCD_ETCDCTL_RESTORE" in code or "etcd-readyz" in containers
    match stops_all, checks_snapshot, has_newer_features:
        case True, False, False:
            variant = RestoreScriptVariant.ALL_UNCHECKED
        case True, True, False:
            variant = RestoreScriptVariant.ALL_CHECKED
        case True, True, True:
            variant = RestoreScriptVariant.ETCD_FIRST
        case False, True, True:
            variant = RestoreScriptVariant.ETCD_ONLY
        case _:
            return None
    bump = RevisionBump.ON_REQUEST if "ETCD_ETCDCTL_RESTORE_ENABLE_BUMP" in code else RevisionBump.NEVER
    if variant is RestoreScriptVariant.ETCD_ONLY and bump is RevisionBump.NEVER:
        bump = RevisionBump.ALWAYS
    return RestoreScriptTraits(variant, stops_all, bump, containers)


def _parse_release(version: str) -> tuple[int, int] | None:
    match = re.match(r"v?(\d{1,3})\.(\d{1,3})(?:[.\-+]|\Z)", version)
    return (int(match[1]), int(match[2])) if match else None


def _strip_comments(text: str) -> str:
    """Remove the comments, which do not necessarily match the commands."""
    return "\n".join(line for line in text.splitlines() if not line.lstrip().startswith("#"))


def _has_snapshot_check(code: str) -> bool:
    return "check_snapshot_status" in code or "snapshot status" in code


def _parse_awaited_containers(code: str) -> tuple[str, ...]:
    """Return the names in a list …_CONTAINERS=(…), or in the arguments of wait_for_containers_to_stop."""
    lists = re.findall(r"\w*CONTAINERS=\(([^)]*)\)", code)
    lists += re.findall(r"^\s*wait_for_containers_to_stop((?: [a-z][a-z0-9-]*)+)\s*$", code, re.MULTILINE)
    names = (word.strip("\"'") for name_list in lists for word in name_list.split())
    return tuple(dict.fromkeys(name for name in names if re.fullmatch(r"[a-z][a-z0-9-]*", name)))
