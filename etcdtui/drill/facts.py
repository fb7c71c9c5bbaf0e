"""The facts about a finished drill, on which its evaluation is based."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.diagnosis.causes import Cause
from etcdtui.text import counted, listed

RESTORES = frozenset({"restore", "quorum-restore"})
"""Kinds of procedures after which all members are new."""


@dataclass(frozen=True, slots=True)
class Keys:
    """How many of the keys that existed before the damage are now missing or changed."""

    count: int
    missing: int
    changed: int
    digest: str  # hash of the current values of these keys

    @property
    def same(self) -> bool:
        return not (self.missing or self.changed)


@dataclass(frozen=True, slots=True)
class State:
    """The state of the lab. A field that is None is unknown.

    A voter counts as healthy if it serves quorum reads.
    """

    voters: int
    well: int
    guard: bool = True
    alarms: tuple[str, ...] | None = ()
    locks: tuple[str, ...] = ()
    wounds: tuple[str, ...] = ()
    keys: Keys | None = None

    def lacks(self, nodes: int) -> tuple[str, ...]:
        """Return the parts of the goal that are not met yet. The result is empty once the goal is reached."""
        return (*self.lacks_but_keys(nodes), *self._of_keys())

    def lacks_but_keys(self, nodes: int) -> tuple[str, ...]:
        """Return the unmet parts of the goal without checking the keys, which take a while to compare."""
        missing = []
        if self.voters != nodes or self.well != nodes:
            missing.append(f"{self.well} of {counted(self.voters, 'member')} healthy, {nodes} needed")
        if self.alarms is None:
            missing.append("alarms are unknown")
        elif self.alarms:
            missing.append(f"alarm {listed(self.alarms)}")
        if not self.guard:
            missing.append("the quorum guard is off")
        if self.locks:
            missing.append(f"a lock is left on {listed(self.locks)}")
        return (*missing, *self.wounds)

    def _of_keys(self) -> tuple[str, ...]:
        keys = self.keys
        if keys is None:
            return ("the keys cannot be read",)
        lost = []
        if keys.missing:
            lost.append(f"{keys.missing} of {counted(keys.count, 'key')} missing")
        if keys.changed:
            lost.append(f"{keys.changed} of {counted(keys.count, 'key')} changed")
        return tuple(lost)


@dataclass(frozen=True, slots=True)
class Examined:
    """A diagnosis that the user ran on a member. ``timestamp`` is in epoch seconds."""

    at: float
    member: str
    cause: Cause


@dataclass(frozen=True, slots=True)
class Deed:
    """A procedure that the user started. ``ending`` is the value from the journal, or ``interrupted``."""

    at: float
    kind: str
    title: str
    ending: str
    changed: bool = True
    skipped: tuple[tuple[str, str], ...] = ()  # key and title


@dataclass(frozen=True, slots=True)
class HandDone:
    """An action that was run on the machines outside etcdtui."""

    at: float
    action: str
    node: str


@dataclass(frozen=True, slots=True)
class Facts:
    """What happened between the damage and the end of the drill. Times are in epoch seconds.

    ``removed_members`` names the members that are no longer listed. New members may have the same names.
    """

    began: float
    ended: float
    reached: float | None
    state: State
    examined: tuple[Examined, ...] = ()
    deeds: tuple[Deed, ...] = ()
    hands: tuple[HandDone, ...] = ()
    gone: tuple[str, ...] = ()

    @property
    def restored(self) -> bool:
        return any(deed.kind in RESTORES and deed.changed for deed in self.deeds)
