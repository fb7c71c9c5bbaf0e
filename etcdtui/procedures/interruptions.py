"""Interrupted runs of one cluster: their present state, and how they are resumed or abandoned."""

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
SETTLE_TIMEOUT_SECONDS = 10.0  # for members and hosts, which show whose a run under a former name is


@dataclass(frozen=True, slots=True)
class Interruption:
    """An earlier unfinished run and its present state. ``puts_back``: its changes can be undone by a
    procedure. ``recorded``: the state is from its record, not checked since. ``locked``: its lock may be on
    hosts, and is released there when it is abandoned."""

    id: str
    sentence: str
    truth: str
    details: Sequence[str] = ()
    puts_back: bool = False
    recorded: bool = False
    locked: bool = False


@dataclass(frozen=True, slots=True)
class UnclearRun:
    """An interrupted run under a former name, which may be of another cluster. ``message`` says how to adopt
    it."""

    id: str
    message: str


class Interruptions:
    """Finds the interrupted runs in the journal."""

    def __init__(self, cluster: Cluster, journal: ClusterJournal) -> None:
        self._cluster = cluster
        self._journal = journal

    def all(self, *, look: bool = True) -> Sequence[Interruption]:
        """Resumable runs on this cluster, newest first. ``look`` checks the present state on
        their hosts, which may take a while."""
        if look:
            self._attribute_runs(self._list_unclear())
        runs = self._journal.runs(self._cluster.name)
        found = [run for run in runs if run.resumable or run.half_done]
        return [self._described(run, look=look) for run in found]

    def of(self, run_id: str) -> Interruption:
        """An interrupted run, or a failed one that can be repeated, with the present state on its host.

        Raises JournalError if there is no such run, NotAllowed if it cannot be resumed.
        """
        self._attribute_runs([self._journal.read(run_id)])
        run = self._journal.read(run_id)
        title = f"“{clean(run.title)}”"
        if self._journal.may_own(run):
            raise NotAllowed(
                f"{title} was recorded under the name {clean(run.recorded_cluster)}, which other clusters "
                f"may have had. Nothing shows that it is a run on {self._cluster.name}.",
                f"If you know that it is: {self._journal.name_adoption(run)}",
                code=Refusal.OTHER_CLUSTER,
            )
        if run.cluster != self._cluster.name:
            name = clean(run.cluster)
            raise NotAllowed(
                f"{title} is a run on {name}, not on {self._cluster.name}.",
                "Open the cluster that it ran on, with --context or --cluster."
                if self._journal.has_former_name(run)
                else f"Try --cluster {name}.",
                code=Refusal.OTHER_CLUSTER,
            )
        if run.alive:
            raise NotAllowed(
                f"{title} is run by {clean(str(run.who))} right now, process {run.who.pid}.",
                "Go on there, or end that one first.",
                code=Refusal.BUSY,
            )
        if run.abandoned:
            raise NotAllowed(
                f"{title} was abandoned: {clean(run.abandoned)}", "Start it again.", code=Refusal.RUN_ENDED
            )
        if not run.resumable and not run.retriable:
            how = run.ending.value if run.ending else "over"
            raise NotAllowed(
                f"{title} is {how}: {clean(run.sentence, 1000)}", "Start it again.", code=Refusal.RUN_ENDED
            )
        return self._described(run)

    def list_unattributed(self) -> Sequence[UnclearRun]:
        """Resumable runs under a former name that may be of this cluster or of another one."""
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
        """Assign a run under a former name to this cluster, unless its record names other members. Returns
        whether it was assigned."""
        run = self._journal.read(run_id)
        if not self._journal.may_own(run):
            return False
        self._assign(run)
        return True

    def _assign(self, run: RunRecord) -> None:
        """A restore and its undo go together: alone, the restore would be offered to be undone again."""
        from etcdtui.procedures.restore.earlier_runs import list_related

        for each in (*list_related(run, filter(self._journal.may_own, self._journal.runs())), run):
            self._journal.assign(each.id, self._cluster.name)

    def _attribute_runs(self, runs: Sequence[RunRecord]) -> None:
        """Wait for the members, by which the journal knows most runs; look on the hosts for the others."""
        if not any(map(self._journal.may_own, runs)):
            return
        self._cluster.wait(settled, SETTLE_TIMEOUT_SECONDS)
        for run in runs:
            if self._journal.may_own(self._journal.read(run.id)) and self._has_job_here(run):
                self._assign(run)

    def _has_job_here(self, run: RunRecord) -> bool:
        """Whether a host of this cluster has the record of the run's last job, whose ID is unique."""
        last = next(filter(None, map(parse_job, reversed(run.entries))), None)
        if last is None:
            return False
        try:
            state = jobs.look(self._cluster.runner(last.host), last.job, timeout=REACH).state
        except EtcdTuiError:
            return False
        return state in {"running", "ended", "vanished"}

    def resume(self, interruption: Interruption) -> Procedure:
        """The procedure to run again. Raises NotAllowed."""
        procedure = registry.resume(_confine_local_rule(self._journal.read(interruption.id)))
        if self._cluster.read_only and procedure.writes:
            raise refuse_read_only(self._cluster.name)
        return procedure

    def settled(self, interruption: Interruption) -> Sequence[StepChanged]:
        """The steps that were done or skipped before the interruption. Raises JournalError."""
        run = self._journal.read(interruption.id)
        history = history_of(run.entries)
        pasts = ((step.key, history.of(step.key)) for step in run.steps)
        return [
            StepChanged(key, past.state, past.sentence, warning=str(past.facts.get(WARNING, "")))
            for key, past in pasts
            if past.settled and past.state
        ]

    def abandon(self, interruption: Interruption, reason: str) -> None:
        """Abandon the run; its locks are released in the background. Blocks while its hosts are asked. Raises
        NotAllowed without a reason, or while a command runs under its lock, and JournalError."""
        if not reason.strip():
            raise NotAllowed(
                "A reason is needed to abandon a procedure: the journal records it.",
                code=Refusal.BAD_REQUEST,
            )
        run = self._journal.read(interruption.id)
        if _locked(run):  # released, it would let another procedure in beside the command
            if self._cluster.read_only:
                raise refuse_read_only(self._cluster.name)
            running = known_living(self._cluster.runner, unended(run.entries))
            if running:
                raise NotAllowed(
                    running, "Resume the run, to see how it ends or to stop it.", code=Refusal.BUSY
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
        # Every start of the screen looks for interrupted runs, and few find one.
        from etcdtui.procedures.kinds import RESTORES
        from etcdtui.procedures.reports.run_text import in_full
        from etcdtui.procedures.restore.change_report import to_put_back

        back = run.kind in RESTORES and to_put_back(run)
        details = in_full(run, read_only=self._cluster.read_only)
        truth = self._truth(run)
        recorded = not truth
        if recorded and run.sentence:
            truth = f"The last thing known: {clean(run.sentence, 1000)}"
        return Interruption(run.id, sentence, truth, tuple(details), back, recorded, _locked(run))

    def _truth(self, run: RunRecord) -> str:
        """The present state; empty if only the record has one."""
        step = run.last_step
        if step is None:
            return "Nothing had been run on a host yet."
        try:
            planned = registry.resume(run).step(step.key)
        except EtcdTuiError as error:
            return error.message
        past = history_of(run.entries).of(step.key)
        if past.state is StepState.WAITING and not past.announced:
            return f"It waited for an answer before “{clean(step.title)}”, which has not been run."
        if past.state is StepState.RUNNING and not past.announced and not isinstance(planned.action, HostJob):
            return f"“{clean(step.title)}” had not begun."
        # The last sentence would be a question that is already answered.
        asked = past.state is StepState.WAITING and isinstance(planned.action, HostCommand)
        open_ = past.announced and past.status is None and not past.settled
        if not isinstance(planned.action, HostJob) and open_ and (asked or not past.sentence):
            return f"“{clean(step.title)}” had begun. Its result is checked before the run continues."
        unproven = past.state in {StepState.RUNNING, StepState.VERIFYING}
        if isinstance(planned.action, HostCommand) and unproven and past.status is not None:
            how = "well" if past.status == 0 else f"with exit code {past.status}"
            sentence = f"The command of “{clean(step.title)}” has ended {how}."
            return f"{sentence} Its result is checked before the run continues."
        if not isinstance(planned.action, HostJob) or not past.announced:
            return ""
        host = planned.host
        self._cluster.wait(lambda view: _reached(view, host), REACH)
        try:
            job = job_of(run.id, planned, past.attempt)
            state = jobs.look(self._cluster.runner(host), job, timeout=REACH)
        except EtcdTuiError as error:
            return f"What became of its command on {host} cannot be seen: {error.message}"
        match state.state:
            case "running":
                return f"Its command still runs on {host}."
            case "ended":
                how = "well" if state.status == 0 else f"with exit code {state.status}"
                return f"Its command on {host} has ended {how} meanwhile."
            case "vanished":
                return f"Its command on {host} is gone without an end: it was killed, or the host restarted."
        return f"Its command never began on {host}."


def _confine_local_rule(run: RunRecord) -> RunRecord:
    """A retention rule that was recorded under a former name is for the directory of that name."""
    if run.cluster == run.recorded_cluster or run.schema > SCHEMA:
        return run
    try:
        stored = run.parameters if run.schema == SCHEMA else migrate_parameters(run.kind, run.parameters)
        rules = {"directory": str(backups_directory(run.recorded_cluster)), **stored["rules"]}
    except (AttributeError, LookupError, TypeError, ValueError):  # no rules, or damaged: resuming says so
        return run
    return replace(run, parameters={**stored, "rules": rules}, schema=SCHEMA)


def _locked(run: RunRecord) -> bool:
    return bool(history_of(run.entries).locked)


def _reached(view: ClusterView, host: str) -> bool:
    return any(h.name == host and (h.link.at or h.link.problem) for h in view.hosts)
