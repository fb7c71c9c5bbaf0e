"""One step of a real plan, in a fake cluster that is ready for it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import EndpointView
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Check, HostJob, LocalWork, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import UserChoice
from etcdtui.remote.runner import CommandResult
from tests.support.clusters.views import make_down_endpoint
from tests.support.procedures.fakes import FakeJobs, FakeUser, answer_proceed, make_procedure, run_procedure


class Scenario:
    """A plan and its cluster. ``faults`` maps a pattern of step keys to the faults that must block them."""

    context: Any
    steps: Sequence[Step]
    step: Step
    faults: Mapping[str, Sequence[Callable[[Any], None]]]

    def list_faults(self, key: str) -> list[Callable[[Any], None]]:
        return [fault for keys, faults in self.faults.items() if fnmatchcase(key, keys) for fault in faults]

    def advance_to(self, key: str) -> Scenario:
        """Put the cluster into the state in which the earlier steps would leave it."""
        for step in self.steps:
            if step.key == key:
                self.step = step
                return self
            self.apply(step)
        raise KeyError(key)

    def apply(self, step: Step) -> None:
        """Apply the effect of a step to the cluster, without the engine."""

    def change_view(self, **changes: object) -> None:
        self.context.current_view = replace(self.context.current_view, **changes)

    def set_endpoint(self, endpoint: EndpointView) -> None:
        others = (other for other in self.context.current_view.endpoints if other.url != endpoint.url)
        self.change_view(endpoints=(*others, endpoint))

    def find_refusing_prechecks(self) -> list[int]:
        """Return the indexes of all prechecks that fail. The engine would stop at the first."""
        return [position for position, check in enumerate(self.step.prechecks) if not self._passes(check)]

    def _passes(self, check: Check) -> bool:
        try:
            return check(self.context).allowed
        except EtcdTuiError:
            return False

    def run_step(self, journal: Path) -> tuple[Finished, bool]:
        """Run the step alone, with every question confirmed; also returns whether its action was started.

        The action is recorded and not carried out, so its result is not waited for.
        """
        started: list[object] = []
        jobs, find_runner = FakeJobs(polls_needed=0), self.context.runner

        def work(context: object, report: object) -> CheckResult:
            started.append(self.step.key)
            return CheckResult(True, "Done.")

        action = self.step.action
        if isinstance(action, LocalWork):
            action = replace(action, run=work)
        elif isinstance(action, HostJob):
            action = replace(action, watch=None)
        step = replace(self.step, action=action, goal=None)
        self.context.runner = lambda host: _Interceptor(host, find_runner(host), step.argv, started)
        finished, _ = run_procedure(
            make_procedure(step), Journal(journal), context=self.context, jobs=jobs, user=GateConfirmingUser()
        )
        return finished, bool(started or jobs.started)


@dataclass
class _Interceptor:
    """A runner that records one command, and passes on all others."""

    host: str
    runner: Any
    command: tuple[str, ...]
    started: list[object]

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        if tuple(argv) != self.command:
            return self.runner.run(argv, timeout=timeout, stdin=stdin)
        self.started.append(argv)
        return CommandResult(self.command, 0, b"", b"")


class GateConfirmingUser(FakeUser):
    """Confirms every gate, and stops at any other question."""

    def __call__(self, event: Event) -> None:
        if isinstance(event, StepChanged) and event.choices:
            self.answers.append(
                answer_proceed(event.gate.phrase) if event.gate else UserAnswer(UserChoice.STOP)
            )
        super().__call__(event)


def confirm_after(change: Callable[[], object]) -> FakeUser:
    """Return a user who calls ``change``, confirms the first gate, and stops at the next question."""

    def answer() -> None:
        change()
        user.engine.answer(answer_proceed(user.questions[0].gate.phrase))

    user = FakeUser(answer, UserAnswer(UserChoice.STOP))
    return user


def make_read_only(scenario: Scenario) -> None:
    scenario.change_view(read_only=True)


def fail_second_member(scenario: Scenario) -> None:
    scenario.set_endpoint(make_down_endpoint(2))
