"""Keeps the machine config pools paused while voters are missing or restarting.

A spare vote is not enough, because each change of members starts a rollout, which does not wait for a drained
node. Every end of the run resumes the pools, unless it leaves no vote spare, or an update is waiting that
quorum cannot afford yet. The pause then keeps its mark, by which the next replacement and `status` know it.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import is_rollout_due
from etcdtui.model.cluster.operators.pool_updates import (
    build_pause_patch,
    format_pause_command,
    list_forgettable_pauses,
    list_pending_pools,
)
from etcdtui.model.cluster.platform import PoolFacts
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, describe_unknown, get_seen
from etcdtui.openshift.api_objects import POOLS_PATH, has_new_configuration, parse_pools
from etcdtui.procedures.cluster_checks import describe_api_wait
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import ClusterAccess, Gate, Step, StepContext, Write
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.replace.decision import ReplaceDecision, Replacement
from etcdtui.procedures.replace.outage import list_deleted_nodes, list_remaining_voters
from etcdtui.procedures.replace.steps.operator_steps import FINAL_PHASE, make_single_write
from etcdtui.procedures.replace.steps.rejoin_steps import check_successors_vote
from etcdtui.procedures.states import GateKind

MASTER_POOL = "master"
POLL_TIMEOUT = 10.0
_TAKES_VOTE = Effect.POWERS_OFF_HOST | Effect.STOPS_ETCD | Effect.REMOVES_MEMBER | Effect.DELETES_MACHINE


def can_release_update(decisions: Sequence[ReplaceDecision]) -> bool:
    """Return whether the plan deletes a Node that holds updates back, at a time when no voter may reboot."""
    first = decisions[0]
    if first.is_exchange or not first.platform.operator:
        return False
    if first.needs_successor:
        return first.gets_new_node
    # A spare vote is not enough: the deletion also opens a rollout, which does not wait for a drained node.
    return bool(list_deleted_nodes(decisions))


def list_pools_to_pause(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> tuple[str, ...]:
    if not decisions[0].platform.operator:
        return ()
    pools = view.platform.pools
    return (MASTER_POOL,) if isinstance(pools, Unknown) else tuple(pool.name for pool in pools)


def list_waiting_pools(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> list[PoolFacts]:
    voters = list_remaining_voters(decisions)
    return list_pending_pools(
        view, [n.name for n in get_seen(view.platform.nodes, ()) if n.name not in voters]
    )


def _make_key(verb: str, pool: str) -> str:
    return f"{verb} pool" if pool == MASTER_POOL else f"{verb} pool {pool}"


def make_pause_step(pool: str, mark: str) -> Step:
    undo = f"once all members vote, {format_pause_command(pool, paused=False, mark=mark)}"
    write = plan_write(pool, mark, paused=True)
    return Step(
        key=_make_key("pause", pool),
        title=f"Pause the {pool} pool",
        explanation="An update of the nodes would reboot a needed voter. The last step resumes it.",
        action=make_single_write(write, _check_held(pool)),
        effects=Effect.PAUSES_UPDATE,
        skip_if=_check_pool_absent(pool),
        already_done=_check_held(pool),
        changes=(StepChange(f"the {pool} pool is paused", undo),),
        skippable=False,
    )


def make_resume_step(pool: str, replacement: Replacement) -> Step:
    mark = replacement.pause_mark
    write = plan_write(pool, mark, paused=False)
    return Step(
        key=_make_key("resume", pool),
        title=f"Resume the {pool} pool",
        explanation="If an update is waiting, it then reboots one node at a time.",
        phase=FINAL_PHASE,
        action=make_single_write(write, _check_released(pool)),
        make_gate=partial(_ask_about_earlier_pause, pool, mark),
        needs_screen=True,
        effects=Effect.RESUMES_UPDATE,
        already_done=_check_released(pool),
        skip_if=_check_must_stay_paused(pool, replacement),
        changes=(),
        undoes=_make_key("pause", pool),
    )


def _ask_about_earlier_pause(name: str, mark: str, context: StepContext) -> Gate:
    """A mark outlasts a resumption by hand, so another run's mark may be on the administrator's pause."""
    pool = _fetch_pool(context, name)
    if pool is None or not pool.paused or pool.pause_mark in ("", mark):
        return Gate()
    prompt = f"An earlier run paused the {name} pool. Resume it, unless it is now paused on purpose?"
    return Gate(GateKind.CONFIRM, prompt=prompt, optional=True, action="Resume")


def plan_write(pool: str, mark: str, *, paused: bool) -> Write:
    return Write("patch", f"{POOLS_PATH}/{pool}", build_pause_patch(paused=paused, mark=mark))


def _fetch_pool(cluster: ClusterAccess, name: str) -> PoolFacts | None:
    try:
        document = cluster.get_api_client().get(f"{POOLS_PATH}/{name}")
    except NotFound:
        return None
    (pool,) = parse_pool_updates([document])
    return pool


def parse_pool_updates(documents: Sequence[dict[str, Any]]) -> list[PoolFacts]:
    """Their ``updating`` says only whether a node has yet to be updated, and not that one is down."""
    return [
        replace(pool, updating=pool.updated < pool.nodes or has_new_configuration(document))
        for document in documents
        for pool in parse_pools([document])
    ]


@deferred
def _check_pool_absent(context: StepContext, name: str) -> CheckResult:
    return CheckResult(_fetch_pool(context, name) is None, "the cluster has no such pool.")


@deferred
def _check_held(context: StepContext, name: str) -> CheckResult:
    pool = _fetch_pool(context, name)
    is_held = pool is None or pool.paused
    return CheckResult(is_held, f"The {name} pool is {'' if is_held else 'not '}paused.")


@deferred
def _check_released(context: StepContext, name: str) -> CheckResult:
    """A mark that stays after a resumption by hand would claim somebody's next pause."""
    pool = _fetch_pool(context, name)
    is_paused = pool is not None and pool.paused
    has_mark = pool is not None and bool(pool.pause_mark)
    return CheckResult(
        not (is_paused or has_mark), f"The {name} pool is {'' if is_paused else 'not '}paused."
    )


@deferred
def _check_must_stay_paused(context: StepContext, name: str, replacement: Replacement) -> CheckResult:
    pool = _fetch_pool(context, name)
    if pool is None:
        return CheckResult(True, "the cluster has no such pool.")
    if not (pool.pause_mark or context.get_step_history(_make_key("pause", name)).has_started):
        return CheckResult(True, "this run has not paused it.")
    if not check_successors_vote(replacement.members, context.view()).allowed:
        return CheckResult(False, "The run stays open, and must come back to this step.")
    health = assess_cluster(context.view()).health
    is_missing = bool(health.expected_members) or 0 < health.quorum.voters < USUAL_NODE_COUNT
    is_at_risk = pool.updating or _lacks_spare_vote(context.view(), replacement)
    return CheckResult(
        pool.paused and is_missing and is_at_risk, "updates have to wait until all members are there."
    )


def _lacks_spare_vote(view: ClusterView, replacement: Replacement) -> bool:
    """A retirement is meant to leave fewer votes, so no later run would end its pause."""
    is_retirement = not any(member.needs_successor for member in replacement.members)
    return not is_retirement and not assess_cluster(view).health.quorum.fault_tolerance


def _can_node_reboot(view: ClusterView) -> bool:
    health = assess_cluster(view).health
    return health.all_voters_healthy and health.quorum.fault_tolerance > 0


@deferred
def check_update_can_resume(context: StepContext, replacement: Replacement) -> CheckResult:
    if not (successors := check_successors_vote(replacement.members, context.view())).allowed:
        return successors
    pools = (_fetch_pool(context, name) for name in replacement.paused_pools)
    if not any(pool and pool.updating for pool in pools) or _can_node_reboot(context.view()):
        return CheckResult(True, "No update can cost the quorum.")
    message = "The update must stay paused until all members are healthy. Diagnose them, then try again."
    return CheckResult(False, message, code=Refusal.QUORUM_AT_RISK)


def release_pools(
    replacement: Replacement,
    steps: Sequence[Step],
    cluster: ClusterAccess,
    history: RunHistory,
    record_release: Callable[[str], None],
) -> bool:
    """Resume the pools of a run that ends early, and return whether none is left. Raises EtcdTuiError."""
    mark, is_complete = replacement.pause_mark, True
    has_taken_vote = any(
        history.get_step(step.key).has_started for step in steps if step.effects & _TAKES_VOTE
    )
    # A learner's rollout is still to come, whoever has added it.
    has_learner = any(row.member.learner for row in assess_cluster(cluster.view()).health.members)
    for name in replacement.paused_pools:
        pause, resume = (history.get_step(_make_key(verb, name)) for verb in ("pause", "resume"))
        pool = _fetch_pool(cluster, name) if pause.has_started and not resume.succeeded else None
        if pool is None or pool.pause_mark != mark:
            continue
        if pool.paused and (pool.updating or has_taken_vote or has_learner):
            view = cluster.refresh_view(POLL_TIMEOUT)
            if pool.updating:
                must_stay_paused = not can_resume_updates(view, is_update_waiting=True)
            else:
                must_stay_paused = _lacks_spare_vote(view, replacement)
            if must_stay_paused:
                is_complete = False
                continue
        write = plan_write(name, mark, paused=False)
        record_release(name)
        cluster.get_api_client().patch(write.path, write.body)
    return is_complete


def can_resume_updates(view: ClusterView, *, is_update_waiting: bool) -> bool:
    """A waiting update must not meet a rollout, which the return of a missing member starts too."""
    is_settled = not assess_cluster(view).health.expected_members and is_rollout_due(view) is False
    return _can_node_reboot(view) and (is_settled or not is_update_waiting)


@deferred
def check_no_update_waiting(context: StepContext, replacement: Replacement) -> CheckResult:
    """Check for an update that has come up since the plan was made, or that somebody has resumed."""
    view, decisions = context.view(), replacement.members
    pools, nodes = view.platform.pools, view.platform.nodes
    if not isinstance(nodes, Unknown) and list_deleted_nodes(decisions).isdisjoint(
        node.name for node in nodes
    ):
        return CheckResult(True, "No Node is left that holds an update back.")
    if isinstance(pools, Unknown) and not (pools.problem and pools.problem.fault is Fault.PERMISSION):
        return refuse_as_unknown(describe_api_wait(pools))
    waiting = [pool.name for pool in list_waiting_pools(view, decisions) if not pool.paused]
    if isinstance(pools, Unknown) and any(node.update for node in get_seen(nodes, ())):
        waiting = [MASTER_POOL]
    for pool in waiting:
        if _check_held(pool)(context).allowed:
            continue
        message = Advice(
            f"An update of the {pool} pool is waiting, and would reboot a voter once the old node is "
            "deleted. Pause the pool, then try again:",
            ShellCommand(format_pause_command(pool, paused=True)),
        )
        return CheckResult(False, message, code=Refusal.UPDATE_RUNNING)
    return CheckResult(True, "No update of the nodes is seen to be waiting.")


def list_remaining_tasks(view: ClusterView) -> list[RemainingTask]:
    """Remind the user of a pool that is still paused, or of an update that goes on."""
    tasks = []
    for pool in list_forgettable_pauses(view):
        command = format_pause_command(pool.name, paused=False, mark=pool.pause_mark)
        message = f"The {pool.name} pool is paused. Once all members are healthy, resume it:"
        tasks.append(RemainingTask(Advice(message, ShellCommand(command, is_held=True)), is_later=True))
    tasks += (
        RemainingTask(f"Reboot no node until the {pool.name} pool has finished its update.")
        for pool in list_pending_pools(view)
        if not pool.paused
    )
    if isinstance(pools := view.platform.pools, Unknown) and view.api_configured:
        message = Advice(
            f"Could not check {describe_unknown([pools])}.",
            "Before you reboot a node, check that no pool is updating or was left paused:",
            ShellCommand("oc get machineconfigpools -o yaml"),
        )
        tasks.append(RemainingTask(message))
    return tasks
