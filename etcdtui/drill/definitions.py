"""The data types that define a drill: its situation, its texts and how it is evaluated."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from etcdtui.model.diagnosis.causes import Cause


class Mistake(StrEnum):
    """Mistakes that make an incident worse."""

    HEALTHY_REMOVED = "removing a healthy member"
    BELOW_QUORUM = "removing too many members"
    NEEDLESSLY_REPLACED = "replacing what could be repaired"
    NO_BACKUP = "changing members without a fresh backup"
    CHECK_SKIPPED = "skipping a check"
    NEEDLESSLY_RESTORED = "restoring unnecessarily"
    DATA_LOST = "losing data"
    QUORUM_GUARD_LEFT_OFF = "leaving the quorum guard off"


@dataclass(frozen=True, slots=True)
class DrillAction:
    """An action in the lab, on one node or on all."""

    action: str
    node: str = ""

    def __str__(self) -> str:
        return f"{self.action} {self.node}".strip()


@dataclass(frozen=True, slots=True)
class Drill:
    """A practice incident.

    ``name``, ``title`` and ``story`` are shown at the start. They give only the symptoms that the on-call
    engineer would know, because finding the cause is part of the drill. ``solution`` is shown at the end.

    Attributes:
        faults: The actions that damage the lab.
        causes: The accepted diagnoses for each member.
        down_members: The members that do not vote at the start.
        lost_members: The members that cannot be saved.
        expected_procedures: The kinds of procedure that are justified.
        expected_actions: The manual actions on the machines that are justified.
        has_backup: Whether there is a backup from last night.
        actions_after_backup: The actions that run between that backup and the faults.
    """

    name: str
    title: str
    story: str
    goal: str
    faults: tuple[DrillAction, ...]
    causes: Mapping[str, tuple[Cause, ...]]
    solution: str
    mistakes: Mapping[Mistake, str]
    down_members: frozenset[str] = frozenset()
    lost_members: frozenset[str] = frozenset()
    expected_procedures: frozenset[str] = frozenset()
    expected_actions: frozenset[str] = frozenset()
    node_count: int = 3
    has_backup: bool = False
    actions_after_backup: tuple[DrillAction, ...] = field(default=())


MANUAL_ACTIONS: Mapping[str, str] = {
    "start": "start the kubelet of a host, which starts etcd",
    "power-on": "switch a machine on",
    "free-disk": "free space on the disk of a host",
    "clock-right": "correct the clock of a host",
    "right-cert": "renew etcd's certificates on a host",
    "fast": "find and stop whatever is slowing a host's disk",
    "delete-node": "delete the Node of a lost host (oc delete node)",
    "build-node": "install a new host with that name on empty disks",
    "approve-csrs": "approve all pending certificate requests",
    "scale-down": "stop a namespace's controllers (pass the namespace as NODE)",
}
"""Actions on the machines that the user can request during a drill."""
