"""Exceptions that retry a step, skip it or end the run."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar, NoReturn

from etcdtui.procedures.engine.events import Finished, UserAnswer
from etcdtui.procedures.engine.procedure import Failure, HostJob, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.states import Choice, Ending, StepState
from etcdtui.refusals import Refusal


class StepOutcome(Exception):
    """Not an error: ends the present attempt at a step."""


class Retry(StepOutcome):
    """The step is tried again."""


class SameAttempt(Retry):
    """The command of the present attempt may still run: it is looked for, and not started a second time."""


class Skipped(StepOutcome):
    """The user skips the step; the message is the typed reason."""

    facts: ClassVar[Mapping[str, Any]] = {"skipped": True}

    @property
    def sentence(self) -> str:
        return f"Skipped: {self}"


class Declined(Skipped):
    """The user said no at an optional gate."""

    facts: ClassVar[Mapping[str, Any]] = {"declined": True}

    def __init__(self) -> None:
        super().__init__("you said no.")


class NotNeeded(Skipped):
    """The step has nothing to do, or can do nothing; the message says why."""

    facts: ClassVar[Mapping[str, Any]] = {"not_needed": True}

    @property
    def sentence(self) -> str:
        return f"Passed over: {self}"


class EndRun(StepOutcome):
    """The run ends here."""

    def __init__(self, ending: Ending, sentence: str, code: Refusal | None = None) -> None:
        super().__init__(sentence)
        self.finished = Finished(ending, sentence, code=code)


def choices_of(step: Step, *first: Choice) -> tuple[Choice, ...]:
    """``first``, then skip where the step allows it, then stop."""
    return (*first, *((Choice.SKIP,) if step.skippable else ()), Choice.STOP)


def turn(answer: UserAnswer, ending: Ending, sentence: str) -> None:
    """Raise the outcome that an answer asks for; "keep waiting" and "go" just return."""
    match answer.choice:
        case Choice.RETRY:
            raise Retry
        case Choice.SKIP:
            raise Skipped(answer.text.strip())
        case Choice.STOP:
            raise EndRun(ending, sentence)
        case _:
            return


def stuck(session: RunSession, step: Step, sentence: str) -> NoReturn:
    """Ask what to do after a failure. Raises a StepOutcome."""
    answer = session.ask(step, StepState.FAILED, sentence, choices_of(step, Choice.RETRY))
    turn(answer, Ending.FAILED, sentence)
    raise AssertionError("each choice after a failure is an outcome")


def unsure(session: RunSession, step: Step, sentence: str) -> NoReturn:
    """Ask what to do about a command that may still run. It cannot be skipped, because the next step would
    run beside it. Raises a StepOutcome."""
    answer = session.ask(step, StepState.FAILED, sentence, (Choice.RETRY, Choice.STOP))
    if answer.choice is Choice.RETRY:
        raise SameAttempt if isinstance(step.action, HostJob) else Retry
    raise EndRun(Ending.STOPPED, sentence)


def examined(session: RunSession, step: Step, found: Failure) -> str:
    """Ask what to do after a failure that was examined, with the choices that are possible. Returns the
    sentence to continue with; any other choice raises a StepOutcome."""
    first = (*((Choice.GO,) if found.onward else ()), *((Choice.RETRY,) if found.retry else ()))
    answer = session.ask(step, StepState.FAILED, found.sentence, choices_of(step, *first))
    turn(answer, Ending.FAILED, found.sentence)
    return found.onward
