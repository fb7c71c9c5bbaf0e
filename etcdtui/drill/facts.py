"""The facts about a finished drill, on which its evaluation is based."""

from dataclasses import dataclass

from etcdtui.model.diagnosis.causes import Cause
from etcdtui.text import format_count, join_with_and

RESTORE_KINDS = frozenset({"restore", "quorum-restore"})
"""Kinds of procedures after which all members are new."""


@dataclass(frozen=True, slots=True)
class KeyComparison:
    """How many of the keys that existed before the damage are now missing or changed."""

    count: int
    missing: int
    changed: int
    digest: str  # hash of the current values of these keys
    recovered: int = 0  # keys whose objects a recovery has replaced; they are neither missing nor changed

    @property
    def is_unchanged(self) -> bool:
        return not (self.missing or self.changed)


@dataclass(frozen=True, slots=True)
class LabState:
    """The state of the lab. A field that is None is unknown.

    A voter counts as healthy if it serves quorum reads.
    """

    voters: int
    healthy_voters: int
    quorum_guard_on: bool = True
    alarms: tuple[str, ...] | None = ()
    locked_hosts: tuple[str, ...] = ()
    remaining_faults: tuple[str, ...] = ()
    keys: KeyComparison | None = None

    def list_unmet_goals(self, node_count: int) -> tuple[str, ...]:
        """Return the parts of the goal that are not met yet. The result is empty once the goal is reached."""
        return (*self.list_unmet_goals_except_keys(node_count), *self._describe_key_losses())

    def list_unmet_goals_except_keys(self, node_count: int) -> tuple[str, ...]:
        """Return the unmet parts of the goal without checking the keys, which take a while to compare."""
        unmet_goals = []
        if self.voters != node_count or self.healthy_voters != node_count:
            unmet_goals.append(
                f"{self.healthy_voters} of {format_count(self.voters, 'member')} healthy, {node_count} needed"
            )
        if self.alarms is None:
            unmet_goals.append("alarms are unknown")
        elif self.alarms:
            unmet_goals.append(f"alarm {join_with_and(self.alarms)}")
        if not self.quorum_guard_on:
            unmet_goals.append("the quorum guard is off")
        if self.locked_hosts:
            unmet_goals.append(f"a lock is left on {join_with_and(self.locked_hosts)}")
        return (*unmet_goals, *self.remaining_faults)

    def _describe_key_losses(self) -> tuple[str, ...]:
        keys = self.keys
        if keys is None:
            return ("the keys cannot be read",)
        losses = []
        if keys.missing:
            losses.append(f"{keys.missing} of {format_count(keys.count, 'key')} missing")
        if keys.changed:
            losses.append(f"{keys.changed} of {format_count(keys.count, 'key')} changed")
        return tuple(losses)


@dataclass(frozen=True, slots=True)
class RecordedDiagnosis:
    """A diagnosis that the user ran on a member. ``timestamp`` is in epoch seconds."""

    timestamp: float
    member: str
    cause: Cause


@dataclass(frozen=True, slots=True)
class ProcedureSummary:
    """A procedure that the user started. ``ending`` is the value from the journal, or ``interrupted``."""

    started_at: float
    kind: str
    title: str
    ending: str
    ran_commands: bool = True
    skipped_steps: tuple[tuple[str, str], ...] = ()  # key and title
    could_back_up: bool = True  # false if no backup was possible, as right after a restore


@dataclass(frozen=True, slots=True)
class ManualAction:
    """An action that was run on the machines outside etcdtui."""

    timestamp: float
    action: str
    node: str


@dataclass(frozen=True, slots=True)
class DrillFacts:
    """What happened between the damage and the end of the drill. Times are in epoch seconds.

    ``removed_members`` names the members that are no longer listed. New members may have the same names.
    """

    started_at: float
    finished_at: float
    goal_reached_at: float | None
    state: LabState
    diagnoses: tuple[RecordedDiagnosis, ...] = ()
    procedures: tuple[ProcedureSummary, ...] = ()
    manual_actions: tuple[ManualAction, ...] = ()
    removed_members: tuple[str, ...] = ()

    @property
    def was_restored(self) -> bool:
        return any(run.kind in RESTORE_KINDS and run.ran_commands for run in self.procedures)
