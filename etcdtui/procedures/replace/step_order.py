"""Orders the steps of a replacement. A decision names only what is left to do."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise, product, takewhile

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.procedures.accept_steps import make_accept_risk_step
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import StepSelector
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Step, StepContext, cover_gate
from etcdtui.procedures.replace import checks, exchange
from etcdtui.procedures.replace.decision import (
    MachineReplacement,
    ReplaceDecision,
    Replacement,
    ReplacementCase,
)
from etcdtui.procedures.replace.outage import has_spare_vote, list_deleted_nodes
from etcdtui.procedures.replace.providers import get_provider
from etcdtui.procedures.replace.report import make_report_step
from etcdtui.procedures.replace.sole_backup import add_backup_risks
from etcdtui.procedures.replace.steps import (
    backup_steps,
    certificate_steps,
    guard_steps,
    join_steps,
    machine_steps,
    node_steps,
    operator_steps,
    pool_steps,
    rejoin_steps,
)
from etcdtui.procedures.replace.steps.operator_steps import FINAL_PHASE
from etcdtui.procedures.replace.steps.stop_etcd import check_images, make_leftover_data_step, make_stop_steps
from etcdtui.procedures.states import GateKind

REMOVAL_VISIBLE_TIMEOUT = 30.0  # seconds until no remaining member lists the removed one
# The phases when several members are replaced. {} stands for the member's name.
PREPARATION_PHASE = "Prepare the new hosts"
REMOVAL_PHASE = "Remove {}"
ADDITION_PHASE = "Add a new member for {}"
NODE_DELETION_PHASE = "Delete the old nodes"
MACHINE_DELETION_PHASE = "Delete the old machines"
JOINING_PHASE = "Let the new hosts join"
NEW_MEMBERS_PHASE = "Wait for the new members"
_SECRET_PHASES: Mapping[tuple[str, ...], str] = {
    ("old node", "secrets"): "Delete the old node and its secrets",
    ("secrets", "redeploy"): "Delete its secrets, redeploy etcd",
}
_ROUTINE_EFFECTS = (
    Effect.STOPS_ETCD
    | Effect.DISABLES_GUARD
    | Effect.DELETES_NODE
    | Effect.STARTS_ROLLOUT
    | Effect.CREATES_MACHINE
)


def list_steps(procedure_id: str, cluster: str, replacement: Replacement) -> list[Step]:
    decisions = replacement.members
    first, last = decisions[0], decisions[-1]
    steps = [_make_quorum_check_step(first)]
    if first.platform.keeps_guard and first.platform.enables_guard:
        steps.append(guard_steps.make_early_enable_step(first))
    steps += (
        *backup_steps.make_backup_steps(procedure_id, cluster, replacement),
        *map(make_accept_risk_step, replacement.accept),
        *(pool_steps.make_pause_step(pool, replacement.pause_mark) for pool in replacement.paused_pools),
    )
    for decision in decisions:
        steps += _label_steps_for_member(
            decision, get_provider(decision).make_prepare_steps(), PREPARATION_PHASE
        )
    if first.is_exchange:
        steps += _label_steps_for_member(first, _make_exchange_steps(first), "")
    else:
        steps += _group_secret_deletion(list(_make_replacement_steps(decisions)))
    for decision in decisions:
        if decision.platform.machine:
            (step,) = _label_steps_for_member(decision, [machine_steps.make_machine_gone_step(decision)], "")
            if all(other.key != step.key for other in steps):
                steps.append(replace(step, phase=FINAL_PHASE))
    node_leaves_last = any(
        decision.is_exchange or decision.keeps_node_for_successor or not decision.needs_successor
        for decision in decisions
    )
    steps += rejoin_steps.make_health_steps(last, node_leaves_last=node_leaves_last)
    steps += node_steps.make_static_pods_steps(decisions)
    steps += (pool_steps.make_resume_step(pool, replacement) for pool in replacement.paused_pools)
    steps.append(make_report_step(decisions))
    steps = [add_backup_risks(step, replacement) for step in _group_pauses(steps)]
    steps = _cover_routine_gates(decisions, steps)
    turns_guard_on = any(
        step.key == operator_steps.GUARD_ON_KEY and step.phase == FINAL_PHASE for step in steps
    )
    if first.platform.keeps_guard or not turns_guard_on:
        return [replace(step, phase="Verify health") if step.phase == FINAL_PHASE else step for step in steps]
    return steps


def _group_pauses(steps: Sequence[Step]) -> Sequence[Step]:
    """Let the pauses share a line with what follows them, so that a plan fits a small terminal."""
    pauses = [index for index, step in enumerate(steps) if Effect.PAUSES_UPDATE in step.effects]
    if not pauses:
        return steps
    following = steps[pauses[-1] + 1]
    title = following.phase or following.title
    phase = f"Pause updates, {title[0].lower()}{title[1:]}"
    rest = takewhile(lambda step: step.phase and step.phase == following.phase, steps[pauses[-1] + 2 :])
    keys = {following.key, *(steps[index].key for index in pauses), *(step.key for step in rest)}
    return [replace(step, phase=phase) if step.key in keys else step for step in steps]


def _cover_routine_gates(decisions: Sequence[ReplaceDecision], steps: Sequence[Step]) -> list[Step]:
    """Let the plan confirm the steps that lose nothing and only follow from the member's removal."""
    selector = StepSelector(steps)
    keys = selector.select(_ROUTINE_EFFECTS)
    if decisions[0].platform.keeps_guard:  # the plan did not expect to turn it off
        keys -= {operator_steps.GUARD_OFF_KEY}
    covered = [step.key for step in steps if step.key in keys and step.gate.kind is GateKind.CONFIRM]
    # Without a typed name, a single Enter must not start a rollout that can interrupt the API.
    removals = selector.select(Effect.REMOVES_MEMBER)
    if decisions[0].deletes_machine_before_node:
        removals |= selector.select(Effect.DELETES_MACHINE)
    if any(decision.is_exchange for decision in decisions):
        return [cover_gate(step) if step.key in covered else step for step in steps]
    if not removals:
        return [_ask_only_if_first(step, covered) if step.key in covered[1:] else step for step in steps]
    first_removal = next(index for index, step in enumerate(steps) if step.key in removals)
    before, after = steps[:first_removal], steps[first_removal:]
    asking = [step.key for step in after if step.key in removals or step.key in covered]
    return [
        *(cover_gate(step) if step.key in covered else step for step in before),
        *(_ask_only_if_first(step, asking) if step.key in covered else step for step in after),
    ]


def _ask_only_if_first(step: Step, keys: Sequence[str]) -> Step:
    """Cover the step's question, unless none of these steps has run because somebody else did their work."""

    def make_gate(context: StepContext) -> Gate:
        if any(context.get_step_history(key).has_started for key in keys):
            return Gate()
        return step.make_gate(context) if step.make_gate else step.gate

    return replace(cover_gate(step), make_gate=make_gate)


def _make_replacement_steps(decisions: Sequence[ReplaceDecision]) -> Iterator[Step]:
    """Remove all members, delete their nodes, and then add the new members."""
    first = decisions[0]
    if first.case is ReplacementCase.UNSTARTED:  # before the operator can add it again
        yield from node_steps.make_blocking_node_steps(first)
    for decision in decisions:
        steps = _make_removal_steps(decision, _make_guard_steps(decisions) if decision is first else ())
        yield from _label_steps_for_member(decision, steps, REMOVAL_PHASE)
    if first.deletes_machine_before_node:
        deletion = _add_effect(machine_steps.make_destroy_host_steps(first), Effect.RETIRES_HOST)
        yield from _label_steps_for_member(first, deletion, "")
    # Delete all old nodes before adding any member, whose rollout would otherwise wait for the next old node.
    for decision in (decision for decision in decisions if not decision.keeps_node_for_successor):
        yield from _label_steps_for_member(
            decision, node_steps.make_node_deletion_steps(decision), NODE_DELETION_PHASE
        )
    if first.case is not ReplacementCase.UNSTARTED:
        yield from node_steps.make_blocking_node_steps(first)
    if first.has_parallel_successors:
        stages = (
            (_make_retirement_steps, MACHINE_DELETION_PHASE),
            (_make_host_steps, JOINING_PHASE),
            (_make_member_steps, NEW_MEMBERS_PHASE),
        )
        for (make_steps, phase), decision in product(stages, decisions):
            yield from _label_steps_for_member(decision, make_steps(decision), phase)
    elif first.keeps_node_for_successor:
        reordered = (
            *_make_host_steps(first),
            *node_steps.make_node_deletion_steps(first),
            *_make_retirement_steps(first),
            *_make_member_steps(first),
        )
        yield from _label_steps_for_member(first, reordered, "")
    else:
        for decision in decisions:
            rejoining = (*_make_retirement_steps(decision), *_make_addition_steps(decision))
            yield from _label_steps_for_member(decision, rejoining, ADDITION_PHASE)
    if first.platform.keeps_guard:
        yield operator_steps.make_enable_guard_step(first.platform.overrides)
    elif first.platform.runs_without_guard:
        step = operator_steps.make_enable_guard_step(first.platform.overrides)
        yield replace(step, skip_if=_check_too_few_voters) if decisions[-1].missing_voter_count else step


def _group_secret_deletion(steps: Sequence[Step]) -> Iterator[Step]:
    """Let the secrets share a line with the step beside them, so that a plan fits a small terminal."""
    neighbours = set(pairwise(step.key for step in steps if not step.phase))
    keys = next((keys for keys in _SECRET_PHASES if keys in neighbours), ())
    return (replace(step, phase=_SECRET_PHASES[keys]) if step.key in keys else step for step in steps)


def _make_guard_steps(decisions: Sequence[ReplaceDecision]) -> Iterator[Step]:
    """Prepare the quorum guard for the first change that makes the operator roll out."""
    first = decisions[0]
    causes_revision = first.has_member or list_deleted_nodes(decisions)
    if first.platform.guard:
        yield operator_steps.make_disable_guard_step()
    elif first.platform.keeps_guard and causes_revision and not has_spare_vote(decisions):
        yield guard_steps.make_hold_step()


def _check_too_few_voters(context: StepContext) -> CheckResult:
    voters = assess_cluster(context.view()).health.quorum.voters
    return CheckResult(0 < voters < USUAL_NODE_COUNT, "it would block the rollout while a member is missing.")


def _make_exchange_steps(decision: ReplaceDecision) -> Iterator[Step]:
    """Add the new member, and only then remove the old one."""
    provider = get_provider(decision)
    if decision.platform.enables_guard:
        yield replace(operator_steps.make_enable_guard_step(decision.platform.overrides), phase="", undoes="")
    yield from node_steps.make_blocking_node_steps(decision)
    deletion = exchange.make_delete_machine_step(decision, provider.summarize())
    # A machine set creates the successor only for a Machine that is being deleted.
    is_deleted_first = (
        decision.is_removed_by_operator and decision.platform.rebuild is MachineReplacement.MACHINE_SET
    )
    if is_deleted_first:
        yield deletion
    if not decision.leaves_before_successor:
        yield from _make_addition_steps(decision)
    if not is_deleted_first:
        yield exchange.make_settle_step()
    if decision.is_removed_by_operator:
        if not is_deleted_first:
            yield deletion
        yield exchange.make_await_removal_step(decision)
    else:
        yield exchange.make_power_off_step(decision)
        yield _make_remove_member_step(decision)
        yield from node_steps.make_node_deletion_steps(decision)
    yield from _make_final_retirement_steps(decision, exchange.RETIREMENT_PHASE)
    if decision.leaves_before_successor:
        yield from _make_addition_steps(decision)


def _make_removal_steps(decision: ReplaceDecision, guard_preparation: Iterable[Step]) -> Iterator[Step]:
    if decision.has_member:
        yield _make_verify_down_step(decision)
    if decision.platform.needs_power_off:
        yield exchange.make_power_off_step(decision)
    if decision.stops_etcd:
        yield from make_stop_steps(decision)
    if decision.has_stopped_pod:
        yield make_leftover_data_step(decision)
    yield from guard_preparation
    if decision.has_member:
        yield _make_remove_member_step(decision)


def _make_secret_steps(decision: ReplaceDecision) -> Iterator[Step]:
    if decision.platform.secrets:
        yield operator_steps.make_delete_secrets_step(decision)


def _make_final_retirement_steps(decision: ReplaceDecision, phase: str = "") -> Iterator[Step]:
    """Delete the secrets last, because the operator issues them again for as long as the Node exists."""
    retirement = _add_effect(get_provider(decision).make_retire_steps(), Effect.RETIRES_HOST)
    yield from retirement
    waiting = machine_steps.make_machine_gone_step(decision)
    if decision.platform.machine and all(step.key != waiting.key for step in retirement):
        yield replace(waiting, phase=phase)
    yield from _make_secret_steps(decision)


def _make_retirement_steps(decision: ReplaceDecision) -> Iterator[Step]:
    if decision.case is ReplacementCase.UNNEEDED:  # a Ready Node goes only with its Machine
        yield from _make_final_retirement_steps(decision)
        return
    yield from _make_secret_steps(decision)
    if not decision.deletes_machine_before_node:
        yield from _add_effect(get_provider(decision).make_retire_steps(), Effect.RETIRES_HOST)


def _make_addition_steps(decision: ReplaceDecision) -> Iterator[Step]:
    """Build the steps that provide a host and wait until its member votes."""
    if decision.needs_successor:
        yield from _make_host_steps(decision)
        yield from _make_member_steps(decision)


def _make_host_steps(decision: ReplaceDecision) -> Iterator[Step]:
    provider = get_provider(decision)
    yield from _add_effect(provider.make_provide_steps(), Effect.PROVIDES_HOST)
    yield from join_steps.make_join_steps(decision)
    yield from provider.make_link_steps()


def _make_member_steps(decision: ReplaceDecision) -> Iterator[Step]:
    yield from certificate_steps.make_certificate_steps(decision)
    if decision.platform.keeps_guard and not decision.together and not has_spare_vote([decision]):
        yield from guard_steps.make_fallback_steps(decision)
    yield rejoin_steps.make_scale_up_step(decision)
    yield from join_steps.make_late_approval_steps(decision)


def _add_effect(steps: Iterable[Step], effect: Effect) -> list[Step]:
    """Add an effect to those of the steps that have declared one of their own."""
    return [replace(step, effects=step.effects | effect) if step.effects else step for step in steps]


def _label_steps_for_member(decision: ReplaceDecision, steps: Iterable[Step], phase: str) -> tuple[Step, ...]:
    """Make a member the subject of its steps, and give them unique keys.

    If several members are replaced, titles and phases get its name, for which ``phase`` may contain ``{}``.
    """

    def format_title(step: Step) -> str:
        unambiguous = (
            not decision.together or decision.name in step.title or step.key == operator_steps.GUARD_OFF_KEY
        )
        return step.title if unambiguous else f"{step.title} ({decision.name})"

    def format_phase(step: Step) -> str:
        return phase.format(decision.name) if decision.together else step.phase

    return tuple(
        replace(
            step,
            key=decision.format_step_key(step.key),
            title=format_title(step),
            phase=format_phase(step),
            subjects=step.subjects | {decision.target},
        )
        for step in steps
    )


def _make_quorum_check_step(decision: ReplaceDecision) -> Step:
    if decision.is_exchange or not decision.has_member:
        return Step(
            key="state",
            title="Verify that all members are healthy",
            explanation="The etcd operator adds no member while one is unhealthy.",
            prechecks=(checks.wait_longer_during_rollout(decision, checks.check_others_healthy(decision)),),
            skippable=False,
        )
    return Step(
        key="state",
        title="Verify that quorum is kept",
        explanation="Members, quorum and alarms are read again.",
        prechecks=(checks.check_removal_allowed(decision),),
        already_done=checks.check_member_removed(decision),
        skippable=False,
    )


def _make_verify_down_step(decision: ReplaceDecision) -> Step:
    """Build the step that verifies that this is still the planned member, is down, and may be removed."""
    target = decision.target
    surplus_checks = (
        (checks.check_still_surplus(decision),) if decision.case is ReplacementCase.SURPLUS else ()
    )
    image_checks = (check_images(decision),) if decision.stops_etcd and decision.needs_successor else ()
    return Step(
        key="right one",
        title=f"Verify that {decision.name} is down",
        explanation=f"{decision.name}, ID {target.hex_id}: two independent sources must say that it is down.",
        prechecks=(
            checks.check_same_member(decision),
            checks.check_member_down(decision),
            checks.check_removal_allowed(decision),
            *surplus_checks,
            *image_checks,
        ),
        already_done=checks.check_member_removed(decision),
        skippable=False,
    )


def _make_remove_member_step(decision: ReplaceDecision) -> Step:
    """Build the step that removes the member, after the user has typed its name."""
    return Step(
        key="remove",
        title=f"Remove {decision.name} from the member list",
        explanation="While it is listed, it counts toward quorum, and no member can be added safely.",
        action=HostCommand(decision.remove.argv, explain=checks.make_removal_error_explainer(decision)),
        effects=Effect.REMOVES_MEMBER,
        host=decision.remove.host,
        gate=Gate(GateKind.PHRASE, decision.confirmation_phrase, f"Remove {decision.name} from the cluster?"),
        make_gate=checks.build_name_gate(decision),
        prechecks=(checks.check_host_reachable(decision.remove.host),),
        already_done=checks.check_member_removed(decision),
        goal=Goal(checks.check_removed_everywhere(decision), REMOVAL_VISIBLE_TIMEOUT, needs_pod=False),
        cancel_note="Once removed, it can only return as a new member.",
        changes=(StepChange(f"{decision.name} is removed from the member list", "cannot be undone"),),
        skippable=False,
    )
