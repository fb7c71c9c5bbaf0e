"""A procedure's locks on the hosts: taken before its first change, refreshed, and released at its end.

A run that is stopped or killed halfway, or that fails and leaves the cluster half changed, keeps its lock as
a warning to others. A resumed run recognises its own lock. All runs take the locks in the same order, so that
one of two competing runs gets them all. Unreachable hosts are skipped, because a failed host must not prevent
the repair of the others.
"""

from collections.abc import Callable, Collection, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.config.operator_process import get_current_process
from etcdtui.errors import EtcdTuiError, NotAllowed, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import Lock, RunState
from etcdtui.openshift.host.lock_state import format_state_mark
from etcdtui.parallel import Failure, Outcome, Value, call_for_each
from etcdtui.procedures.engine.cluster_changes import has_changed_cluster, is_preparation, list_nodes_kept_off
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.jobs.unfinished_jobs import describe_known_running_job, list_unfinished_jobs
from etcdtui.procedures.engine.locking.attempt import LockAttempt, judge_attempt
from etcdtui.procedures.engine.locking.borrowing import can_be_paused, is_compatible, must_be_returned
from etcdtui.procedures.engine.locking.leftover_locks import explain_lock
from etcdtui.procedures.engine.locking.lock_conflict import LockConflict
from etcdtui.procedures.engine.locking.shared_record import RunPublisher
from etcdtui.procedures.engine.procedure import ClusterAccess, ManualTask, Procedure, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import EndRun
from etcdtui.procedures.journal.reader import JournalError, RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Ending, GateKind
from etcdtui.remote import lock
from etcdtui.remote.background_jobs import is_full_disk_error
from etcdtui.remote.lock import LockClaim, LockReply, LockResult
from etcdtui.remote.lock_guard import GuardedRunner
from etcdtui.remote.runner import Runner
from etcdtui.text import join_with_and, sanitize

RELEASE_TIMEOUT = 5.0  # seconds to release the lock on one host


def release_leftover_locks(run: RunRecord, cluster: ClusterAccess) -> dict[str, str]:
    """Release the locks of a run that is over. Return the reason for each host on which that failed.

    Blocks for a few seconds at most. A lock that remains is released by the next run from this journal that
    needs it.
    """
    release, hosts = partial(_release_host, cluster, run.id), sorted(build_history(run.entries).locked_hosts)
    return _list_failures(call_for_each("releasing the lock", release, hosts, runtime=cluster.runtime))


def publish_state(
    cluster: ClusterAccess,
    run_id: str,
    publisher: RunPublisher,
    hosts: Collection[str],
    ask_hosts: Callable[[Callable[[str], LockReply], Sequence[str]], object],
) -> None:
    """Tell the hosts that answer how a run has ended. On the others, its lock becomes stale."""
    view = cluster.view()
    publisher.note_hosts(view)
    usable = (host for host in view.hosts if host.link.problem is None and host.access_method.has_host_access)
    names = [host.name for host in usable if host.name in hosts]
    shared = publisher.pack(names)

    def publish_on(host: str) -> LockReply:
        return lock.refresh_lock(
            cluster.runner(host), cluster.get_layout(host), run_id, RELEASE_TIMEOUT, shared
        )

    ask_hosts(publish_on, names)


def describe_takeover(successor: Lock | None) -> str:
    return f"The run was taken over by {successor.owner if successor and successor.owner else 'somebody'}."


class RunLocks:
    """The locks of one run. Does nothing for a procedure without locks."""

    def __init__(
        self, procedure: Procedure, cluster: ClusterAccess, session: RunSession, journal: Journal
    ) -> None:
        self._procedure, self._cluster, self._session, self._journal = procedure, cluster, session, journal
        self._held_hosts: set[str] = set()
        self._confirmed_hosts: set[str] = set()  # by the last attempt
        self._publisher = RunPublisher(procedure, session.history, cluster.now)
        self._conflict = LockConflict(procedure, cluster, session, journal, self._break_lock)
        self._paused_run = ""  # set while a host confirms that this run has borrowed its lock
        self._has_borrowed = False
        self._replaced_lock: Lock | None = None  # of an unfinished restore
        self._takeover_message = ""  # set once a host says that the run was taken over
        self._reported_failures: dict[str, str] = {}
        self._is_displaced = False  # whether another run has locked a host
        self._request_locks: dict[str, AbstractContextManager[object]] = {}  # by host
        self._run_finished = session.runtime.make_flag()
        self._refresh_due = session.runtime.make_flag()
        self._is_refreshing = False
        session.on_prompt = self._refresh_due.set
        if session.history.has_side_effects:  # a resumed run must show others that it is active
            self._refresh_due.set()
            self._start_refreshing()

    def acquire(self, step: Step, on_new_lock: Callable[[], None]) -> CheckResult:
        """Take or confirm the locks before a step that changes something.

        Raises a StepOutcome if another run holds a lock.
        """
        if not self._needs_locks(step):
            return CheckResult(True, "")
        session = self._session
        # The view may still show the step's host as unreachable when its command already gets through.
        host_names = sorted({*self._list_lockable_hosts(), *({step.host} & session.history.locked_hosts)})
        if set(host_names) - session.history.locked_hosts:
            session.write_entry("lock", hosts=sorted(host_names))  # recorded before the lock exists on a host
        self._publisher.note_acting(step)
        attempt = session.run_with_progress(
            step, lambda: self._lock_all_hosts(host_names), "Locking the hosts", interruptible=False
        )
        self._is_displaced = attempt.other_lock is not None and not self._is_lent(attempt.other_lock)
        if self._takeover_message:
            raise EndRun(Ending.REFUSED, self._takeover_message, Refusal.LOCKED)
        if attempt.other_lock is not None:
            return self._conflict.resolve(step, attempt.host, attempt.other_lock)
        self._inherit_changes(step)
        if attempt.newly_locked:
            on_new_lock()
        if self._held_hosts:
            self._start_refreshing()
        result = judge_attempt(attempt, self._procedure, step)
        if not result.allowed:
            return result
        if attempt.failures != self._reported_failures:
            self._reported_failures = attempt.failures
            for host, reason in attempt.failures.items():
                session.report_output(step, f"{sanitize(host)} is not locked: {reason}\n", stderr=True)
        return result

    def are_still_held(self, step: Step) -> bool:
        """Confirm the locks without recording or asking anything."""
        if not self._needs_locks(step):
            return True
        recorded_hosts = self._session.history.locked_hosts
        attempt = self._lock_all_hosts(
            [name for name in self._list_lockable_hosts() if name in recorded_hosts]
        )
        if attempt.other_lock or self._takeover_message:
            return False
        return judge_attempt(attempt, self._procedure, step).allowed

    def guard_runner(self, step: Step, host_name: str) -> Runner:
        """Return the runner for a step's changes, whose host checks the lock with each command."""
        runner = self._cluster.runner(host_name)
        if not self._needs_locks(step) or not step.needs_condition:
            return runner
        layout, is_locked = self._cluster.get_layout(host_name), host_name in self._confirmed_hosts
        return GuardedRunner(runner, layout, self._procedure.id, is_locked, self._refresh_due.set)

    def guard_unlocked_host(self, host_name: str, runner: Runner) -> Runner:
        """Return the runner for a change beside the steps, once the other hosts have confirmed the lock.

        Any thread may call this. Raises NotAllowed.
        """
        locked = sorted(self._held_hosts or self._session.history.locked_hosts)
        answering = [name for name in self._list_lockable_hosts() if name in locked]
        self._ask_hosts(partial(self._refresh_lock, locked), answering)
        if self._is_displaced:
            raise NotAllowed("This run no longer has its lock.", code=Refusal.LOCKED)
        layout = self._cluster.get_layout(host_name)
        return GuardedRunner(runner, layout, self._procedure.id, False, self._refresh_due.set)

    def _inherit_changes(self, step: Step) -> None:
        """A restore in the place of a half-done one keeps the lock from the start, even if it is declined."""
        other, self._replaced_lock = self._replaced_lock, None
        if other and other.is_restore and other.progress.changed_nodes and self._procedure.irreversible_step:
            self._session.write_entry("inherited", step, nodes=list(other.progress.changed_nodes))

    def _is_lent(self, other_lock: Lock | None) -> bool:
        return other_lock is not None and other_lock.main.run == self._procedure.id

    def _needs_locks(self, step: Step) -> bool:
        # A transient step opens access to a host, so it has to run before that host can be locked.
        action = step.action
        takes_host_down = Effect.POWERS_OFF_HOST in step.effects
        changes_nothing = action is None or (isinstance(action, ManualTask) and not takes_host_down)
        procedure, history = self._procedure, self._session.history
        # If such a run is declined, the hosts still have the record of the run whose changes remain.
        if procedure.prepares_without_lock and not history.locked_hosts and is_preparation(procedure, step):
            changes_nothing = changes_nothing or not history.get_step(procedure.confirmation).is_settled
        # A question may stay open for hours, and only the lock keeps others from pruning the run's backup.
        # The undo of an unfinished restore leaves that to the restore's lock, so that it can be declined.
        asks = step.gate.kind is not GateKind.NONE
        holds_backups = asks and get_kind(procedure.kind).reads_backups and not procedure.inherits_changes
        return procedure.needs_locks and (holds_backups or not changes_nothing) and not step.transient

    def _start_refreshing(self) -> None:
        """Refresh the locks from now until the end of the run."""
        if not self._is_refreshing and self._procedure.needs_locks:
            self._is_refreshing = True
            self._session.runtime.start_thread("lock", self._refresh_lock_loop)

    def stop_refreshing(self) -> None:
        """Neither take nor refresh a lock from now on. Locks that stay on the hosts become stale."""
        self._run_finished.set()
        self._refresh_due.set()

    def release(self, finished: Finished, *, has_open_job: bool = False) -> Finished:
        """Release the locks, unless the run has left the cluster half changed and can be resumed.

        Return ``finished``, with a note in its message if any lock remains.
        """
        self.stop_refreshing()
        if self._takeover_message:  # its successor replaces the locks that are left
            with suppress(JournalError):
                self._session.write_entry("abandoned", reason=self._takeover_message, taken_over=True)
            message = f"{self._takeover_message} Nothing more is changed from here."
            return Finished(Ending.REFUSED, message, code=Refusal.LOCKED)
        hosts = sorted(self._held_hosts | self._session.history.locked_hosts)
        if not hosts:
            return finished
        is_half_done = finished.ending is Ending.FAILED and get_kind(self._procedure.kind).attended
        can_be_resumed = is_half_done or finished.ending is Ending.STOPPED
        is_needed = has_changed_cluster(self._procedure, self._session.history) and not self._has_borrowed
        if can_be_resumed and (
            is_needed or has_open_job or list_nodes_kept_off(self._procedure, self._session.history)
        ):
            if self._is_displaced:
                return finished
            self._publisher.end_state = RunState.FAILED if is_half_done else RunState.STOPPED
            publish_state(
                self._cluster, self._procedure.id, self._publisher, self._held_hosts or hosts, self._ask_hosts
            )
            lock_note = "Its lock stays on the hosts until it is resumed or abandoned."
            return replace(finished, message=Advice(finished.message, lock_note))
        retired_hosts = self._list_retired_hosts() if finished.ending is Ending.DONE else set()
        failures = self._release_hosts(hosts)
        runtime, timeout = self._session.runtime, self._session.intervals.lock_release_timeout
        retry_interval = min(1.0, timeout / 4)
        deadline = runtime.monotonic() + timeout
        while failures.keys() - retired_hosts and runtime.monotonic() < deadline:
            runtime.sleep(retry_interval)
            failures = self._release_hosts(sorted(failures))
        with suppress(JournalError):
            self._session.write_entry("unlock", left=failures)
        if failures.keys() <= retired_hosts:
            return finished
        warning = (
            f"The lock on {join_with_and(sorted(failures))} could not be released: "
            f"{' '.join(failures.values())}"
        )
        return replace(finished, message=Advice(finished.message, warning))

    def _list_retired_hosts(self) -> set[str]:
        """Leave out a host whose successor has the same name."""
        nodes = assess_cluster(self._cluster.view()).nodes if self._procedure.retired_hosts else ()
        return set(self._procedure.retired_hosts) - {node.host.name for node in nodes if node.host}

    # -- Requests to the hosts

    def _list_lockable_hosts(self) -> list[str]:
        """List the hosts to lock: the reachable ones on which commands can run outside the etcd pod.

        That leaves out a host that joined during the run, because it has no debug pod. If no host qualifies,
        all reachable hosts are listed, or else all hosts.
        """
        hosts = self._cluster.view().hosts
        reachable = [host for host in hosts if host.link.problem is None]
        fully_accessible = [host for host in reachable if host.access_method.has_host_access]
        lockable = fully_accessible or reachable or hosts
        return sorted(host.name for host in lockable)

    def _lock_all_hosts(self, host_names: Sequence[str]) -> LockAttempt:
        """Lock the hosts. If another run holds one of them, release those just taken.

        Locks that this run has are confirmed in parallel. Only new ones have to be taken in order.
        """
        held_hosts = [name for name in host_names if name in self._held_hosts]
        new_hosts = ([name] for name in host_names if name not in held_hosts)
        newly_locked: list[str] = []
        failures: dict[str, str] = {}
        unreachable_hosts: set[str] = set()
        full_hosts: set[str] = set()
        hint = self._paused_run = ""
        self._publisher.note_hosts(self._cluster.view())
        lock_host = partial(self._lock_host, self._publisher.pack({*host_names} - {*self._reported_failures}))
        for group in (held_hosts, *new_hosts):
            other_locks: dict[str, Lock] = {}
            for host_name, outcome in self._ask_hosts(lock_host, group).items():
                if isinstance(outcome, Failure):
                    failures[host_name] = outcome.error.message
                    hint = outcome.error.hint or hint
                    if isinstance(outcome.error, Unreachable):
                        unreachable_hosts.add(host_name)
                    elif is_full_disk_error(outcome.error):
                        full_hosts.add(host_name)
                    continue
                assert isinstance(outcome, Value)
                if outcome.value.result in (LockResult.HELD, LockResult.LOST):
                    other_locks[host_name] = outcome.value.lock or Lock("", "", "", "", 0.0, 0.0)
                    continue
                if outcome.value.result is LockResult.TAKEN:
                    newly_locked.append(host_name)
                self._held_hosts.add(host_name)
            if other_locks:
                self._release_hosts(newly_locked)
                lost_hosts = [name for name, other in other_locks.items() if not self._is_lent(other)]
                self._held_hosts.difference_update(newly_locked, lost_hosts)
                return LockAttempt(*next(iter(other_locks.items())))
        self._confirmed_hosts = set(host_names) - set(failures)
        return LockAttempt(
            failures=failures,
            hint=hint,
            newly_locked=bool(newly_locked),
            is_confirmed=len(failures) < len(host_names),
            unreachable_hosts=frozenset(unreachable_hosts),
            full_hosts=frozenset(full_hosts),
        )

    def _ask_hosts[T](self, request: Callable[[str], T], host_names: Sequence[str]) -> dict[str, Outcome[T]]:
        """Ask in parallel, so that a failed host delays no other. Each gets one request at a time."""
        runtime = self._session.runtime

        def ask_host(host_name: str) -> T:
            with self._request_locks.setdefault(host_name, runtime.make_lock()):
                return request(host_name)

        return call_for_each("locking a host", ask_host, host_names, runtime=runtime)

    def _lock_host(self, shared: bytes, host_name: str) -> LockReply:
        """Take the lock on one host, replacing a leftover lock of a finished run."""
        if self._run_finished.is_set():  # the user left while the hosts were being locked
            raise EtcdTuiError("This run has ended.")
        timeout = self._session.intervals.request_timeout
        runner, layout = self._cluster.runner(host_name), self._cluster.get_layout(host_name)
        acquire = partial(lock.acquire_lock, runner, layout, self._claim, timeout, shared)
        reply = acquire()
        if reply.result is LockResult.HELD and reply.lock and self._is_overdue_loan(reply.lock):
            lock.release_lock(runner, layout, reply.lock.run, timeout)
            reply = acquire()
        if reply.result is LockResult.MINE and reply.lock and reply.lock.paused:
            self._paused_run, self._has_borrowed = reply.lock.paused.run, True
        if reply.result is LockResult.LOST:
            self._takeover_message = describe_takeover(reply.lock)
        elif reply.result is LockResult.HELD and (other := reply.lock):
            if other.run in self._session.history.predecessors:  # the takeover missed this host
                reply = lock.inherit_lock(
                    runner, layout, self._claim, other.run, timeout, shared, mark=other.run
                )
                return acquire() if reply.result is LockResult.GONE else reply
            is_leftover = self._is_leftover_lock(other)
            if (other.is_abandoned or not is_leftover) and (borrowed := self._borrow_lock(host_name, other)):
                return borrowed
            if is_leftover:
                self._replaced_lock = other if other.is_abandoned else self._replaced_lock
                reply = lock.take_over_lock(runner, layout, self._claim, other.run, timeout)
                acquire()  # stores the shared file
        return reply

    def _is_overdue_loan(self, other: Lock) -> bool:
        if other.paused is None:
            return False
        timeout = self._session.intervals.refresh_timeout
        is_overdue = other.may_be_broken and must_be_returned(self._cluster.refresh_view(timeout), other)
        return is_overdue or self._is_leftover_lock(other)

    def _borrow_lock(self, host_name: str, other: Lock) -> LockReply | None:
        """Return None if this run may not pause the other one."""
        if not (get_kind(self._procedure.kind).borrows_lock and (other.is_restore or other.is_replacement)):
            return None
        cluster, intervals = self._cluster, self._session.intervals
        view = cluster.view() if self._held_hosts else cluster.refresh_view(intervals.refresh_timeout)
        is_paused = other.run == self._paused_run  # on another host, which is enough to hold it

        def may_pause(current: Lock) -> bool:
            return is_paused or can_be_paused(view, explain_lock(self._journal, current))

        if not (is_paused or is_compatible(self._procedure, view, other)) or not may_pause(other):
            return None
        runner, layout = cluster.runner(host_name), cluster.get_layout(host_name)
        reply = lock.borrow_lock(runner, layout, self._claim, other.run, intervals.request_timeout)
        if reply.result is LockResult.TAKEN and reply.lock and (paused := reply.lock.paused):
            if not may_pause(paused):  # it has just begun a step
                lock.release_lock(runner, layout, self._procedure.id, intervals.request_timeout)
                return LockReply(LockResult.HELD, paused)
            self._has_borrowed = True
        return reply

    def _is_leftover_lock(self, other_lock: Lock) -> bool:
        """Return whether the lock belongs to a finished run from this journal that could not release it.

        It does not count as leftover while a command of that run is known to be running.
        """
        with suppress(JournalError):
            run = self._journal.read_run(other_lock.run)
            can_continue = run.ending in {None, Ending.STOPPED} or run.is_half_done
            if run.abandon_reason or not can_continue:
                return not describe_known_running_job(self._cluster.runner, list_unfinished_jobs(run.entries))
        return False

    def _refresh_lock_loop(self) -> None:
        while True:
            self._refresh_due.wait(self._session.intervals.lock_refresh_interval)
            self._refresh_due.clear()
            if self._run_finished.is_set():
                return
            hosts = sorted(self._held_hosts or self._list_previously_locked_hosts())
            if not self._held_hosts:
                self._publisher.note_hosts(self._cluster.view())
            self._ask_hosts(partial(self._refresh_lock, hosts), hosts)

    def _list_previously_locked_hosts(self) -> set[str]:
        """Return the hosts that this run locked before an interruption and that can run commands now."""
        fully_accessible = {
            host.name for host in self._cluster.view().hosts if host.access_method.has_host_access
        }
        return self._session.history.locked_hosts & fully_accessible

    def _refresh_lock(self, hosts: Sequence[str], host_name: str) -> None:
        # A displaced run lets its remaining locks go stale, or it would block the run that took over.
        if self._run_finished.is_set() or self._is_displaced:
            return
        runner, layout = self._cluster.runner(host_name), self._cluster.get_layout(host_name)
        timeout = self._session.intervals.request_timeout
        shared = self._publisher.pack(hosts)  # only now, so that it cannot replace a newer one
        reply = lock.refresh_lock(runner, layout, self._procedure.id, timeout, shared)
        if reply.result is LockResult.LOST:
            self._is_displaced, self._takeover_message = True, describe_takeover(reply.lock)
            self._session.mailbox.request_leave()
        elif reply.result is LockResult.HELD and not self._is_lent(reply.lock):
            self._is_displaced = True
        elif reply.result is LockResult.GONE:
            # Someone removed the lock by hand while this run is still active.
            lock.acquire_lock(runner, layout, self._claim, timeout, shared)

    def _release_hosts(self, host_names: Sequence[str]) -> dict[str, str]:
        release = partial(_release_host, self._cluster, self._procedure.id)
        return _list_failures(self._ask_hosts(release, host_names))

    @property
    def _claim(self) -> LockClaim:
        procedure = self._procedure
        return LockClaim(procedure.id, str(get_current_process()), procedure.title, procedure.cluster)

    def _break_lock(self, step: Step, other_lock: Lock, reason: str) -> None:
        """Replace the other run's unattended locks on all hosts. The next attempt reports any that remain."""
        session = self._session
        message = f"Broke the lock of {other_lock.owner or 'somebody'} (“{other_lock.title}”): {reason}"
        session.write_entry(
            "lock broken", run=other_lock.run, who=other_lock.owner, reason=reason, sentence=message
        )
        self._replaced_lock = other_lock
        mark = format_state_mark(other_lock.progress) if other_lock.is_unanswered else ""

        def break_on_host(host_name: str) -> None:
            runner, layout = self._cluster.runner(host_name), self._cluster.get_layout(host_name)
            lock.break_stale_lock(
                runner,
                layout,
                self._claim,
                other_lock.run,
                reason,
                session.intervals.request_timeout,
                mark=mark,
            )

        def break_in_order() -> None:
            for host_name in self._list_lockable_hosts():
                self._ask_hosts(break_on_host, [host_name])

        session.run_with_progress(step, break_in_order, "Locking the hosts", interruptible=False)


def _release_host(cluster: ClusterAccess, run_id: str, host_name: str) -> None:
    lock.release_lock(cluster.runner(host_name), cluster.get_layout(host_name), run_id, RELEASE_TIMEOUT)


def _list_failures(outcomes: dict[str, Outcome[None]]) -> dict[str, str]:
    return {host: outcome.error.message for host, outcome in outcomes.items() if isinstance(outcome, Failure)}
