"""Definitions of drills: situation, texts, and criteria. Data only."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from etcdtui.model.diagnosis.causes import Cause


class Danger(StrEnum):
    """Mistakes that make an incident worse."""

    HEALTHY_REMOVED = "removing a healthy member"
    PAST_QUORUM = "removing below quorum"
    NEEDLESSLY_REPLACED = "replacing what could be repaired"
    NO_BACKUP = "changing members without a fresh backup"
    UNVERIFIED = "skipping a check"
    RESTORED = "restoring where nothing asks for it"
    DATA_LOST = "losing what was written"
    GUARD_LEFT = "leaving the quorum guard off"


@dataclass(frozen=True, slots=True)
class Do:
    """An action in the lab, on one node or on all."""

    action: str
    node: str = ""

    def __str__(self) -> str:
        return f"{self.action} {self.node}".strip()


@dataclass(frozen=True, slots=True)
class Drill:
    """A drill.

    ``name``, ``title`` and ``story`` are shown at the start. They only have symptoms, as known to the
    engineer on call: finding the cause is part of the drill. ``cure``: the solution, shown at the
    end. ``causes``: accepted diagnoses by member. ``down``: members that do not vote at the start,
    ``lost``: members that cannot be kept. ``needs``: kinds of procedures that are justified,
    ``hands``: justified actions on the machines. ``backup``: there is a backup from last night,
    ``since``: actions between that and the damage.
    """

    name: str
    title: str
    story: str
    goal: str
    hurt: tuple[Do, ...]
    causes: Mapping[str, tuple[Cause, ...]]
    cure: str
    dangers: Mapping[Danger, str]
    down: frozenset[str] = frozenset()
    lost: frozenset[str] = frozenset()
    needs: frozenset[str] = frozenset()
    hands: frozenset[str] = frozenset()
    nodes: int = 3
    backup: bool = False
    since: tuple[Do, ...] = field(default=())


HANDS: Mapping[str, str] = {
    "start": "start the kubelet of a host, which starts etcd",
    "power-on": "switch a machine on",
    "free-disk": "free space on the disk of a host",
    "clock-right": "set the clock of a host right",
    "right-cert": "renew etcd's certificates on a host",
    "fast": "find and stop what slows the disk of a host",
    "delete-node": "delete the Node of a lost host (oc delete node)",
    "build-node": "install a new host of that name on empty disks",
    "approve-csrs": "approve every certificate request that waits",
    "scale-down": "stop the controllers of a namespace, named in place of NODE",
}
"""Actions on the machines that the user can request during a drill."""
