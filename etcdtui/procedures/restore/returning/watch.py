"""Keeps the old etcd of a host that comes back from starting, once the script may have started a new cluster.

Until then the old cluster is the only one, and its return loses nothing. So the run only stops there.

A host answers about 20 s before its etcd starts, which leaves no time for a question. The data is moved
instead of the manifest: the operator adds a member for any etcd container that waits, and a member without a
pod would block all others.
"""

from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from typing import Final

from etcdtui.errors import Cancelled, ConnectionRefused, EtcdTuiError, NotAllowed, Unreachable
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.procedure import StepContext, WatchReporter
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.off_hosts import shows_host_is_on
from etcdtui.procedures.restore.returning.first_key import get_watch_runner, pin_first_key
from etcdtui.procedures.restore.returning.host_data import (
    HostData,
    MemberDirectory,
    list_targets,
    move_old_data,
    read_host_data,
    stop_etcd,
)
from etcdtui.procedures.restore.returning.membership import has_joined, is_claimed, is_restored, list_old_ids
from etcdtui.procedures.restore.returning.record import (
    ReturnedHost,
    name_first_confirmation,
    name_subject,
    read_records,
)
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
MAX_UNSEEN_SECONDS = 5.0  # etcd needs longer to start and to elect a leader
SSHD_START_SECONDS = 10.0  # for which a host that boots may refuse connections
MAX_STOP_ATTEMPTS = 3  # if it does not end, the process is not the container's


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


def _end_problem(record: ReturnedHost) -> ReturnedHost:
    """etcd may have run on a host for as long as that could not be read."""
    return replace(record, is_running=False, problem="", has_run=record.has_run or bool(record.problem))


@dataclass(slots=True)
class HostWatch:
    """Watches one host. Only its own thread uses it."""

    decision: RestoreTargets
    node: ControlPlaneNode
    idle_at: float = 0.0  # when its old etcd was last known not to have run
    stop_attempts: int = 0

    def poll(self, context: StepContext, report: WatchReporter) -> float:
        decision, node = self.decision, self.node
        if not context.get_step_history(name_first_confirmation(decision)).is_settled:
            return POLL_INTERVAL
        known = read_records(decision, context.get_watched()).get(node)
        runner = get_watch_runner(context, node)
        was_just_idle = context.now() - self.idle_at <= MAX_UNSEEN_SECONDS
        try:
            data = read_host_data(context, runner, decision, node)
        except EtcdTuiError as error:
            if pin_first_key(context, report, node, error):
                return 0.0
            if not shows_host_is_on(error):
                if known and known.has_old_data and not was_just_idle:
                    known = replace(known, has_run=True)
                self._note_silence(context, report, known)
                runner.reconnect()  # its back-off would use up the time until etcd starts
                return POLL_INTERVAL
            if isinstance(error, ConnectionRefused):
                runner.reconnect()
                if context.now() - self.idle_at <= SSHD_START_SECONDS:
                    return POLL_INTERVAL
            self._note_failed_login(context, report, known, error)
            return POLL_INTERVAL  # the host may be booting, and SSH's own back-off spaces the logins
        record = self._act(context, report, runner, known or ReturnedHost(), data)
        self._record(report, record)
        return SLOW_POLL_INTERVAL if record.is_harmless else POLL_INTERVAL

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
        elif has_joined(context, self.decision, self.node):  # perhaps while the run was stopped
            self._record(report, replace(_end_problem(known or ReturnedHost()), has_joined=True))
        elif recovery is not None and recovery.link.problem is None:  # otherwise our own link may be down
            self.idle_at = context.now()
            if known:
                self._record(report, _end_problem(known))

    def _note_failed_login(
        self, context: StepContext, report: WatchReporter, known: ReturnedHost | None, error: EtcdTuiError
    ) -> None:
        if known and known.is_harmless:
            return
        record = known or ReturnedHost()
        if self._find_old_quorum(context, context.view()):
            record = replace(record, is_running=True, has_run=True, had_quorum=True)
        self._record(report, self._describe_unread(context, record, error.message))

    def _describe_unread(self, context: StepContext, known: ReturnedHost, problem: str) -> ReturnedHost:
        """A member of the restored cluster gets no advice to power it off."""
        if not is_claimed(context, self.decision, self.node):
            return replace(known, problem=problem)
        return replace(_end_problem(known), has_joined=has_joined(context, self.decision, self.node))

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
        old_ids = list_old_ids(context, self.decision)
        return any(status and status.leader_id and status.member_id in old_ids for status in statuses)

    def _act(
        self, context: StepContext, report: WatchReporter, runner: Runner, known: ReturnedHost, data: HostData
    ) -> ReturnedHost:
        decision, node = self.decision, self.node
        # A host is called localhost until DHCP or DNS has named it, and starts its pods even so.
        if not any(is_same_host(data.hostname, name) for name in (node.node, node.host, "localhost")):
            problem = f"It calls itself {sanitize(data.hostname, 100)}, so it is left alone."
            return self._describe_unread(context, known, problem)
        record = self._describe(replace(known, has_joined=has_joined(context, decision, node)), data)
        old = data.find_old(node.member_directory)
        try:
            if old and self._must_move(context, record, data, old):
                guarded = report.guard_runner(node.host, runner)
                record = replace(record, is_moving=True)
                self._record(report, record)
                move_old_data(guarded, decision, node, old)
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
        except Cancelled, NotAllowed, Unreachable:
            raise
        except EtcdTuiError as error:
            return replace(record, problem=error.message)
        if record.is_running and self._find_old_quorum(context, context.view()):
            record = replace(record, had_quorum=True)
        return self._add_position(context, runner, record, data, known)

    def _must_move(
        self, context: StepContext, record: ReturnedHost, data: HostData, old: MemberDirectory
    ) -> bool:
        """Data that somebody has moved back is left to them."""
        if record.moved_to:
            return False
        if not data.was_used(old):
            self.idle_at = context.now()
        if not is_restored(context) or is_claimed(context, self.decision, self.node):
            return False
        has_just_started = context.now() - self.idle_at <= MAX_SILENCE_AGE_SECONDS
        return has_just_started or may_move_unasked(context, self.decision, self.node, data)

    def _describe(self, known: ReturnedHost, data: HostData) -> ReturnedHost:
        if known.has_joined:
            data = data.without(self.node.member_directory)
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
