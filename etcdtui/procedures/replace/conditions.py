"""What must hold during which steps of a replacement."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.backup.recent_backup import make_optional_backup_conditions
from etcdtui.procedures.cluster_checks import distinguish_unknown_members
from etcdtui.procedures.engine.conditions import evaluate_check, select_steps
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Check, Condition, Step, StepContext
from etcdtui.procedures.replace import checks, machine_checks, node_steps, stop_etcd
from etcdtui.procedures.replace.decision import ReplaceDecision, ReplacementCase
from etcdtui.procedures.replace.operator_steps import GUARD_OFF_KEY, check_guard_still_off

_REMOVAL_KEYS = ("stop", "aside", GUARD_OFF_KEY, "remove")
# These restart the other members, or change the size of the quorum.
_DISRUPTIVE_KEYS = ("old node", "secrets", "redeploy", "add", "promote")
_NEW_HOST_KEYS = ("machine old", "machine new", "csr client", "csr serving", "csr late")


def make_conditions(decisions: Sequence[ReplaceDecision], steps: Sequence[Step]) -> tuple[Condition, ...]:
    """Return the conditions in the order in which they are checked.

    The slow ones come first, because another member can fail while they are checked.
    """
    changing_keys = frozenset(step.key for step in steps if step.changes)
    irreversible_keys = frozenset(
        decision.format_step_key(key) for decision in decisions for key in ("remove", "machine old")
    )
    conditions = [
        Condition(
            "same cluster", checks.check_same_cluster(decisions[0]), select_steps(steps, before="backup")
        ),
        *make_optional_backup_conditions(
            irreversible_keys, lambda context: context.get_step_history("backup").succeeded
        ),
    ]
    for decision in decisions:
        conditions += (*_make_removal_conditions(decision), *_make_rejoin_conditions(decision))
    return tuple(
        replace(
            condition,
            check=checks.wait_longer_during_rollout(decisions[0], condition.check),
            steps=condition.steps & changing_keys,
        )
        for condition in conditions
        if condition.steps & changing_keys
    )


def _select(decision: ReplaceDecision, *keys: str) -> frozenset[str]:
    return frozenset(map(decision.format_step_key, keys))


def _make_removal_conditions(decision: ReplaceDecision) -> Iterator[Condition]:
    def require(name: str, check: Check, *keys: str, may_recover: bool = False) -> Condition:
        return Condition(name, _check_until_removed(decision, check), _select(decision, *keys), may_recover)

    yield Condition(
        "same host",
        _add_restart_advice(decision, stop_etcd.check_same_host(decision)),
        _select(decision, "stop", "aside"),
    )
    yield require("same members", checks.check_same_member(decision), *_REMOVAL_KEYS)
    # Before the data is moved, its host is asked directly instead.
    yield require("member is down", checks.check_member_down(decision), "stop", GUARD_OFF_KEY, "remove")
    if decision.case is ReplacementCase.CRASHING:
        yield require("data is moved", stop_etcd.check_data_still_moved(decision), GUARD_OFF_KEY, "remove")
    if decision.case is ReplacementCase.SURPLUS:
        yield require("member is surplus", checks.check_still_surplus(decision), "remove")
    check_quorum = distinguish_unknown_members(checks.check_removal_allowed(decision))
    yield require("quorum is kept", check_quorum, *_REMOVAL_KEYS, may_recover=True)
    if decision.platform.guard:
        yield require("quorum guard is off", check_guard_still_off, "remove")


def _make_rejoin_conditions(decision: ReplaceDecision) -> Iterator[Condition]:
    if decision.is_removal_only:
        return
    # The operator adds no member while another is unhealthy, so the old one must not be removed either.
    removal_keys = _REMOVAL_KEYS if decision.platform.operator else ()
    yield Condition(
        "others are healthy",
        checks.check_others_healthy(decision),
        _select(decision, *removal_keys, *_DISRUPTIVE_KEYS),
        may_recover=True,
    )
    yield Condition(
        "member is removed",
        checks.check_member_still_removed(decision),
        _select(decision, *_DISRUPTIVE_KEYS, *_NEW_HOST_KEYS),
    )
    yield Condition("node is unused", node_steps.check_node_unused(decision), _select(decision, "old node"))
    yield Condition(
        "machine is unused", machine_checks.check_deletable(decision), _select(decision, "machine old")
    )
    yield Condition(
        "no extra machine", machine_checks.check_machine_count(decision), _select(decision, "machine new")
    )


@deferred
def _check_until_removed(context: StepContext, decision: ReplaceDecision, check: Check) -> CheckResult:
    """Run a check for the removal, unless someone else has removed the member already."""
    if checks.check_member_removed(decision)(context).allowed:
        return checks.check_not_rejoined(decision, context.view())
    return _add_restart_advice(decision, check)(context)


@deferred
def _add_restart_advice(context: StepContext, decision: ReplaceDecision, check: Check) -> CheckResult:
    result = evaluate_check(check, context)
    if result.allowed:
        return result
    return replace(result, reason=f"{result.reason} {stop_etcd.advise_restart(decision, context)}".rstrip())
