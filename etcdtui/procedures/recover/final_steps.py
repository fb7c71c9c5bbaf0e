"""The end of a recovery: wait for controllers, restore owners, and report how every object ended."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import asdict
from functools import partial
from typing import Any

from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.json_values import dicts_at
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work, precheck
from etcdtui.procedures.engine.item_groups import ITEM_GROUPS_FACT
from etcdtui.procedures.engine.procedure import (
    INCOMPLETE_FACT,
    NEXT_STEPS_FACT,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.recover import result_text, text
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
from etcdtui.text import format_large_count, format_number, sanitize

CONTROLLER_IDLE_TIMEOUT = 60.0  # seconds without a newly recreated object, after which the wait ends
CONTROLLER_POLL_INTERVAL = 2.0  # seconds
DEVIATIONS_FACT = "deviations"  # of a "create" step: reason and detail of the items that were not created
REASSIGNED_FACT = "renewed"  # of a "create" step: the Services with new addresses

_CHECK_STEP, _OWNERS_STEP = "check", "owners"


def make_final_steps(decision: RecoverDecision, bodies: Mapping[str, ObjectBody]) -> tuple[Step, ...]:
    return (
        Step(
            _CHECK_STEP,
            "Check that the objects exist",
            "Waits for controllers to recreate theirs, such as pods, until none has appeared for "
            f"{CONTROLLER_IDLE_TIMEOUT:.0f} s.",
            LocalWork(_wait_for_objects(decision, bodies)),
            skippable=False,
            changes=(),
            added_on_resume=True,
        ),
        Step(
            _OWNERS_STEP,
            "Restore owner references",
            "Links the recovered objects to those of their owners that exist by now.",
            LocalWork(_restore_owners(decision, bodies)),
            changes=(StepChange("recovered objects get their owners back"),),
            added_on_resume=True,
        ),
        Step(
            "report",
            "Report the result",
            "Lists what was recovered and what was not.",
            prechecks=(_report_recovery(decision),),
        ),
    )


def _list_stage_facts(context: StepContext, name: str) -> list[Any]:
    return [fact for stage in RecoveryStage if (fact := context.get_fact(f"create {stage}", name))]


def _list_updated_items(context: StepContext, decision: RecoverDecision) -> list[RecoveryItem]:
    """Return the planned items, updated with what happened when they were created."""
    deviations = {
        key: ObjectVerdict(DispositionReason(reason), detail)
        for stage_deviations in _list_stage_facts(context, DEVIATIONS_FACT)
        for key, (reason, detail) in stage_deviations.items()
    }
    return apply_deviations(decision.items, deviations)


def _is_awaited(item: RecoveryItem) -> bool:
    # The plans of earlier versions say only that the object has an owner.
    return bool(item.awaited_after) or (item.reason is DispositionReason.OWNED and not item.top_owner)


@deferred_work
def _wait_for_objects(
    context: StepContext, report: Reporter, decision: RecoverDecision, bodies: Mapping[str, ObjectBody]
) -> CheckResult:
    """Poll until the controllers have recreated their objects, or have stopped making progress."""
    items = _list_updated_items(context, decision)
    awaited_keys = {item.key for item in items if _is_awaited(item)}

    def check_presence(checked_items: Sequence[RecoveryItem]) -> set[str]:
        return retry_while_unreachable(
            report,
            lambda: find_present_keys(checked_items, bodies, CachedLiveObjects(context.get_api_client())),
        )

    controlled_items = [item for item in items if item.disposition is Disposition.LEFT_TO_CONTROLLER]
    best_count, deadline = -1, 0.0
    while awaited_keys:
        recreated_count = len(awaited_keys & check_presence(controlled_items))
        if recreated_count > best_count:
            best_count, deadline = recreated_count, context.runtime.monotonic() + CONTROLLER_IDLE_TIMEOUT
            report.log(
                f"Controllers have recreated {format_number(recreated_count)} of "
                f"{format_large_count(len(awaited_keys), 'object')}."
            )
        if recreated_count == len(awaited_keys) or context.runtime.monotonic() >= deadline:
            break
        if report.cancelled.wait(CONTROLLER_POLL_INTERVAL):
            raise Cancelled("Stopped while waiting for controllers.")
    present_keys = check_presence(items)
    absent_keys = [item.key for item in items if item.key not in present_keys]
    message = f"Found {format_large_count(len(present_keys), 'object')} in the cluster."
    return CheckResult(True, message, {"absent": absent_keys})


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
    items = _list_updated_items(context, decision)
    present_keys = {item.key for item in items} - set(context.get_fact(_CHECK_STEP, "absent"))
    outcomes = determine_outcomes(items, present_keys)
    refused_count = sum(item.reason is DispositionReason.REFUSED for item in items)
    if refused_count and refused_count == len(decision.list_items(Disposition.CREATE)):
        first_refusal, *_ = result_text.describe_refusals(outcomes)
        return CheckResult(False, f"Nothing was recovered. {first_refusal} {result_text.RETRY_ADVICE}")
    next_steps = result_text.list_next_steps(decision, outcomes)
    if reassigned := [name for names in _list_stage_facts(context, REASSIGNED_FACT) for name in names]:
        names_text = text.format_first_names(reassigned)
        next_steps.append(f"These have new addresses, as the old ones were not available: {names_text}.")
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
        NEXT_STEPS_FACT: next_steps,
        ITEM_GROUPS_FACT: [asdict(group) for group in result_text.group_outcomes(outcomes)],
    }
    return CheckResult(True, result_text.summarise_outcomes(outcomes), facts)
