"""The interrupted runs of one cluster: their current state, and how to resume or abandon them."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from dataclasses import dataclass, replace

from etcdtui.config.user import backups_directory
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import settled
from etcdtui.procedures import registry
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.history import history_of
from etcdtui.procedures.engine.job_follower import job_of
from etcdtui.procedures.engine.locks import lift_left
from etcdtui.procedures.engine.procedure import WARNING, HostCommand, HostJob, Procedure
from etcdtui.procedures.engine.unfinished_jobs import known_living, parse_job, unended
from etcdtui.procedures.journal.migration import migrate_parameters
from etcdtui.procedures.journal.ownership import ClusterJournal
from etcdtui.procedures.journal.reader import SCHEMA, RunRecord
from etcdtui.procedures.kinds import refuse_read_only
from etcdtui.procedures.states import StepState
from etcdtui.refusals import Refusal
from etcdtui.remote import jobs
from etcdtui.text import age, clean

REACH = 4.0  # seconds to wait for a host when describing an interrupted run
# How long to wait for members and hosts, which show whether a run under a former name is this cluster's.
SETTLE_TIMEOUT_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class Interruption:
    """An earlier, unfinished run and its current state.

    ``can_undo`` means that a procedure can undo its changes. ``state_from_record`` means that the state comes
    from its record and has not been checked since. ``holds_lock`` means that its lock may still be on the
    hosts; abandoning the run releases it.
    """

    id: str
    sentence: str
    truth: str
    details: Sequence[str] = ()
    puts_back: bool = False
    recorded: bool = False
    locked: bool = False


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

    def all(self, *, look: bool = True) -> Sequence[Interruption]:
        """List the resumable runs on this cluster, newest first.

        With ``query_hosts``, their current state is checked on the hosts, which may take a while.
        """
        if look:
            self._attribute_runs(self._list_unclear())
        runs = self._journal.runs(self._cluster.name)
        found = [run for run in runs if run.resumable or run.half_done]
        return [self._described(run, look=look) for run in found]

    def of(self, run_id: str) -> Interruption:
        """Return an interrupted run, or a failed one that can be retried, with the current state on its host.

        Raises JournalError if there is no such run, and NotAllowed if it cannot be resumed.
        """
        self._attribute_runs([self._journal.read(run_id)])
        run = self._journal.read(run_id)
        title = f"“{clean(run.title)}”"
        if self._journal.may_own(run):
            raise NotAllowed(
                f"{title} was recorded under the name {clean(run.recorded_cluster)}, which other clusters "
                f"may also have used. Nothing shows that it ran on {self._cluster.name}.",
                f"If you know that it did: {self._journal.name_adoption(run)}",
                code=Refusal.OTHER_CLUSTER,
            )
        if run.cluster != self._cluster.name:
            name = clean(run.cluster)
            if self._journal.has_former_name(run):
                hint = "Open the cluster that it ran on, with --context or --cluster."
            else:
                hint = f"Try --cluster {name}."
            raise NotAllowed(
                f"{title} is a run on {name}, not on {self._cluster.name}.", hint, code=Refusal.OTHER_CLUSTER
            )
        if run.alive:
            raise NotAllowed(
                f"{title} is being run by {clean(str(run.who))} right now, in process {run.who.pid}.",
                "Continue it there, or stop that process first.",
                code=Refusal.BUSY,
            )
        if run.abandoned:
            raise NotAllowed(
                f"{title} was abandoned: {clean(run.abandoned)}", "Start it again.", code=Refusal.RUN_ENDED
            )
        if not run.resumable and not run.retriable:
            how = run.ending.value if run.ending else "over"
            raise NotAllowed(
                f"{title} has ended ({how}): {clean(run.sentence, 1000)}",
                "Start it again.",
                code=Refusal.RUN_ENDED,
            )
        return self._described(run)

    def list_unattributed(self) -> Sequence[UnclearRun]:
        """List the resumable runs under a former name that may belong to this cluster or to another one."""
        return [
            UnclearRun(
                run.id,
                f"“{clean(run.title)}” was interrupted under the former name {clean(run.cluster)}, on this "
                f"cluster or another one. If it was this one: {self._journal.name_adoption(run)}",
            )
            for run in self._list_unclear()
        ]

    def _list_unclear(self) -> list[RunRecord]:
        return [run for run in self._journal.list_unclear() if run.resumable or run.half_done]

    def adopt(self, run_id: str) -> bool:
        """Assign a run under a former name to this cluster, and return whether that was done.

        It is not assigned if its record names other members.
        """
        run = self._journal.read(run_id)
        if not self._journal.may_own(run):
            return False
        self._assign(run)
        return True

    def _assign(self, run: RunRecord) -> None:
        """Assign the run and its related runs to this cluster.

        A restore and its undo must stay together, or undoing the restore would be offered again.
        """
        from etcdtui.procedures.restore.earlier_runs import list_related

        for each in (*list_related(run, filter(self._journal.may_own, self._journal.runs())), run):
            self._journal.assign(each.id, self._cluster.name)

    def _attribute_runs(self, runs: Sequence[RunRecord]) -> None:
        """Work out which of these runs belong to this cluster.

        The journal identifies most runs by their members, so wait for those. For the rest, look for their
        jobs on the hosts.
        """
        if not any(map(self._journal.may_own, runs)):
            return
        self._cluster.wait(settled, SETTLE_TIMEOUT_SECONDS)
        for run in runs:
            if self._journal.may_own(self._journal.read(run.id)) and self._has_job_here(run):
                self._assign(run)

    def _has_job_here(self, run: RunRecord) -> bool:
        """Return whether a host of this cluster has the record of the run's last job. Job IDs are unique."""
        last = next(filter(None, map(parse_job, reversed(run.entries))), None)
        if last is None:
            return False
        try:
            state = jobs.look(self._cluster.runner(last.host), last.job, timeout=REACH).state
        except EtcdTuiError:
            return False
        return state in {"running", "ended", "vanished"}

    def resume(self, interruption: Interruption) -> Procedure:
        """Return the procedure with which the run continues. Raises NotAllowed."""
        procedure = registry.resume(_confine_local_rule(self._journal.read(interruption.id)))
        if self._cluster.read_only and procedure.writes:
            raise refuse_read_only(self._cluster.name)
        return procedure

    def settled(self, interruption: Interruption) -> Sequence[StepChanged]:
        """List the steps that were done or skipped before the interruption. Raises JournalError."""
        run = self._journal.read(interruption.id)
        history = history_of(run.entries)
        pasts = ((step.key, history.of(step.key)) for step in run.steps)
        return [
            StepChanged(key, past.state, past.sentence, warning=str(past.facts.get(WARNING, "")))
            for key, past in pasts
            if past.settled and past.state
        ]

    def abandon(self, interruption: Interruption, reason: str) -> None:
        """Abandon the run, and release its locks in the background.

        Blocks while its hosts are queried. Raises NotAllowed if there is no reason, or while a command is
        running under its lock. Also raises JournalError.
        """
        if not reason.strip():
            raise NotAllowed(
                "Give a reason for abandoning the procedure. It is recorded in the journal.",
                code=Refusal.BAD_REQUEST,
            )
        run = self._journal.read(interruption.id)
        # Releasing the lock would let another procedure start while a command is still running.
        if _locked(run):
            if self._cluster.read_only:
                raise refuse_read_only(self._cluster.name)
            running = known_living(self._cluster.runner, unended(run.entries))
            if running:
                raise NotAllowed(
                    running, "Resume the run to see how it ends, or to stop it.", code=Refusal.BUSY
                )
        self._journal.abandon(interruption.id, reason.strip(), self._cluster.now())
        run = self._journal.read(interruption.id)
        threading.Thread(target=lift_left, args=(run, self._cluster), name="unlock", daemon=True).start()

    def _described(self, run: RunRecord, *, look: bool = True) -> Interruption:
        step = run.last_step
        at = f" at “{clean(step.title)}”" if step else ""
        ago = age(self._cluster.now() - run.last)
        how = "was interrupted" if run.resumable else "failed"
        sentence = f"“{clean(run.title)}” on {clean(run.cluster)} {how} {ago} ago{at}."
        if not look:
            return Interruption(run.id, sentence, "")
        # Imported late: the dashboard looks for interrupted runs at every start, but rarely finds one.
        from etcdtui.procedures.kinds import RESTORES
        from etcdtui.procedures.reports.run_text import in_full
        from etcdtui.procedures.restore.change_report import to_put_back

        back = run.kind in RESTORES and to_put_back(run)
        details = in_full(run, read_only=self._cluster.read_only)
        truth = self._truth(run)
        recorded = not truth
        if recorded and run.sentence:
            truth = f"Last known state: {clean(run.sentence, 1000)}"
        return Interruption(run.id, sentence, truth, tuple(details), back, recorded, _locked(run))

    def _truth(self, run: RunRecord) -> str:
        """Describe the run's current state. Return "" if nothing is known beyond its record."""
        step = run.last_step
        if step is None:
            return "Nothing had been run on a host yet."
        try:
            planned = registry.resume(run).step(step.key)
        except EtcdTuiError as error:
            return error.message
        past = history_of(run.entries).of(step.key)
        if past.state is StepState.WAITING and not past.announced:
            return f"It was waiting for an answer before “{clean(step.title)}”, which has not run."
        if past.state is StepState.RUNNING and not past.announced and not isinstance(planned.action, HostJob):
            return f"“{clean(step.title)}” had not started."
        # In this case the last recorded message would be a question that has already been answered.
        asked = past.state is StepState.WAITING and isinstance(planned.action, HostCommand)
        open_ = past.announced and past.status is None and not past.settled
        if not isinstance(planned.action, HostJob) and open_ and (asked or not past.sentence):
            return f"“{clean(step.title)}” had started. Its result is checked before the run continues."
        unproven = past.state in {StepState.RUNNING, StepState.VERIFYING}
        if isinstance(planned.action, HostCommand) and unproven and past.status is not None:
            how = "successfully" if past.status == 0 else f"with exit code {past.status}"
            sentence = f"The command of “{clean(step.title)}” finished {how}."
            return f"{sentence} Its result is checked before the run continues."
        if not isinstance(planned.action, HostJob) or not past.announced:
            return ""
        host = planned.host
        self._cluster.wait(lambda view: _reached(view, host), REACH)
        try:
            job = job_of(run.id, planned, past.attempt)
            state = jobs.look(self._cluster.runner(host), job, timeout=REACH)
        except EtcdTuiError as error:
            return f"The state of its command on {host} cannot be checked: {error.message}"
        match state.state:
            case "running":
                return f"Its command is still running on {host}."
            case "ended":
                how = "successfully" if state.status == 0 else f"with exit code {state.status}"
                return f"Its command on {host} has since finished {how}."
            case "vanished":
                return f"Its command on {host} vanished: it was killed, or the host restarted."
        return f"Its command never started on {host}."


def _confine_local_rule(run: RunRecord) -> RunRecord:
    """Limit a local retention rule that was recorded under a former cluster name to that name's directory."""
    if run.cluster == run.recorded_cluster or run.schema > SCHEMA:
        return run
    try:
        stored = run.parameters if run.schema == SCHEMA else migrate_parameters(run.kind, run.parameters)
        rules = {"directory": str(backups_directory(run.recorded_cluster)), **stored["rules"]}
    # There are no rules, or the record is damaged, which resuming will report.
    except (AttributeError, LookupError, TypeError, ValueError):
        return run
    return replace(run, parameters={**stored, "rules": rules}, schema=SCHEMA)


def _locked(run: RunRecord) -> bool:
    return bool(history_of(run.entries).locked)


def _reached(view: ClusterView, host: str) -> bool:
    return any(h.name == host and (h.link.at or h.link.problem) for h in view.hosts)
