"""The OpenShift cluster ID and release from the ClusterVersion object in the API, etcd or a snapshot."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class ClusterVersion:
    """The identity of an OpenShift cluster. Both fields are empty if unknown or without OpenShift.

    ``cluster_id`` is assigned at installation. ``version`` is the full release that the cluster has or is
    being updated to, for example 4.16.3.
    """

    cluster_id: str = ""
    version: str = ""

    def __str__(self) -> str:
        release = f", release {self.version}" if self.version else ""
        return f"OpenShift cluster {self.cluster_id}{release}"

    def is_different_cluster(self, other: ClusterVersion) -> bool:
        """Return whether both IDs are known and differ."""
        return bool(self.cluster_id and other.cluster_id) and self.cluster_id != other.cluster_id
