"""What a run does when another run holds the lock: wait, refuse, or offer to break it."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NoReturn

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS, Lock, RunState
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.procedures.abandoning import choose_key_instead_of_resuming
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.jobs.unfinished_jobs import advise_ending_job
from etcdtui.procedures.engine.locking.borrowing import find_running_job, is_compatible
from etcdtui.procedures.engine.locking.leftover_locks import explain_run_end
from etcdtui.procedures.engine.procedure import TEMPORARY_REFUSAL_FACT, ClusterAccess, Procedure, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import EndRun, Retry
from etcdtui.procedures.journal.reader import JournalError
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.text import format_duration, sanitize


@dataclass(frozen=True, slots=True)
class LockConflict:
    """``break_lock`` gets the step, the other run's lock and the user's reason."""

    procedure: Procedure
    cluster: ClusterAccess
    session: RunSession
    journal: Journal
    break_lock: Callable[[Step, Lock, str], None]

    def resolve(self, step: Step, host: str, other_lock: Lock) -> CheckResult:
        """Return a refusal to wait out if the two runs can take turns. Otherwise, raise a StepOutcome."""
        task = f"“{sanitize(other_lock.title)}” by {sanitize(other_lock.owner)}"
        if other_lock.paused and other_lock.paused.run == self.procedure.id:
            message = f"{task} is running meanwhile. Wait for it to finish."
            return CheckResult(False, message, {TEMPORARY_REFUSAL_FACT: True}, Refusal.LOCKED)
        will_wait = other_lock.progress.state is not RunState.UNKNOWN and not other_lock.is_interrupted
        if will_wait and is_compatible(self.procedure, self.cluster.view(), other_lock):
            message = f"{task} is in the middle of a step. Try again once it waits, or stop it."
            return refuse_as_unknown(message, Refusal.LOCKED)
        self._ask_user(step, host, other_lock)

    def _ask_user(self, step: Step, host: str, other_lock: Lock) -> NoReturn:
        """Show whose lock it is, and offer to break it if nobody attends its run."""
        end_reason = explain_run_end(self.journal, other_lock.run) if other_lock.run else ""
        other_lock = replace(self.cluster.view().backdate_lock(other_lock), end_reason=end_reason)
        busy_host = job_id = ""
        if other_lock.may_be_broken:
            busy_host, job_id = self.session.run_with_progress(
                step, lambda: self._find_running_job(other_lock.run), "Looking for its commands"
            )
        message = Advice(
            f"{other_lock.description} Its lock is on {sanitize(host)}.",
            self._advise_on_lock(other_lock, busy_host, job_id),
        )
        # Even if its owner is gone, its command may still be running.
        if busy_host or not other_lock.may_be_broken:
            self._refuse_or_prompt(step, message, (UserChoice.RETRY, UserChoice.STOP))
        answer = self.session.prompt(
            step, StepState.FAILED, message, (UserChoice.BREAK_LOCK, UserChoice.RETRY, UserChoice.STOP)
        )
        if answer.choice is UserChoice.BREAK_LOCK:
            self.break_lock(step, other_lock, answer.text.strip())
        if answer.choice is UserChoice.STOP:
            raise self._make_locked_ending(step, message)
        raise Retry

    def _refuse_or_prompt(self, step: Step, message: str, choices: tuple[UserChoice, ...]) -> None:
        """Refuse the run if it has not run a command yet. Otherwise, ask the user whether to retry or stop.

        Always raises a StepOutcome.
        """
        if not self.session.history.has_side_effects:
            self.session.set_step_state(step, StepState.FAILED, message)
            raise EndRun(Ending.REFUSED, message, Refusal.LOCKED)
        if self.session.prompt(step, StepState.FAILED, message, choices).choice is UserChoice.STOP:
            raise self._make_locked_ending(step, message)
        raise Retry

    def _make_locked_ending(self, step: Step, message: str) -> EndRun:
        ending = Ending.STOPPED if self.session.history.has_side_effects else Ending.REFUSED
        return EndRun(ending, Advice(f"Stopped before “{step.title}”:", message), Refusal.LOCKED)

    def _find_running_job(self, run_id: str) -> tuple[str, str]:
        """Return the host and ID of a job of that run that is known to be running, or empty strings."""
        with suppress(EtcdTuiError):
            view = self.cluster.refresh_view(self.session.intervals.refresh_timeout)
            return find_running_job(view, run_id) or ("", "")
        return "", ""

    def _advise_on_lock(self, other_lock: Lock, busy_host: str, job_id: str) -> str:
        """Say what to do about another run's lock. ``busy_host`` still runs a command of that run."""
        with suppress(JournalError):
            run = self.journal.read_run(other_lock.run)
            if run.is_resumable or run.is_retriable:
                owner = "It belongs to an interrupted run of your own."
                if key := choose_key_instead_of_resuming(run):
                    action = "Undo that run" if key is WriteKey.UNDO_RESTORE else "Abandon that run"
                    return cite_hint(f"{owner} {action}", format_key(key))
                return f"{owner} Resume that run, or abandon it."
        running = f"One of its commands is still running on {sanitize(busy_host)}. " if busy_host else ""
        shared = find_shared_run(self.cluster.view())
        if other_lock.may_be_taken_over and shared and shared.lock.run == other_lock.run:
            if all(host.access_method is not AccessMethod.SSH for host in shared.view.hosts):
                return f"{running}To take that run over, connect with --ssh core@NODE."
            if shared.holds_nothing and not busy_host:
                return cite_hint("Take that run over and abandon it", format_key(WriteKey.RESUME))
            goal = "to stop that command or to finish the run" if busy_host else "so that no step is left out"
            return cite_hint(f"{running}Take that run over", format_key(WriteKey.RESUME), f", {goal}.")
        if busy_host:
            layout = self.cluster.get_layout(busy_host)
            return Advice(running.rstrip(), advise_ending_job(layout.resolve(layout.jobs), job_id))
        if other_lock.may_be_broken:
            return "Two procedures at once can break quorum. Break the lock only if no other one is running."
        if other_lock.awaits_user or other_lock.is_interrupted:
            remaining = format_duration(LOCK_STALE_SECONDS - other_lock.idle_seconds)
            return f"Two procedures at once can break quorum. Ask its owner, or try again in {remaining}."
        return "Two procedures at once can break quorum. Wait for it to finish."
