"""Keeps the old etcd of a host that comes back from starting, once the script may have started a new cluster.

Until then the old cluster is the only one, and its return loses nothing. So the run only stops there.

A host answers about 20 s before its etcd starts, which leaves no time for a question. The data is moved
instead of the manifest: the operator adds a member for any etcd container that waits, and a member without a
pod would block all others.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import Final

from etcdtui.errors import Cancelled, EtcdTuiError, NotAllowed, Unreachable
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.procedure import LabelledLines, StepContext, Watch, WatchReporter
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.off_hosts import get_ssh_runner
from etcdtui.procedures.restore.returning.host_data import (
    HostData,
    MemberDirectory,
    list_targets,
    move_old_data,
    read_host_data,
    stop_etcd,
)
from etcdtui.procedures.restore.returning.record import (
    ReturnedHost,
    describe_returns,
    list_cleared_nodes,
    list_data_moves,
    name_subject,
    read_records,
)
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.surveying.databases import get_database_path
from etcdtui.remote.etcd_data import read_database_file
from etcdtui.remote.runner import Runner
from etcdtui.text import sanitize

OLD_DATA_ACCEPTED: Final = "moves_used_data"
"""In ``Gate.accepts``: the nodes whose data the user gives up, although etcd has run on it unobserved."""

POLL_INTERVAL = 1.0  # seconds, while a host may start its old etcd
SLOW_POLL_INTERVAL = 15.0
# A host that was silent longer ago may have served as the real cluster since, and is only stopped on request.
MAX_SILENCE_AGE_SECONDS = 60.0
MAX_STOP_ATTEMPTS = 3  # if it does not end, the process is not the container's


def make_watch(decision: RestoreTargets) -> Watch | None:
    nodes = {name_subject(node): node for node in decision.powered_off_others}
    if not nodes:
        return None
    return Watch(
        tuple(nodes),
        lambda subject: _HostWatch(decision, nodes[subject]).poll,
        partial(describe_returns, decision),
        partial(list_data_moves, decision),
        lambda history: map(name_subject, list_cleared_nodes(decision, history.watched)),
    )


def summarize_watch(decision: RestoreTargets) -> LabelledLines:
    row = ("Hosts off", "if one comes back, its old etcd is kept from starting")
    return (row,) if decision.powered_off_others else ()


def is_claimed_by_recovery_host(view: ClusterView, decision: RestoreTargets, node: ControlPlaneNode) -> bool:
    """Return whether the node has a member in the cluster in which the recovery host votes."""
    health = assess_cluster(view).health
    rows = {row.member.name: row for row in health.members if row.member.listed}
    recovery = rows.get(decision.recovery.node)
    is_one_cluster = health.find_violation(Invariant.ONE_CLUSTER) is None
    return is_one_cluster and recovery is not None and recovery.is_voting and node.node in rows


def may_move_unasked(
    context: StepContext, decision: RestoreTargets, node: ControlPlaneNode, data: HostData
) -> bool:
    """Return whether moving the old data ends no service that somebody may have come to rely on."""
    old = data.find_old(node.member_directory)
    if old is None or not data.was_used(old) or name_subject(node) in _list_accepted(context):
        return True
    health = assess_cluster(context.view()).health
    serves = any(row.is_voting and row.member.name == decision.recovery.node for row in health.members)
    return serves and not old.is_open


def _list_accepted(context: StepContext) -> list[str]:
    return list(context.get_accepted(OLD_DATA_ACCEPTED) or ())


def _is_restored(context: StepContext) -> bool:
    return may_have_started_etcd(context.get_step_history(step_keys.SCRIPT))


def _end_problem(record: ReturnedHost) -> ReturnedHost:
    """etcd may have run on a host for as long as that could not be read."""
    return replace(record, is_running=False, problem="", has_run=record.has_run or bool(record.problem))


@dataclass(slots=True)
class _HostWatch:
    """Watches one host. Only its own thread uses it."""

    decision: RestoreTargets
    node: ControlPlaneNode
    idle_at: float = 0.0  # when its old etcd was last known not to have run
    stop_attempts: int = 0

    def poll(self, context: StepContext, report: WatchReporter) -> float:
        decision, node = self.decision, self.node
        if not context.get_step_history(step_keys.name_off_confirmation(self._first_host)).is_settled:
            return POLL_INTERVAL
        known = read_records(decision, context.get_watched()).get(node)
        runner = get_ssh_runner(context, node.host)
        try:
            data = read_host_data(context, runner, decision, node)
        except EtcdTuiError as error:
            if isinstance(error, Unreachable) and not error.has_host_answered:
                self._note_silence(context, report, known)
                runner.reconnect()  # its back-off would use up the time until etcd starts
                return POLL_INTERVAL
            self._note_failed_login(context, report, known, error)
            return POLL_INTERVAL  # sshd may just be starting, and SSH's own back-off spaces the logins
        record = self._act(context, report, runner, known or ReturnedHost(), data)
        self._record(report, record)
        return SLOW_POLL_INTERVAL if record.is_harmless else POLL_INTERVAL

    @property
    def _first_host(self) -> str:
        return self.decision.powered_off_others[0].host

    def _record(self, report: WatchReporter, record: ReturnedHost) -> None:
        report.record(name_subject(self.node), asdict(record))

    def _note_silence(self, context: StepContext, report: WatchReporter, known: ReturnedHost | None) -> None:
        """etcd may answer on a host that SSH does not reach."""
        view = context.view()
        recovery = view.find_host(self.decision.recovery.host)
        has_quorum = self._find_old_quorum(context, view)
        if has_quorum:
            problem = "Its etcd responds, but SSH does not reach it."
            record = replace(known or ReturnedHost(), is_running=True, has_run=True, had_quorum=True)
            self._record(report, replace(record, problem=problem))
        elif recovery is not None and recovery.link.problem is None:  # otherwise our own link may be down
            self.idle_at = context.now()
            if known and (known.is_running or known.problem):
                self._record(report, _end_problem(known))

    def _note_failed_login(
        self, context: StepContext, report: WatchReporter, known: ReturnedHost | None, error: EtcdTuiError
    ) -> None:
        if known and known.is_harmless:
            return
        if is_claimed_by_recovery_host(context.view(), self.decision, self.node) and _is_restored(context):
            self._record(report, _end_problem(known or ReturnedHost()))
        else:
            self._record(report, replace(known or ReturnedHost(), problem=error.message))

    def _find_old_quorum(self, context: StepContext, view: ClusterView) -> bool:
        """Return whether the host's old member follows a leader."""
        statuses = [
            endpoint.status.get_if_fresh(view.now, endpoint.max_age)
            for endpoint in view.endpoints
            if endpoint.url == self.node.client_url
        ]
        statuses += [
            e.status for e in view.network.unlisted if e.url == self.node.client_url and e.has_quorum
        ]
        old_ids = context.get_fact(step_keys.SAFETY_COPY, "members") or ()
        return any(status and status.leader_id and status.member_id in old_ids for status in statuses)

    def _act(
        self, context: StepContext, report: WatchReporter, runner: Runner, known: ReturnedHost, data: HostData
    ) -> ReturnedHost:
        decision, node = self.decision, self.node
        if not any(is_same_host(data.hostname, name) for name in (node.node, node.host)):
            return replace(
                known, problem=f"It calls itself {sanitize(data.hostname, 100)}, so it is left alone."
            )
        record = self._describe(known, data)
        try:
            if self._must_move(context, record, data):
                guarded = report.guard_runner(node.host, runner)
                record = replace(record, is_moving=True)
                self._record(report, record)
                move_old_data(guarded, decision, node, data)
                data = read_host_data(context, runner, decision, node)
                record = self._describe(record, data)
            moved = data.find_old(record.moved_to)
            if moved and moved.is_open:
                if self.stop_attempts >= MAX_STOP_ATTEMPTS:
                    raise EtcdTuiError("Its etcd could not be stopped.")
                self.stop_attempts += 1
                stop_etcd(report.guard_runner(node.host, runner), node)
                data = read_host_data(context, runner, decision, node)
                record = self._describe(record, data)
        except (Cancelled, NotAllowed, Unreachable):
            raise
        except EtcdTuiError as error:
            return replace(record, problem=error.message)
        if record.is_running and self._find_old_quorum(context, context.view()):
            record = replace(record, had_quorum=True)
        return self._add_position(context, runner, record, data, known)

    def _must_move(self, context: StepContext, record: ReturnedHost, data: HostData) -> bool:
        """Data that somebody has moved back is left to them."""
        old = data.find_old(self.node.member_directory)
        if old is None or record.moved_to:
            return False
        if not data.was_used(old):
            self.idle_at = context.now()
        if not _is_restored(context):
            return False
        if is_claimed_by_recovery_host(context.view(), self.decision, self.node):
            return False
        has_just_started = context.now() - self.idle_at <= MAX_SILENCE_AGE_SECONDS
        return has_just_started or may_move_unasked(context, self.decision, self.node, data)

    def _describe(self, known: ReturnedHost, data: HostData) -> ReturnedHost:
        used = self._find_used(data)
        moved = data.find_old(*list_targets(self.decision, self.node))
        return replace(
            known,
            problem="",
            has_old_data=data.find_old(self.node.member_directory) is not None,
            moved_to=moved.path if moved and known.is_moving else known.moved_to,
            is_running=used is not None and used.is_open,
            has_run=used is not None or known.had_quorum,
            used_path=used.path if used else "",
        )

    def _find_used(self, data: HostData) -> MemberDirectory | None:
        used = filter(data.was_used, data.old_directories)
        return max(used, key=lambda directory: (directory.is_open, directory.written_at), default=None)

    def _add_position(
        self, context: StepContext, runner: Runner, record: ReturnedHost, data: HostData, known: ReturnedHost
    ) -> ReturnedHost:
        """Read how far the old data has got, once nothing writes to it."""
        path = record.used_path or record.moved_to
        if not path or record.is_running or (known.revision and record == known):
            return record
        with suppress(EtcdTuiError):  # it may be damaged
            position = read_database_file(runner, self.node.layout.sudo, get_database_path(path)).position
            run_start = context.get_step_history(step_keys.CHECK_HOSTS).reached_at
            last_write_time = position.last_write_time or 0.0
            return replace(
                record,
                revision=position.revision,
                voters=len(position.members) - len(position.learners),
                last_write_time=last_write_time,
                had_quorum=record.had_quorum or (record.has_run and last_write_time > run_start),
            )
        return record
