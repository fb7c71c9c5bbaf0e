"""The state of each step, reconstructed from the journal. A resumed run continues from it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from etcdtui.procedures.journal.reader import Entry
from etcdtui.procedures.states import StepState


@dataclass(slots=True)
class StepHistory:
    """The recorded state of one step.

    ``announced`` means that its command was recorded, which happens before it runs. ``job_started`` means
    that its job is known to exist on the host.
    """

    state: StepState | None = None
    sentence: str = ""  # for people; code reads the facts instead
    facts: Mapping[str, Any] = field(default_factory=dict)
    attempt: int = 1
    announced: bool = False
    confirmed: bool = False
    cancelling: bool = False
    status: int | None = None
    said: str = ""
    statuses: list[int] = field(default_factory=list)  # exit codes of all finished attempts
    printed: str = ""  # output of all attempts
    baseline: int = 0  # bytes measured before the command started
    passing: bool = False  # its effect ends with the run, as a debug pod does

    @property
    def settled(self) -> bool:
        return self.state in {StepState.DONE, StepState.SKIPPED}

    @property
    def begun(self) -> bool:
        """Whether a command was announced, in this attempt or an earlier one."""
        return self.announced or self.attempt > 1

    @property
    def succeeded(self) -> bool:
        """Whether it is done, or an attempt ended with exit code 0."""
        return self.state is StepState.DONE or 0 in self.statuses

    @property
    def failed(self) -> bool:
        """Whether its only attempt ended unsuccessfully."""
        return not self.succeeded and bool(self.statuses) and self.attempt == 1

    @property
    def paths(self) -> Sequence[str]:
        """The paths to which the step has moved files, according to its facts."""
        found = self.facts.get("paths")
        return found if isinstance(found, list) else ()

    def again(self, attempt: int) -> None:
        """Reset the state for the next attempt, which runs a new command."""
        self.attempt = attempt
        self.announced = self.confirmed = self.cancelling = False
        self.status = None


@dataclass(slots=True)
class RunHistory:
    """The recorded state of all steps of a run."""

    steps: dict[str, StepHistory] = field(default_factory=dict)
    # hosts that this run has locked or tried to lock
    locked: set[str] = field(default_factory=set)

    def of(self, key: str) -> StepHistory:
        return self.steps.setdefault(key, StepHistory())

    @property
    def touched(self) -> bool:
        """Whether any command was announced whose effect outlasts the run."""
        return any(past.begun and not past.passing for past in self.steps.values())

    def fold(self, entry: Entry) -> None:
        """Update the history with one more journal entry."""
        if entry.kind == "lock" and isinstance(entry.facts.get("hosts"), list):
            self.locked |= set(map(str, entry.facts["hosts"]))
        if entry.kind == "resumed":
            # Forget cancellations that have completed. They would otherwise end the resumed run too.
            for past in self.steps.values():
                past.cancelling = past.cancelling and past.status is None
        if not entry.step:
            return
        past = self.of(entry.step)
        match entry.kind:
            case "state":
                with suppress(ValueError):
                    past.state = StepState(entry.text("state"))
                    past.sentence = entry.text("sentence")
                    past.facts = facts_of(entry)
            case "command":
                past.announced = True
                baseline = entry.facts.get("baseline")
                past.baseline = baseline if isinstance(baseline, int) else 0
            case "work":
                past.announced = True
                past.passing = entry.facts.get("passing") is True
            case "started":
                past.confirmed = True
            case "cancelling":
                past.cancelling = True
            case "ended":
                status = entry.facts.get("status")
                past.status = status if isinstance(status, int) else -1
                past.statuses.append(past.status)
                past.said = entry.text("stdout") + entry.text("stderr")
                past.printed += past.said
            case "attempt":
                number = entry.facts.get("number")
                past.again(number if isinstance(number, int) else past.attempt + 1)


def facts_of(entry: Entry) -> Mapping[str, Any]:
    """Return the facts of a step. Older records have none, so they are parsed from the entry's message."""
    facts = entry.facts.get("facts")
    if isinstance(facts, dict):
        return facts
    from etcdtui.procedures.journal.migration import facts_in_sentence  # only for runs of older versions

    return facts_in_sentence(entry.text("sentence"))


def history_of(entries: Iterable[Entry]) -> RunHistory:
    history = RunHistory()
    for entry in entries:
        history.fold(entry)
    return history
