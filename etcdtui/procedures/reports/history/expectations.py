"""What each kind of work or fault is expected to bring about. Anything else keeps its own line."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, Rank

_RESTARTS = frozenset(
    {Disruption.STOP, Disruption.START, Disruption.RESTART, Disruption.RESTART_LOOP, Disruption.HANDOVER}
)
_PAUSE = frozenset({Disruption.MEMBER_AWAY, Disruption.LEADER_CHANGE})
_DEFRAGMENTATION = _PAUSE | {Disruption.DEFRAGMENTATION, Disruption.HANDOVER}
# etcd logs no shutdown while it waits for a quorum.
_RESET = frozenset({Disruption.MEMBER_RESET, Disruption.KILL})
_REPAIR = _RESTARTS | _PAUSE | _RESET | {Disruption.ROLLOUT, Disruption.MEMBERSHIP}
_NEW_MEMBERS = _REPAIR | {Disruption.RESTART_OUTAGE, Disruption.WAITS}
_RESTORE = _NEW_MEMBERS | {Disruption.NO_SERVICE, Disruption.ELECTION, Disruption.NEW_CLUSTER}
_ROUTINE_EFFECTS = {
    Disruption.RESTART: _PAUSE | {Disruption.STOP},
    Disruption.DEFRAGMENTATION: _PAUSE,
    Disruption.HANDOVER: frozenset({Disruption.LEADER_CHANGE}),
}

FAILURE_EFFECTS = _RESTARTS | {Disruption.MEMBER_AWAY}
CRASH_EFFECTS = FAILURE_EFFECTS | {Disruption.KILL}
SLOWNESS_EFFECTS = frozenset({Disruption.WAITS, Disruption.SLOWNESS})
OUTAGE_EFFECTS = frozenset(
    {Disruption.NO_SERVICE, Disruption.LEADER_CHANGE, Disruption.ELECTION, Disruption.WAITS}
)
REBOOT_EFFECTS = FAILURE_EFFECTS | {Disruption.HOST_AWAY, Disruption.KILL}
EFFECTS_BY_RUN_KIND = {
    "debt": frozenset({Disruption.ROLLOUT}),
    "defragment": _DEFRAGMENTATION,
    "leadership": frozenset({Disruption.HANDOVER, Disruption.LEADER_CHANGE}),
    "nospace": _DEFRAGMENTATION,
    "quorum-restore": _RESTORE,
    "repair": _REPAIR,
    "replace": _NEW_MEMBERS | {Disruption.HOST_AWAY, Disruption.BOOT},
    "restore": _RESTORE,
    "restore-undone": _RESTORE,
}


def make_rollout(operator: str, start: float, end: float, outcome: Outcome) -> HistoryEntry:
    return HistoryEntry(
        start,
        end,
        f"Rollout of {operator}" if operator else "Rollout",
        outcome=outcome,
        kind=Disruption.ROLLOUT,
        key=operator and f"rollout {operator}",
        rank=Rank.ROLLOUT,
        expects=_RESTARTS if operator == "etcd" else frozenset(),
    )


def mark_routine_work(entry: HistoryEntry) -> HistoryEntry:
    """Let an orderly restart, a defragmentation or a handover hold what was seen of it from outside."""
    if entry.is_fault or entry.kind not in _ROUTINE_EFFECTS:
        return entry
    return replace(entry, rank=Rank.ROUTINE, expects=_ROUTINE_EFFECTS[entry.kind])
