"""The simulated quorum guard, which blocks new revisions while the cluster cannot tolerate a failure.

Source: cluster-etcd-operator, ``CheckSafeToScaleCluster`` in ``ceohelpers/bootstrap.go`` and its callers,
release-4.10, 4.12, 4.16 to 4.20, and 5.0. On all of them it allows everything while any node is behind the
latest revision, as a new Node is. Only release-4.14 as of 20 November 2023 was found without that exemption.
"""

import math
from collections.abc import Callable, Collection, Sequence

from etcdtui.lab.members import LabMember
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import read_field
from etcdtui.lab.operators.conditions import ConditionReport, report_error
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays

OVERRIDE_KEY = "useUnsupportedUnsafeNonHANonProductionUnstableEtcd"
MIN_HEALTHY_MEMBERS = 3
# Before 4.18, each controller that prepares a part of a revision asks the guard itself.
_CONDITIONS_BY_CONTROLLER = {
    "EtcdEndpointsController": "EtcdEndpointsDegraded",
    "TargetConfigController": "TargetConfigControllerDegraded",
    "EtcdCertSignerController": "EtcdCertSignerControllerDegraded",
}


class HealthCache:
    """The members and their health as the guard knows them, which can be a minute old.

    Source: ``etcdcli/cached_members.go`` and ``starter.go``, release-4.16 to 4.19 and 4.22. Release-4.12 to
    4.15 have no cache.
    """

    def __init__(self, release: LabRelease, pace: LabDelays, clock: Clock) -> None:
        self.is_used = release.is_at_least("4.16")
        self._pace, self._clock = pace, clock
        self._health: tuple[Sequence[LabMember], Collection[str]] = ((), ())
        self._expires_at = -math.inf

    def read(
        self, members: Sequence[LabMember], healthy_ids: Collection[str]
    ) -> tuple[Sequence[LabMember], Collection[str]]:
        """Return the kept members and healthy IDs, or the present ones if those have expired."""
        if self._clock() >= self._expires_at:
            self._health = members, healthy_ids
            if members and self.is_used:  # an error is not kept
                self._expires_at = self._clock() + self._pace.health
        return self._health

    def expire(self) -> None:
        self._expires_at = -math.inf


def is_overridden(spec: Document) -> bool:
    """Return whether an override in the etcd resource disables the quorum guard."""
    overrides = spec.get("unsupportedConfigOverrides")
    value = overrides.get(OVERRIDE_KEY) if isinstance(overrides, dict) else None
    return value is True or value == "true"


def explain_refusal(
    release: LabRelease,
    spec: Document,
    members: Sequence[LabMember],
    is_healthy: Callable[[LabMember], bool],
    node_count: int,
) -> str:
    """Return the operator's message if the quorum guard would refuse a revision, or an empty string."""
    replicas = read_field(spec, "observedConfig", "controlPlane", "replicas") or MIN_HEALTHY_MEMBERS
    if "guard" not in release.features or is_overridden(spec) or replicas < MIN_HEALTHY_MEMBERS:
        return ""
    if node_count < MIN_HEALTHY_MEMBERS and not release.is_at_least("4.16"):  # also read: 4.13 to 4.15
        return f"CheckSafeToScaleCluster 3 nodes are required, but only {node_count} are available"
    if not members:
        return "CheckSafeToScaleCluster couldn't determine member health: context deadline exceeded"
    healthy_count = sum(map(is_healthy, members))
    if "guard-minimum" in release.features and healthy_count < MIN_HEALTHY_MEMBERS:
        return (
            f"CheckSafeToScaleCluster found {healthy_count} healthy member(s) out of the "
            f"{MIN_HEALTHY_MEMBERS} "
            "required by the HAScalingStrategy"
        )
    quorum = len(members) // 2 + 1
    if len(members) <= quorum:
        state = f"etcd cluster has quorum of {quorum}"
    elif healthy_count <= quorum:
        state = f"etcd cluster has quorum of {quorum} and {healthy_count} healthy members"
    else:
        return ""
    details = " ".join(_describe_health(member, is_healthy(member)) for member in members)
    return f"{state} which is not fault tolerant: [{details}]"


def report_refusal(release: LabRelease, refusal: str) -> list[ConditionReport]:
    """Return the conditions in which this release shows a refusal, or that there is none."""
    if release.is_at_least("4.18"):
        return [report_error("RevisionControllerDegraded", refusal)]
    return [
        report_error(condition, refusal and f"{controller} can't evaluate whether quorum is safe: {refusal}")
        for controller, condition in _CONDITIONS_BY_CONTROLLER.items()
    ]


def _describe_health(member: LabMember, healthy: bool) -> str:
    error = "<nil>" if healthy else "health check failed: context deadline exceeded"
    return (
        f'{{Member:ID:{int(member.id, 16)} name:"{member.name}" peer_urls:"{member.peer_url}" '
        f"Healthy:{str(healthy).lower()} Took: Error:{error}}}"
    )
