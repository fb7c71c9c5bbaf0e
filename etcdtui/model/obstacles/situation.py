"""What a rule is asked about."""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Obstacle, RemovalFacts
from etcdtui.text import join_with_and, sanitize


@dataclass(frozen=True, slots=True)
class Situation:
    """The cluster and the node to act on. Its member is the target, and the other voters are its peers."""

    view: ClusterView
    node: ClusterNode
    excused: Collection[int]  # members that are not expected to be healthy
    now: float
    removal: RemovalFacts

    @property
    def health(self) -> ClusterHealth:
        return assess_cluster_health(self.view)

    @property
    def target(self) -> MemberHealth | None:
        return self.node.row

    @property
    def label(self) -> str:
        return self.target.member.label if self.target else sanitize(self.node.name, 100)

    @property
    def voters(self) -> list[MemberHealth]:
        rows = self.health.members
        return [row for row in rows if not row.member.learner and row.member.id not in self.excused]

    @property
    def peers(self) -> list[MemberHealth]:
        return [row for row in self.voters if row.member.id != self.node.member_id]

    @property
    def other_learners(self) -> list[MemberHealth]:
        rows = self.health.members
        return [row for row in rows if row.member.learner and row.member.id != self.node.member_id]

    @property
    def diagnosis_hint(self) -> str:
        return self.view.hints.format_diagnosis_hint("its row")


Rule = Callable[[Situation], Iterator[Obstacle]]


def list_ids(rows: Iterable[MemberHealth]) -> tuple[int, ...]:
    return tuple(row.member.id for row in rows)


def join_labels(rows: Iterable[MemberHealth]) -> str:
    return join_with_and([row.member.label for row in rows])
