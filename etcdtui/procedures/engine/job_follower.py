"""Follow a background job on a host to its end, across dropped connections and restarts of etcdtui."""

from __future__ import annotations

import codecs
import hashlib
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, Step, StepContext, Watch
from etcdtui.procedures.engine.session import CancelAsked, LeftRunning, RunSession, Stopwatch
from etcdtui.procedures.journal.reader import TAIL
from etcdtui.procedures.states import Choice, StepState
from etcdtui.remote.jobs import LONGEST_ID, Job, JobState
from etcdtui.remote.runner import Runner
from etcdtui.text import clean

NO_STATUS = -1  # Stands in for the exit code when the command was killed or its host restarted.
LINE = 4096  # a longer incomplete line is passed on as it is


class Jobs(Protocol):
    """The interface of the module in ``remote`` that runs background jobs on hosts."""

    def start(self, runner: Runner, job: Job, timeout: float) -> str: ...

    def look(
        self,
        runner: Runner,
        job: Job,
        offset_out: int = 0,
        offset_err: int = 0,
        measure: str | None = None,
        timeout: float = 10.0,
    ) -> JobState: ...

    def cancel(self, runner: Runner, job: Job, timeout: float) -> JobState: ...

    def forget(self, runner: Runner, job: Job, timeout: float) -> None: ...


def job_of(procedure: str, step: Step, attempt: int) -> Job:
    """Return the job for one attempt at a step. Its ID is always the same, so that it never runs twice.

    An ID that would be too long, for example because the step names a fully qualified host, is shortened and
    ends in a digest.
    """
    suffix = "" if attempt == 1 else f"-{attempt}"
    slug = _named(f"{procedure}-{step.key}")
    name = f"{slug}{suffix}"
    if len(name) > LONGEST_ID:
        digest = hashlib.sha256(name.encode()).hexdigest()[:12]
        name = f"{name[: LONGEST_ID - 13]}-{digest}"
    assert isinstance(step.action, HostJob)
    return Job(name, step.action.directory, step.argv)


def is_of(job: str, procedure: str) -> bool:
    """Return whether a job belongs to that run, judging by the job's ID alone."""
    return job.startswith(f"{_named(procedure)}-")


def _named(text: str) -> str:
    return re.sub(r"[^a-z0-9]+", "-", text.lower()).strip("-")


@dataclass(frozen=True, slots=True)
class Ended:
    """The exit code of a command (or ``NO_STATUS``) and the end of its output.

    ``cancelled`` is true if etcdtui terminated it.
    """

    status: int
    said: str = ""
    cancelled: bool = False


class Lost(Exception):
    """A job vanished without an exit code, or never started (then ``started`` is False)."""

    def __init__(self, sentence: str, *, begun: bool) -> None:
        super().__init__(sentence)
        self.begun = begun


class OutputLines:
    """Splits one output stream of a command into lines, and keeps its tail."""

    def __init__(self, session: RunSession, step: Step, *, stderr: bool) -> None:
        self._session, self._step, self._stderr = session, step, stderr
        self._decode = codecs.getincrementaldecoder("utf-8")("replace").decode
        self._line = ""
        self.tail = ""

    def hear(self, data: bytes, *, final: bool = False) -> None:
        text = self._decode(data, final)
        self.tail = (self.tail + text)[-TAIL:]
        self._line += text
        flush_all = final or len(self._line) > LINE
        cut = len(self._line) if flush_all else self._line.rfind("\n") + 1
        if cut:
            self._session.output(self._step, self._line[:cut], stderr=self._stderr)
            self._line = self._line[cut:]


class _Watching:
    """Polls the status of a job periodically, and raises an alarm once when it behaves unusually."""

    def __init__(self, session: RunSession, step: Step, watch: Watch, context: StepContext) -> None:
        self._session, self._step, self._watch, self._context = session, step, watch, context
        self._heard, self._since = "", time.monotonic()
        self._next = 0.0
        self._about: str | None = None
        self.seen = ""

    def look(self, output: str) -> None:
        """Update the status if a poll is due. ``output`` is the end of the job's output so far."""
        now = time.monotonic()
        if output != self._heard:
            self._heard, self._since = output, now
        if now < self._next:
            return
        self._next = now + self._session.pace.watch
        try:
            sight = self._session.during(
                self._step,
                lambda: self._watch(self._context, output, now - self._since),
                self.seen,
                cut=False,
            )
        except EtcdTuiError:
            return  # the follower itself reports an unreachable host
        self.seen = sight.sentence
        if sight.alarm and sight.about != self._about:
            self._about = sight.about
            self._session.note("trouble", self._step, sentence=sight.alarm)
            self._session.tell(StepChanged(self._step.key, StepState.RUNNING, sight.alarm))


class Follower:
    """Follows one job."""

    def __init__(
        self,
        session: RunSession,
        jobs: Jobs,
        runner: Runner,
        step: Step,
        job: Job,
        context: StepContext | None = None,
    ) -> None:
        self._session, self._jobs, self._runner = session, jobs, runner
        self._step, self._job = step, job
        action = step.action
        assert isinstance(action, HostJob)
        self._measure, self.examines = action.measure, action.examine is not None
        self._watch = _Watching(session, step, action.watch, context) if action.watch and context else None
        self._out, self._err = (
            OutputLines(session, step, stderr=False),
            OutputLines(session, step, stderr=True),
        )
        self._offset_out = self._offset_err = 0
        self._measured: int | None = None
        self._trouble: EtcdTuiError | None = None
        self._pause = session.pace.look
        self._asking = self._cancelling = False

    # -- Starting

    def found(self) -> JobState:
        """Return the job's state without its output. Waits for the host indefinitely."""
        return self._reach(lambda: self._look(measure_only=True), "Checking the state of the command")

    def start(self, check_again: Callable[[], None]) -> None:
        """Record the command, start it, and record that it started.

        ``repeat_prechecks`` is called first if the host took a long time to answer. Raises JobLost if the
        command did not start, and EtcdTuiError.
        """
        step, session = self._step, self._session
        waited = Stopwatch()
        baseline = self._baseline() if self._measure else 0
        if waited.seconds > session.pace.stale:
            check_again()
        where = {"job": self._job.id, "directory": self._job.directory}
        session.note("command", step, host=step.host, argv=list(step.argv), baseline=baseline, **where)
        session.begin()
        try:
            self._start()
        except Unreachable:
            session.progress(
                step, f"the connection to {step.host} dropped while the command was being started"
            )
            if self.found().state == "absent":
                raise Lost(
                    f"The connection to {step.host} dropped before the command started. It did not run.",
                    begun=False,
                ) from None
        session.note("started", step, job=self._job.id)

    def _baseline(self) -> int:
        """Return the size of older files with the same prefix, measured before the job starts."""
        state = self._reach(partial(self._look, measure_only=True), "Reading the directory first")
        return state.measured or 0

    def _start(self) -> None:
        timeout = self._session.pace.answer
        self._session.during(
            self._step,
            lambda: self._jobs.start(self._runner, self._job, timeout),
            "Starting the command",
            cut=False,
        )

    def gone(self) -> Ended:
        """Record that the job ended without an exit code."""
        return self._ended(None)

    # -- Following

    def to_the_end(self, first: JobState | None = None) -> Ended:
        """Follow the job until it ends. Raises JobLost, LeftRunning."""
        if first is not None and first.elapsed is not None:
            self._session.begin(first.elapsed)
        while True:
            state = self._one_look()
            if state is not None:
                self._hear(state)
                if self._watch and state.state == "running":
                    self._watch.look(self._out.tail)
                if state.state == "ended" and not state.more:
                    if self._asking:
                        self._session.mail.cancel()  # the request to stop also applies to the next steps
                    return self._ended(state.status)
                if state.state in {"vanished", "absent"} and not state.more:
                    raise Lost(self._lost_words(state), begun=True)
                if state.more:
                    continue
            if self._asked_to_cancel():
                return self._cancel()

    def _one_look(self) -> JobState | None:
        session = self._session
        try:
            state = session.during(self._step, self._look, self._awaiting(), cut=False)
        except EtcdTuiError as exc:
            self._trouble = exc
            if not isinstance(exc, Unreachable):
                self._ask_about(exc)
            self._pause = min(session.pace.backoff, self._pause * 2)
            session.progress(self._step, self._awaiting(), self._measured)
            return None
        self._trouble, self._pause = None, session.pace.look
        if state.measured is not None:
            written = state.measured - session.history.of(self._step.key).baseline
            # A finished file is renamed and no longer measured, so the value must not drop.
            self._measured = max(0, written, self._measured or 0)
        session.progress(self._step, self._awaiting(), self._measured)
        return state

    def _look(self, *, measure_only: bool = False) -> JobState:
        measure = self._measure
        prefix = f"{measure.directory.rstrip('/')}/{measure.prefix}" if measure else None
        big = 1 << 62
        return self._jobs.look(
            self._runner,
            self._job,
            big if measure_only else self._offset_out,
            big if measure_only else self._offset_err,
            measure=prefix,
            timeout=self._session.pace.answer,
        )

    def _hear(self, state: JobState) -> None:
        self._offset_out, self._offset_err = state.offset_out, state.offset_err
        self._out.hear(state.stdout)
        self._err.hear(state.stderr)

    def _ended(self, status: int | None, *, cancelled: bool = False) -> Ended:
        self._out.hear(b"", final=True)
        self._err.hear(b"", final=True)
        code = NO_STATUS if status is None else status
        self._session.note(
            "ended", self._step, status=code, stdout=self._out.tail, stderr=self._err.tail, cut=cancelled
        )
        return Ended(code, self._out.tail + self._err.tail, cancelled)

    def _awaiting(self) -> str:
        host = self._step.host
        if self._trouble is None:
            seen = f"; {self._watch.seen}" if self._watch and self._watch.seen else ""
            return f"Waiting for the command on {host}{seen}"
        if isinstance(self._trouble, Unreachable):
            return f"the connection to {host} dropped; the command continues there ({self._trouble.message})"
        return f"{host} is not responding; the command continues there ({self._trouble.message})"

    def _lost_words(self, state: JobState) -> str:
        host = self._step.host
        if state.state == "absent":
            return f"{host} no longer has a record of the command, so its result is unknown."
        return (
            f"The command on {host} vanished without an exit code: it was killed, or {host} was restarted. "
            "It may or may not have finished its work."
        )

    def _ask_about(self, exc: EtcdTuiError) -> None:
        """Ask the user about an error that waiting does not fix, such as a changed host key."""
        session, step = self._session, self._step
        sentence = f"The command on {step.host} keeps running, but etcdtui cannot follow it: {exc}"
        try:
            answer = session.ask(step, StepState.WAITING, sentence, (Choice.RETRY, Choice.STOP))
        except CancelAsked:
            raise LeftRunning from exc
        if answer.choice is Choice.STOP:
            raise LeftRunning from exc
        session.change(step, StepState.RUNNING, f"Trying {step.host} again.")

    # -- Cancelling

    def _asked_to_cancel(self) -> bool:
        """Wait until the next poll, and return whether the user has confirmed a cancellation.

        A new request to cancel makes it ask for that confirmation.
        """
        session, step = self._session, self._step
        answer = session.listen(step, self._pause)
        if session.mail.take_cancel() and not self._asking:
            self._asking = True
            session.offer(step, StepState.WAITING, f"{step.cancel} Stop it?", (Choice.STOP, Choice.WAIT))
            return False
        if answer is None or not self._asking:
            return False
        if not session.acceptable(step, StepState.WAITING, answer, (Choice.STOP, Choice.WAIT)):
            return False
        self._asking = False
        if answer.choice is Choice.STOP:
            return True
        session.change(step, StepState.RUNNING, "Still running.")
        return False

    def cancel_again(self) -> Ended:
        """Finish a cancellation that was interrupted."""
        return self._cancel()

    def _cancel(self) -> Ended:
        session, step = self._session, self._step
        self._cancelling = True
        session.note("cancelling", step)
        session.change(step, StepState.RUNNING, f"Stopping the command on {step.host} …")
        self._reach(
            lambda: self._jobs.cancel(self._runner, self._job, session.pace.end), "Stopping the command"
        )
        state = self._reach(self._look, "Reading its final output")
        self._hear(state)
        while state.more:
            state = self._reach(self._look, "Reading its final output")
            self._hear(state)
        if state.state == "running":
            raise EtcdTuiError(f"The command on {step.host} was told to stop, but is still running.")
        return self._ended(state.status, cancelled=state.status != 0)

    def _reach(self, call: Callable[[], JobState], awaiting: str) -> JobState:
        """Retry ``call`` until the host answers. Raises LeftRunning, and errors other than Unreachable."""
        session, pause = self._session, self._session.pace.look
        words = awaiting
        while True:
            try:
                return session.during(self._step, call, words, cut=False)
            except Unreachable as exc:
                host = self._step.host
                words = f"{awaiting}; the connection to {host} dropped ({exc.message})"
                session.progress(self._step, words, self._measured)
                pause = min(session.pace.backoff, pause * 2)
                session.listen(self._step, pause)
                if session.mail.cancelling and not self._cancelling:
                    raise CancelAsked from exc
                session.mail.take_cancel()


def failure(step: Step, ended: Ended) -> str:
    """Describe why a command failed, using the step's own explanation if it has one."""
    explain = step.action.explain if isinstance(step.action, HostCommand | HostJob) else None
    explained = explain(ended.status, ended.said) if explain else ""
    if explained:
        return explained
    lines = [line for line in ended.said.splitlines() if line.strip()]
    said = f": {clean(' / '.join(lines[-3:]))}" if lines else " and no output."
    return f"The command on {step.host} ended with exit code {ended.status}{said}"
