"""Describes a recovery plan, as briefly for thousands of objects as for ten."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from etcdtui.advice_text import Advice
from etcdtui.guidance.current_hints import choose_wording, format_cli_command
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.procedures.engine.procedure import LabelledLines
from etcdtui.procedures.recover.decision import (
    Caution,
    Disposition,
    DispositionReason,
    RecoverDecision,
    RecoveryItem,
)
from etcdtui.procedures.recover.reason_text import (
    EXTERNAL_ADDRESS_ADVICE,
    REMARK_BY_CAUTION,
    REMARK_BY_REASON,
    Remark,
)
from etcdtui.text import format_large_count, format_number, sanitize

MAX_NAMES_PER_LINE = 3
MAX_LISTED_OBJECTIONS = 3
MAX_KIND_LIST_WIDTH = 52  # characters, in one line of the summary

ALLOW_NEW_VOLUMES_FLAG = "--allow-new-volumes"

_DATA_REASONS = (
    DispositionReason.VOLUME_DELETING,
    DispositionReason.OTHER_VOLUME,
    DispositionReason.VOLUME_MISSING,
    DispositionReason.VOLUME_TAKEN,
    DispositionReason.VOLUME_MISMATCH,
    DispositionReason.NOT_BOUND,
    DispositionReason.DATA_MISSING,
    DispositionReason.VOLUME_GONE,
    DispositionReason.OTHER_RANGE,
    DispositionReason.RANGE_SHARED,
)
# The user has nothing to do about these, or another line says what to do.
_INFORMATIONAL_REASONS = (
    DispositionReason.VOLUME_KEPT,
    DispositionReason.FINISHED,
    DispositionReason.ONE_SHOT,
    DispositionReason.WAS_DELETED,
    DispositionReason.OTHER_VOLUME_ALLOWED,
    DispositionReason.CREDENTIAL,
)
_UNMENTIONED_REASONS = (
    DispositionReason.REFUSED,
    DispositionReason.OWNED,
    DispositionReason.GENERATED,
    DispositionReason.OWNER_HELD_BACK,
    DispositionReason.OWNER_PAUSED,
    DispositionReason.OWNER_SKIPPED,
    DispositionReason.OLD_REVISION,
    DispositionReason.RECORD,
)
_ACTIONABLE_REASONS = tuple(
    reason for reason in REMARK_BY_REASON if reason not in (*_INFORMATIONAL_REASONS, *_UNMENTIONED_REASONS)
)


def describe_target(decision: RecoverDecision) -> str:
    items_to_create = decision.list_items(Disposition.CREATE)
    if not items_to_create:
        return f"the field managers and owners of {format_large_count(decision.unlinked_count, 'object')}"
    if len(items_to_create) == 1:
        item = items_to_create[0]
        return f"only the empty {item}" if parse_object_name(item.key).is_namespace else str(item)
    namespace_text = f" of {sanitize(decision.namespaces[0])}" if len(decision.namespaces) == 1 else ""
    return f"{format_number(len(items_to_create))} objects{namespace_text}"


def format_question(decision: RecoverDecision) -> str:
    target = f"{describe_target(decision)} from the backup {decision.source.stamp}"
    if decision.list_items(Disposition.CREATE):
        return f"Create {target}? Any workloads will start."
    return f"Restore {target}? An earlier recovery created these objects."


def format_kind_counts(items: Sequence[RecoveryItem]) -> str:
    """Summarise the items by kind, for example ``124 (80 Secret, 30 ConfigMap, 14 more)`` or ``2 Job``."""
    kinds = Counter(item.kind for item in items).most_common()
    remaining = len(items)
    if len(kinds) == 1:
        only_kind, _ = kinds[0]
        return f"{format_number(remaining)} {sanitize(only_kind, 40)}"
    text = ""
    for kind, count in kinds:
        part = f" {format_number(count)} {sanitize(kind, 30)},"
        overflow_text = f" {format_number(remaining - count)} more" if remaining > count else ""
        if text and len(text + part + overflow_text) > MAX_KIND_LIST_WIDTH:
            text += f" {format_number(remaining)} more"
            break
        text += part
        remaining -= count
    return f"{format_number(len(items))} ({text.strip(' ,')})"


def format_first_names(names: Sequence[str], limit: int = MAX_NAMES_PER_LINE) -> str:
    overflow_text = f" and {format_number(len(names) - limit)} more" if len(names) > limit else ""
    return ", ".join(names[:limit]) + overflow_text


def summarise_recovery(decision: RecoverDecision) -> LabelledLines:
    labels = {
        Disposition.CREATE: "Create",
        Disposition.EXISTS: "Already exist",
        Disposition.LEFT_TO_CONTROLLER: "By controllers",
        Disposition.SKIP: "Skip",
        Disposition.HOLD_BACK: "Hold back",
        Disposition.UNRECOVERABLE: "Unrecoverable",
    }
    return tuple(
        (label, format_kind_counts(items))
        for disposition, label in labels.items()
        if (items := decision.list_items(disposition))
    )


def _format_remark(decision: RecoverDecision, names: Sequence[str], remark: Remark) -> str:
    """Format a remark about some objects, with commands for this backup and namespace."""
    stamp = decision.source.stamp
    namespace = sanitize(decision.namespaces[0]) if len(decision.namespaces) == 1 else ""
    advice = remark.advice.format(
        extract=format_cli_command("extract", stamp, *(("-n", namespace) if namespace else ())),
        allow=choose_wording(
            f"type :recover {namespace or 'NAMESPACE'} {stamp} {ALLOW_NEW_VOLUMES_FLAG}",
            f"recover again with {ALLOW_NEW_VOLUMES_FLAG}",
        ),
    )
    return Advice(f"{format_first_names(names)}: {remark.summary}.", advice)


def describe_reasons(decision: RecoverDecision, reasons: Iterable[DispositionReason]) -> Iterator[str]:
    """Yield one line for each of these reasons that applies to at least one object."""
    for reason in reasons:
        if items := [item for item in decision.items if item.reason is reason]:
            names = [f"{item} ({sanitize(item.detail, 160)})" if item.detail else str(item) for item in items]
            yield _format_remark(decision, names, REMARK_BY_REASON[reason])


def _describe_cautions(decision: RecoverDecision, cautions: Iterable[Caution]) -> Iterator[str]:
    items_to_create = decision.list_items(Disposition.CREATE)
    for caution in cautions:
        if names := [str(item) for item in items_to_create if caution in item.cautions]:
            yield _format_remark(decision, names, REMARK_BY_CAUTION[caution])


def _describe_external_addresses(decision: RecoverDecision) -> Iterator[str]:
    if items := [item for item in decision.items if item.external_address]:
        names = [f"{item} (was {sanitize(item.external_address, 300)})" for item in items]
        yield _format_remark(
            decision, names, Remark("may get another external address", EXTERNAL_ADDRESS_ADVICE)
        )


def list_follow_ups(decision: RecoverDecision) -> list[str]:
    """List what the user has to take care of after the recovery."""
    lines = [
        *describe_reasons(decision, _ACTIONABLE_REASONS),
        *_describe_cautions(decision, REMARK_BY_CAUTION),
    ]
    incomplete_names = [
        f"{item} ({sanitize(', '.join(item.unknown), 80)})"
        for item in decision.list_items(Disposition.CREATE)
        if item.unknown
    ]
    if incomplete_names:
        remark = Remark("created without these fields, which etcdtui does not know", "Set them by hand.")
        lines.append(_format_remark(decision, incomplete_names, remark))
    return lines


def describe_named_skips(decision: RecoverDecision, skipped_items: Iterable[RecoveryItem]) -> Iterator[str]:
    """Say why each object that the user has asked for is skipped, unless a follow-up says so."""
    for item in skipped_items:
        if item.named and item.reason not in _ACTIONABLE_REASONS:
            yield _format_remark(
                decision, [f"{item} is missing and was left out"], REMARK_BY_REASON[item.reason]
            )


def explain_recovery(decision: RecoverDecision) -> tuple[str, ...]:
    objections = [f"Dry run of {item}: {item.objection}" for item in decision.items if item.objection]
    return (
        _describe_dry_run(decision),
        *objections[:MAX_LISTED_OBJECTIONS],
        *list_follow_ups(decision),
        *_describe_external_addresses(decision),
        *describe_reasons(decision, _INFORMATIONAL_REASONS),
    )


def _describe_dry_run(decision: RecoverDecision) -> str:
    refused_count = sum(bool(item.objection) for item in decision.items)
    untried_count = len(decision.list_items(Disposition.CREATE)) - decision.tried
    untried_text = f"; {format_number(untried_count)} cannot be tested in advance" if untried_count else ""
    return (
        f"Server dry run: {decision.tried - refused_count} accepted, {refused_count} refused{untried_text}."
    )


def describe_worst_loss(decision: RecoverDecision) -> str:
    """Return a warning about the most serious way in which the result will differ from the backup."""
    # Without data from before, a new status is as good as the old one.
    has_old_data = any(item.reason is DispositionReason.VOLUME_KEPT or item.claims for item in decision.items)
    cautions = [
        caution for caution in REMARK_BY_CAUTION if has_old_data or caution is not Caution.STATUS_LOST
    ]
    warnings = [*describe_reasons(decision, _DATA_REASONS), *_describe_cautions(decision, cautions)]
    if refused := [str(item) for item in decision.items if item.objection]:
        warnings.append(f"The server dry run refused {format_first_names(refused)}.")
    unrecoverable_reasons = (
        reason
        for reason in _ACTIONABLE_REASONS
        if reason.disposition is Disposition.UNRECOVERABLE and reason not in _DATA_REASONS
    )
    warnings += describe_reasons(decision, unrecoverable_reasons)
    warnings += _describe_external_addresses(decision)
    if len(warnings) > 1:
        return f"First of {format_large_count(len(warnings), 'warning')}. {warnings[0]}"
    return "".join(warnings)
