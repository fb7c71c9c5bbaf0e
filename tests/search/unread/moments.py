"""The moments of a running procedure, as a colleague without its journal would find them."""

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.object_store import BARE_METAL_HOSTS, CSRS, MACHINES, NODES
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.states import StepState
from tests.search.attendant import Attendant
from tests.search.case import Case
from tests.search.starts import STARTS
from tests.search.unread.snapshots import Snapshot
from tests.sim.files import MANIFESTS
from tests.sim.observations import find_host

OUTDATED_SECONDS = 60.0  # no reading stays current for this long
MAX_ATTEMPTS = 5  # to find a seed with which the procedure is not refused


def record_moments(start_name, releases, trials, name, seed):
    """Return a snapshot of each distinct state after a step, or after a round of the controllers."""
    start, release = STARTS[start_name], releases[seed % len(releases)]
    for attempt in range(MAX_ATTEMPTS):
        with trials.open_world(Case(start_name, release, start.sizes[0], seed=seed + attempt)) as world:
            recorder = _Recorder(world, name)
            world.cluster.advance(OUTDATED_SECONDS)
            try:
                run = world.plan(start.arrange(world)())
            except EtcdTuiError:
                continue
            world.cluster.observers.append(recorder.record_between_jobs)
            _RecordingAttendant(world, run, recorder).attend()
            return recorder.snapshots
    raise AssertionError(f"{start_name} is always refused")


class _RecordingAttendant(Attendant):
    def __init__(self, world, run, recorder):
        super().__init__(world, run)
        self._recorder = recorder

    def _react(self, event):
        if isinstance(event, StepChanged) and event.state in (StepState.DONE, StepState.SKIPPED):
            self._recorder.record()
        super()._react(event)


class _Recorder:
    def __init__(self, world, name):
        self._cluster, self._name, self._directory = world.cluster, name, world.directory / "colleague"
        self._first = Snapshot("", self._cluster, self._directory)
        self._seen, self.snapshots = set(), []

    def record_between_jobs(self):
        """Observers are also called in the middle of a command, whose half-made changes nobody can see."""
        if self._cluster.scheduler.current.process is self._cluster.process:
            self.record()

    def record(self):
        cluster = self._cluster
        summary = _summarize(cluster)
        if summary in self._seen:
            return
        self._seen.add(summary)
        name = f"{self._name}/{len(self._seen):02}"
        self._add_snapshot(name)
        for member in cluster.state.members if cluster.state else ():
            host = find_host(cluster, member.peer_urls[0])
            if member.learner and host and (not member.started or host.is_etcd_working):
                self._silence_learner(self._add_snapshot(f"{name}-silent-learner").cluster, member, host.name)

    def _add_snapshot(self, name):
        cluster = self._cluster
        old_enough = (s for s in reversed(self.snapshots) if cluster.now - s.cluster.now >= OUTDATED_SECONDS)
        snapshot = Snapshot(name, cluster, self._directory, next(old_enough, self._first))
        for host in snapshot.cluster.hosts.values():
            if host.lock:  # the simulated run refreshes it less often than the real one
                host.lock.refreshed_at = int(cluster.now + host.clock_offset)
        self.snapshots.append(snapshot)
        return snapshot

    @staticmethod
    def _silence_learner(cluster, member, name):
        """A real learner has its name for a while before it answers. The simulated one does not."""
        host = cluster.hosts[name]
        if member.started:
            host.etcd.stall = "hung"
        else:
            cluster.etcd.quorum.update_member(member.id, name=name, client_urls=(host.client_url,))
        cluster.etcd.settle()


def _summarize(cluster):
    """Return what distinguishes two moments."""
    hosts = tuple(
        (
            (host.name, host.power, host.kubelet, host.is_etcd_answering, host.data is not None),
            (MANIFESTS["etcd"] in host.files, MANIFESTS["kube-apiserver"] in host.files),
            (host.files[MANIFESTS["etcd"]].restore if MANIFESTS["etcd"] in host.files else None),
        )
        for host in cluster.hosts.values()
    )
    state, objects = cluster.state, ()
    if state is not None:
        objects = (
            *(
                tuple((name, "deletionTimestamp" in item["metadata"]) for name, item in items)
                for items in (
                    cluster.store.get_all(kind).items() for kind in (NODES, MACHINES, BARE_METAL_HOSTS)
                )
            ),
            len(cluster.store.get_all(CSRS)),
            cluster.is_guard_off,
            cluster.operators.rollout.is_done,
        )
    return (
        hosts,
        state and (state.members, state.alarms),
        objects,
        cluster.api.is_up,
        bool(cluster.lock_holders),
    )
