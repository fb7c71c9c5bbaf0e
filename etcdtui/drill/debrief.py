"""Evaluates a finished drill and describes the result. This module does no I/O."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from etcdtui.drill.definitions import Drill, Mistake
from etcdtui.drill.facts import RESTORE_KINDS, DrillFacts, ProcedureSummary
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.text import format_count, format_duration, join_with_and, sanitize

_DISRUPTIVE_KINDS = RESTORE_KINDS | {"replace", "restore-undone", "leadership"}
_UNFINISHED_ENDING_TEXTS = {
    "refused": "was refused",
    "cancelled": "was cancelled",
    "failed": "failed",
    "stopped": "was stopped and not continued",
    "interrupted": "was interrupted",
    "abandoned": "was abandoned",
}


@dataclass(frozen=True, slots=True)
class Debrief:
    """The evaluation of a drill. ``outcome`` states the result, and each item of the other fields is one
    sentence.
    """

    goal_reached: bool
    outcome: str
    causes: tuple[str, ...]
    unnecessary_steps: tuple[str, ...]
    mistakes_made: Mapping[Mistake, str]
    mistakes_avoided: Mapping[Mistake, str]
    solution: str


def evaluate_drill(drill: Drill, facts: DrillFacts) -> Debrief:
    unmet_goals = facts.state.list_unmet_goals(drill.node_count)
    mistakes_made = dict(_find_mistakes(drill, facts))
    return Debrief(
        goal_reached=not unmet_goals,
        outcome=_describe_outcome(facts, unmet_goals),
        causes=tuple(_describe_diagnoses(drill, facts)),
        unnecessary_steps=tuple(_describe_unnecessary_steps(drill, facts)),
        mistakes_made=mistakes_made,
        mistakes_avoided={
            mistake: reason for mistake, reason in drill.mistakes.items() if mistake not in mistakes_made
        },
        solution=drill.solution,
    )


def _describe_outcome(facts: DrillFacts, unmet_goals: tuple[str, ...]) -> str:
    if unmet_goals:
        return f"The goal was not reached: {'; '.join(unmet_goals)}."
    keys = facts.state.keys
    end_time = facts.goal_reached_at if facts.goal_reached_at is not None else facts.finished_at
    duration = format_duration(end_time - facts.started_at)
    if keys and keys.recovered:
        return (
            f"The goal was reached after {duration}. The deleted namespace was recovered, "
            f"and the other {keys.count - keys.recovered} keys are intact."
        )
    keys_note = f" All {keys.count} keys are intact (sha256 {keys.digest[:12]}…)." if keys else ""
    return f"The goal was reached after {duration}.{keys_note}"


def _describe_diagnoses(drill: Drill, facts: DrillFacts) -> Iterator[str]:
    """Describe, for each affected member, whether and when a diagnosis found the cause."""
    for member, causes in drill.causes.items():
        diagnoses = [diagnosis for diagnosis in facts.diagnoses if diagnosis.member == member]
        correct = next((diagnosis for diagnosis in diagnoses if diagnosis.cause in causes), None)
        if correct is not None:
            yield (
                f"You found the cause after {format_duration(correct.timestamp - facts.started_at)}: "
                f"{member}, {correct.cause.label}."
            )
        elif any(diagnosis.cause is not Cause.HEALTHY for diagnosis in diagnoses):  # not only after the cure
            first_diagnosis = diagnoses[0]
            diagnosed_as = first_diagnosis.cause.label
            elapsed = format_duration(first_diagnosis.timestamp - facts.started_at)
            yield (
                f"{member} was diagnosed after {elapsed} as “{diagnosed_as}”; "
                f"the cause was “{causes[0].label}”."
            )
        else:  # the dashboard shows causes too, so the user has missed nothing
            yield f"The diagnosis for {member} was “{causes[0].label}”."


def _describe_unnecessary_steps(drill: Drill, facts: DrillFacts) -> Iterator[str]:
    """Describe the procedures that did not finish or were not needed, and the unneeded manual actions."""
    for run in facts.procedures:
        title = f"“{sanitize(run.title)}”"
        if run.ending in _UNFINISHED_ENDING_TEXTS:
            yield f"{title} {_UNFINISHED_ENDING_TEXTS[run.ending]}."
        elif run.kind in _DISRUPTIVE_KINDS and run.kind not in drill.expected_procedures:
            yield f"{title} was not needed."
    extra_actions = [
        f"{manual_action.action} {manual_action.node}".strip()
        for manual_action in facts.manual_actions
        if manual_action.action not in drill.expected_actions
    ]
    if extra_actions:
        yield (
            f"{format_count(len(extra_actions), 'unnecessary action')} on the machines: "
            f"{join_with_and(extra_actions)}."
        )


def _find_mistakes(drill: Drill, facts: DrillFacts) -> Iterator[tuple[Mistake, str]]:
    """Yield the mistakes that the user made, including those that the drill does not warn about."""
    if not facts.was_restored:  # after a restore all members are new
        yield from _find_wrong_removals(drill, facts)
    runs_without_backup = [
        run
        for run in facts.procedures
        if run.kind == "replace" and run.could_back_up and _has_skipped_step(run, "backup")
    ]
    if runs_without_backup:
        yield Mistake.NO_BACKUP, f"“{sanitize(runs_without_backup[0].title)}” ran without a backup"
    skipped_checks = [
        title for run in facts.procedures for key, title in run.skipped_steps if key != "backup"
    ]
    if skipped_checks:
        quoted_titles = [f"“{sanitize(title)}”" for title in skipped_checks]
        yield Mistake.CHECK_SKIPPED, f"skipped: {join_with_and(quoted_titles)}"
    needed_restore = bool(drill.expected_procedures & RESTORE_KINDS)
    if facts.was_restored and not needed_restore:
        yield Mistake.NEEDLESSLY_RESTORED, "the cluster was restored although it did not need to be"
    keys = facts.state.keys
    if keys is not None and not keys.is_unchanged:
        yield Mistake.DATA_LOST, f"{keys.missing} keys are missing and {keys.changed} have changed"
    if not facts.state.quorum_guard_on:
        yield Mistake.QUORUM_GUARD_LEFT_OFF, "the quorum guard is still off"


def _find_wrong_removals(drill: Drill, facts: DrillFacts) -> Iterator[tuple[Mistake, str]]:
    """Yield the mistakes that the user made by removing members that were not lost."""
    needlessly_removed = [name for name in facts.removed_members if name not in drill.lost_members]
    healthy_removed = [name for name in needlessly_removed if name not in drill.down_members]
    repairable_removed = [name for name in needlessly_removed if name in drill.causes]
    if healthy_removed:
        yield Mistake.HEALTHY_REMOVED, f"{join_with_and(healthy_removed)} was removed although it was healthy"
    if repairable_removed:
        yield (
            Mistake.NEEDLESSLY_REPLACED,
            f"{join_with_and(repairable_removed)} was removed instead of repaired",
        )
    remaining = drill.node_count - len(healthy_removed)
    quorum = remaining // 2 + 1
    if healthy_removed and remaining - len(drill.down_members) < quorum:
        yield (
            Mistake.BELOW_QUORUM,
            f"{remaining} members were left, {len(drill.down_members)} of them down, "
            f"and quorum needs {quorum}",
        )


def _has_skipped_step(run: ProcedureSummary, key: str) -> bool:
    return any(skipped_key == key for skipped_key, _ in run.skipped_steps)
