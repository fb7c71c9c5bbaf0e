"""The state of each step, reconstructed from the journal. A resumed run continues from it."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from etcdtui.procedures.journal.reader import JournalEntry
from etcdtui.procedures.states import StepState, UserChoice


@dataclass(slots=True)
class StepHistory:
    """The recorded state of one step.

    ``announced`` means that its command was recorded, which happens before it runs. ``job_started`` means
    that its job is known to exist on the host.
    """

    state: StepState | None = None
    message: str = ""  # for people; code reads the facts instead
    facts: Mapping[str, Any] = field(default_factory=dict)
    reached_at: float = field(default=0.0, compare=False)  # the time of its first entry
    resumed_at: float = field(default=0.0, compare=False)  # when the run was first resumed after that
    phrase: str = field(default="", compare=False)  # as last typed at its gate; a takeover does not get it
    attempt: int = 1
    announced: bool = False
    job_started: bool = False
    job_id: str = field(default="", compare=False)  # as announced, perhaps under another name of its host
    cancelling: bool = False
    status: int | None = None
    last_output: str = ""
    statuses: list[int] = field(default_factory=list)  # exit codes of all finished attempts
    all_output: str = ""  # output of all attempts
    baseline: int = 0  # bytes measured before the command started
    transient: bool = False  # its effect ends with the run, as a debug pod does

    @property
    def is_settled(self) -> bool:
        return self.state in {StepState.DONE, StepState.SKIPPED}

    @property
    def has_started(self) -> bool:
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
    def moved_paths(self) -> Sequence[str]:
        """The paths to which the step has moved files, according to its facts."""
        paths = self.facts.get("paths")
        return paths if isinstance(paths, list) else ()

    def start_attempt(self, attempt: int) -> None:
        """Reset the state for the next attempt, which runs a new command."""
        self.attempt = attempt
        self.announced = self.job_started = self.cancelling = False
        self.status, self.job_id = None, ""


@dataclass(slots=True)
class RunHistory:
    """The recorded state of all steps of a run."""

    steps: dict[str, StepHistory] = field(default_factory=dict)
    # hosts that this run has locked or tried to lock
    locked_hosts: set[str] = field(default_factory=set)
    accepted: dict[str, Any] = field(default_factory=dict)  # what the user confirmed; see ``Gate.accepts``
    # By subject; see ``Watch``. It is replaced and never changed, so any thread may read it.
    watched: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    entries: list[JournalEntry] = field(default_factory=list, compare=False, repr=False)
    # After a takeover: the run's earlier IDs, and the node and address of each host that it knew
    predecessors: tuple[str, ...] = ()
    host_identities: Mapping[str, tuple[str, str]] = field(default_factory=dict)
    # What an unfinished run had changed when this one replaced its lock
    inherited_nodes: tuple[str, ...] = ()

    def get_step(self, key: str) -> StepHistory:
        return self.steps.setdefault(key, StepHistory())

    def get_fact(self, step: str, name: str) -> Any:
        """Return a fact of that step, or None if the step has not finished or has no such fact."""
        step_history = self.steps.get(step)
        return step_history.facts.get(name) if step_history and step_history.is_settled else None

    def get_accepted(self, name: str) -> Any:
        return self.accepted.get(name)

    @property
    def has_side_effects(self) -> bool:
        """Whether any command was announced whose effect outlasts the run, or such changes were inherited."""
        return bool(self.inherited_nodes) or any(
            step_history.has_started and not step_history.transient for step_history in self.steps.values()
        )

    def apply_entry(self, entry: JournalEntry) -> None:
        """Update the history with one more journal entry."""
        self.entries.append(entry)
        if entry.kind == "takeover":
            self.predecessors = tuple(entry.facts.get("runs", ()))
            self.host_identities = entry.facts.get("hosts", {})
        if entry.kind == "lock" and isinstance(entry.facts.get("hosts"), list):
            self.locked_hosts |= set(map(str, entry.facts["hosts"]))
        if entry.kind == "accepted" and isinstance(entry.facts.get("values"), dict):
            self.accepted |= entry.facts["values"]
        if entry.kind == "watched" and isinstance(entry.facts.get("facts"), dict):
            self.watched = {**self.watched, entry.get_text("subject"): entry.facts["facts"]}
        if entry.kind == "inherited":
            self.inherited_nodes = tuple(map(str, entry.facts.get("nodes", ())))
        if entry.kind == "resumed":
            for step_history in self.steps.values():
                if step_history.reached_at:
                    step_history.resumed_at = step_history.resumed_at or entry.at
                # Forget cancellations that have completed. They would otherwise end the resumed run too.
                if step_history.status is not None:
                    step_history.cancelling = False
        if not entry.step:
            return
        step_history = self.get_step(entry.step)
        step_history.reached_at = step_history.reached_at or entry.at
        match entry.kind:
            case "state":
                with suppress(ValueError):
                    step_history.state = StepState(entry.get_text("state"))
                    step_history.message = entry.get_text("sentence")
                    step_history.facts = entry.step_facts
            case "command":
                step_history.announced = True
                step_history.job_id = entry.get_text("job")
                baseline = entry.facts.get("baseline")
                step_history.baseline = baseline if isinstance(baseline, int) else 0
            case "work":
                step_history.announced = True
                step_history.transient = entry.facts.get("passing") is True  # the journal's word for it
            case "answer" if entry.get_text("choice") == UserChoice.PROCEED:
                step_history.phrase = entry.get_text("text").strip()
            case "started":
                step_history.job_started = True
            case "cancelling":
                step_history.cancelling = True
            case "ended":
                status = entry.facts.get("status")
                step_history.status = status if isinstance(status, int) else -1
                step_history.statuses.append(step_history.status)
                step_history.last_output = entry.get_text("stdout") + entry.get_text("stderr")
                step_history.all_output += step_history.last_output
            case "attempt":
                number = entry.facts.get("number")
                step_history.start_attempt(number if isinstance(number, int) else step_history.attempt + 1)


def build_history(entries: Iterable[JournalEntry]) -> RunHistory:
    history = RunHistory()
    for entry in entries:
        history.apply_entry(entry)
    return history
