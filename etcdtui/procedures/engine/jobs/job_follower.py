"""Follow a background job on a host to its end, across dropped connections and restarts of etcdtui."""

import codecs
import hashlib
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from etcdtui.errors import EtcdTuiError, Unreachable
from etcdtui.etcd.stderr_causes import quote_failure
from etcdtui.model.cluster.lock import get_first_run_id
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, JobWatch, Step, StepContext
from etcdtui.procedures.engine.session import CancelRequested, LeftRunning, RunSession, Stopwatch
from etcdtui.procedures.journal.reader import OUTPUT_TAIL_CHARS
from etcdtui.procedures.states import StepState, UserChoice
from etcdtui.remote.background_jobs import MAX_JOB_ID_CHARS, Job, JobState
from etcdtui.remote.runner import Runner
from etcdtui.text import format_duration

NO_STATUS = -1  # Stands in for the exit code when the command was killed or its host restarted.
MAX_PARTIAL_LINE_CHARS = 4096  # a longer incomplete line is passed on as it is
JOB_ID_DIGEST_CHARS = 12  # hex digits of the digest at the end of a shortened job ID


class JobBackend(Protocol):
    """The interface of the module in ``remote`` that runs background jobs on hosts."""

    def start_job(self, runner: Runner, job: Job, timeout: float) -> str: ...

    def poll_job(
        self,
        runner: Runner,
        job: Job,
        stdout_offset: int = 0,
        stderr_offset: int = 0,
        measure_prefix: str | None = None,
        timeout: float = 10.0,
    ) -> JobState: ...

    def cancel_job(self, runner: Runner, job: Job, timeout: float) -> JobState: ...

    def remove_job_record(self, runner: Runner, job: Job, timeout: float) -> None: ...


def make_job(run_id: str, step: Step, attempt: int, announced_id: str = "") -> Job:
    """Return the job for one attempt at a step. Its ID is always the same, so that it never runs twice.

    An ID that would be too long, for example because the step names a fully qualified host, is shortened and
    ends in a digest.
    """
    suffix = "" if attempt == 1 else f"-{attempt}"
    slug = _slugify(f"{get_first_run_id(run_id)}-{step.key}")
    name = f"{slug}{suffix}"
    if len(name) > MAX_JOB_ID_CHARS:
        digest_suffix = "-" + hashlib.sha256(name.encode()).hexdigest()[:JOB_ID_DIGEST_CHARS]
        name = name[: MAX_JOB_ID_CHARS - len(digest_suffix)] + digest_suffix
    assert isinstance(step.action, HostJob)
    return Job(announced_id or name, step.action.directory, step.argv)


def is_job_of_run(job_id: str, run_id: str) -> bool:
    """Return whether a job belongs to that run, judging by the job's ID alone."""
    return job_id.startswith(f"{_slugify(get_first_run_id(run_id))}-")


def _slugify(text: str) -> str:
    return re.sub(r"[^a-z0-9]+", "-", text.lower()).strip("-")


@dataclass(frozen=True, slots=True)
class CommandOutcome:
    """The exit code of a command (or ``NO_STATUS``) and the end of its output.

    ``cancelled`` is true if etcdtui terminated it.
    """

    status: int
    output: str = ""
    cancelled: bool = False


class JobLost(Exception):
    """A job vanished without an exit code, or never started (then ``started`` is False)."""

    def __init__(self, message: str, *, started: bool) -> None:
        super().__init__(message)
        self.started = started


class OutputLines:
    """Splits one output stream of a command into lines, and keeps its tail."""

    def __init__(self, session: RunSession, step: Step, *, stderr: bool) -> None:
        self._session, self._step, self._stderr = session, step, stderr
        self._decode = codecs.getincrementaldecoder("utf-8")("replace").decode
        self._pending = ""
        self.tail = ""

    def feed(self, data: bytes, *, final: bool = False) -> None:
        """Add output and report its complete lines. With ``final``, report an incomplete one too."""
        text = self._decode(data, final)
        self.tail = (self.tail + text)[-OUTPUT_TAIL_CHARS:]
        self._pending += text
        flush_all = final or len(self._pending) > MAX_PARTIAL_LINE_CHARS
        split_at = len(self._pending) if flush_all else self._pending.rfind("\n") + 1
        if split_at:
            self._session.report_output(self._step, self._pending[:split_at], stderr=self._stderr)
            self._pending = self._pending[split_at:]


class _JobWatcher:
    """Polls the status of a job periodically, and raises an alarm once when it behaves unusually."""

    def __init__(self, session: RunSession, step: Step, watch: JobWatch, context: StepContext) -> None:
        self._session, self._step, self._watch, self._context = session, step, watch, context
        self._last_output, self._last_output_at = "", session.runtime.monotonic()
        self._next_poll_at = 0.0
        self._alarm_key: str | None = None
        self.status_message = ""

    def poll(self, output: str) -> None:
        """Update the status if a poll is due. ``output`` is the end of the job's output so far."""
        now = self._session.runtime.monotonic()
        if output != self._last_output:
            self._last_output, self._last_output_at = output, now
        if now < self._next_poll_at:
            return
        self._next_poll_at = now + self._session.intervals.job_watch_interval
        try:
            status = self._session.run_with_progress(
                self._step,
                lambda: self._watch(self._context, output, now - self._last_output_at),
                self.status_message,
                interruptible=False,
            )
        except EtcdTuiError:
            return  # the follower itself reports an unreachable host
        self.status_message = status.message
        if status.alarm and status.alarm_key != self._alarm_key:
            self._alarm_key = status.alarm_key
            self._session.write_entry("trouble", self._step, sentence=status.alarm)
            self._session.send_event(StepChanged(self._step.key, StepState.RUNNING, status.alarm))


class JobFollower:
    """Follows one job."""

    def __init__(
        self,
        session: RunSession,
        jobs: JobBackend,
        runner: Runner,
        step: Step,
        job: Job,
        context: StepContext | None = None,
        guarded_runner: Runner | None = None,
    ) -> None:
        self._guarded_runner = guarded_runner or runner  # to start and to cancel the job
        self._session, self._jobs, self._runner = session, jobs, runner
        self._step, self._job = step, job
        action = step.action
        assert isinstance(action, HostJob)
        self._progress_files = action.progress_files
        self.can_diagnose = action.diagnose is not None
        self._watcher: _JobWatcher | None = None
        if action.watch and context:
            self._watcher = _JobWatcher(session, step, action.watch, context)
        self._stdout = OutputLines(session, step, stderr=False)
        self._stderr = OutputLines(session, step, stderr=True)
        self._offset_out = self._offset_err = 0
        self._measured_bytes: int | None = None
        self._poll_error: EtcdTuiError | None = None
        self._silence: Stopwatch | None = None  # since the first of the polls that have failed
        self._poll_interval = session.intervals.job_poll_interval
        self._confirming_cancel = self._cancelling = False

    # -- Starting

    def query_state(self) -> JobState:
        """Return the job's state without its output. Raises Unreachable if the host stays silent."""
        return self._retry_until_reachable(
            lambda: self._fetch_state(measure_only=True), "Checking the state of the command"
        )

    def start(self, repeat_checks: Callable[[], None]) -> None:
        """Record the command, start it, and record that it started.

        ``repeat_checks`` is called first if the host took a long time to answer. Raises JobLost if the
        command did not start, and EtcdTuiError.
        """
        step, session = self._step, self._session
        waited = Stopwatch(session.runtime)
        baseline = self._measure_baseline() if self._progress_files else 0
        if waited.seconds > session.intervals.max_precheck_age:
            repeat_checks()
        session.write_entry(
            "command",
            step,
            host=step.host,
            argv=list(step.argv),
            baseline=baseline,
            job=self._job.id,
            directory=self._job.directory,
        )
        session.start_step_clock()
        try:
            self._launch()
        except Unreachable:
            session.report_progress(
                step, f"the connection to {step.host} dropped while the command was being started"
            )
            if self.query_state().state == "absent":
                raise JobLost(
                    f"The connection to {step.host} dropped before the command started. It did not run.",
                    started=False,
                ) from None
        session.write_entry("started", step, job=self._job.id)

    def _measure_baseline(self) -> int:
        """Return the size of older files with the same prefix, measured before the job starts."""
        state = self._retry_until_reachable(
            partial(self._fetch_state, measure_only=True), "Reading the directory first"
        )
        return state.measured_bytes or 0

    def _launch(self) -> None:
        timeout = self._session.intervals.request_timeout
        self._session.run_with_progress(
            self._step,
            lambda: self._jobs.start_job(self._guarded_runner, self._job, timeout),
            "Starting the command",
            interruptible=False,
        )

    def record_vanished(self) -> CommandOutcome:
        """Record that the job ended without an exit code."""
        return self._record_end(None)

    # -- Following

    def follow_to_end(self, initial_state: JobState | None = None) -> CommandOutcome:
        """Follow the job until it ends. Raises JobLost, LeftRunning."""
        if initial_state is not None and initial_state.elapsed is not None:
            self._session.start_step_clock(initial_state.elapsed)
        while True:
            state = self._poll_once()
            if state is not None:
                self._consume_output(state)
                if self._watcher and state.state == "running":
                    self._watcher.poll(self._stdout.tail)
                if state.state == "ended" and not state.has_more_output:
                    if self._confirming_cancel:
                        # The job ended during the stop prompt, so stop before the next step instead.
                        self._session.mailbox.request_cancel()
                    return self._record_end(state.status)
                if state.state in {"vanished", "absent"} and not state.has_more_output:
                    raise JobLost(self._describe_lost_job(state), started=True)
                if state.has_more_output:
                    continue
            if self._wait_for_confirmed_cancel():
                return self._cancel()

    def _poll_once(self) -> JobState | None:
        """Poll the job and report its progress. After an error, lengthen the interval and return None."""
        session = self._session
        try:
            state = session.run_with_progress(
                self._step, self._fetch_state, self._describe_progress(), interruptible=False
            )
        except EtcdTuiError as exc:
            self._poll_error = exc
            if not isinstance(exc, Unreachable):
                self._prompt_after_error(exc)
            elif not self._confirming_cancel:
                self._raise_if_host_is_lost(exc)
            self._poll_interval = min(session.intervals.max_backoff, self._poll_interval * 2)
            session.report_progress(self._step, self._describe_progress(), self._measured_bytes)
            return None
        self._poll_error = self._silence = None
        self._poll_interval = session.intervals.job_poll_interval
        if state.measured_bytes is not None:
            written = state.measured_bytes - session.history.get_step(self._step.key).baseline
            # A finished file is renamed and no longer measured, so the value must not drop.
            self._measured_bytes = max(0, written, self._measured_bytes or 0)
        session.report_progress(self._step, self._describe_progress(), self._measured_bytes)
        return state

    def _fetch_state(self, *, measure_only: bool = False) -> JobState:
        """Query the job's state and its new output. With ``measure_only``, no output is read."""
        files = self._progress_files
        prefix = f"{files.directory.rstrip('/')}/{files.prefix}" if files else None
        past_end_offset = 1 << 62  # beyond the end of any output
        return self._jobs.poll_job(
            self._runner,
            self._job,
            past_end_offset if measure_only else self._offset_out,
            past_end_offset if measure_only else self._offset_err,
            measure_prefix=prefix,
            timeout=self._session.intervals.request_timeout,
        )

    def _consume_output(self, state: JobState) -> None:
        self._offset_out, self._offset_err = state.stdout_offset, state.stderr_offset
        self._stdout.feed(state.stdout)
        self._stderr.feed(state.stderr)

    def _record_end(self, status: int | None, *, cancelled: bool = False) -> CommandOutcome:
        """Report the remaining output, write the job's end to the journal, and return its outcome."""
        self._stdout.feed(b"", final=True)
        self._stderr.feed(b"", final=True)
        code = NO_STATUS if status is None else status
        self._session.write_entry(
            "ended",
            self._step,
            status=code,
            stdout=self._stdout.tail,
            stderr=self._stderr.tail,
            cut=cancelled,
        )
        return CommandOutcome(code, self._stdout.tail + self._stderr.tail, cancelled)

    def _describe_progress(self) -> str:
        host = self._step.host
        if self._poll_error is None:
            if self._watcher and self._watcher.status_message:
                return f"Waiting for the command on {host}; {self._watcher.status_message}"
            return f"Waiting for the command on {host}"
        note = f"the command may still run there ({self._poll_error.message})"
        if isinstance(self._poll_error, Unreachable):
            return f"the connection to {host} dropped; {note}{self._state_limit()}"
        return f"{host} is not responding; {note}"

    def _describe_lost_job(self, state: JobState) -> str:
        host = self._step.host
        if state.state == "absent":
            return f"{host} no longer has a record of the command, so its result is unknown."
        return (
            f"The command on {host} vanished without an exit code: it was killed, or {host} was restarted. "
            "It may or may not have finished its work."
        )

    def _prompt_after_error(self, exc: EtcdTuiError) -> None:
        """Ask the user about an error that waiting does not fix, such as a changed host key."""
        session, step = self._session, self._step
        message = f"The command on {step.host} keeps running, but etcdtui cannot follow it: {exc}"
        try:
            answer = session.prompt(step, StepState.WAITING, message, (UserChoice.RETRY, UserChoice.STOP))
        except CancelRequested:
            raise LeftRunning from exc
        if answer.choice is UserChoice.STOP:
            raise LeftRunning from exc
        session.set_step_state(step, StepState.RUNNING, f"Trying {step.host} again.")

    # -- Cancelling

    def _wait_for_confirmed_cancel(self) -> bool:
        """Wait until the next poll, and return whether the user has confirmed that the job is to be stopped.

        If the user has just asked to cancel, the confirmation prompt is shown, and a later call gets the
        answer.
        """
        session, step = self._session, self._step
        answer = session.wait_for_answer(step, self._poll_interval)
        if session.mailbox.take_cancel_request() and not self._confirming_cancel:
            self._confirming_cancel = True
            session.show_prompt(
                step, StepState.WAITING, f"{step.cancel_note} Stop it?", (UserChoice.STOP, UserChoice.WAIT)
            )
            return False
        if answer is None or not self._confirming_cancel:
            return False
        if not session.accept_answer(step, StepState.WAITING, answer, (UserChoice.STOP, UserChoice.WAIT)):
            return False
        self._confirming_cancel = False
        if answer.choice is UserChoice.STOP:
            return True
        session.set_step_state(step, StepState.RUNNING, "Still running.")
        return False

    def resume_cancel(self) -> CommandOutcome:
        """Finish a cancellation that was interrupted."""
        return self._cancel()

    def _cancel(self) -> CommandOutcome:
        """Stop the job, read the rest of its output, and record its end.

        Raises EtcdTuiError if it keeps running.
        """
        session, step = self._session, self._step
        self._cancelling = True
        session.write_entry("cancelling", step)
        session.set_step_state(step, StepState.RUNNING, f"Stopping the command on {step.host} …")
        self._retry_until_reachable(
            lambda: self._jobs.cancel_job(self._guarded_runner, self._job, session.intervals.cancel_timeout),
            "Stopping the command",
        )
        state = self._retry_until_reachable(self._fetch_state, "Reading its final output")
        self._consume_output(state)
        while state.has_more_output:
            state = self._retry_until_reachable(self._fetch_state, "Reading its final output")
            self._consume_output(state)
        if state.state == "running":
            raise EtcdTuiError(f"The command on {step.host} could not be stopped and is still running.")
        return self._record_end(state.status, cancelled=state.status != 0)

    def _retry_until_reachable(self, call: Callable[[], JobState], awaiting: str) -> JobState:
        """Retry ``call`` until the host answers or counts as lost. Raises LeftRunning and EtcdTuiError."""
        session = self._session
        pause = session.intervals.job_poll_interval
        message = awaiting
        while True:
            try:
                state = session.run_with_progress(self._step, call, message, interruptible=False)
            except Unreachable as exc:
                self._raise_if_host_is_lost(exc)
                host = self._step.host
                message = f"{awaiting}; the connection to {host} dropped ({exc.message}){self._state_limit()}"
                session.report_progress(self._step, message, self._measured_bytes)
                pause = min(session.intervals.max_backoff, pause * 2)
                session.wait_for_answer(self._step, pause)
                if session.mailbox.is_cancel_requested and not self._cancelling:
                    raise CancelRequested from exc
                session.mailbox.take_cancel_request()  # discard it: the job is already being stopped
            else:
                self._silence = None
                return state

    def _state_limit(self) -> str:
        return f"; giving up after {format_duration(self._session.intervals.lost_host_timeout)}"

    def _raise_if_host_is_lost(self, error: Unreachable) -> None:
        """Without a limit, a scheduled backup would wait forever, and keep all later ones from starting."""
        self._silence = self._silence or Stopwatch(self._session.runtime)
        if (seconds := self._silence.seconds) > self._session.intervals.lost_host_timeout:
            message = f"{self._step.host} has not answered for {format_duration(seconds)}. {error.message}"
            raise Unreachable(message, error.hint) from error


def describe_command_failure(step: Step, outcome: CommandOutcome) -> str:
    """Describe why a command failed, using the step's own explanation if it has one."""
    explain = step.action.explain if isinstance(step.action, HostCommand | HostJob) else None
    explanation = explain(outcome.status, outcome.output) if explain else ""
    if explanation:
        return explanation
    quoted = quote_failure(outcome.output)
    details = f": {quoted}" if quoted else " and no output."
    return f"The command on {step.host} ended with exit code {outcome.status}{details}"
