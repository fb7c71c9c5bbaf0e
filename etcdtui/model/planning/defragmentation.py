"""Decides what defragmentation would gain, in which order to do it, and whether it can start now. Pure."""

from dataclasses import dataclass

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.etcd_versions import find_defrag_defect
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.obstacles.table import WHOLE_CLUSTER, list_obstacles
from etcdtui.text import format_size, sanitize

# Below either limit, a defragmentation is not worth pausing the member.
MIN_GAIN_BYTES = 8 << 20
MIN_GAIN_RATIO = 0.1
NOSPACE = "NOSPACE"


@dataclass(frozen=True, slots=True)
class DatabaseSize:
    """Database size of one member in bytes: the file, and the part in use."""

    file: int
    used: int

    @property
    def gain(self) -> int:
        """Bytes that a defragmentation returns to the disk."""
        return max(0, self.file - self.used)

    @property
    def is_worth_defragmenting(self) -> bool:
        return self.gain >= MIN_GAIN_BYTES and self.gain >= MIN_GAIN_RATIO * self.file

    @property
    def description(self) -> str:
        return f"{format_size(self.file)}, {format_size(self.gain)} of it free"


def get_database_size(row: MemberHealth) -> DatabaseSize | None:
    """Return the database size that the member currently reports, or None if it is unknown."""
    if not row.is_current or row.status is None:
        return None
    return DatabaseSize(row.status.db_size, row.status.db_in_use)


def order_for_defragmentation(health: ClusterHealth) -> tuple[MemberHealth, ...]:
    """Return the attached voters in the order of defragmentation: largest gain first, the leader last."""

    def sort_key(row: MemberHealth) -> tuple[bool, int, str]:
        database = get_database_size(row)
        gain = database.gain if database else 0
        return row.role == "leader", -gain, row.member.label

    return tuple(
        sorted((row for row in health.members if not (row.member.learner or row.is_detached)), key=sort_key)
    )


def check_defragmentation(
    view: ClusterView, member_id: int | None, *, out_of_space: bool = False
) -> CheckResult:
    """Check whether this member, or else each one in turn, can be paused for a defragmentation now.

    ``out_of_space`` means that the goal is to clear the NOSPACE alarm, so the alarm is no obstacle.
    The member may be the leader, because leadership is moved away first.
    """
    node = WHOLE_CLUSTER if member_id is None else find_member_node(view, member_id)
    if node is None:
        code = Refusal.STATE_CHANGED if assess_cluster(view).health.members else Refusal.STALE_DATA
        return CheckResult(False, f"The member list has no member {member_id:x}. {code.step}", code=code)
    action = Action.CLEAR_NOSPACE if out_of_space else Action.DEFRAGMENT
    blocker = find_blocker(list_obstacles(view, action, node))
    if blocker is None:
        return CheckResult(True, "The running members are healthy and caught up with the leader.")
    message = Advice(f"Cannot defragment {node.name or 'the members'} now: {blocker.reason}.", blocker.hint)
    if blocker.code in (Refusal.STALE_DATA, Refusal.DISK_FULL):
        return CheckResult(False, message, code=blocker.code)
    return CheckResult(False, message, code=Refusal.QUORUM_AT_RISK)


def describe_known_defects(health: ClusterHealth, hints: HintStyle) -> tuple[str, ...]:
    """Describe each known defect of the running etcd versions that a defragmentation can trigger."""
    versions = sorted({row.status.version for row in health.members if row.status})
    defect_by_version = ((version, find_defrag_defect(version)) for version in versions)
    return tuple(
        Advice(
            f"etcd {sanitize(version, 40)}: {defect.summary} ({defect.issue}).", defect.format_advice(hints)
        )
        for version, defect in defect_by_version
        if defect is not None
    )
