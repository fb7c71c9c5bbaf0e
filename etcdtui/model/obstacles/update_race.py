"""The danger that an update reboots one voter while an open rollout restarts another.

A node that is down holds both back, so they go on together once it works again. Neither operator waits for
the other, and a node that has been drained reboots whatever happens to the members.
"""

from collections.abc import Iterator

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.operators.pool_updates import find_unpaused_pool, list_updating_voters
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import OUTAGE_ACCEPTANCE, Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.unknown import Unknown


def can_update_meet_rollout(view: ClusterView, *, opens_rollout: bool = False) -> bool | Unknown:
    facts, quorum = view.platform, assess_cluster_health(view).quorum
    if quorum.voters - quorum.needed >= 2:
        return False
    has_update = bool(list_updating_voters(view) or find_unpaused_pool(view))
    if not (opens_rollout or facts.seen_etcd_operator.nodes_behind):
        return facts.etcd_operator if has_update and isinstance(facts.etcd_operator, Unknown) else False
    return has_update or (facts.pools if isinstance(facts.pools, Unknown) else False)


def accept_update_beside_rollout(situation: Situation, *, opens_rollout: bool = False) -> Iterator[Obstacle]:
    """If a source was not read, the plan's outage is unknown, and names it."""
    if can_update_meet_rollout(situation.view, opens_rollout=opens_rollout) is True:
        reason = "an etcd rollout and an update of the nodes can take two members down at once"
        yield Obstacle(Refusal.OUTAGE, reason, kind=ObstacleKind.RISK, acceptance=OUTAGE_ACCEPTANCE)
