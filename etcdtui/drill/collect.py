"""Collects the facts of a drill from the journal and the lab's status."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from etcdtui.drill.facts import Deed, HandDone, Keys, State
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.states import Choice

_RAN = frozenset({"command", "work", "job", "started"})


def deeds_of(runs: Iterable[RunRecord], since: float) -> tuple[Deed, ...]:
    """Return the procedures that were started after ``since`` (epoch seconds), oldest first."""
    return tuple(_deed(run) for run in sorted(runs, key=lambda r: r.began) if run.began >= since)


def _deed(run: RunRecord) -> Deed:
    ending = run.ending.value if run.ending else "interrupted"
    return Deed(
        at=run.began,
        kind=run.kind,
        title=run.title,
        ending="abandoned" if run.abandoned else ending,
        changed=any(entry.kind in _RAN for entry in run.entries),
        skipped=_skipped(run),
    )


def _skipped(run: RunRecord) -> tuple[tuple[str, str], ...]:
    """Return the key and title of each step that the user chose to skip."""
    titles = {step.key: step.title for step in run.steps}
    passed = {
        entry.step: titles.get(entry.step, entry.step)
        for entry in run.entries
        if entry.kind == "answer" and entry.text("choice") == Choice.SKIP.value
    }
    return tuple(passed.items())


def hands_of(status: Mapping[str, Any], since: float) -> tuple[HandDone, ...]:
    """Return the lab actions that were requested outside etcdtui after ``since``."""
    return tuple(
        HandDone(float(order["at"]), str(order["action"]), str(order["node"] or ""))
        for order in status["orders"]
        if float(order["at"]) > since
    )


def members_of(status: Mapping[str, Any]) -> dict[str, str]:
    """Return the member names by ID, or nothing if the member list is unknown."""
    return {str(member["id"]): str(member["name"]) for member in status["members"]}


def gone(before: Mapping[str, str], after: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of the members that are no longer listed, or nothing if the list is unknown."""
    return tuple(name for number, name in before.items() if number not in after) if after else ()


def state_of(status: Mapping[str, Any], locks: Sequence[str], keys: Mapping[str, Any] | None) -> State:
    """Return the state of the lab. ``key_comparison`` is the output of compare-keys, or None if it failed."""
    voters = [member for member in status["members"] if not member["learner"]]
    alarms = status["alarms"]
    comparison = None
    if keys is not None:
        comparison = Keys(int(keys["keys"]), int(keys["missing"]), int(keys["changed"]), str(keys["now"]))
    return State(
        voters=len(voters),
        well=sum(1 for member in voters if member["healthy"]),
        guard=status["guard"] == "on",
        alarms=None if alarms is None else tuple(str(alarm) for alarm in alarms),
        locks=tuple(locks),
        wounds=tuple(_wounds(status)),
        keys=comparison,
    )


def _wounds(status: Mapping[str, Any]) -> list[str]:
    sentences = ["a client is overloading etcd"] if status["runaway"] else []
    for name, host in status["nodes"].items():
        if host["power"] != "on":
            continue
        if "disk-full" in host["marks"]:
            sentences.append(f"the disk of {name} is full")
        if host["clock_off"]:
            sentences.append(f"the clock of {name} is wrong")
        if host["slow"]:
            sentences.append(f"{name} is slow")
    return sentences
