"""The end of a recovery: wait for controllers, restore owners, and report how every object ended."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from functools import partial
from typing import NamedTuple

from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.json_values import dicts_at
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work, precheck
from etcdtui.procedures.engine.item_groups import ITEM_GROUPS_FACT
from etcdtui.procedures.engine.procedure import (
    INCOMPLETE_FACT,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.remaining_tasks import build_task_facts
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.recover import result_text, text
from etcdtui.procedures.recover.assigned_values import find_changed_values, format_external_address
from etcdtui.procedures.recover.decision import (
    Disposition,
    DispositionReason,
    ObjectVerdict,
    RecoverDecision,
    RecoveryItem,
    RecoveryStage,
)
from etcdtui.procedures.recover.live_objects import CachedLiveObjects, LiveObjects
from etcdtui.procedures.recover.object_bodies import ObjectBody, make_object_ref
from etcdtui.procedures.recover.outcomes import apply_deviations, count_shortfalls, determine_outcomes
from etcdtui.procedures.recover.ownership import make_manager_patch, restore_ownership
from etcdtui.procedures.recover.presence import find_present_keys
from etcdtui.procedures.recover.volumes import check_binding
from etcdtui.text import format_large_count, sanitize

CONTROLLER_IDLE_TIMEOUT = 60.0  # seconds without progress, after which the wait ends
CONTROLLER_POLL_INTERVAL = 2.0  # seconds
DEVIATIONS_FACT = "deviations"  # of a "create" step: reason and detail of the items that were not created

_CHECK_STEP, _OWNERS_STEP = "check", "owners"


def make_final_steps(decision: RecoverDecision, bodies: Mapping[str, ObjectBody]) -> tuple[Step, ...]:
    return (
        Step(
            _CHECK_STEP,
            "Check that the objects exist",
            "Waits for controllers to recreate pods, bind claims and assign addresses, until nothing has "
            f"changed for {CONTROLLER_IDLE_TIMEOUT:.0f} s.",
            LocalWork(_wait_for_objects(decision, bodies)),
            skippable=False,
            changes=(),
        ),
        Step(
            _OWNERS_STEP,
            "Restore owner references",
            "Links the recovered objects to those of their owners that exist by now.",
            LocalWork(_restore_owners(decision, bodies)),
            changes=(StepChange("recovered objects get their owners back"),),
        ),
        Step(
            "report",
            "Report the result",
            "Lists what was recovered and what was not.",
            prechecks=(_report_recovery(decision),),
        ),
    )


def _list_updated_items(context: StepContext, decision: RecoverDecision) -> list[RecoveryItem]:
    """Return the planned items, updated with what happened when they were created."""
    deviations = {
        key: ObjectVerdict(DispositionReason(reason), detail)
        for stage in RecoveryStage
        for key, (reason, detail) in (context.get_fact(f"create {stage}", DEVIATIONS_FACT) or {}).items()
    }
    return apply_deviations(decision.items, deviations)


@deferred_work
def _wait_for_objects(
    context: StepContext, report: Reporter, decision: RecoverDecision, bodies: Mapping[str, ObjectBody]
) -> CheckResult:
    """Poll until the controllers have done their part, or have stopped making progress."""
    items = _list_updated_items(context, decision)

    def compare(checked_items: Sequence[RecoveryItem]) -> _Comparison:
        return retry_while_unreachable(
            report,
            lambda: _compare_with_cluster(checked_items, bodies, CachedLiveObjects(context.get_api_client())),
        )

    polled_items = [
        item
        for item in items
        if item.disposition is Disposition.LEFT_TO_CONTROLLER
        or item.reason is DispositionReason.VOLUME_KEPT
        or item.external_address
    ]
    lowest_count, deadline = len(polled_items) + 1, 0.0
    while pending_count := len(compare(polled_items).pending_keys):
        if pending_count < lowest_count:
            lowest_count, deadline = pending_count, context.runtime.monotonic() + CONTROLLER_IDLE_TIMEOUT
            report.log(f"Waiting for controllers to complete {format_large_count(pending_count, 'object')}.")
        if context.runtime.monotonic() >= deadline:
            break
        if report.cancelled.wait(CONTROLLER_POLL_INTERVAL):
            raise Cancelled("Stopped while waiting for controllers.")
    result = compare(items)
    absent_keys = [item.key for item in items if item.key not in result.present_keys]
    message = f"Found {format_large_count(len(result.present_keys), 'object')} in the cluster."
    return CheckResult(
        True, message, {"absent": absent_keys, "unbound": result.unbound, "changed": result.changed}
    )


class _Comparison(NamedTuple):
    present_keys: set[str]
    pending_keys: set[str]  # a controller has yet to recreate them, bind them or give them an address
    unbound: dict[str, str]  # details by key
    changed: dict[str, dict[str, tuple[str, str]]]  # assigned values by key


def _compare_with_cluster(
    items: Sequence[RecoveryItem], bodies: Mapping[str, ObjectBody], live_objects: CachedLiveObjects
) -> _Comparison:
    present_keys = find_present_keys(items, bodies, live_objects)
    pending_keys = {item.key for item in items if item.awaited_after} - present_keys
    unbound, changed = {}, {}
    for item in items:
        live = live_objects.find(make_object_ref(bodies[item.key])) if item.key in present_keys else None
        if live is None:
            continue
        if item.reason is DispositionReason.VOLUME_KEPT and (
            verdict := check_binding(bodies[item.key], live)
        ):
            unbound[item.key] = verdict.detail
        if item.key in unbound or (item.external_address and not format_external_address(live)):
            pending_keys.add(item.key)
        if changes := find_changed_values(bodies[item.key], live):
            changed[item.key] = changes
    return _Comparison(present_keys, pending_keys, unbound, changed)


@deferred_work
def _restore_owners(
    context: StepContext, report: Reporter, decision: RecoverDecision, bodies: Mapping[str, ObjectBody]
) -> CheckResult:
    """Complete the ownership of recovered objects, including those of an earlier recovery."""
    api = retry_while_unreachable(report, context.get_api_client)
    listed_objects, live_objects = CachedLiveObjects(api), LiveObjects(api)
    orphans, problems = [], []
    for item in _list_updated_items(context, decision):
        if item.disposition not in (Disposition.CREATE, Disposition.EXISTS) or item.key not in bodies:
            continue
        stored = bodies[item.key]
        live = retry_while_unreachable(report, partial(listed_objects.find, make_object_ref(stored)))
        if live is None or not _may_lack_ownership(stored, live):
            continue
        result = retry_while_unreachable(
            report, partial(restore_ownership, live_objects, stored, report.check_before_change)
        )
        if result.problem:
            problems.append(f"{item}: {sanitize(result.problem, 600)}")
        if result.missing_owners:
            orphans.append(f"{item} ({sanitize(', '.join(result.missing_owners), 160)})")
    counts = result_text.format_counts({"without an owner": len(orphans), "not updated": len(problems)})
    message = f"{counts}." if counts else "No recovered object lacks an owner."
    return CheckResult(True, message, {"orphans": orphans, "problems": problems})


def _may_lack_ownership(stored: ObjectBody, live: ObjectBody) -> bool:
    stored_owners, live_owners = (dicts_at(body, "metadata", "ownerReferences") for body in (stored, live))
    return len(live_owners) < len(stored_owners) or make_manager_patch(stored, live) is not None


@precheck(Refusal.ALL_REFUSED)
def _report_recovery(context: StepContext, decision: RecoverDecision) -> CheckResult:
    """Account for every object, and list the next steps. Fail if every planned object was refused."""
    unbound = {
        key: ObjectVerdict(DispositionReason.NOT_BOUND, detail)
        for key, detail in (context.get_fact(_CHECK_STEP, "unbound") or {}).items()
    }
    items = apply_deviations(_list_updated_items(context, decision), unbound)
    present_keys = {item.key for item in items} - set(context.get_fact(_CHECK_STEP, "absent"))
    outcomes = determine_outcomes(items, present_keys)
    refused_count = sum(item.reason is DispositionReason.REFUSED for item in items)
    if refused_count and refused_count == len(decision.list_items(Disposition.CREATE)):
        first_refusal, *_ = result_text.describe_refusals(outcomes)
        return CheckResult(False, f"Nothing was recovered. {first_refusal} {result_text.RETRY_ADVICE}")
    next_steps = result_text.list_next_steps(decision, outcomes)
    if changed := context.get_fact(_CHECK_STEP, "changed"):
        next_steps += result_text.describe_changed_values(decision, changed)
    if orphans := context.get_fact(_OWNERS_STEP, "orphans"):
        next_steps.append(
            f"{text.format_first_names(orphans)}: created without these owners, which are missing. "
            "Once an owner exists, recover the namespace again to link them."
        )
    problems = context.get_fact(_OWNERS_STEP, "problems") or []
    if problems:
        next_steps.append(
            "Helm or an operator may be unable to update objects that lack their field managers or owners. "
            f"Fix the cause, then recover again. {text.format_first_names(problems)}"
        )
    shortfalls = count_shortfalls(outcomes) | {"without managers or owners": len(problems)}
    facts = {
        INCOMPLETE_FACT: result_text.format_counts(shortfalls),
        **build_task_facts(*next_steps),
        ITEM_GROUPS_FACT: [asdict(group) for group in result_text.group_outcomes(outcomes)],
    }
    return CheckResult(True, result_text.summarise_outcomes(outcomes), facts)
