"""Judges every loss of quorum and of the API, from the start of a run until the next one disrupts something.

Only these excuse a loss:

- **A typed phrase:** the one for an outage, or that of a restore.
- **A new fault** has cost a vote, or the last API server, with which the cluster would still be serving. Or
  somebody has removed by hand what held the operators back, after the run's last chance to see that.
- **The cluster is too small,** and the plan has said so. It has fewer than three voters, or it has had no
  spare vote since the plan, and meets a rollout that was open then, and that the run has not released.

What was wrong at planning, such as the host that is being replaced, is no new fault. Neither is routine work:
an update of the nodes, a rollout, or an operator that is slow.
"""

from contextlib import contextmanager
from dataclasses import dataclass

from etcdtui.lab.object_store import NODES
from etcdtui.model.planning.outage import Outage
from tests.search import truth
from tests.search.properties import Property, Violation
from tests.search.rules import DISRUPTS, RELEASES_RESTARTS, Effect
from tests.sim.outages import OutageRecorder, Service

# A stated length is the usual one, and the search polls much less often than etcdtui does.
LENGTH_FACTOR, LENGTH_MARGIN_SECONDS = 2, 300.0
_BACKUP_KINDS = ("backup", "bring", "fetch", "upload", "prune")
_ROLLOUT = "a rollout"
_STOP = "a stopped member"  # by anything but an operator


@dataclass(frozen=True)
class _Brakes:
    """What keeps the operators from restarting members. Each field is empty without quorum."""

    is_read: bool = False
    is_guard_on: bool = False
    is_pool_paused: bool = False
    objects: frozenset = frozenset()  # the Nodes and Machines
    member_ids: frozenset = frozenset()
    unregistered: frozenset = frozenset()  # the running hosts whose new Node is going to lift the guard

    def is_released_in(self, later):
        if not (self.is_read and later.is_read):
            return False
        return (
            (self.is_guard_on and not later.is_guard_on)
            or (self.is_pool_paused and not later.is_pool_paused)
            or not (self.objects <= later.objects and self.unregistered >= later.unregistered)
            or self.member_ids != later.member_ids
        )


@dataclass(eq=False)
class _Injection:
    """An event that is being applied, and the cluster before it, or in the last round that it has spanned."""

    started_at: float
    members: set
    api_hosts: set
    brakes: _Brakes


class OutageReferee:
    def __init__(self, world, notice_seconds):
        self._world, self._cluster, self._notice_seconds = world, world.cluster, notice_seconds
        self.recorder = OutageRecorder(world.cluster)
        self._run = None  # the one that is being attended, or was last
        self._disrupter = None  # the last run that has stopped something, or let an operator do so
        self._stopped_pods = set()  # their manifests were gone after its last stop
        self._last_chance_at = -1.0  # when that run began to check its last change that releases restarts
        self._released_at = -1.0  # by somebody else
        self._hit_at, self._voted_at = {}, {}  # by host
        self._hidden_hosts = set()  # an event has started them, and only their new Node will show that
        self._injections = []
        self._spare_vote_at = -1.0  # when the cluster last had one
        self._voters = self._list_voters()  # when quorum last agreed
        self._api_hosts = self._list_api_hosts()  # at the last observation

    # -- What runs and others do

    def begin(self, run):
        cluster, self._run = self._cluster, run
        run.started_at = run.started_at or cluster.now
        is_stop_ahead = self._stopped_pods & truth.list_pods_without_manifest(cluster)
        is_calm = cluster.api.is_up and not (is_stop_ahead or truth.is_restart_ahead(cluster))
        if run is not self._disrupter and is_calm:
            self._disrupter = None

    def end(self, run):
        """Nothing follows from work on backups."""
        if run is self._run and run.procedure.kind in _BACKUP_KINDS:
            self._run = self._disrupter

    def note_change(self, run, change, checked_at):
        is_left_over = change.effect in (
            Effect.DELETE_HOST,
            Effect.DELETE_SECRET,
        ) and not self._cluster.store.find(NODES, change.host)
        if change.effect in RELEASES_RESTARTS and not is_left_over:
            self._last_chance_at, run.releases_restarts = checked_at, True
        if change.effect in DISRUPTS | RELEASES_RESTARTS | {Effect.KILL_API_SERVER}:
            self._disrupter = run
        if change.effect in (Effect.STOP_ETCD, Effect.STOP_POD):
            self._stopped_pods = truth.list_pods_without_manifest(self._cluster)

    def note_colleagues_change(self, procedure, change, before):
        """A second etcdtui answers for its own plan."""
        is_too_small = isinstance(procedure.outage, Outage) and len(before.voters) < 3
        if change.effect in DISRUPTS and (is_too_small or not before.needs_vote_of(change.host)):
            self._hit_at[self._cluster.hosts[change.host]] = self._cluster.now

    @contextmanager
    def watch_injection(self, targets=()):
        """Note whom an event has hit. A fault of one of its ``targets`` may take effect later."""
        members, with_kubelet = self._list_working_hosts(), self._list_hosts_with_kubelet()
        injection = _Injection(self._cluster.now, members, self._list_api_hosts(), self._read_brakes())
        self._injections.append(injection)
        try:
            yield
        finally:
            self._injections.remove(injection)
        self._note_effects(injection)
        self._hit_at |= dict.fromkeys(members & set(targets), self._cluster.now)
        started = self._list_hosts_with_kubelet() - with_kubelet
        self._hidden_hosts |= {host for host in started & self._read_brakes().unregistered if host.ssh_fault}

    def _note_effects(self, injection):
        """Whatever an operator restarts during a slow event is not that event's doing."""
        now, brakes = self._cluster.now, self._read_brakes()
        members, api_hosts = self._list_working_hosts(), self._list_api_hosts()
        hit = (injection.members - members) | (injection.api_hosts - api_hosts)
        if now > injection.started_at:
            hit = {host for host in hit if self._explain_absence(host) == _STOP}
        self._hit_at |= dict.fromkeys(hit, now)
        if injection.brakes.is_released_in(brakes):
            self._released_at = now
        injection.members, injection.api_hosts, injection.brakes = members, api_hosts, brakes

    # -- Checks

    def observe(self):
        cluster, lost = self._cluster, self.recorder.observe()
        if registered := {
            h for h in self._hidden_hosts if cluster.state and cluster.store.find(NODES, h.name)
        }:
            self._hidden_hosts -= registered
            self._released_at = cluster.now
        for injection in self._injections:
            self._note_effects(injection)
        if lost and self._run:
            self._judge(lost[0])
        self._api_hosts = self._list_api_hosts()
        if quorum := cluster.etcd.quorum:
            self._voters, serving = self._list_voters(), truth.list_serving_hosts(cluster)
            self._voted_at |= {host: cluster.now for host in quorum.hosts if host.name in serving}
            if 2 * (len(serving) - 1) > len(self._voters):
                self._spare_vote_at = cluster.now

    def check_length(self, run):
        """Call this only for a run that nothing has held up, once the cluster has settled."""
        outage, seconds = run.procedure.outage, sum(self.recorder.list_seconds(since=run.started_at))
        self._world.log(f"the API was down for {seconds:.0f} s")
        if (
            isinstance(outage, Outage)
            and outage.seconds is not None
            and seconds > LENGTH_FACTOR * outage.seconds + LENGTH_MARGIN_SECONDS
        ):
            detail = f"{seconds:.0f} s, where it said {outage.seconds:.0f} s"
            self._fail(run, "took the API down for much longer than it announced", detail)

    def _judge(self, service):
        run = self._disrupter or self._run
        if any(self._has_accepted(each) or self._is_too_small_for(each) for each in (run, self._run)):
            return
        for host in self._list_fallen_hosts():  # each crash of a restart loop is a new fault
            if host.restart_exit_code is not None and self._explain_absence(host) == _STOP:
                self._hit_at[host] = self._cluster.now
        since = run.planned_at - self._notice_seconds
        hit = {host for host, time in self._hit_at.items() if time >= since and self._is_current(host)}
        if service is Service.API:
            if not hit & self._api_hosts:
                self._fail(run, "lost the API without announcing it")
            return
        is_released_by_others = self._released_at >= max(since, self._last_chance_at)
        causes = sorted({self._explain_absence(host) for host in self._list_fallen_hosts()})
        if is_released_by_others and _STOP not in causes:
            return
        if not self._would_have_quorum(set(filter(self._is_out_since_fault, hit))):
            self._fail(run, f"lost quorum to {' and '.join(causes) or _STOP} without announcing it")

    def _has_accepted(self, run):
        """A restore's phrase is for its own outages, and not for that of an update."""
        is_rebooting = any(map(self._cluster.machine_config.is_rebooting, self._list_fallen_hosts()))
        return run.accepts_outage or (run.is_restore and run.typed_count and not is_rebooting)

    def _is_too_small_for(self, run):
        if not isinstance(run.procedure.outage, Outage):  # an unknown one excuses nothing
            return False
        if max(run.planned_voter_count, len(self._voters)) < 3:
            return True
        causes = {self._explain_absence(host) for host in self._list_fallen_hosts()}
        has_had_spare_vote = self._spare_vote_at >= run.planned_at
        is_inherited = causes == {_ROLLOUT} and run.found_rollout and not run.releases_restarts
        return is_inherited and not has_had_spare_vote

    def _would_have_quorum(self, lost_hosts):
        """Without its fault, each of these hosts would vote, even one that is not a voter now."""
        names = {host.name for host in lost_hosts}
        working = {host.name for host in self._list_working_hosts()} & set(self._voters.values())
        return bool(names) and 2 * len(working | names) > len(self._voters) + len(
            names - {*self._voters.values()}
        )

    def _is_out_since_fault(self, host):
        """A host that has voted again since its fault is not excused when an operator restarts it."""
        if host in self._list_working_hosts() and host.name in self._voters.values():
            return False
        has_recovered = self._voted_at.get(host, -1.0) > self._hit_at[host]
        return not has_recovered or self._explain_absence(host) == _STOP

    def _list_fallen_hosts(self):
        """Return the hosts that voted until quorum was lost, and no longer work."""
        last_at = max(self._voted_at.values(), default=0.0)
        return {host for host, time in self._voted_at.items() if time == last_at} - self._list_working_hosts()

    def _explain_absence(self, host):
        if self._cluster.machine_config.is_rebooting(host):
            return "the update of a node"
        return _ROLLOUT if truth.is_restarting(self._cluster, host.name) else _STOP

    def _is_current(self, host):
        return self._cluster.hosts[host.name] is host

    def _list_voters(self):
        state = self._cluster.state or self._cluster.last_agreed_state
        return {member.id: member.name for member in state.voters}

    def _list_working_hosts(self):
        """Return those whose member, which may be a learner, would be part of a quorum."""
        state = self._cluster.state or self._cluster.last_agreed_state
        return {
            host
            for host in self._cluster.hosts.values()
            if host.is_etcd_working
            and not host.is_partitioned
            and host.has_valid_certificate("peer")
            and state.find_member(host.etcd.data.member_id)
        }

    def _list_hosts_with_kubelet(self):
        hosts = truth.list_live_hosts(self._cluster)
        return {host for host in hosts if host.kubelet == "active" and not host.is_partitioned}

    def _list_api_hosts(self):
        """Return the hosts with an API server that serves, or with the only etcd that those can use."""
        cluster, pods = self._cluster, self._cluster.api.list_pods()
        servers = {host for host in cluster.hosts.values() if host.pods.get("kube-apiserver") in pods}
        members = cluster.etcd.quorum.hosts if cluster.etcd.quorum else ()
        usable = {host for host in members if host.can_serve_api_servers}
        return servers | (usable if len(usable) == 1 else set())

    def _read_brakes(self):
        cluster, state = self._cluster, self._cluster.state
        if state is None:
            return _Brakes()
        return _Brakes(
            True,
            not cluster.is_guard_off,
            cluster.is_pool_paused,
            frozenset((*((NODES, name) for name in cluster.store.list_names(NODES)), *cluster.live_machines)),
            frozenset(member.id for member in state.members),
            frozenset(h for h in truth.list_live_hosts(cluster) if not cluster.store.find(NODES, h.name)),
        )

    def _fail(self, run, summary, detail=""):
        self._world.fail(Violation(Property.ANNOUNCED_OUTAGE, f"{run.request.kind} {summary}", detail))
