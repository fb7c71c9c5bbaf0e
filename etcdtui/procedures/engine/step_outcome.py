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
    """Ends the current attempt at a step. This is not an error."""


class Retry(StepOutcome):
    """The step is to be tried again."""


class SameAttempt(Retry):
    """The current attempt's command may still be running, so look for it instead of starting it again."""


class Skipped(StepOutcome):
    """The user skipped the step. The exception's text is the reason that they typed."""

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
    """The step has nothing to do, or can do nothing. The exception's text says why."""

    facts: ClassVar[Mapping[str, Any]] = {"not_needed": True}


class EndRun(StepOutcome):
    """The run ends here."""

    def __init__(self, ending: Ending, sentence: str, code: Refusal | None = None) -> None:
        super().__init__(sentence)
        self.finished = Finished(ending, sentence, code=code)


def choices_of(step: Step, *first: Choice) -> tuple[Choice, ...]:
    """Return the ``leading`` choices, then SKIP if the step allows it, and then STOP."""
    if step.skippable:
        return (*first, Choice.SKIP, Choice.STOP)
    return (*first, Choice.STOP)


def turn(answer: UserAnswer, ending: Ending, sentence: str) -> None:
    """Raise the outcome that an answer asks for. For "keep waiting" and "go", simply return."""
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
    """Ask what to do about a command that may still be running. Raises a StepOutcome.

    The step cannot be skipped, because the next step would then run alongside the command.
    """
    answer = session.ask(step, StepState.FAILED, sentence, (Choice.RETRY, Choice.STOP))
    if answer.choice is Choice.RETRY:
        raise SameAttempt if isinstance(step.action, HostJob) else Retry
    raise EndRun(Ending.STOPPED, sentence)


def examined(session: RunSession, step: Step, found: Failure) -> str:
    """Ask what to do after a diagnosed failure, offering only the choices that are possible.

    If the user continues, return the message to record. Any other choice raises a StepOutcome.
    """
    first: list[Choice] = []
    if found.onward:
        first.append(Choice.GO)
    if found.retry:
        first.append(Choice.RETRY)
    answer = session.ask(step, StepState.FAILED, found.sentence, choices_of(step, *first))
    turn(answer, Ending.FAILED, found.sentence)
    return found.onward
