"""What must hold during which steps of a replacement."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.backup.recent_backup import make_optional_backup_conditions
from etcdtui.procedures.engine.conditions import evaluate_check, select_steps
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Check, Condition, Step, StepContext
from etcdtui.procedures.obstacle_checks import (
    check_api_read,
    make_renewable_risk_condition,
)
from etcdtui.procedures.replace import checks, exchange, machine_checks, node_steps, stop_etcd
from etcdtui.procedures.replace.decision import (
    MachineReplacement,
    ReplaceDecision,
    Replacement,
    ReplacementCase,
)
from etcdtui.procedures.replace.operator_steps import GUARD_OFF_KEY, check_guard_still_off
from etcdtui.procedures.replace.providers import get_provider

_REMOVAL_KEYS = ("power off", "stop", "aside", GUARD_OFF_KEY, "remove")
# These restart the other members, or change the size of the quorum.
_DISRUPTIVE_KEYS = ("old node", "secrets", "redeploy", "add", "promote")
_NEW_HOST_KEYS = ("machine old", "machine new", "csr client", "csr serving", "csr late")


def make_conditions(replacement: Replacement, steps: Sequence[Step]) -> tuple[Condition, ...]:
    """Return the conditions in the order in which they are checked.

    The slow ones come first, because another member can fail while they are checked.
    """
    decisions = replacement.members
    changing_keys = frozenset(step.key for step in steps if step.changes or step.key.startswith("power off"))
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
        intent, risky_keys = checks.make_risk_intent(decision), _select_risky_steps(decision)
        conditions.append(make_renewable_risk_condition(intent, replacement.accept, risky_keys))
        conditions += get_provider(decision).make_conditions()
        if decision.is_exchange:
            conditions += _make_exchange_conditions(decision)
        else:
            conditions += _make_removal_conditions(decision)
        conditions += _make_rejoin_conditions(decision)
        if decision.platform.operator:
            check = _add_restart_advice(decision, check_api_read(intent))
            conditions.append(Condition("risks are known", check, risky_keys))
    return tuple(
        replace(
            condition,
            check=checks.wait_longer_during_rollout(decisions[0], condition.check),
            steps=condition.steps & changing_keys,
        )
        for condition in conditions
        if condition.steps & changing_keys
    )


def _select_risky_steps(decision: ReplaceDecision) -> frozenset[str]:
    """Deleting a Node also lets the disruption budget drain another, although only two members may vote."""
    if decision.is_removal_only:
        return frozenset()
    keys = [
        *_REMOVAL_KEYS,
        *_DISRUPTIVE_KEYS,
        *(f"old node {name}" for name in decision.platform.blocking_nodes),
    ]
    if decision.is_exchange:
        keys += ["machine old", *(step.key for step in get_provider(decision).make_provide_steps())]
    return decision.select_steps(*keys)


def _make_removal_conditions(decision: ReplaceDecision) -> Iterator[Condition]:
    def require(name: str, check: Check, *keys: str, may_recover: bool = False) -> Condition:
        return Condition(
            name, _add_restart_advice(decision, check), decision.select_steps(*keys), may_recover
        )

    yield Condition(
        "same host",
        _add_restart_advice(decision, stop_etcd.check_same_host(decision)),
        decision.select_steps("stop", "aside"),
    )
    if not decision.has_member:
        yield Condition(
            "host has no member", _check_not_rejoined(decision), decision.select_steps("aside", "power off")
        )
        return
    yield require("same members", _check_same_members(decision), *_REMOVAL_KEYS)
    # Before the data is moved, its host is asked directly instead.
    check_down = _check_while_listed(decision, checks.check_member_down(decision))
    yield require("member is down", check_down, "power off", "stop", GUARD_OFF_KEY, "remove")
    if decision.stops_etcd:
        yield require("data is moved", stop_etcd.check_data_still_moved(decision), GUARD_OFF_KEY, "remove")
    if decision.case is ReplacementCase.SURPLUS:
        yield require("member is surplus", checks.check_still_surplus(decision), "remove")
    check_quorum = _check_while_listed(decision, checks.check_removal_allowed(decision))
    yield require("quorum is kept", check_quorum, *_REMOVAL_KEYS, may_recover=True)
    if (
        decision.case is ReplacementCase.NOT_READY
        and decision.platform.node_uid
        and not decision.platform.needs_power_off
    ):
        yield require("node is down", node_steps.check_node_still_down(decision), GUARD_OFF_KEY, "remove")
    if decision.platform.guard:
        yield require("quorum guard is off", check_guard_still_off, "remove")


def _make_exchange_conditions(decision: ReplaceDecision) -> Iterator[Condition]:
    select = decision.select_steps
    provide_keys = [step.key for step in get_provider(decision).make_provide_steps()]
    leaving_keys = ["power off", "remove"]
    if decision.platform.rebuild is MachineReplacement.MACHINE_SET:
        provide_keys.append("machine old")
    else:
        leaving_keys.append("machine old")
    for name, check in (
        ("member is down", checks.check_member_down(decision)),
        ("quorum is kept", checks.check_removal_allowed(decision)),
    ):
        yield Condition(name, _check_while_listed(decision, check), select("remove"), may_recover=True)
    yield Condition(
        "quorum guard is on", exchange.check_guard_on, select(*provide_keys, "power off", *_NEW_HOST_KEYS)
    )
    yield Condition(
        "deletion is orderly", exchange.check_deletion_is_orderly(decision), select("machine old")
    )
    yield Condition(
        "complete without it", checks.check_complete_without_node(decision), select(*leaving_keys)
    )
    yield Condition(
        "all are healthy",
        exchange.check_all_members_healthy(decision),
        select(*provide_keys),
        may_recover=True,
    )


def _make_rejoin_conditions(decision: ReplaceDecision) -> Iterator[Condition]:
    retire_keys = [step.key for step in get_provider(decision).make_retire_steps()]
    if decision.case is ReplacementCase.UNNEEDED:
        keys = decision.select_steps("power off", "remove", "old node", *retire_keys)
        yield Condition("complete without it", checks.check_complete_without_node(decision), keys)
    elif decision.is_removal_only:
        node_keys = frozenset(f"old node {name}" for name in decision.platform.blocking_nodes)
        check_quorum = checks.check_removal_allowed(decision)
        yield Condition(
            "quorum is kept", _check_while_listed(decision, check_quorum), node_keys, may_recover=True
        )
        yield Condition(
            "member is removed", checks.check_member_still_removed(decision), decision.select_steps("secrets")
        )
        return
    blocking_keys = []
    for other in decision.list_blocking_nodes():
        blocking_keys.append(f"old node {other.name}")
        yield Condition("node is unused", node_steps.check_node_unused(other), frozenset(blocking_keys[-1:]))
    # The operator adds no member while another is unhealthy, so the old one must not be removed either.
    removal_keys = list(_REMOVAL_KEYS) if decision.platform.operator else []
    if decision.is_exchange:
        removal_keys.append("machine old")
    new_host_keys = () if decision.is_exchange else _NEW_HOST_KEYS
    yield Condition(
        "others are healthy",
        checks.check_others_healthy(decision),
        decision.select_steps(*removal_keys, *blocking_keys, *_DISRUPTIVE_KEYS),
        may_recover=True,
    )
    yield Condition(
        "member is removed",
        checks.check_member_still_removed(decision),
        decision.select_steps(*_DISRUPTIVE_KEYS, *retire_keys, *new_host_keys),
    )
    yield Condition(
        "node is unused", node_steps.check_node_unused(decision), decision.select_steps("old node")
    )
    yield Condition(
        "machine is unused", machine_checks.check_deletable(decision), decision.select_steps("machine old")
    )
    yield Condition(
        "failed machines are unused",
        machine_checks.check_failed_machines_unused(decision),
        decision.select_steps("machine failed"),
    )
    yield Condition(
        "no extra machine", machine_checks.check_machine_count(decision), decision.select_steps("machine new")
    )


@deferred
def _check_not_rejoined(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    return checks.check_not_rejoined(decision, context.view())


@deferred
def _check_same_members(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check the member list against the plan. Somebody else may have removed the member, but no more."""
    if not checks.check_member_removed(decision)(context).allowed:
        return checks.check_same_member(decision)(context)
    result = checks.check_not_rejoined(decision, context.view())
    return checks.check_other_members_unchanged(decision, context.view()) if result.allowed else result


@deferred
def _check_while_listed(context: StepContext, decision: ReplaceDecision, check: Check) -> CheckResult:
    """Run a check of the member itself. Once a quorum no longer lists it, its host must have no new one."""
    if checks.check_member_removed(decision)(context).allowed:
        return checks.check_not_rejoined(decision, context.view())
    return check(context)


@deferred
def _add_restart_advice(context: StepContext, decision: ReplaceDecision, check: Check) -> CheckResult:
    result = evaluate_check(check, context)
    if result.allowed:
        return result
    return replace(result, reason=f"{result.reason} {stop_etcd.advise_restart(decision, context)}".rstrip())
