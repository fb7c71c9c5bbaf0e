"""Execute a step's action and record it in the journal: a command, a background job, or local work."""

from __future__ import annotations

from collections.abc import Callable

from etcdtui.errors import Dropped, EtcdTuiError, KubeletSilent, PodMissing, Unreachable
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.job_follower import Ended, Follower, Jobs, Lost, job_of
from etcdtui.procedures.engine.local_work import ChecksOutdated, Worker
from etcdtui.procedures.engine.procedure import Step, Work
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import stuck, unsure
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.states import StepState


class Executor:
    """Executes the actions of one run.

    After a failure it asks the user what to do, and raises the StepOutcome for their answer.
    """

    def __init__(self, procedure_id: str, session: RunSession, jobs: Jobs, context: RunContext) -> None:
        self._procedure_id, self._session, self._jobs, self._context = procedure_id, session, jobs, context

    def command(self, step: Step, timeout: float) -> Ended:
        """Run a short command to its end."""
        session, runner = self._session, self._context.runner(step.host)
        session.begin()
        session.change(step, StepState.RUNNING)
        session.note("command", step, host=step.host, argv=list(step.argv))
        try:
            done = session.during(
                step,
                lambda: runner.run(step.argv, timeout=timeout),
                f"Waiting for the command on {step.host}",
                cut=False,
            )
        except (KubeletSilent, PodMissing) as exc:  # the command did not start
            stuck(session, step, str(exc))
        except Unreachable as exc:
            # its hint would repeat the next sentence
            said = exc.message if isinstance(exc, Dropped) else exc
            unsure(session, step, f"{said} The command may or may not have run.")
        except EtcdTuiError as exc:
            stuck(session, step, str(exc))
        session.output(step, done.out(), stderr=False)
        session.output(step, done.err(), stderr=True)
        session.note("ended", step, status=done.status, stdout=done.out(), stderr=done.err())
        return Ended(done.status, done.out() + done.err())

    def work(self, step: Step, work: Work, check_again: Callable[[], None]) -> CheckResult:
        """Run local work and return its result.

        After an outage, ``repeat_prechecks`` is called and the work starts again.
        """
        session = self._session
        session.begin()
        session.change(step, StepState.RUNNING)
        session.note("work", step, **({"passing": True} if step.transient else {}))
        while True:
            try:
                verdict = Worker(session, self._context, step).run(work)
            except ChecksOutdated:
                check_again()
                continue
            except EtcdTuiError as exc:
                stuck(session, step, str(exc))
            if not verdict.allowed:
                stuck(session, step, verdict.reason)
            return verdict

    def job(self, step: Step, past: StepHistory, check_again: Callable[[], None]) -> Ended:
        """Start a background job and follow it to its end.

        ``repeat_prechecks`` is called before the start if the host was slow to answer.
        """
        follower = self._follower(step, past)
        self._session.change(step, StepState.RUNNING)
        try:
            follower.start(check_again)
            return follower.to_the_end()
        except JournalError:
            raise
        except (Lost, EtcdTuiError) as exc:
            return self._stuck(step, follower, exc)

    def pick_up(self, step: Step, past: StepHistory) -> Ended | None:
        """Continue following the job of an interrupted run. Return None if it never started."""
        session, follower = self._session, self._follower(step, past)
        session.change(step, StepState.RUNNING, f"Looking for the command on {step.host}.")
        try:
            state = follower.found()
            if state.state == "absent" and not past.confirmed:
                return None
            if not past.confirmed:
                session.note("started", step)
            session.tell(StepChanged(step.key, StepState.RUNNING, f"Found its command on {step.host} again."))
            if past.cancelling:
                return follower.cancel_again()
            return follower.to_the_end(state)
        except JournalError:
            raise
        except (Lost, EtcdTuiError) as exc:
            return self._stuck(step, follower, exc)

    def _stuck(self, step: Step, follower: Follower, exc: Lost | EtcdTuiError) -> Ended:
        """Ask the user what to do about an error while following a job.

        A vanished job is instead diagnosed like a failed one, if the step supports that.
        """
        if isinstance(exc, Lost):
            if exc.begun and follower.examines:
                return follower.gone()
        elif self._session.history.of(step.key).confirmed:
            unsure(self._session, step, f"{exc} Its command may still be running on {step.host}.")
        stuck(self._session, step, str(exc))

    def began(self, step: Step, past: StepHistory) -> bool:
        """Return whether the step's job exists on its host now."""
        try:
            return self._follower(step, past).found().state != "absent"
        except (Lost, EtcdTuiError):
            return False

    def _follower(self, step: Step, past: StepHistory) -> Follower:
        job = job_of(self._procedure_id, step, past.attempt)
        runner = self._context.runner(step.host)
        return Follower(self._session, self._jobs, runner, step, job, self._context)
