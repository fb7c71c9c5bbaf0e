"""Keeps an update of the nodes that came back with the data from rebooting a needed voter.

Only the restore's own pause is resumed. An older one may have become the administrator's.
"""

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import describe_blocked_rollout, is_rollout_due
from etcdtui.model.cluster.platform import PoolFacts
from etcdtui.model.sources.unknown import Unknown
from etcdtui.openshift.api_objects import POOLS_PATH
from etcdtui.openshift.permissions import make_permission
from etcdtui.procedures.engine.api_writes import send_writes
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.replace.steps import pool_steps
from etcdtui.procedures.replace.steps.operator_steps import list_if_supported
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreTargets

PAUSED_FACT = "paused"
POOL_PERMISSION = make_permission("patch", POOLS_PATH)
POOL_OPERATOR = "machine-config"  # it is Degraded while a pause holds an update back


def pause_pools(context: StepContext, report: Reporter, decision: RestoreTargets) -> list[str]:
    """Return the pools that have a run's pause afterwards. A single node never has a vote to wait for."""
    if decision.cluster_size == 1:
        return []
    pools = _fetch_pools(context, report)
    writes = [pool_steps.plan_write(p.name, decision.stamp, paused=True) for p in pools if not p.paused]
    send_writes(context, report, lambda _: writes)
    return [pool.name for pool in pools if pool.pause_mark or not pool.paused]


def resume_pools(context: StepContext, report: Reporter, decision: RestoreTargets) -> None:
    if not context.get_step_history(step_keys.FORMER_NODES).has_started:
        return
    pools = [pool for pool in _fetch_pools(context, report) if pool.pause_mark == decision.stamp]
    if not pools:
        return
    view = context.refresh_view(pool_steps.POLL_TIMEOUT)
    if pool_steps.can_resume_updates(view, is_update_waiting=any(pool.updating for pool in pools)):
        writes = [pool_steps.plan_write(pool.name, decision.stamp, paused=False) for pool in pools]
        send_writes(context, report, lambda _: writes)


def does_resumption_await_rollout(context: StepContext, stamp: str) -> bool | Unknown:
    """A rollout that is not stuck can finish if the restored cluster does not miss the hosts that are off."""
    view = context.view()
    health = assess_cluster(view).health
    is_complete = not health.expected_members and health.quorum.fault_tolerance > 0
    can_finish = is_complete and describe_blocked_rollout(view) is None
    pools = view.platform.pools
    may_be_ours = isinstance(pools, Unknown) or any(pool.pause_mark == stamp for pool in pools)
    return has_paused_pools(context) and may_be_ours and can_finish and is_rollout_due(view)


def has_paused_pools(context: StepContext) -> bool:
    return bool(context.get_fact(step_keys.FORMER_NODES, PAUSED_FACT))


def list_pool_tasks(context: StepContext) -> list[RemainingTask]:
    return pool_steps.list_remaining_tasks(context.view()) if has_paused_pools(context) else []


def _fetch_pools(context: StepContext, report: Reporter) -> list[PoolFacts]:
    documents = retry_while_unreachable(
        report, lambda: list_if_supported(context.get_api_client(), POOLS_PATH)
    )
    return pool_steps.parse_pool_updates(documents)
