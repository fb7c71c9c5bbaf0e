"""Runs a procedure's ``Watch`` beside its steps, from the start of the run until its end."""

import logging
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.events import Notice
from etcdtui.procedures.engine.locking.locks import RunLocks
from etcdtui.procedures.engine.procedure import Procedure, Watch
from etcdtui.procedures.engine.session import RunSession
from etcdtui.remote.runner import Runner

ERROR_PAUSE_SECONDS = 5.0

log = logging.getLogger(__name__)


class RunWatch:
    """Starts a thread for each subject, and is the ``WatchReporter`` of all of them."""

    def __init__(
        self, procedure: Procedure, session: RunSession, context: RunContext, locks: RunLocks
    ) -> None:
        self._procedure, self._session, self._context, self._locks = procedure, session, context, locks
        self._closed = session.runtime.make_flag()
        self._record_lock = session.runtime.make_lock()
        self._shown = ""

    def start(self) -> None:
        if (watch := self._procedure.watch) is None:
            return
        self._show(watch)  # what an earlier process has recorded
        for subject in watch.subjects:
            poll = partial(watch.make_poll(subject), self._context, self)
            self._session.runtime.start_thread("watch", partial(self._repeat, poll))

    def close(self) -> None:
        """Record and change nothing from now on."""
        with self._record_lock:
            self._closed.set()

    def record(self, subject: str, facts: Mapping[str, Any]) -> None:
        watch = self._procedure.watch
        assert watch is not None
        with self._record_lock:
            if self._closed.is_set():
                raise Cancelled("The run has ended.")
            if self._session.history.watched.get(subject) != facts:
                self._session.write_entry("watched", subject=subject, facts=dict(facts))
                if message := self._show(watch):
                    self._session.write_entry("trouble", sentence=message)

    def guard_runner(self, host: str, runner: Runner) -> Runner:
        guarded = self._locks.guard_unlocked_host(host, runner)
        if self._closed.is_set():
            raise Cancelled("The run has ended.")
        return guarded

    def _show(self, watch: Watch) -> str:
        """Return the message that was shown, or "" if it has not changed."""
        message = watch.describe(self._session.history)
        if message == self._shown:
            return ""
        self._shown, steps = message, self._procedure.steps
        open_steps = (step for step in steps if not self._context.get_step_history(step.key).is_settled)
        self._session.send_event(Notice(next(open_steps, steps[-1]).key, message))
        return message

    def _repeat(self, poll: Callable[[], float]) -> None:
        pause = 0.0
        while not self._closed.wait(pause):
            pause = ERROR_PAUSE_SECONDS
            try:
                pause = poll()
            except EtcdTuiError as error:
                log.info("%s: watch: %s", self._procedure.id, error)
            except Exception:  # the danger lasts, so the watch must go on
                log.exception("the watch of %s failed", self._procedure.id)
