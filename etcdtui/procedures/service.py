"""The service layer of one cluster: plan, run, resume and abandon procedures.

The modules that do this are imported on demand, so that the dashboard starts quickly.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.procedures.kinds import RESTORE_KINDS, get_kind
from etcdtui.procedures.restore.service import RestoreOperations

if TYPE_CHECKING:
    from etcdtui.guidance.next_step import NextStep
    from etcdtui.model.cluster.storage.key_hashes import HashComparison
    from etcdtui.monitoring.logs.collector import LogReader
    from etcdtui.procedures.engine.events import Event, StepChanged
    from etcdtui.procedures.engine.finished_runs import FinishedRun
    from etcdtui.procedures.engine.handle import RunHandle
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.engine.session import Intervals
    from etcdtui.procedures.gather.gather import SavedArchive
    from etcdtui.procedures.interruptions import Interruption, Interruptions, UnclearRun
    from etcdtui.procedures.journal.reader import RunRecord
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.replace.guard_reminder import GuardReminder
    from etcdtui.procedures.reports.history.entry import HistoryEntry
    from etcdtui.procedures.reports.incident import Incident
    from etcdtui.procedures.run_outcome import RunEnd

CLOSE_TIMEOUT = 5.0  # seconds to delete debug pods on exit; the next start deletes the rest
MAX_PLAN_API_AGE_SECONDS = 10.0  # from afar or through a host, the API is read less often than that
ADVICE_POLL_TIMEOUT = 10.0  # seconds to find out what answers, after a run has ended early
FIRST_POLL_TIMEOUT = 10.0  # seconds after startup during which a plan waits for all sources


class Operations(RestoreOperations):
    """The operations on one cluster. ``state_directory`` holds the journal and exported incident reports."""

    def __init__(self, cluster: Cluster, state_directory: Path, intervals: Intervals | None = None) -> None:
        self._cluster = cluster
        self._intervals = intervals
        self._state = state_directory
        self._planned_cluster_ids: dict[str, str] = {}  # by the ID of a run that may be resumed
        self._handles: list[RunHandle] = []
        self._finished_runs: dict[str, FinishedRun] = {}  # kept, because their hosts may fall silent

    def plan(self, request: PlanRequest, view: ClusterView | None = None) -> Procedure:
        """Make a plan for ``view`` (default: the current one). Raises NotAllowed."""
        from etcdtui.procedures.planning import PlanContext, make_plan

        cluster = self._cluster
        restore_to_undo = getattr(request, "run_id", "") if get_kind(request.kind).attended else ""
        if restore_to_undo:
            self._interruptions.require_own(restore_to_undo)
        view = view or cluster.view()
        # Right after startup, wait until every source has answered once.
        remaining_seconds = view.started + FIRST_POLL_TIMEOUT - view.now
        if remaining_seconds > 0 and not is_view_complete(view):
            view = cluster.wait(is_view_complete, remaining_seconds)
        view = self._wait_out_election(view)
        readings = (view.api, *(part for part in view.last_platform.readings.values() if not part.problem))
        is_old = any((reading.age(view.now) or 0.0) > MAX_PLAN_API_AGE_SECONDS for reading in readings)
        if is_old and (view.api_route.host or view.api_gap is None):
            fresh = cluster.refresh_view(FIRST_POLL_TIMEOUT)
            view = replace(view, api=fresh.api, api_route=fresh.api_route)
        if restore_to_undo:
            self._import_finished_restores()
        return make_plan(request, PlanContext(cluster, view, self._journal, cluster.now()))

    def find_restore_to_undo(self, run_id: str = "") -> RunRecord | None:
        """Include the restores that other machines have finished. Raises JournalError and NotAllowed."""
        if not run_id:
            self._import_finished_restores()
        return super().find_restore_to_undo(run_id)

    def _import_finished_restores(self) -> None:
        from etcdtui.procedures.takeover.finished_restores import import_finished_restores

        import_finished_restores(self._cluster, self._journal)

    def list_guard_reminders(self) -> Sequence[GuardReminder]:
        """List the reminders that earlier runs left the quorum guard turned off, newest first."""
        from etcdtui.procedures.replace import guard_reminder

        if guard_reminder.find_guard_reminders(self._journal.list_unattributed_runs()):
            # Wait for the member list, which shows whether such a run belongs to this cluster.
            self._cluster.wait(is_view_complete, FIRST_POLL_TIMEOUT)
        runs = self._journal.list_current_runs(self._cluster.name)
        own_reminders = guard_reminder.find_guard_reminders(runs)
        return own_reminders or guard_reminder.find_reminders_after_runs(runs, self._cluster.view())

    def compare_hashes(self) -> HashComparison:
        """Compare the key hashes of all voters. Blocks; raises Unreachable."""
        from etcdtui.procedures.member.compare_hashes import compare_hashes

        return compare_hashes(self._cluster)

    def list_runs(self) -> Sequence[RunRecord]:
        """List all runs on this cluster, newest first. Raises JournalError."""
        return self._journal.list_runs(self._cluster.name)

    def list_run_entries(self, *, asks_hosts: bool) -> tuple[HistoryEntry, ...]:
        """List the recent runs for the history, with those of other machines. Raises JournalError."""
        from etcdtui.model.cluster.measurements.log_review import RECENT_SECONDS
        from etcdtui.procedures.engine.finished_runs import read_finished_runs
        from etcdtui.procedures.reports.history.run_entries import list_run_entries

        if asks_hosts:
            self._finished_runs |= {run.id: run for run in read_finished_runs(self._cluster)}
        started_at = self._cluster.view().started
        runs = self._journal.list_current_runs(self._cluster.name, since=started_at - RECENT_SECONDS)
        return list_run_entries(runs, self._finished_runs.values(), started_at)

    def format_incident(self, incident: Incident, log_reader: LogReader | None = None) -> str:
        """Return the incident report. It first reads the logs and the runs, which takes a few seconds."""
        from etcdtui.monitoring.logs.overview import read_log_review
        from etcdtui.procedures.reports.history.build import list_former_names
        from etcdtui.procedures.reports.incident import format_report

        names = list_former_names(incident.view, incident.changes)
        logs = read_log_review(log_reader or self._cluster.make_log_reader(), former_names=names)
        return format_report(incident, logs, self.list_run_entries(asks_hosts=True))

    def save_incident(self, incident: Incident) -> Path:
        """Save the incident report in the state directory, and return its path. Raises EtcdTuiError."""
        from etcdtui.procedures.journal.report_files import save_report

        text = self.format_incident(incident)
        return save_report(self._state / "incidents", self._cluster.name, text, incident.view.now)

    def save_archive(
        self,
        incident: Incident | None,
        target: Path | None = None,
        has_logged_delays: Callable[[], bool] | None = None,
    ) -> SavedArchive:
        """Collect the evidence, and save it as an archive (default: beside the incident reports).

        Blocks for up to a few minutes. Raises EtcdTuiError.
        """
        from etcdtui.local_files import translate_os_errors
        from etcdtui.procedures.gather.gather import gather_archive, make_archive_name

        if target is None:
            directory = self._state / "incidents"
            with translate_os_errors(f"{directory} cannot be created"):
                directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            target = directory / f"{make_archive_name(self._cluster.name, self._cluster.now())}.tar.gz"
        return gather_archive(
            self._cluster, incident, self.format_incident, self.list_runs, target, has_logged_delays
        )

    def run(self, procedure: Procedure, emit: Callable[[Event], None]) -> RunHandle:
        """Start a procedure; ``emit`` is called from another thread."""
        from etcdtui.procedures.engine.engine import Engine
        from etcdtui.procedures.engine.handle import RunHandle

        if cluster_id := self._planned_cluster_ids.get(procedure.id):
            emit = self._expect_cluster_until_finished(cluster_id, emit)
        engine = Engine(procedure, self._cluster, self._journal, emit, intervals=self._intervals)
        handle = RunHandle(engine, self._cluster)
        self._handles.append(handle)
        return handle

    def _expect_cluster_until_finished(
        self, cluster_id: str, emit: Callable[[Event], None]
    ) -> Callable[[Event], None]:
        from etcdtui.procedures.engine.finished import Finished

        identity = self._cluster.get_api_router().identity
        identity.expect_cluster(cluster_id)

        def pass_on(event: Event) -> None:
            if isinstance(event, Finished):
                identity.expect_cluster("")
            emit(event)

        return pass_on

    def list_interrupted_runs(self, *, query_hosts: bool = True) -> Sequence[Interruption]:
        """List the resumable runs on this cluster, newest first.

        With ``query_hosts``, their current state is checked on the hosts, which may take a while.
        """
        return self._interruptions.list_all(query_hosts=query_hosts)

    def find_foreign_run(self) -> Interruption | None:
        """Return another machine's run that can be taken over. Raises NotAllowed while it may be active."""
        return self._interruptions.find_foreign()

    def take_over(self, interruption: Interruption, phrase: str) -> Interruption:
        """Return another machine's run as an interrupted one of this machine. Raises EtcdTuiError."""
        return self._interruptions.take_over(interruption, phrase)

    def get_interruption(self, run_id: str) -> Interruption:
        """Return an interrupted run.

        Raises JournalError if there is no such run, and NotAllowed if it cannot be resumed.
        """
        return self._interruptions.require_resumable(run_id)

    def list_unattributed_runs(self) -> Sequence[UnclearRun]:
        """List the resumable runs under a former name that may belong to this cluster or to another one."""
        return self._interruptions.list_unattributed()

    def adopt(self, run_id: str) -> bool:
        """Take the user's word that a run under a former name belongs to this cluster.

        Return whether that changed anything. Raises JournalError.
        """
        return self._interruptions.adopt(run_id)

    def can_resume(self, run_id: str) -> bool:
        """Return whether the run can be resumed or retried."""
        from etcdtui.procedures.journal.reader import JournalError

        try:
            run = self._journal.read_run(run_id)
        except JournalError:
            return False
        return run.is_resumable or run.is_retriable

    def read_run_end(self, run_id: str) -> RunEnd | None:
        """Return None for a run without a record, which was refused before it began."""
        from etcdtui.procedures.journal.reader import JournalError
        from etcdtui.procedures.run_outcome import read_run_end

        try:
            return read_run_end(self._journal.read_run(run_id))
        except JournalError:
            return None

    def advise_after_run(self, run_id: str, resume_options: Sequence[str] = ()) -> NextStep | None:
        """Return the next step after a run. If a step was blocked, first poll what it needs."""
        from etcdtui.monitoring.diagnoses import diagnose_members
        from etcdtui.procedures.run_outcome import choose_step_after_run

        end = self.read_run_end(run_id)
        if end is None:
            return None
        if end.needs.stores:
            self._cluster.refresh_backup_listings(ADVICE_POLL_TIMEOUT)
        if end.needs.hosts and end.was_blocked:
            self._cluster.refresh_view(ADVICE_POLL_TIMEOUT)
        view = self._cluster.view()
        if end.can_resume and end.kind in RESTORE_KINDS:  # only a probe shows that its pod has crashed
            view = diagnose_members(self._cluster)
        return choose_step_after_run(end, view, resume_options)

    def resume(self, interruption: Interruption) -> Procedure:
        """Return the procedure with which the run continues. Raises NotAllowed."""
        from etcdtui.procedures.engine.history import build_history
        from etcdtui.procedures.permission_check import require_permissions
        from etcdtui.procedures.same_cluster import require_same_cluster

        run = self._journal.read_run(interruption.id)
        require_same_cluster(self._cluster.view(), run.kind, run.openshift_id)
        self._planned_cluster_ids[run.id] = run.openshift_id
        procedure = self._interruptions.resume(interruption)
        history = build_history(run.entries)
        remaining_steps = (step for step in procedure.steps if not history.get_step(step.key).is_settled)
        require_permissions(self._cluster, remaining_steps)
        return procedure.with_api_identity(self._cluster.view())

    def list_completed_steps(self, interruption: Interruption) -> Sequence[StepChanged]:
        """List the steps that were done or skipped before the interruption. Raises JournalError."""
        return self._interruptions.list_settled_steps(interruption)

    def abandon(self, interruption: Interruption, reason: str) -> None:
        """Abandon the run. Raises NotAllowed if there is no reason, and JournalError."""
        self._interruptions.abandon(interruption, reason)

    @property
    def _interruptions(self) -> Interruptions:
        from etcdtui.procedures.interruptions import Interruptions

        return Interruptions(self._cluster, self._journal)

    def close(self) -> None:
        """Stop following all procedures. Commands on hosts keep running, and the next start reports them."""
        for handle in self._handles:
            handle.leave()
        deadline = self._cluster.runtime.monotonic() + CLOSE_TIMEOUT
        for handle in self._handles:
            handle.wait(max(0.0, deadline - self._cluster.runtime.monotonic()))
