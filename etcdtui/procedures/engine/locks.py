"""A procedure's locks on the hosts: taken before its first change, refreshed, and released at its end.

A run that is stopped or killed halfway, or that fails and leaves the cluster half changed, keeps its lock as
a warning to others. A resumed run recognises its own lock. All runs take the locks in the same order, so that
one of two competing runs gets them all. Unreachable hosts are skipped, because a failed host must not prevent
the repair of the others.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from etcdtui.config.operator_process import myself
from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.view import FRESH_HOST
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.engine.history import history_of
from etcdtui.procedures.engine.job_follower import is_of
from etcdtui.procedures.engine.leftover_locks import over
from etcdtui.procedures.engine.procedure import ClusterAccess, ManualTask, Procedure, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import EndRun, Retry
from etcdtui.procedures.engine.unfinished_jobs import known_living, unended
from etcdtui.procedures.journal.reader import JournalError, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Choice, Ending, StepState
from etcdtui.refusals import Refusal
from etcdtui.remote import lock
from etcdtui.remote.lock import Claim, LockReply, LockResult
from etcdtui.text import clean, listed

LIFT = 5.0  # seconds to release the lock on one host


def lift_left(run: RunRecord, world: ClusterAccess) -> dict[str, str]:
    """Release the locks of a run that is over. Return the reason for each host on which that failed.

    Blocks for a few seconds at most. A lock that remains is released by the next run from this journal that
    needs it.
    """
    return _lift(world, run.id, sorted(history_of(run.entries).locked))


@dataclass(frozen=True, slots=True)
class _Tried:
    """The result of trying to lock all hosts.

    ``other_lock`` is another run's lock on ``host``. ``failures`` gives the reason for each host that could
    not be locked. ``newly_locked`` is true if any host was not locked by this run before.
    """

    host: str = ""
    other: Lock | None = None
    missing: dict[str, str] = field(default_factory=dict)
    hint: str = ""  # what to do about a failure
    fresh: bool = False


class Locks:
    """The locks of one run. Does nothing for a procedure without locks."""

    def __init__(
        self, procedure: Procedure, world: ClusterAccess, session: RunSession, journal: Journal
    ) -> None:
        self._procedure, self._world, self._session, self._journal = procedure, world, session, journal
        self._mine: set[str] = set()
        self._missing: dict[str, str] = {}
        self._displaced = False  # another run has locked a host
        self._hosts = threading.Lock()  # serialises requests to the hosts
        self._over = threading.Event()
        self._heart: threading.Thread | None = None
        if session.history.touched:  # a resumed run must show others that it is active
            self._start_refreshing()

    def hold(self, step: Step) -> bool:
        """Take or refresh the locks before a step that changes something.

        Return whether any host was newly locked. Raises a StepOutcome if another run holds a lock, or if no
        host can be reached.
        """
        # A step that opens access to a host has to run before that host can be locked.
        if not self._procedure.locks or isinstance(step.action, ManualTask | None) or step.transient:
            return False
        session, names = self._session, self._names()
        if set(names) - session.history.locked:
            session.note("lock", hosts=sorted(names))  # recorded before the lock exists on a host
        tried = session.during(step, lambda: self._take_all(names), "Locking the hosts", cut=False)
        self._displaced = tried.other is not None
        if tried.other is not None:
            self._refused(step, tried.host, tried.other)
        if not self._mine:
            reasons = " ".join(tried.missing.values()) or "No hosts are known."
            sentence = f"No host could be locked against other runs. {reasons} {tried.hint}".strip()
            self._asked(step, sentence, (Choice.RETRY, Choice.STOP))
        if tried.missing != self._missing:
            self._missing = tried.missing
            for host, why in tried.missing.items():
                session.output(step, f"{clean(host)} is not locked: {why}\n", stderr=True)
        self._start_refreshing()
        return tried.fresh

    def _start_refreshing(self) -> None:
        """Refresh the locks from now until the end of the run."""
        if self._heart is None and self._procedure.locks:
            self._heart = threading.Thread(target=self._live, name="lock", daemon=True)
            self._heart.start()

    def release(self, finished: Finished) -> Finished:
        """Release the locks, unless the run ended halfway and can be resumed.

        Return ``finished``, with a note in its message if any lock remains.
        """
        self._over.set()
        hosts = sorted(self._mine | self._session.history.locked)
        if not hosts:
            return finished
        half = finished.ending is Ending.FAILED and get_kind(self._procedure.kind).attended
        if (half or finished.ending is Ending.STOPPED) and self._session.history.touched:
            if self._displaced:
                return finished
            stays = "Its lock stays on the hosts until it is resumed or abandoned."
            return replace(finished, sentence=f"{finished.sentence} {stays}")
        left = self._lift_all(hosts)
        end = time.monotonic() + self._session.pace.lift
        while left and time.monotonic() < end:
            time.sleep(min(1.0, self._session.pace.lift / 4))
            left = self._lift_all(sorted(left))
        with suppress(JournalError):
            self._session.note("unlock", left=left)
        if not left:
            return finished
        warning = f"The lock on {listed(sorted(left))} could not be released: {' '.join(left.values())}"
        return replace(finished, sentence=f"{finished.sentence} {warning}")

    # -- Requests to the hosts

    def _names(self) -> list[str]:
        """List the reachable hosts, or all hosts if none is reachable.

        Hosts on which commands cannot be run are left out. A host that joined during the run has no debug
        pod.
        """
        hosts = self._world.view().hosts
        reached = [host for host in hosts if host.link.problem is None]
        open_to_us = [host for host in reached if host.reach.whole]
        return sorted(host.name for host in open_to_us or reached or hosts)

    def _take_all(self, names: Sequence[str]) -> _Tried:
        fresh: list[str] = []
        missing: dict[str, str] = {}
        hint = ""
        for name in names:
            try:
                answer = self._take(name)
            except EtcdTuiError as exc:
                missing[name], hint = exc.message, exc.hint or hint
                continue
            if answer.word is LockResult.HELD:
                self._lift_all(fresh)
                self._mine.difference_update(fresh)
                self._mine.discard(name)
                unknown = Lock("", "", "", "", 0.0, 0.0)
                return _Tried(name, answer.lock or unknown)
            if answer.word is LockResult.TAKEN:
                fresh.append(name)
            self._mine.add(name)
        return _Tried(missing=missing, hint=hint, fresh=bool(fresh))

    def _take(self, name: str) -> LockReply:
        with self._hosts:
            if self._over.is_set():  # the user left while the hosts were being locked
                raise EtcdTuiError("This run has ended.")
            timeout = self._session.pace.answer
            runner, layout = self._world.runner(name), self._world.layout_of(name)
            answer = lock.take(runner, layout, self._claim, timeout)
            if answer.word is LockResult.HELD and answer.lock and self._is_left_over(answer.lock):
                answer = lock.take_over(runner, layout, self._claim, answer.lock.run, timeout)
            return answer

    def _is_left_over(self, other: Lock) -> bool:
        """Return whether the lock belongs to a finished run from this journal that could not release it.

        It does not count as leftover while a command of that run is known to be running.
        """
        with suppress(JournalError):
            run = self._journal.read(other.run)
            if run.abandoned or not (run.ending in {None, Ending.STOPPED} or run.half_done):
                return not known_living(self._world.runner, unended(run.entries))
        return False

    def _live(self) -> None:
        while not self._over.wait(self._session.pace.alive):
            for name in sorted(self._mine or self._locked_before()):
                with suppress(EtcdTuiError), self._hosts:
                    self._show_life(name)

    def _locked_before(self) -> set[str]:
        """Return the hosts that this run locked before an interruption and that can run commands now."""
        whole = {host.name for host in self._world.view().hosts if host.reach.whole}
        return self._session.history.locked & whole

    def _show_life(self, name: str) -> None:
        if self._over.is_set():
            return
        runner, layout = self._world.runner(name), self._world.layout_of(name)
        timeout = self._session.pace.answer
        if lock.refresh(runner, layout, self._procedure.id, timeout).word is LockResult.GONE:
            # Someone removed the lock by hand while this run is still active.
            lock.take(runner, layout, self._claim, timeout)

    def _lift_all(self, names: Sequence[str]) -> dict[str, str]:
        with self._hosts:
            return _lift(self._world, self._procedure.id, names)

    @property
    def _claim(self) -> Claim:
        procedure = self._procedure
        return Claim(procedure.id, str(myself()), procedure.title, procedure.cluster)

    # -- When another run holds the lock

    def _refused(self, step: Step, host: str, other: Lock) -> None:
        """Show whose lock it is, and offer to break it if it is stale. Always raises a StepOutcome."""
        other = replace(other, over=over(self._journal, other.run) if other.run else "")
        runs = ""
        if other.stale:
            runs = self._session.during(step, lambda: self._still_runs(other.run), "Looking for its commands")
        sentence = f"{other.sentence} Its lock is on {clean(host)}. {self._advice(other, runs)}"
        # Even if its owner is gone, its command may still be running.
        if runs or not other.stale:
            self._asked(step, sentence, (Choice.RETRY, Choice.STOP))
        answer = self._session.ask(
            step, StepState.FAILED, sentence, (Choice.BREAK, Choice.RETRY, Choice.STOP)
        )
        if answer.choice is Choice.BREAK:
            self._break(step, other, answer.text.strip())
        if answer.choice is Choice.STOP:
            raise self._end(step, sentence)
        raise Retry

    def _asked(self, step: Step, sentence: str, choices: tuple[Choice, ...]) -> None:
        """Refuse the run if it has not run a command yet, since waiting is then pointless. Otherwise ask.

        Always raises a StepOutcome.
        """
        if not self._session.history.touched:
            self._session.change(step, StepState.FAILED, sentence)
            raise EndRun(Ending.REFUSED, sentence, Refusal.LOCKED)
        if self._session.ask(step, StepState.FAILED, sentence, choices).choice is Choice.STOP:
            raise self._end(step, sentence)
        raise Retry

    def _end(self, step: Step, sentence: str) -> EndRun:
        ending = Ending.STOPPED if self._session.history.touched else Ending.REFUSED
        return EndRun(ending, f"Stopped before “{step.title}”: {sentence}", Refusal.LOCKED)

    def _still_runs(self, run: str) -> str:
        """Return the host on which a command of that run is still running, or "" if none is known."""
        with suppress(EtcdTuiError):
            view = self._world.look_again(self._session.pace.again)
            for host in view.hosts:
                facts = host.facts.current(view.now, FRESH_HOST)
                if run and facts is not None and any(is_of(job, run) for job in facts.running_jobs):
                    return host.name
        return ""

    def _advice(self, other: Lock, runs: str) -> str:
        with suppress(JournalError):
            run = self._journal.read(other.run)
            if run.resumable or run.retriable:
                return "It belongs to an interrupted run of your own. Resume that run, or abandon it."
        if runs:
            return f"One of its commands is still running on {clean(runs)}. Wait for it to finish."
        if other.stale:
            return "Two procedures at once can break quorum. Break the lock only if no other one is running."
        return "Two procedures at once can break quorum. Wait for it to finish."

    def _break(self, step: Step, other: Lock, reason: str) -> None:
        """Replace the other run's stale locks on all hosts. The next attempt reports any that remain."""
        session = self._session
        sentence = f"Broke the lock of {other.who or 'somebody'} (“{other.title}”): {reason}"
        session.note("lock broken", run=other.run, who=other.who, reason=reason, sentence=sentence)

        def broken() -> None:
            for name in self._names():
                with suppress(EtcdTuiError), self._hosts:
                    runner, layout = self._world.runner(name), self._world.layout_of(name)
                    lock.break_stale(runner, layout, self._claim, other.run, reason, session.pace.answer)

        session.during(step, broken, "Locking the hosts", cut=False)


def _lift(world: ClusterAccess, run: str, names: Sequence[str]) -> dict[str, str]:
    """Release the locks in parallel, so that a failed host delays no other. Return the errors by host."""
    left: dict[str, str] = {}

    def lift(name: str) -> None:
        try:
            lock.lift(world.runner(name), world.layout_of(name), run, LIFT)
        except EtcdTuiError as exc:
            left[name] = exc.message

    threads = [threading.Thread(target=lift, args=(name,), daemon=True) for name in names]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return left
