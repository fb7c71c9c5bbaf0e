"""What each kind of work or fault is expected to bring about. Anything else keeps its own line."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, Rank

_RESTARTS = frozenset({Disruption.STOP, Disruption.START, Disruption.RESTART, Disruption.HANDOVER})
_PAUSE = frozenset({Disruption.MEMBER_AWAY, Disruption.LEADER_CHANGE})
_DEFRAGMENTATION = _PAUSE | {Disruption.DEFRAGMENTATION, Disruption.HANDOVER}
_NEW_MEMBERS = _RESTARTS | _PAUSE | {Disruption.ROLLOUT, Disruption.MEMBERSHIP, Disruption.MEMBER_RESET}
_RESTORE = _NEW_MEMBERS | {Disruption.NO_SERVICE, Disruption.ELECTION, Disruption.NEW_CLUSTER}
_ROUTINE_EFFECTS = {
    Disruption.RESTART: _PAUSE | {Disruption.STOP},
    Disruption.DEFRAGMENTATION: _PAUSE,
    Disruption.HANDOVER: frozenset({Disruption.LEADER_CHANGE}),
}

FAILURE_EFFECTS = _RESTARTS | {Disruption.MEMBER_AWAY}
OUTAGE_EFFECTS = frozenset({Disruption.NO_SERVICE, Disruption.LEADER_CHANGE, Disruption.ELECTION})
REBOOT_EFFECTS = FAILURE_EFFECTS | {Disruption.HOST_AWAY}
EFFECTS_BY_RUN_KIND = {
    "debt": frozenset({Disruption.ROLLOUT}),
    "defragment": _DEFRAGMENTATION,
    "leadership": frozenset({Disruption.HANDOVER, Disruption.LEADER_CHANGE}),
    "nospace": _DEFRAGMENTATION,
    "quorum-restore": _RESTORE,
    "repair": _RESTARTS | _PAUSE | {Disruption.ROLLOUT, Disruption.MEMBER_RESET},
    "replace": _NEW_MEMBERS | {Disruption.HOST_AWAY, Disruption.BOOT},
    "restore": _RESTORE,
    "restore-undone": _RESTORE,
}


def make_rollout(operator: str, start: float, end: float, outcome: Outcome) -> HistoryEntry:
    return HistoryEntry(
        start,
        end,
        f"Rollout of {operator or 'a degraded operator'}",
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
