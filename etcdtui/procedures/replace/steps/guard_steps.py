"""The steps of a replacement that leaves the quorum guard on.

The guard keeps the last voters running until the new host is there, and a new Node lifts it. It is turned off
only if it then still refuses, as it does for a Node that the operator has not seen leave.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.quorum_guard import (
    GUARD_REPORT_SECONDS,
    is_blocked_by_guard,
    is_guard_blocking,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, list_unknown
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.cluster_checks import describe_api_wait
from etcdtui.procedures.engine.conditions import CheckState, get_check_state, refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    TEMPORARY_REFUSAL_FACT,
    ApiWrites,
    Gate,
    Goal,
    LocalWork,
    Step,
    StepContext,
    Write,
    pass_with_warnings,
)
from etcdtui.procedures.replace.checks import do_nothing
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.steps import operator_steps
from etcdtui.procedures.replace.steps.operator_steps import GUARD_ON_FIRST_KEY, NEW_MEMBER_PHASE
from etcdtui.procedures.replace.steps.rejoin_steps import list_new_members, watch_new_member
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration

GUARD_HOLDS_KEY: Final = "guard holds"
GUARD_LIFTS_KEY: Final = "guard lifts"
_UNREPORTED_FACT: Final = "unreported"
_WAIT_TIMEOUT = 2 * GUARD_REPORT_SECONDS


def make_early_enable_step(decision: ReplaceDecision) -> Step:
    return replace(
        operator_steps.make_enable_guard_step(decision.platform.overrides),
        key=GUARD_ON_FIRST_KEY,
        explanation="Without it, the operator restarts the last voters before the new host is there.",
        phase="",
        undoes="",
    )


def make_hold_step() -> Step:
    return Step(
        key=GUARD_HOLDS_KEY,
        title="Verify that the quorum guard holds",
        explanation="It stays on, so that the operator restarts no voter before the new host is there.",
        action=LocalWork(do_nothing),
        goal=Goal(_check_guard_holds, _WAIT_TIMEOUT, needs_pod=False),
        changes=(),
        skippable=False,
    )


def _check_guard_holds(context: StepContext) -> CheckResult:
    """The guard may still go by the health that the member had a minute ago."""
    view = context.view()
    if isinstance(operator := view.platform.etcd_operator, Unknown):
        return CheckResult(False, describe_api_wait(operator))
    if view.platform.seen_etcd_operator.nodes_behind:
        return CheckResult(True, "A rollout is open, so the quorum guard is not asked.")
    if _is_refusing(view):
        return CheckResult(
            True, "The quorum guard holds. The operator stays Degraded until the new host is there."
        )
    if not _has_waited(context, GUARD_HOLDS_KEY):
        return CheckResult(False, "Waiting for the etcd operator to report that its quorum guard holds.")
    result = pass_with_warnings("", "The etcd operator does not report that its quorum guard holds.")
    return replace(result, facts={**result.facts, _UNREPORTED_FACT: True})


def is_guard_doubted(context: StepContext) -> bool:
    """Return whether this run has waited for the guard's refusal in vain."""
    return bool(context.get_fact(GUARD_HOLDS_KEY, _UNREPORTED_FACT)) and not _is_refusing(context.view())


def make_fallback_steps(decision: ReplaceDecision) -> Iterator[Step]:
    """Build the steps that turn the guard off if it blocks the new Node, which is Ready by then."""
    yield Step(
        key=GUARD_LIFTS_KEY,
        title="Wait until the node is accepted",
        explanation="A new Node lifts the quorum guard by itself.",
        phase=NEW_MEMBER_PHASE,
        action=LocalWork(do_nothing),
        goal=watch_new_member(decision, Goal(_check_outcome_known(decision), _WAIT_TIMEOUT)),
        changes=(),
        skippable=False,
    )
    waited = format_duration(GUARD_REPORT_SECONDS)
    gate = Gate(
        GateKind.CONFIRM,
        prompt="Turn off the quorum guard until the new member votes?",
        facts=(
            ("Why", f"it still blocks the new node, which has been Ready for {waited}"),
            ("Then", "the operator starts etcd there before it restarts a voter"),
        ),
        action="Turn off",
    )
    yield replace(
        operator_steps.make_disable_guard_step(),
        title="Turn off a blocking quorum guard",
        explanation="This is needed only if it still refuses when the new node has been Ready for "
        f"{waited}. A later step turns it on again.",
        phase=NEW_MEMBER_PHASE,
        effects=Effect.STARTS_ROLLOUT,
        gate=gate,
        may_need_no_input=True,
        action=_make_fallback_write(decision),
        prechecks=(_check_state_known(decision),),
        skip_if=_check_not_needed(decision),
        already_done=_check_unblocked(decision),
    )


def _is_refusing(view: ClusterView) -> bool:
    return is_guard_blocking(view.platform.seen_etcd_operator, assess_cluster(view).health)


def _has_waited(context: StepContext, key: str) -> bool:
    started_at = context.get_step_history(key).reached_at
    return bool(started_at) and context.now() - started_at >= GUARD_REPORT_SECONDS


@deferred
def _check_node_accepted(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the guard blocks no Ready Node. If that Node is down again, the guard has to stay on."""
    view = context.view()
    if list_new_members(decision, view):
        return CheckResult(True, "The operator has added the new member.")
    nodes = view.platform.nodes
    if isinstance(nodes, Unknown):
        return refuse_as_unknown(describe_api_wait(nodes))
    if unknown := list_unknown(view.platform.etcd_operator):
        return refuse_as_unknown(describe_api_wait(unknown[0]))
    new_nodes = [node for node in nodes if node.ready and node.name not in decision.other_node_names]
    still_refuses = "The quorum guard still refuses. The operator's report can lag by 2 min."
    if any(is_blocked_by_guard(view, node) for node in new_nodes):
        return CheckResult(False, still_refuses)
    if new_nodes and _is_refusing(view):  # it clears or counts within GUARD_REPORT_SECONDS
        return CheckResult(False, still_refuses, {TEMPORARY_REFUSAL_FACT: True}, Refusal.STALE_DATA)
    return CheckResult(True, "The quorum guard blocks no new node.")


@deferred
def _check_outcome_known(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    result = _check_node_accepted(decision)(context)
    if get_check_state(result) is CheckState.BROKEN and _has_waited(context, GUARD_LIFTS_KEY):
        return pass_with_warnings("", "The quorum guard is blocking the new node.")
    return result


@deferred
def _check_state_known(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    result = _check_node_accepted(decision)(context)
    return result if get_check_state(result) is CheckState.UNKNOWN else replace(result, allowed=True)


@deferred
def _check_not_needed(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    result = _check_node_accepted(decision)(context)
    return replace(result, reason="it blocks no new node.") if result.allowed else result


@deferred
def _check_unblocked(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    if quorum_guard.is_disabled(context.get_api_client().get(ETCD_PATH)):
        return CheckResult(True, "The quorum guard is off.")
    return _check_node_accepted(decision)(context)


def _make_fallback_write(decision: ReplaceDecision) -> ApiWrites:
    """A resumed step asks again, because the member may have joined or its node failed since."""
    write, check = Write("patch", ETCD_PATH, quorum_guard.build_disable_patch()), _check_unblocked(decision)

    def list_missing(context: StepContext) -> Iterator[Write]:
        if get_check_state(check(context)) is CheckState.BROKEN:
            yield write

    return ApiWrites(list_missing, check, write.argv, write.permissions)
