"""Execute a step's action and record it in the journal: a command, a background job, or local work."""

from collections.abc import Callable
from functools import partial

from etcdtui.errors import ConnectionDropped, EtcdTuiError, KubeletUnreachable, PodMissing, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.jobs.job_follower import (
    CommandOutcome,
    JobBackend,
    JobFollower,
    JobLost,
    make_job,
)
from etcdtui.procedures.engine.local_work import ChecksOutdated, Worker
from etcdtui.procedures.engine.procedure import HostJob, Step, Work
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import prompt_after_failure, prompt_after_unknown_result
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.states import StepState
from etcdtui.remote.background_jobs import is_full_disk_error
from etcdtui.remote.runner import Runner

ATTACHED_JOB_TIMEOUT = 900.0  # seconds


class Executor:
    """Executes the actions of one run.

    After a failure it asks the user what to do, and raises the StepOutcome for their answer.
    """

    def __init__(
        self,
        procedure_id: str,
        session: RunSession,
        jobs: JobBackend,
        context: RunContext,
        guard_runner: Callable[[Step, str], Runner],
    ) -> None:
        self._guard_runner = guard_runner
        self._procedure_id, self._session, self._jobs, self._context = procedure_id, session, jobs, context

    def run_command(self, step: Step, timeout: float) -> CommandOutcome:
        """Run a short command to its end."""
        session = self._session
        runner = self._guard_runner(step, step.host)
        session.start_step_clock()
        session.set_step_state(step, StepState.RUNNING)
        session.write_entry("command", step, host=step.host, argv=list(step.argv))
        try:
            completed = session.run_with_progress(
                step,
                lambda: runner.run(step.argv, timeout=timeout),
                f"Waiting for the command on {step.host}",
                interruptible=False,
            )
        except (KubeletUnreachable, PodMissing) as exc:  # the command did not start
            prompt_after_failure(session, step, str(exc))
        except Unreachable as exc:
            # Leave out the hint of a dropped connection, which would repeat the sentence added here.
            message = exc.message if isinstance(exc, ConnectionDropped) else exc
            prompt_after_unknown_result(session, step, f"{message} The command may or may not have run.")
        except EtcdTuiError as exc:
            prompt_after_failure(session, step, str(exc))
        session.report_output(step, completed.stdout_text(), stderr=False)
        session.report_output(step, completed.stderr_text(), stderr=True)
        session.write_entry(
            "ended",
            step,
            status=completed.status,
            stdout=completed.stdout_text(),
            stderr=completed.stderr_text(),
        )
        return CommandOutcome(completed.status, completed.stdout_text() + completed.stderr_text())

    def run_local_work(
        self, step: Step, work: Work, repeat_checks: Callable[[], None], may_continue: Callable[[], bool]
    ) -> CheckResult:
        """Run local work and return its result.

        ``may_continue`` is asked before each change. If it says no, and after an outage, ``repeat_checks``
        is called and the work starts again.
        """
        session = self._session
        session.start_step_clock()
        session.set_step_state(step, StepState.RUNNING)
        facts = {"passing": True} if step.transient else {}  # the journal's word for transient
        session.write_entry("work", step, **facts)
        context = self._context.with_runners(partial(self._guard_runner, step))
        while True:
            try:
                result = Worker(session, context, step, may_continue).run(work)
            except ChecksOutdated:
                repeat_checks()
                continue
            except EtcdTuiError as exc:
                prompt_after_failure(session, step, str(exc))
            if not result.allowed:
                prompt_after_failure(session, step, result.reason)
            return result

    def run_job(
        self, step: Step, step_history: StepHistory, repeat_checks: Callable[[], None]
    ) -> CommandOutcome:
        """Start a background job and follow it to its end.

        ``repeat_checks`` is called before the start if the host was slow to answer.
        """
        follower = self._make_follower(step, step_history)
        self._session.set_step_state(step, StepState.RUNNING)
        try:
            follower.start(repeat_checks)
            return follower.follow_to_end()
        except JournalError:
            raise
        except (JobLost, EtcdTuiError) as exc:
            if isinstance(step.action, HostJob) and step.action.may_run_attached and is_full_disk_error(exc):
                return self.run_command(step, ATTACHED_JOB_TIMEOUT)
            return self._handle_job_error(step, follower, exc)

    def resume_job(self, step: Step, step_history: StepHistory) -> CommandOutcome | None:
        """Continue following the job of an interrupted run. Return None if it never started."""
        session = self._session
        follower = self._make_follower(step, step_history)
        session.set_step_state(step, StepState.RUNNING, f"Looking for the command on {step.host}.")
        try:
            state = follower.query_state()
            if state.state == "absent" and not step_history.job_started:
                return None
            if not step_history.job_started:
                session.write_entry("started", step)
            session.send_event(
                StepChanged(step.key, StepState.RUNNING, f"Found its command on {step.host} again.")
            )
            if step_history.cancelling:
                return follower.resume_cancel()
            return follower.follow_to_end(state)
        except JournalError:
            raise
        except (JobLost, EtcdTuiError) as exc:
            return self._handle_job_error(step, follower, exc)

    def _handle_job_error(
        self, step: Step, follower: JobFollower, exc: JobLost | EtcdTuiError
    ) -> CommandOutcome:
        """Ask the user what to do about an error while following a job.

        A vanished job is instead diagnosed like a failed one, if the step supports that.
        """
        history = self._session.history.get_step(step.key)
        if isinstance(exc, JobLost):
            if exc.started and follower.can_diagnose:
                return follower.record_vanished()
        elif history.job_started or (history.announced and isinstance(exc, Unreachable)):
            prompt_after_unknown_result(
                self._session, step, f"{exc} Its command may still be running on {step.host}."
            )
        prompt_after_failure(self._session, step, str(exc))

    def has_job_started(self, step: Step, step_history: StepHistory) -> bool:
        """Return whether the step's job exists on its host now."""
        try:
            return self._make_follower(step, step_history).query_state().state != "absent"
        except JobLost, EtcdTuiError:
            return False

    def _make_follower(self, step: Step, step_history: StepHistory) -> JobFollower:
        job = make_job(self._procedure_id, step, step_history.attempt, step_history.job_id)
        runner = self._context.runner(step.host)
        return JobFollower(
            self._session, self._jobs, runner, step, job, self._context, self._guard_runner(step, step.host)
        )
