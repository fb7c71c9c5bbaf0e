"""Run the work that etcdtui does itself for a step: in a thread, with progress reports and cancellation."""

from __future__ import annotations

import threading

from etcdtui.errors import Cancelled
from etcdtui.local_files import Moved
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.procedure import Step, Work
from etcdtui.procedures.engine.session import CancelAsked, LeftRunning, RunSession

LETTING_GO = 5.0  # for cancelled work to close its files


class ChecksOutdated(Exception):
    """There was an outage after the step's prechecks ran, so they have to run again."""


class Worker:
    """Runs one piece of local work, and is also the Reporter that the work receives."""

    def __init__(self, session: RunSession, context: RunContext, step: Step) -> None:
        self._session, self._context, self._step = session, context, step
        self._stop = threading.Event()
        self._moved: Moved | None = None
        self._said = ""
        self._outdated = False

    @property
    def cancelled(self) -> threading.Event:
        return self._stop

    def moved(self, moved: Moved) -> None:
        self._moved = moved

    def say(self, line: str) -> None:
        self._said = line
        self._session.output(self._step, f"{line}\n", stderr=False)

    def waited(self) -> None:
        self._outdated = True

    def before_change(self) -> None:
        if self._stop.is_set():
            raise Cancelled("Stopped before the next change.")
        if self._outdated:
            raise ChecksOutdated

    def _progress(self) -> None:
        if self._moved is None and self._said:
            self._session.progress(self._step, self._said)
        else:
            self._session.moved(self._step, self._moved)

    def run(self, work: Work) -> CheckResult:
        """Run the work and return its result.

        Raises the work's errors and ChecksOutdated. Raises LeftRunning or CancelRequested after stopping the
        work.
        """
        ended = threading.Event()

        def call() -> CheckResult:
            try:
                return work(self._context, self)
            finally:
                ended.set()

        try:
            return self._session.during(self._step, call, self._progress)
        except (LeftRunning, CancelAsked):
            self._stop.set()
            ended.wait(LETTING_GO)
            raise
        except Cancelled as exc:
            raise CancelAsked from exc
