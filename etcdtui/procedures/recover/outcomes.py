"""How each object of a recovery ended, and whether the recovery is complete. No I/O."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.procedures.recover.decision import Disposition, DispositionReason, ObjectVerdict, RecoveryItem

_REASONS_WITHOUT_DATA = (DispositionReason.VOLUME_GONE, DispositionReason.OTHER_VOLUME)


class Outcome(StrEnum):
    """The values are public in JSON."""

    CREATED = "created"
    PRESENT = "present"
    RECREATED = "recreated"
    SKIPPED = "skipped"
    FAILED = "failed"


@dataclass(frozen=True, slots=True)
class ObjectOutcome:
    """``item`` has the final reason, which may differ from the planned one."""

    item: RecoveryItem
    outcome: Outcome


def apply_deviations(
    items: Sequence[RecoveryItem], deviations: Mapping[str, ObjectVerdict]
) -> list[RecoveryItem]:
    """Update the planned items with what happened to them, or to their owners, when they were created."""
    updated = []
    for item in items:
        deviation = deviations.get(item.key)
        if deviation is None and (owner_deviation := deviations.get(item.awaited_after)):
            if owner_deviation.reason.disposition is Disposition.HOLD_BACK:
                deviation = ObjectVerdict(DispositionReason.OWNER_HELD_BACK, item.detail)
            elif owner_deviation.reason.disposition is Disposition.UNRECOVERABLE:
                deviation = ObjectVerdict(DispositionReason.OWNER_GONE, item.detail)
        if deviation is None:
            updated.append(item)
        else:
            updated.append(replace(item, reason=deviation.reason, detail=deviation.detail, awaited_after=""))
    return updated


def determine_outcomes(items: Sequence[RecoveryItem], present_keys: Collection[str]) -> list[ObjectOutcome]:
    """Return exactly one outcome for each item. ``present_keys`` are those found in the cluster."""
    return [_determine_outcome(item, item.key in present_keys) for item in items]


def _determine_outcome(item: RecoveryItem, is_present: bool) -> ObjectOutcome:
    match item.disposition:
        case Disposition.CREATE | Disposition.EXISTS if not is_present:
            return ObjectOutcome(replace(item, reason=DispositionReason.ABSENT, detail=""), Outcome.FAILED)
        case Disposition.CREATE:
            return ObjectOutcome(item, Outcome.CREATED)
        case Disposition.EXISTS:
            return ObjectOutcome(item, Outcome.PRESENT)
        case Disposition.LEFT_TO_CONTROLLER if is_present:
            return ObjectOutcome(item, Outcome.RECREATED)
        case Disposition.LEFT_TO_CONTROLLER if item.awaited_after:
            return ObjectOutcome(replace(item, reason=DispositionReason.NOT_RECREATED), Outcome.FAILED)
        case Disposition.HOLD_BACK if is_present and item.reason is DispositionReason.DATA_MISSING:
            return ObjectOutcome(replace(item, reason=DispositionReason.STARTED_WITHOUT_DATA), Outcome.FAILED)
        case Disposition.UNRECOVERABLE:
            return ObjectOutcome(item, Outcome.FAILED)
    return ObjectOutcome(item, Outcome.SKIPPED)


def count_shortfalls(outcomes: Sequence[ObjectOutcome]) -> dict[str, int]:
    """Count the objects that make the recovery incomplete, by label. It is complete if there are none."""
    created = [result.item for result in outcomes if result.outcome is Outcome.CREATED]
    skipped = [result.item for result in outcomes if result.outcome is Outcome.SKIPPED]
    counts = {
        "failed": sum(result.outcome is Outcome.FAILED for result in outcomes),
        "held back": sum(item.disposition is Disposition.HOLD_BACK for item in skipped),
        "requested but skipped": sum(
            item.named and item.disposition is not Disposition.HOLD_BACK for item in skipped
        ),
        "without data": sum(result.item.reason in _REASONS_WITHOUT_DATA for result in outcomes),
        "with missing fields": sum(bool(item.unknown) for item in created),
    }
    return {label: count for label, count in counts.items() if count}
