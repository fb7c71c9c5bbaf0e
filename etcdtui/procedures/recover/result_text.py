"""Describes how a recovery ended, with every object in one group."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace

from etcdtui.procedures.engine.item_groups import ItemGroup
from etcdtui.procedures.recover import text
from etcdtui.procedures.recover.assigned_values import EXTERNAL_ADDRESS
from etcdtui.procedures.recover.decision import DispositionReason, RecoverDecision
from etcdtui.procedures.recover.outcomes import ObjectOutcome, Outcome
from etcdtui.procedures.recover.reason_text import EXTERNAL_ADDRESS_ADVICE, REMARK_BY_REASON
from etcdtui.text import format_large_count, format_number, sanitize

MAX_LISTED_REFUSALS = 5  # different messages; the journal has all of them
RETRY_ADVICE = "Fix the cause, then run the recovery again. Existing objects are left alone."

_LABEL_BY_OUTCOME = {
    Outcome.CREATED: "created",
    Outcome.PRESENT: "already present",
    Outcome.RECREATED: "recreated by controllers",
    Outcome.SKIPPED: "skipped",
    Outcome.FAILED: "failed",
}


def format_counts(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{format_number(count)} {label}" for label, count in counts.items() if count)


def summarise_outcomes(outcomes: Sequence[ObjectOutcome]) -> str:
    """For example ``12 objects: 9 created, 3 skipped.``"""
    counts = Counter(result.outcome for result in outcomes)
    counts_text = format_counts({label: counts[outcome] for outcome, label in _LABEL_BY_OUTCOME.items()})
    return f"{format_large_count(len(outcomes), 'object')}: {counts_text}."


def group_outcomes(outcomes: Sequence[ObjectOutcome]) -> list[ItemGroup]:
    """Group the objects by outcome and reason. The failed ones come first, and then the skipped ones."""
    names: dict[tuple[Outcome, DispositionReason], list[str]] = defaultdict(list)
    for result in outcomes:
        names[result.outcome, result.item.reason].append(result.item.label)
    reasons = dict.fromkeys((*REMARK_BY_REASON, *DispositionReason))
    groups = []
    for outcome in reversed(Outcome):
        for reason in (reason for reason in reasons if (outcome, reason) in names):
            is_listed = outcome in (Outcome.FAILED, Outcome.SKIPPED)
            note = REMARK_BY_REASON[reason].summary if is_listed else ""
            is_minor = reason is DispositionReason.RECORD
            groups.append(
                ItemGroup(outcome.value, reason.value, tuple(names[outcome, reason]), note, is_minor)
            )
    return groups


def describe_refusals(outcomes: Sequence[ObjectOutcome]) -> list[str]:
    """Return one line for each of the first messages with which objects were refused."""
    names_by_message: dict[str, list[str]] = defaultdict(list)
    for result in outcomes:
        if result.item.reason is DispositionReason.REFUSED:
            names_by_message[result.item.detail].append(str(result.item))
    lines = [f"{text.format_first_names(names)}: {message}" for message, names in names_by_message.items()]
    return lines[:MAX_LISTED_REFUSALS]


def list_next_steps(decision: RecoverDecision, outcomes: Sequence[ObjectOutcome]) -> list[str]:
    """List what the user has to take care of, given how each object really ended."""
    refusals = describe_refusals(outcomes)
    skipped_items = [result.item for result in outcomes if result.outcome is Outcome.SKIPPED]
    items_with_remarks = tuple(
        result.item
        for result in outcomes
        if (result.outcome, result.item.reason) != (Outcome.RECREATED, DispositionReason.LEFT_TO_OLM)
    )
    return [
        *text.describe_named_skips(decision, skipped_items),
        *refusals,
        *([RETRY_ADVICE] if refusals else []),
        *text.list_follow_ups(replace(decision, items=items_with_remarks)),
    ]


def describe_changed_values(
    decision: RecoverDecision, changes_by_key: Mapping[str, Mapping[str, Sequence[str]]]
) -> list[str]:
    """Name every assigned value that has changed, given as its old and its new text."""
    lines = [
        sanitize(f"{item}: the {name} was {old}, and is now {new or 'missing'}.", 800)
        for item in decision.items
        for name, (old, new) in changes_by_key.get(item.key, {}).items()
    ]
    if any(EXTERNAL_ADDRESS in changes for changes in changes_by_key.values()):
        lines.append(EXTERNAL_ADDRESS_ADVICE)
    return lines
