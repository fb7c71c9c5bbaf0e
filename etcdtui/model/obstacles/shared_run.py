"""The restore or replacement that the cluster is in the middle of, whoever runs it, and what it holds back.

The advice, the takeover and the lock's refusals are all derived from ``SharedRun``.
"""

from dataclasses import dataclass
from functools import cached_property

from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.lock import LONG_PAUSE_SECONDS, Lock, RunState
from etcdtui.model.cluster.nodes import ClusterNode, join_nodes
from etcdtui.model.cluster.operators.open_items import find_restore_pods, list_hosts_without_pod
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.probes.container_exits import list_failed_runs
from etcdtui.model.cluster.probes.probe import ContainerInfo, HostInspection
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.unread_sources import list_known_locks
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.sources.unknown import Unknown, list_unknown
from etcdtui.text import join_with_and


@dataclass(frozen=True, slots=True)
class FailedRestorePod:
    node: ClusterNode
    run: ContainerInfo
    can_start_again: bool  # the pod that restores a backup refuses the data that it has written itself
    is_starting_again: bool


@dataclass(frozen=True, eq=False)
class SharedRun:
    view: ClusterView
    lock: Lock

    @property
    def has_changed_nothing(self) -> bool:
        return self.lock.progress.changed_nodes == ()

    @cached_property
    def can_close(self) -> bool:
        """Whether nobody attends it, and everything that it has stopped or turned off is seen to be back."""
        view, lock = self.view, self.lock
        if not lock.is_unattended or not is_cluster_complete(view):
            return False
        if self.has_changed_nothing:
            return True
        operator = view.platform.etcd_operator
        if view.api_configured and list_unknown(operator, view.platform.nodes):
            return False  # the guard may still be off, and the old Node and its Machine may still be there
        if view.platform.seen_etcd_operator.quorum_guard_off:
            return False
        return lock.is_replacement or _has_all_static_pods(view)

    @property
    def holds_nothing(self) -> bool:
        """Whether no advice could undo its work. A replacement cannot go on without quorum."""
        if self.has_changed_nothing and self.lock.is_unattended and not self._relies_on_off_hosts:
            return True
        return self.lock.is_replacement and assess_cluster_health(self.view).level is HealthLevel.NO_QUORUM

    @property
    def _relies_on_off_hosts(self) -> bool:
        """Its user may go on at any time, and a host that is still booting would look off to the run."""
        hosts = map(self.view.find_host, self.lock.progress.keep_off)
        return any(host is None or isinstance(self.view.observe_host(host), Unknown) for host in hosts)

    @cached_property
    def held_nodes(self) -> tuple[ClusterNode, ...]:
        """The nodes whose state is the run's work, or may be."""
        return () if self.holds_nothing else tuple(filter(self._holds_node, join_nodes(self.view)))

    def has_changed(self, member_id: int) -> bool:
        """Return whether the run says that it has changed this member's node, and still holds it."""
        nodes = (node for node in self.held_nodes if node.member_id == member_id)
        return any(_share_a_host(_list_names(node), self.lock.progress.changed_nodes or ()) for node in nodes)

    @cached_property
    def failed_restore_pod(self) -> FailedRestorePod | None:
        """The restore's pod, if it has exited and its etcd does not answer. Waiting does not cure that."""
        for node in self.held_nodes if self.lock.is_restore else ():
            kind = find_restore_pods(self.view).get(node.name)
            probe = self.view.probes.get(node.row.member.id) if node.row and not node.row.is_running else None
            if kind and probe and probe.own_host and (runs := list_failed_runs(probe.own_host)):
                latest = probe.own_host.latest_container
                is_blocked = kind is RestorePod.BACKUP and _has_earlier_data(probe.own_host)
                return FailedRestorePod(node, runs[0], not is_blocked, bool(latest and latest.is_running))
        return None

    def holds_back_cure(self, name: str, problem: str) -> bool:
        """Return whether curing this problem of a node or its host could undo the run's changes."""
        if self.holds_nothing or problem == Cause.QUOTA:  # the alarm is about no single node
            return False
        host = self.view.find_host(name)
        names = (name, host.name, host.node) if host else (name,)
        if _share_a_host(names, self.lock.progress.keep_off):
            return True
        if has_trait(problem, Trait.CURE_LEAVES_ETCD):
            return False
        if problem == Cause.PROCESS_EXITED and (self.lock.is_interrupted or self.lock.awaits_user):
            return False  # the kubelet starts only the manifest that the run has left in place
        nodes = [node for node in join_nodes(self.view) if _share_a_host(names, _list_names(node))]
        if not nodes:  # the run may have deleted its Node and its member
            return host is not None or _share_a_host(names, self.lock.progress.changed_nodes or ())
        return any(node in self.held_nodes for node in nodes)

    @property
    def caution(self) -> str:
        """What must not be touched until it has finished, or ""."""
        if self.holds_nothing:
            return ""
        if keep_off := self._list_hosts_to_keep_off():
            if self.has_changed_nothing and self.lock.is_unattended:
                return (
                    f"It has changed nothing. Keep {join_with_and(keep_off)} off while it is open. "
                    "If a host can come back, which loses no data, abandon the run first."
                )
            return f"Keep {join_with_and(keep_off)} off, and restart no other node."
        if not self.held_nodes or self.lock.is_replacement:
            return "Do not reboot other nodes."
        if len(self.held_nodes) == len(join_nodes(self.view)):
            return "Do not start etcd by hand, or reboot any node."
        stopped_nodes = [node for node in self.held_nodes if not (node.row and node.row.is_running)]
        if not stopped_nodes:
            return "Do not restart etcd, or reboot any node."
        names = join_with_and([node.name or "the missing node" for node in stopped_nodes])
        return f"Do not start etcd on {names} by hand, or reboot any node."

    def _list_hosts_to_keep_off(self) -> list[str]:
        """One that has come back may be a member by now, which must not be powered off."""
        health = assess_cluster_health(self.view)
        joined = [
            node
            for node in join_nodes(self.view)
            if node.row and (node.row.is_voting or (node.row.member.learner and health.quorum.has_majority))
        ]
        names = tuple(name for node in joined for name in _list_names(node))
        if any(violation.old_members for violation in health.violations):
            names = ()
        return [name for name in self.lock.progress.keep_off if not _share_a_host((name,), names)]

    def _holds_node(self, node: ClusterNode) -> bool:
        lock, progress, names = self.lock, self.lock.progress, _list_names(node)
        if _share_a_host(names, progress.keep_off) or node.row is None or node.row.member.learner:
            return True
        if progress.changed_nodes is not None and not _share_a_host(names, progress.changed_nodes):
            return False
        if not (lock.is_interrupted or lock.awaits_user):
            return True
        # A run stops a member by moving its manifest. With the usual one there, a fault has another cause.
        facts = self.view.observe_host_files(node.host) if node.host else None
        if isinstance(facts, Unknown) or facts is None:
            return True
        return "etcd-pod.yaml" not in facts.manifests or facts.restore_pod is not None


@cache_per_view
def find_shared_run(view: ClusterView) -> SharedRun | None:
    """Return the run if it is active, or if this user can continue, undo or close it."""
    # A repair that borrows the lock takes an ordinary one on a host that the run had not locked.
    known_locks = list_known_locks(view)
    borrowers = {lock.run for lock in known_locks if lock.paused}
    locks = [lock.main for lock in known_locks if lock.main.run not in borrowers]
    lock = min(locks, key=lambda lock: lock.seconds_since_refresh, default=None)
    if lock is None or not (lock.is_restore or lock.is_replacement):
        return None
    # A host with a full disk keeps the lock fresh, but has no progress.
    with_state = (x for x in locks if x.run == lock.run and x.progress.state is not RunState.UNKNOWN)
    freshest = min(with_state, key=lambda x: x.seconds_since_refresh, default=lock)
    if freshest.is_stale == lock.is_stale:
        lock = freshest
    is_open = lock.progress.can_be_taken_over and not view.has_run_ended(lock)
    if is_open or not lock.is_interrupted or lock.recovery_key is WriteKey.RESUME:
        return SharedRun(view, lock)
    return None


def do_emergencies_come_first(view: ClusterView) -> bool:
    """Return whether an interrupted run must not be the first step merely because it has the lock.

    A repair that was interrupted a moment ago is usually about the fault at hand.
    """
    if find_shared_run(view):
        return True
    is_down = assess_cluster_health(view).level is HealthLevel.NO_QUORUM
    return all(
        not lock.is_restore and lock.may_be_broken and (is_down or lock.idle_seconds > LONG_PAUSE_SECONDS)
        for lock in list_known_locks(view)
    )


def is_cluster_complete(view: ClusterView) -> bool:
    """Return whether etcd is seen to be healthy, with a voter in its usual pod on every node."""
    health = assess_cluster_health(view)
    if health.level is not HealthLevel.HEALTHY or not health.is_confirmed_by_etcd or find_restore_pods(view):
        return False
    nodes = join_nodes(view)
    planned_sizes = {lock.main.progress.voters for lock in list_known_locks(view)} - {0}
    if planned_sizes and len(nodes) not in planned_sizes:
        return False
    return all(node.row is not None and node.row.is_voting and not node.is_being_deleted for node in nodes)


def _has_all_static_pods(view: ClusterView) -> bool:
    hosts = (node.host for node in join_nodes(view))
    if any(host is None or isinstance(view.observe_host_files(host), Unknown) for host in hosts):
        return False
    return not any(list_hosts_without_pod(view, pod) for pod in CONTROL_PLANE_OPERATORS)


def _list_names(node: ClusterNode) -> tuple[str, ...]:
    return node.name, node.host.name if node.host else "", node.row.member.name if node.row else ""


def _share_a_host(names: tuple[str, ...], others: tuple[str, ...]) -> bool:
    return any(name and other and is_same_host(name, other) for name in names for other in others)


def _has_earlier_data(host: HostInspection) -> bool:
    """Return whether there is data that the container which is running now has not written."""
    data, latest = host.data, host.latest_container
    if data is None or not data.present:
        return False
    if latest is None or not latest.is_running:
        return True
    return data.database_written_at is not None and data.database_written_at < int(latest.started or 0)
