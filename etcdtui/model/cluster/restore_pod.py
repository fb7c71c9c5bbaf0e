"""The pods that OpenShift's restore scripts start in the place of etcd's own. Pure.

One stays until the etcd operator installs a revision on its node, and must not be restarted until then.
"""

from __future__ import annotations

from enum import StrEnum


class RestorePod(StrEnum):
    """The value is the part of the pod's command that no other etcd pod has."""

    BACKUP = "snapshot restore"
    QUORUM = "--force-new-cluster"

    @property
    def restart_effect(self) -> str:
        if self is RestorePod.QUORUM:
            return "each start of that pod drops all other members"
        return "that pod does not start a second time"


def recognize_restore_pod(command: str) -> RestorePod | None:
    return next((kind for kind in RestorePod if kind.value in command), None)
