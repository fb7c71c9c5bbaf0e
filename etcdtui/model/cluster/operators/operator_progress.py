"""What the etcd operator last reported, and since when nothing has happened.

All times are recorded by the cluster, so a wait is overdue for a program that has just started, too.

Every other wait should count from such a time as well. A finding that ends by itself has a step from
``make_wait`` until it is overdue. If the cluster records no start, that step also says what to do if the wait
does not end.
"""

from collections.abc import Sequence

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.operators.degraded_conditions import get_meaning, list_degraded, quote_condition
from etcdtui.model.cluster.platform import OperatorCondition
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import get_seen

MAX_CONDITIONS_SHOWN = 2
_METRICS_MAX_AGE_SECONDS = 30.0


def quote_conditions(conditions: Sequence[OperatorCondition]) -> str:
    return " ".join(f"The operator reports {quote_condition(c)}" for c in _select_conditions(conditions))


def reports_only_missing_pods(conditions: Sequence[OperatorCondition]) -> bool:
    """Return whether the quoted conditions are those that a moved manifest causes."""
    quoted = _select_conditions(conditions)
    return bool(quoted) and all(c.type.startswith(("MissingStaticPod", "GuardController")) for c in quoted)


def list_condition_rows(conditions: Sequence[OperatorCondition], operator: str = "etcd") -> EvidenceRows:
    return tuple(make_condition_row(condition, operator) for condition in _select_conditions(conditions))


def make_condition_row(condition: OperatorCondition, operator: str) -> EvidenceRow:
    return EvidenceRow("Operator", f"{operator} reports {quote_condition(condition)}")


def _select_conditions(conditions: Sequence[OperatorCondition]) -> list[OperatorCondition]:
    """Return the conditions that block a rollout, or else the one that best explains a wait."""
    degraded = list_degraded(conditions)
    blocking = [condition for condition in degraded if get_meaning(condition).blocks_rollout]
    others = sorted(filter(_reports_pending_work, conditions), key=lambda c: c.changed_at or 0.0)
    return blocking[:MAX_CONDITIONS_SHOWN] or degraded[:1] or others[-1:]


def _reports_pending_work(condition: OperatorCondition) -> bool:
    if condition.type == "NodeInstallerProgressing":
        return False  # every wait describes the rollout itself
    is_progressing = condition.type.endswith("Progressing") and condition.status == "True"
    return is_progressing or (condition.type.endswith("Available") and condition.status == "False")


def count_quiet_seconds(view: ClusterView) -> float:
    """Return how long no condition of the operator, Node or etcd process has changed, or 0 if unknown."""
    facts = view.platform
    # This one changes with every restart of a pod that keeps crashing, which is no progress.
    conditions = (c for c in facts.seen_etcd_operator.conditions if c.type != "StaticPodsDegraded")
    times = [condition.changed_at for condition in conditions if condition.changed_at]
    if not times:
        return 0.0
    times += [node.changed_at or 0.0 for node in get_seen(facts.nodes, ())]
    return view.now - max(*times, find_last_member_start(view))


def count_seconds_without_change(view: ClusterView) -> float:
    """Like ``count_quiet_seconds``, but go by the members' starts alone if no operator is seen."""
    if seconds := count_quiet_seconds(view):
        return seconds
    rows = assess_cluster_health(view).members
    endpoints = (row.endpoint for row in rows if row.is_voting or row.member.learner)
    # Older metrics may be those of the process before a restart.
    readings = (endpoint.metrics if endpoint else Reading() for endpoint in endpoints)
    metrics = (
        None if item.problem else item.get_if_fresh(view.now, _METRICS_MAX_AGE_SECONDS) for item in readings
    )
    starts = [(item.started or 0.0) if item else 0.0 for item in metrics]
    return view.now - max(starts) if starts and all(starts) else 0.0


def count_pod_unready_seconds(view: ClusterView, node: str) -> float:
    """Return how long the API has shown the node's etcd pod as not ready, or 0 if it does not."""
    pod = get_seen(view.platform.find_pod_on_node(node), None)
    return view.now - pod.ready_changed_at if pod and pod.ready_changed_at and not pod.is_ready else 0.0


def find_last_member_start(view: ClusterView) -> float:
    """After a restore, the times in the API are those of the backup, but etcd has just started."""
    endpoints = (
        row.endpoint for row in assess_cluster_health(view).members if row.endpoint and row.is_voting
    )
    metrics = (endpoint.metrics.value for endpoint in endpoints)
    return max((item.started or 0.0 for item in metrics if item), default=0.0)
