"""The pods that OpenShift's restore scripts start instead of the regular etcd pod.

Such a pod stays until the etcd operator installs a revision on its node, and must not be restarted before
then.
"""

from enum import StrEnum


class RestorePod(StrEnum):
    """A kind of restore pod. The value is the part of its command that no other etcd pod has."""

    BACKUP = "snapshot restore"
    QUORUM = "--force-new-cluster"

    @property
    def restart_effect(self) -> str:
        if self is RestorePod.QUORUM:
            return "that pod drops all other members every time it starts"
        return "that pod cannot start a second time"


def recognize_restore_pod(command: str) -> RestorePod | None:
    return next((kind for kind in RestorePod if kind.value in command), None)
