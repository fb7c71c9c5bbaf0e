"""Exceptions that retry a step, skip it or end the run."""

from collections.abc import Mapping
from typing import Any, ClassVar, NoReturn

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Failure, HostJob, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.states import Ending, StepState, UserChoice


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
    def message(self) -> str:
        return f"Skipped: {self}"


class Declined(Skipped):
    """The user said no at an optional gate."""

    facts: ClassVar[Mapping[str, Any]] = {"declined": True}

    def __init__(self) -> None:
        super().__init__("you said no.")


class NotNeeded(Skipped):
    """The step has nothing to do, or can do nothing. The exception's text says why."""

    facts: ClassVar[Mapping[str, Any]] = {"not_needed": True}


class NotRepeated(Skipped):
    """An interrupted action may have run, and has nothing to do now. The exception's text says why."""

    facts: ClassVar[Mapping[str, Any]] = {"not_repeated": True}

    @property
    def message(self) -> str:
        return f"Not repeated: {self}"


class AlreadyDone(StepOutcome):
    """The step's goal turned out to be reached just before its action would have run."""

    def __init__(self, result: CheckResult) -> None:
        super().__init__(result.reason)
        self.result = result


class EndRun(StepOutcome):
    """The run ends here."""

    def __init__(self, ending: Ending, message: str, code: Refusal | None = None) -> None:
        super().__init__(message)
        self.finished = Finished(ending, message, code=code)


class GateRejected(EndRun):
    """The user declined a required confirmation."""


def build_choices(step: Step, *leading: UserChoice) -> tuple[UserChoice, ...]:
    """Return the ``leading`` choices, then SKIP if the step allows it, and then STOP."""
    if step.skippable:
        return (*leading, UserChoice.SKIP, UserChoice.STOP)
    return (*leading, UserChoice.STOP)


def raise_for_answer(answer: UserAnswer, ending: Ending, message: str) -> None:
    """Raise the StepOutcome for RETRY, SKIP or STOP. For any other answer, simply return."""
    match answer.choice:
        case UserChoice.RETRY:
            raise Retry
        case UserChoice.SKIP:
            raise Skipped(answer.text.strip())
        case UserChoice.STOP:
            raise EndRun(ending, message)
        case _:
            return


def prompt_after_failure(session: RunSession, step: Step, message: str) -> NoReturn:
    """Ask what to do after a failure. Raises a StepOutcome."""
    answer = session.prompt(step, StepState.FAILED, message, build_choices(step, UserChoice.RETRY))
    raise_for_answer(answer, Ending.FAILED, message)
    raise AssertionError("each choice after a failure is an outcome")


def prompt_after_unknown_result(session: RunSession, step: Step, message: str) -> NoReturn:
    """Ask what to do about a command that may still be running. Raises a StepOutcome.

    The step cannot be skipped, because the next step would then run alongside the command.
    """
    answer = session.prompt(step, StepState.FAILED, message, (UserChoice.RETRY, UserChoice.STOP))
    if answer.choice is UserChoice.RETRY:
        raise SameAttempt if isinstance(step.action, HostJob) else Retry
    raise EndRun(Ending.STOPPED, message)


def prompt_after_diagnosis(session: RunSession, step: Step, failure: Failure) -> str:
    """Ask what to do after a diagnosed failure, offering only the choices that are possible.

    If the user continues, return the message to record. Any other choice raises a StepOutcome.
    """
    leading: list[UserChoice] = []
    if failure.continue_message:
        leading.append(UserChoice.PROCEED)
    if failure.can_retry:
        leading.append(UserChoice.RETRY)
    answer = session.prompt(step, StepState.FAILED, failure.message, build_choices(step, *leading))
    raise_for_answer(answer, Ending.FAILED, failure.message)
    return failure.continue_message
