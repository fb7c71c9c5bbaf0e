"""The interrupted runs of one cluster: their current state, and how to resume or abandon them."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import pairwise

from etcdtui.advice_text import Advice
from etcdtui.config.user import get_backups_directory
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command, format_key, get_hint_style
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.step_text import list_step_details
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.lock import LOCK_INACTIVE_SECONDS, LOCK_STALE_SECONDS
from etcdtui.model.cluster.run_access import make_step_instead_of_resuming
from etcdtui.model.cluster.unread_sources import list_late_locks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.shared_run import SharedRun, find_shared_run
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.procedures import registry
from etcdtui.procedures.abandoning import (
    AbandonedWork,
    choose_key_instead_of_resuming,
    describe_abandoned_work,
)
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.history import StepHistory, build_history
from etcdtui.procedures.engine.jobs.job_follower import make_job
from etcdtui.procedures.engine.jobs.unfinished_jobs import (
    list_unfinished_jobs,
    parse_job,
    require_no_known_running_job,
)
from etcdtui.procedures.engine.locking.locks import release_leftover_locks
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, Procedure, Step
from etcdtui.procedures.engine.session import make_state_event
from etcdtui.procedures.journal.ownership import ClusterJournal
from etcdtui.procedures.journal.reader import SCHEMA_VERSION, RunRecord
from etcdtui.procedures.kinds import get_kind, make_read_only_error
from etcdtui.procedures.rollout_outage import add_rollout_outage
from etcdtui.procedures.same_cluster import require_same_cluster
from etcdtui.procedures.states import StepState
from etcdtui.procedures.takeover.transfer import note_takeover, take_over_run
from etcdtui.remote import background_jobs
from etcdtui.text import format_duration, join_with_and, sanitize

HOST_QUERY_TIMEOUT = 4.0  # seconds to wait for a host when describing an interrupted run
# How long to wait for members and hosts, which show whether a run under a former name is this cluster's.
SETTLE_TIMEOUT_SECONDS = 10.0
CLOSE_REASON = "The cluster was healthy without its remaining steps."


@dataclass(frozen=True, slots=True)
class Interruption:
    """An earlier, unfinished run and its current state.

    ``can_undo`` means that a procedure can undo its changes. ``state_from_record`` means that the state comes
    from its record and has not been checked since. ``holds_lock`` means that its lock may still be on the
    hosts; abandoning the run releases it.
    """

    id: str
    message: str
    current_state: str
    details: Sequence[str] = ()
    can_undo: bool = False
    state_from_record: bool = False
    holds_lock: bool = False
    takeover_phrase: str = ""  # set for another machine's run, which has to be taken over first
    should_close: bool = False  # `resume --close` accepts it: everything that it stopped is back
    should_undo: bool = False  # it was abandoned for an undo, so it cannot be resumed
    other_step: str = ""  # what to do first or instead, if resuming cannot work now
    abandoned_work: AbandonedWork = field(default_factory=AbandonedWork)  # if it were abandoned now


@dataclass(frozen=True, slots=True)
class UnclearRun:
    """An interrupted run under a former name, which may belong to another cluster.

    ``message`` says how to adopt it.
    """

    id: str
    message: str


class Interruptions:
    """Finds the interrupted runs in the journal."""

    def __init__(self, cluster: Cluster, journal: ClusterJournal) -> None:
        self._cluster = cluster
        self._journal = journal

    def list_all(self, *, query_hosts: bool = True) -> Sequence[Interruption]:
        """List the resumable runs on this cluster, newest first.

        With ``query_hosts``, their current state is checked on the hosts, which may take a while.
        """
        if query_hosts:
            self._attribute_runs(self._list_unattributed_runs())
            for run in self._journal.list_current_runs(self._cluster.name):
                if not run.abandon_reason:
                    note_takeover(self._cluster, self._journal, run)
        # These leave nothing half done, and are simply started again.
        runs = self._journal.list_current_runs(self._cluster.name)
        runs = [run for run in runs if run.kind not in ("prune", "prepare")]
        interrupted = [
            run
            for run in runs
            if run.is_resumable or run.is_half_done or (query_hosts and self._awaits_undo(run))
        ]
        return [self._describe_run(run, query_hosts=query_hosts) for run in interrupted]

    def find_foreign(self) -> Interruption | None:
        """Return another machine's run that can be taken over. Raises NotAllowed while it may be active."""
        shared = self._find_foreign_run()
        if shared is None:
            return None
        lock = shared.lock
        silent = (host for host in self._cluster.view().hosts if host.link.problem)
        unread = join_with_and(
            [host.name for host in silent if (host.node or host.name) in lock.progress.nodes]
        )
        doubt = (
            f" Its lock on {unread} could not be read, so it may be further on, or still active."
            if unread
            else ""
        )
        outlook = "You can then abandon it, or resume it if this version has the same steps."
        if lock.is_abandoned:
            outlook = "It was abandoned in order to be undone, and you can then do that."
        return Interruption(
            lock.run,
            f"{lock.description} It was at “{lock.progress.step}”.{doubt} {shared.caution}".rstrip(),
            f"Once you have taken it over, its owner cannot continue it. {outlook}",
            takeover_phrase=self._cluster.view().name,
            should_close=shared.can_close,
            should_undo=lock.is_abandoned,
        )

    def take_over(self, interruption: Interruption, phrase: str) -> Interruption:
        """Return another machine's run as an interrupted one of this machine. Raises EtcdTuiError."""
        if self._cluster.read_only:
            raise make_read_only_error(self._cluster.view().name)
        if phrase != self._cluster.view().name:
            raise NotAllowed(
                "That does not match.", f"Type “{self._cluster.view().name}”.", code=Refusal.BAD_REQUEST
            )
        self._cluster.refresh_view(SETTLE_TIMEOUT_SECONDS)
        shared = self._find_foreign_run()
        if shared is None or shared.lock.run != interruption.id:
            hint = Advice("See the cluster's state:", format_cli_command("status"))
            raise NotAllowed("No host that answers has that run any more.", hint, code=Refusal.RUN_ENDED)
        run = self._journal.read_run(take_over_run(self._cluster, self._journal, shared.lock))
        return replace(
            self._describe_run(run), should_close=shared.can_close, should_undo=shared.lock.is_abandoned
        )

    def _find_foreign_run(self) -> SharedRun | None:
        view = self._cluster.wait(
            lambda view: is_view_complete(view) and not list_late_locks(view), SETTLE_TIMEOUT_SECONDS
        )
        shared = find_shared_run(view)
        if shared is None:
            return None
        lock = shared.lock
        # Another process on this machine may have been left at a question too, as in a forgotten tmux.
        own_runs = (run for run in self._journal.list_current_runs(self._cluster.name) if run.id == lock.run)
        if any(not (run.is_alive and lock.is_unanswered) for run in own_runs):
            return None
        if not lock.may_be_taken_over:
            remaining = format_duration(LOCK_STALE_SECONDS - lock.idle_seconds)
            action = "take it over" if lock.progress.can_be_taken_over else "break its lock"
            hint = f"You can {action} after {format_duration(LOCK_STALE_SECONDS)} without activity."
            if lock.awaits_user or lock.is_abandoned or lock.idle_seconds > LOCK_INACTIVE_SECONDS:
                hint = f"Unless its owner continues, you can {action} in {remaining}."
            raise NotAllowed(lock.description, hint, code=Refusal.LOCKED)
        return shared

    def _find_shared_state(self, run: RunRecord) -> SharedRun | None:
        if not (get_kind(run.kind).attended and _has_locked_hosts(run)):
            return None
        shared = find_shared_run(self._cluster.wait(is_view_complete, HOST_QUERY_TIMEOUT))
        return shared if shared and shared.lock.run == run.id else None

    def _awaits_undo(self, run: RunRecord) -> bool:
        shared = self._find_shared_state(run) if run.was_abandoned_for_undo else None
        return shared is not None and shared.lock.is_abandoned

    def require_own(self, run_id: str) -> None:
        """Raise NotAllowed if the run was taken over, because its record lacks what has happened since."""
        note_takeover(self._cluster, self._journal, self._journal.read_run(run_id))
        if (run := self._journal.read_run(run_id)).was_taken_over:
            raise NotAllowed(
                sanitize(run.abandon_reason), "Continue or undo it there.", code=Refusal.RUN_ENDED
            )

    def require_resumable(self, run_id: str) -> Interruption:
        """Return an interrupted run, or a failed one that can be retried, with the current state on its host.

        Raises JournalError if there is no such run, and NotAllowed if it cannot be resumed.
        """
        self._attribute_runs([self._journal.read_run(run_id)])
        self.require_own(run_id)
        run = self._journal.read_run(run_id)  # again, because it may just have been assigned to this cluster
        title = f"“{sanitize(run.title)}”"
        if self._journal.may_belong_to_cluster(run):
            raise NotAllowed(
                f"{title} was recorded under the name {sanitize(run.recorded_cluster)}, which other clusters "
                f"may also have used. Nothing shows that it ran on {self._cluster.name}.",
                Advice("If you know that it did:", self._journal.format_adopt_command(run)),
                code=Refusal.OTHER_CLUSTER,
            )
        if run.cluster != self._cluster.name:
            name = sanitize(run.cluster)
            if self._journal.has_former_name(run):
                hint = "Open the cluster that it ran on, with --context or --cluster."
            else:
                hint = f"Try --cluster {name}."
            raise NotAllowed(
                f"{title} is a run on {name}, not on {self._cluster.name}.", hint, code=Refusal.OTHER_CLUSTER
            )
        if run.is_alive:
            raise NotAllowed(
                f"{title} is being run by {sanitize(str(run.who))} right now, in process {run.who.pid}.",
                "Continue it there, or stop that process first.",
                code=Refusal.BUSY,
            )
        if run.abandon_reason:
            raise NotAllowed(
                f"{title} was abandoned: {sanitize(run.abandon_reason)}",
                "Start it again.",
                code=Refusal.RUN_ENDED,
            )
        if not run.is_resumable and not run.is_retriable:
            ending = run.ending.value if run.ending else "over"
            raise NotAllowed(
                f"{title} has ended ({ending}): {sanitize(run.last_message, 1000)}",
                "Start it again.",
                code=Refusal.RUN_ENDED,
            )
        return self._describe_run(run)

    def list_unattributed(self) -> Sequence[UnclearRun]:
        """List the resumable runs under a former name that may belong to this cluster or to another one."""
        return [
            UnclearRun(
                run.id,
                Advice(
                    f"“{sanitize(run.title)}” was interrupted under the former name "
                    f"{sanitize(run.cluster)}, on this cluster or another one. If it was this one:",
                    self._journal.format_adopt_command(run),
                ),
            )
            for run in self._list_unattributed_runs()
        ]

    def _list_unattributed_runs(self) -> list[RunRecord]:
        return [run for run in self._journal.list_unattributed_runs() if run.is_resumable or run.is_half_done]

    def adopt(self, run_id: str) -> bool:
        """Assign a run under a former name to this cluster, and return whether that was done.

        It is not assigned if its record names other members.
        """
        run = self._journal.read_run(run_id)
        if not self._journal.may_belong_to_cluster(run):
            return False
        self._assign(run)
        return True

    def _assign(self, run: RunRecord) -> None:
        """Assign the run and its related runs to this cluster.

        A restore and its undo must stay together, or undoing the restore would be offered again.
        """
        from etcdtui.procedures.restore.earlier_runs import list_related_runs

        candidates = filter(self._journal.may_belong_to_cluster, self._journal.list_current_runs())
        related_runs = list_related_runs(run, candidates)
        for related_run in (*related_runs, run):
            self._journal.assign_clusters(related_run.id, self._cluster.name)

    def _attribute_runs(self, runs: Sequence[RunRecord]) -> None:
        """Work out which of these runs belong to this cluster.

        The journal identifies most runs by their members, so wait for those. For the rest, look for their
        jobs on the hosts.
        """
        if not any(map(self._journal.may_belong_to_cluster, runs)):
            return
        self._cluster.wait(is_view_complete, SETTLE_TIMEOUT_SECONDS)
        for run in runs:
            reread_run = self._journal.read_run(run.id)  # it may have been assigned in the meantime
            if self._journal.may_belong_to_cluster(reread_run) and self._has_job_on_cluster(run):
                self._assign(run)

    def _has_job_on_cluster(self, run: RunRecord) -> bool:
        """Return whether a host of this cluster has the record of the run's last job. Job IDs are unique."""
        jobs_newest_first = (parse_job(entry) for entry in reversed(run.entries))
        last_job = next((job for job in jobs_newest_first if job is not None), None)
        if last_job is None:
            return False
        try:
            runner = self._cluster.runner(last_job.host)
            state = background_jobs.poll_job(runner, last_job.job, timeout=HOST_QUERY_TIMEOUT).state
        except EtcdTuiError:
            return False
        return state in {"running", "ended", "vanished"}

    def resume(self, interruption: Interruption) -> Procedure:
        """Return the procedure with which the run continues. Raises NotAllowed."""
        # Imported late, because they load the planners.
        from etcdtui.procedures.engine.checks import RunContext
        from etcdtui.procedures.restore.remaining_summary import summarize_remaining
        from etcdtui.procedures.run_outcome import read_run_end

        run = _confine_local_rule(self._journal.read_run(interruption.id))
        if run.was_abandoned_for_undo:
            raise NotAllowed(
                "It was abandoned in order to be undone, so it cannot be resumed.",
                f"Undo it ({format_key(WriteKey.UNDO_RESTORE)}), or restore again.",
                code=Refusal.RUN_ENDED,
            )
        end = read_run_end(run)
        if key := end.key_instead_of_resuming:
            step = make_step_instead_of_resuming(get_hint_style(), self._cluster.read_only, end.noun, key)
            raise NotAllowed(end.resume_refusal, code=Refusal.UNREADABLE_RECORD, next_step=step)
        procedure = registry.rebuild_for_resume(run)
        if self._cluster.read_only and procedure.writes:
            raise make_read_only_error(self._cluster.view().name)
        context = RunContext(self._cluster, build_history(run.entries))
        procedure = summarize_remaining(procedure, context)
        return add_rollout_outage(procedure, context.view())

    def list_settled_steps(self, interruption: Interruption) -> Sequence[StepChanged]:
        """List the steps that were done or skipped before the interruption.

        Raises JournalError and NotAllowed.
        """
        run = self._journal.read_run(interruption.id)
        history = build_history(run.entries)
        histories = {step.key: history.get_step(step.key) for step in registry.rebuild_for_resume(run).steps}
        return [make_state_event(key, recorded) for key, recorded in histories.items() if recorded.is_settled]

    def abandon(self, interruption: Interruption, reason: str) -> None:
        """Abandon the run, and release its locks.

        Blocks while its hosts are queried. Raises NotAllowed if there is no reason, or while a command is
        running under its lock. Also raises JournalError.
        """
        if not reason.strip():
            raise NotAllowed(
                "No reason was given.",
                "Give a reason for abandoning the procedure. It is recorded in the journal.",
                code=Refusal.BAD_REQUEST,
            )
        run = self._journal.read_run(interruption.id)
        # Releasing the lock would let another procedure start while a command is still running.
        if _has_locked_hosts(run):
            if self._cluster.read_only:
                raise make_read_only_error(self._cluster.view().name)
            require_no_known_running_job(self._cluster.runner, list_unfinished_jobs(run.entries))
        self._release_pauses(run)
        self._journal.abandon(interruption.id, reason.strip(), self._cluster.now())
        run = self._journal.read_run(interruption.id)
        release_leftover_locks(run, self._cluster)

    def _release_pauses(self, run: RunRecord) -> None:
        """A failure must not keep the run open, because a restore may be waiting for that."""
        if self._cluster.read_only or run.is_alive:
            return
        with suppress(EtcdTuiError):
            if release := registry.rebuild_procedure(run).release_pauses:
                self.require_own(run.id)
                require_same_cluster(self._cluster.view(), run.kind, run.openshift_id)
                record_release = partial(self._journal.record_release, run.id, self._cluster.now())
                release(self._cluster, build_history(run.entries), record_release)

    def _describe_run(self, run: RunRecord, *, query_hosts: bool = True) -> Interruption:
        """Describe when and where a run was interrupted. With ``query_hosts``, add its current state."""
        step = run.last_step
        at_step = f" at “{sanitize(step.title)}”" if step else ""
        active_at, takeover_note = _find_last_activity(run)
        ago = format_duration(self._cluster.now() - active_at)
        verb = "was interrupted" if run.is_resumable or run.abandon_reason else "failed"
        message = (
            f"“{sanitize(run.title)}” on {sanitize(run.cluster_label)} "
            f"{verb} {ago} ago{at_step}.{takeover_note}"
        )
        if not query_hosts:
            return Interruption(run.id, message, "")
        # Imported late: the dashboard looks for interrupted runs at every start, but rarely finds one.
        from etcdtui.procedures.kinds import RESTORE_KINDS
        from etcdtui.procedures.reports.run_text import format_run_details
        from etcdtui.procedures.restore.change_report import has_changes_to_undo

        can_undo = run.kind in RESTORE_KINDS and has_changes_to_undo(run)
        details = format_run_details(run, read_only=self._cluster.read_only)
        current_state = self._describe_current_state(run)
        shared = self._find_shared_state(run)
        from_record = not current_state
        if from_record and run.last_message:
            current_state = f"Last known state: {sanitize(run.last_message, 1000)}"
        return Interruption(
            run.id,
            message,
            current_state,
            other_step=self._find_step_other_than_resuming(run),
            abandoned_work=describe_abandoned_work(run),
            details=tuple(details),
            can_undo=can_undo,
            state_from_record=from_record,
            holds_lock=_has_locked_hosts(run),
            should_close=shared is not None and shared.can_close,
            should_undo=self._awaits_undo(run),
        )

    def _find_step_other_than_resuming(self, run: RunRecord) -> str:
        from etcdtui.procedures.run_outcome import choose_step_after_run, read_run_end

        end = read_run_end(run)
        step = choose_step_after_run(end, self._cluster.view())
        is_on_run_page = step.kind in (NextStepKind.RESUME, NextStepKind.UNDO, NextStepKind.ABANDON)
        if is_on_run_page and not end.key_instead_of_resuming:
            return ""
        return Advice(step.message, *list_step_details(step, step.message))

    def _describe_current_state(self, run: RunRecord) -> str:
        """Describe the run's current state. Return "" if nothing is known beyond its record."""
        step = run.last_step
        if step is None:
            return "Nothing had been run on a host yet."
        try:
            steps = registry.rebuild_procedure(run).steps
        except EtcdTuiError as error:
            return error.message
        planned = next((candidate for candidate in steps if candidate.key == step.key), None)
        if planned is None:
            return ""
        step_history = build_history(run.entries).get_step(step.key)
        if step_history.state is StepState.WAITING and not step_history.announced:
            return f"It was waiting for an answer before “{sanitize(step.title)}”, which has not run."
        if not isinstance(planned.action, HostJob):
            if choose_key_instead_of_resuming(run):  # nothing will check that step's result
                return ""
            return _describe_step_without_job(planned, sanitize(step.title), step_history)
        if not step_history.announced:
            return ""
        return self._describe_job_state(run.id, planned, step_history)

    def _describe_job_state(self, run_id: str, step: Step, history: StepHistory) -> str:
        """Query the host for the job of one attempt at a step, and describe its state."""
        host = step.host
        self._cluster.wait(lambda view: _is_host_polled(view, host), HOST_QUERY_TIMEOUT)
        try:
            job = make_job(run_id, step, history.attempt, history.job_id)
            state = background_jobs.poll_job(self._cluster.runner(host), job, timeout=HOST_QUERY_TIMEOUT)
        except EtcdTuiError as error:
            return f"The state of its command on {host} cannot be checked: {error.message}"
        match state.state:
            case "running":
                return f"Its command is still running on {host}."
            case "ended":
                outcome = "successfully" if state.status == 0 else f"with exit code {state.status}"
                return f"Its command on {host} has since finished {outcome}."
            case "vanished":
                return f"Its command on {host} vanished: it was killed, or the host restarted."
        return f"Its command never started on {host}."


def _find_last_activity(run: RunRecord) -> tuple[float, str]:
    """Return when the run was last active, and a note if that was on the machine of its former owner."""
    for previous, entry in reversed(list(pairwise(run.entries))):
        if entry.kind == "resumed":
            break
        if entry.kind == "takeover":
            return previous.at, f" {sanitize(entry.get_text('sentence'))}"
    return run.updated_at, ""


def _describe_step_without_job(step: Step, title: str, step_history: StepHistory) -> str:
    """Describe how far a step got that runs no background job. Return "" if its last message says that."""
    if step_history.state is StepState.RUNNING and not step_history.announced:
        return f"“{title}” had not started."
    is_command = isinstance(step.action, HostCommand)
    # In this case the last recorded message would be a question that has already been answered.
    was_prompted = is_command and step_history.state is StepState.WAITING
    is_unfinished = step_history.announced and step_history.status is None and not step_history.is_settled
    if is_unfinished and (was_prompted or not step_history.message):
        return f"“{title}” had started. Its result is checked before the run continues."
    is_unverified = step_history.state in {StepState.RUNNING, StepState.VERIFYING}
    if is_command and is_unverified and step_history.status is not None:
        outcome = "successfully" if step_history.status == 0 else f"with exit code {step_history.status}"
        return f"The command of “{title}” finished {outcome}. Its result is checked before the run continues."
    return ""


def _confine_local_rule(run: RunRecord) -> RunRecord:
    """Limit a local retention rule that was recorded under a former cluster name to that name's directory."""
    if run.cluster == run.recorded_cluster or run.schema > SCHEMA_VERSION:
        return run
    try:
        # A directory that the rules already name takes precedence.
        rules = {"directory": str(get_backups_directory(run.recorded_cluster)), **run.parameters["rules"]}
    except KeyError, TypeError:
        return run  # there are no rules, or the record is damaged, which resuming will report
    return replace(run, parameters={**run.parameters, "rules": rules})


def _has_locked_hosts(run: RunRecord) -> bool:
    return bool(build_history(run.entries).locked_hosts)


def _is_host_polled(view: ClusterView, host: str) -> bool:
    return any(
        host_view.name == host and (host_view.link.read_at or host_view.link.problem)
        for host_view in view.hosts
    )
