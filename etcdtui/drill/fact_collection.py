"""Collects the facts of a drill from the journal and the lab's status."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from etcdtui.drill.facts import KeyComparison, LabState, ManualAction, ProcedureSummary
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.states import UserChoice

_COMMAND_ENTRY_KINDS = frozenset({"command", "work", "job", "started"})


def collect_procedure_runs(runs: Iterable[RunRecord], since: float) -> tuple[ProcedureSummary, ...]:
    """Return the procedures that were started after ``since`` (epoch seconds), oldest first."""
    return tuple(
        _summarize_run(run)
        for run in sorted(runs, key=lambda record: record.started_at)
        if run.started_at >= since
    )


def _summarize_run(run: RunRecord) -> ProcedureSummary:
    ending = run.ending.value if run.ending else "interrupted"
    return ProcedureSummary(
        started_at=run.started_at,
        kind=run.kind,
        title=run.title,
        ending="abandoned" if run.abandon_reason else ending,
        ran_commands=any(entry.kind in _COMMAND_ENTRY_KINDS for entry in run.entries),
        skipped_steps=_find_skipped_steps(run),
        could_back_up=any(step.key == "take" for step in run.steps),
    )


def _find_skipped_steps(run: RunRecord) -> tuple[tuple[str, str], ...]:
    """Return the key and title of each step that the user chose to skip."""
    titles = {step.key: step.title for step in run.steps}
    skipped_titles = {
        entry.step: titles.get(entry.step, entry.step)
        for entry in run.entries
        if entry.kind == "answer" and entry.get_text("choice") == UserChoice.SKIP.value
    }
    return tuple(skipped_titles.items())


def collect_manual_actions(status: Mapping[str, Any], since: float) -> tuple[ManualAction, ...]:
    """Return the lab actions that were requested outside etcdtui after ``since``."""
    return tuple(
        ManualAction(
            float(logged_action["at"]), str(logged_action["action"]), str(logged_action["node"] or "")
        )
        for logged_action in status["orders"]
        if float(logged_action["at"]) > since
    )


def map_member_names(status: Mapping[str, Any]) -> dict[str, str]:
    """Return the member names by ID, or nothing if the member list is unknown."""
    return {str(member["id"]): str(member["name"]) for member in status["members"]}


def find_removed_members(before: Mapping[str, str], after: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of the members that are no longer listed, or nothing if the list is unknown."""
    if not after:
        return ()
    return tuple(name for member_id, name in before.items() if member_id not in after)


def build_lab_state(
    status: Mapping[str, Any], locked_hosts: Sequence[str], key_comparison: Mapping[str, Any] | None
) -> LabState:
    """Return the state of the lab. ``key_comparison`` is the output of compare-keys, or None if it failed."""
    voters = [member for member in status["members"] if not member["learner"]]
    alarms = status["alarms"]
    comparison = None
    if key_comparison is not None:
        comparison = KeyComparison(
            count=int(key_comparison["keys"]),
            missing=int(key_comparison["missing"]),
            changed=int(key_comparison["changed"]),
            digest=str(key_comparison["now"]),
            recovered=int(key_comparison.get("recovered", 0)),
        )
    return LabState(
        voters=len(voters),
        healthy_voters=sum(1 for member in voters if member["healthy"]),
        quorum_guard_on=status["guard"] == "on",
        alarms=None if alarms is None else tuple(str(alarm) for alarm in alarms),
        locked_hosts=tuple(locked_hosts),
        remaining_faults=tuple(_describe_remaining_faults(status)),
        keys=comparison,
    )


def _describe_remaining_faults(status: Mapping[str, Any]) -> list[str]:
    """Describe the injected faults that are still active. Hosts that are not powered on are skipped."""
    faults = ["a client is overloading etcd"] if status["runaway"] else []
    for name, host in status["nodes"].items():
        if host["power"] != "on":
            continue
        if "disk-full" in host["marks"]:
            faults.append(f"the disk of {name} is full")
        if host["clock_off"]:
            faults.append(f"the clock of {name} is wrong")
        if host["slow"]:
            faults.append(f"{name} is slow")
    return faults
