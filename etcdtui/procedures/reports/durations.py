"""How long the steps of recorded runs took, which is the evidence for how long they will take again."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import pairwise

from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import ALREADY_DONE_FACT
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.states import Ending, StepState

MAX_COMPARED_RUNS = 10
_STATES_THAT_ASK = (StepState.WAITING, StepState.FAILED)


@dataclass(frozen=True, slots=True)
class EarlierDurations:
    """The seconds that each step took when it last ran, by step key.

    ``skipped_seconds`` has the steps that were only ever skipped, and the time that their checks took.
    """

    seconds: Mapping[str, float] = field(default_factory=dict)
    skipped_seconds: Mapping[str, float] = field(default_factory=dict)

    def add_up(self, keys: Iterable[str]) -> float | None:
        """Return the total for these steps, or None if one of them was never reached before."""
        known = {**self.skipped_seconds, **self.seconds}
        wanted = list(keys)
        if any(key not in known for key in wanted):
            return None
        return sum(known[key] for key in wanted)


def measure_step_seconds(entries: Iterable[JournalEntry]) -> dict[str, float]:
    """Return the seconds of each step, without the time that it waited for the user or was interrupted."""
    seconds: dict[str, float] = {}
    is_asking = False
    for previous, entry in pairwise(entries):
        if entry.step:
            interval = 0.0 if is_asking else max(0.0, entry.at - previous.at)
            seconds[entry.step] = seconds.get(entry.step, 0.0) + interval
        if entry.kind == "state":
            is_asking = entry.get_text("state") in _STATES_THAT_ASK
        elif entry.kind in {"answer", "resumed"}:
            is_asking = False
    return seconds


def find_earlier_durations(runs: Iterable[RunRecord], kind: str) -> EarlierDurations:
    """Return the durations from the completed runs of this kind. ``runs`` are ordered newest first.

    Interrupted runs and repeated steps are left out, because their times say little about the next run.
    """
    comparable_runs = [run for run in runs if run.kind == kind and _has_run_straight_through(run)]
    seconds: dict[str, float] = {}
    skipped_seconds: dict[str, float] = {}
    for run in comparable_runs[:MAX_COMPARED_RUNS]:
        history = build_history(run.entries)
        for key, duration in measure_step_seconds(run.entries).items():
            step = history.get_step(key)
            if step.state is StepState.SKIPPED or step.facts.get(ALREADY_DONE_FACT):
                skipped_seconds.setdefault(key, duration)
            elif step.state is StepState.DONE and step.attempt == 1:
                seconds.setdefault(key, duration)
    only_skipped = {key: duration for key, duration in skipped_seconds.items() if key not in seconds}
    return EarlierDurations(seconds, only_skipped)


def _has_run_straight_through(run: RunRecord) -> bool:
    return run.ending is Ending.DONE and not any(entry.kind == "resumed" for entry in run.entries)
