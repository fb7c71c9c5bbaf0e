"""Run the work that etcdtui does itself for a step: in a thread, with progress reports and cancellation."""

from collections.abc import Callable

from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.local_files import TransferProgress
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.events import Notice
from etcdtui.procedures.engine.procedure import Step, Work
from etcdtui.procedures.engine.session import CancelRequested, LeftRunning, RunSession
from etcdtui.procedures.engine.step_outcome import Declined
from etcdtui.procedures.states import StepState, UserChoice
from etcdtui.runtime import Flag

CANCEL_GRACE_SECONDS = 5.0  # for cancelled work to close its files


class ChecksOutdated(Exception):
    """There was an outage or a condition has broken, so the step's checks have to run again."""


class Worker:
    """Runs one piece of local work, and is also the Reporter that the work receives."""

    def __init__(
        self, session: RunSession, context: RunContext, step: Step, may_continue: Callable[[], bool]
    ) -> None:
        self._may_continue = may_continue
        self._session, self._context, self._step = session, context, step
        self._stop = session.runtime.make_flag()
        self._transfer_progress: TransferProgress | None = None
        self._last_line = ""
        self._checks_outdated = False

    @property
    def cancelled(self) -> Flag:
        return self._stop

    def report_progress(self, progress: TransferProgress) -> None:
        self._transfer_progress = progress

    def log(self, line: str) -> None:
        self._last_line = line
        self._session.report_output(self._step, f"{line}\n", stderr=False)

    def warn(self, message: str) -> None:
        self._session.send_event(Notice(self._step.key, message))

    def note_outage(self) -> None:
        self._checks_outdated = True

    def check_before_change(self) -> None:
        is_outdated = self._stop.is_set() or self._checks_outdated or not self._may_continue()
        if self._stop.is_set():  # also if that happened during the check
            raise Cancelled("Stopped before the next change.")
        if is_outdated:
            raise ChecksOutdated

    def _raise_if_declined(self) -> None:
        session, step = self._session, self._step
        answer = session.mailbox.take_answer(0.0)
        if (
            answer
            and answer.step == step.key
            and session.accept_answer(step, StepState.RUNNING, answer, (UserChoice.NO,))
        ):
            raise Declined

    def _publish_progress(self) -> None:
        if self._step.is_optional:
            self._raise_if_declined()
        if self._transfer_progress is None and self._last_line:
            self._session.report_progress(self._step, self._last_line)
        else:
            self._session.report_transfer(self._step, self._transfer_progress)

    def run(self, work: Work) -> CheckResult:
        """Run the work and return its result.

        Raises the work's errors and ChecksOutdated. Raises LeftRunning, CancelRequested or Declined after
        stopping the work.
        """
        finished = self._session.runtime.make_flag()

        def call() -> CheckResult:
            try:
                return work(self._context, self)
            finally:
                finished.set()

        try:
            return self._session.run_with_progress(self._step, call, self._publish_progress)
        except LeftRunning, CancelRequested, Declined:
            self._stop.set()
            finished.wait(CANCEL_GRACE_SECONDS)
            raise
        except Cancelled as exc:
            raise CancelRequested from exc
