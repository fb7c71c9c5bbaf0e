"""The parameters of an undo, as stored in its record."""

from dataclasses import dataclass, field

from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.jobs.unfinished_jobs import UnfinishedJob
from etcdtui.procedures.restore.decision import QuorumDecision, RestoreDecision, RestoreTargets


@dataclass(frozen=True, slots=True)
class UndoParameters:
    """What an undo needs to know besides the restore's decision.

    ``stamp`` becomes part of the names of newly moved files. ``ran`` is whether the restore's script started,
    and ``since`` when, in epoch seconds. ``open`` lists the restore's jobs without a recorded end, and
    ``bare`` the hosts that have no old data. ``beside`` is as in RestoreTargets, and None counts as empty.
    """

    stamp: str
    ran: bool
    since: float = 0.0
    open: tuple[UnfinishedJob, ...] = ()
    bare: tuple[str, ...] = ()
    beside: tuple[str, ...] | None = None
    failed_before_etcd: bool = False  # every attempt of the script ended before it could start etcd
    has_quorum: bool = False  # when the undo was planned
    was_restore_finished: bool = False
    started_at: float = 0.0  # of the restore
    owner: str = ""  # who ran the restore
    locking_run: str = ""  # the restore's ID, if its lock was still on the hosts

    @property
    def may_have_started_etcd(self) -> bool:
        return self.ran and not self.failed_before_etcd


@dataclass(frozen=True, slots=True)
class DataOrigin:
    """How to recognise the etcd that a restore started. ``doubt`` is a warning if that is not certain."""

    cluster_id: int | None = None
    old_members: tuple[int, ...] = ()  # may have come back beside an unfinished restore
    doubt: str = ""

    def is_running(self, view: ClusterView) -> bool | None:
        """Return None if that is unknown. A member without a leader may be left over from any time."""
        statuses = (endpoint.status.get_if_fresh(view.now, endpoint.max_age) for endpoint in view.endpoints)
        ids = {s.cluster_id for s in statuses if s and s.leader_id and s.member_id not in self.old_members}
        return self.cluster_id in ids if ids and self.cluster_id else None


@dataclass(frozen=True, slots=True)
class UndoDecision:
    """The undo's parameters, and the decision of the restore or quorum restore that it undoes."""

    undo: UndoParameters
    restore: RestoreDecision | None = None
    quorum: QuorumDecision | None = None
    second_restore: RestoreDecision | None = None  # None if the files are moved back
    data_origin: DataOrigin = field(default_factory=DataOrigin)

    @property
    def verifies_on_host(self) -> bool:
        return self.second_restore is not None and self.second_restore.verifies_on_host

    @property
    def undone_restore(self) -> RestoreTargets:
        decision = self.restore or self.quorum
        if decision is None:
            raise ValueError("it names no restore")
        return decision

    @property
    def stamp(self) -> str:
        return self.undone_restore.stamp
