"""Describes a recovery plan, as briefly for thousands of objects as for ten."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.procedures.engine.procedure import LabelledLines
from etcdtui.procedures.recover.decision import Disposition, DispositionReason, RecoverDecision, RecoveryItem
from etcdtui.text import format_number, sanitize

MAX_NAMES_PER_LINE = 3
MAX_LISTED_OBJECTIONS = 3
MAX_KIND_LIST_WIDTH = 52  # characters, in one line of the summary

_REMARK_BY_REASON: Mapping[DispositionReason, str] = {
    DispositionReason.VOLUME_GONE: "created empty, because the volume is gone",
    DispositionReason.OTHER_RANGE: "now has a different UID range, "
    "so pods may be unable to read their old files",
    DispositionReason.RANGE_SHARED: "gets its old UID range, which another namespace now uses",
    DispositionReason.UNREADABLE: "cannot be read",
    DispositionReason.NOT_SERVED: "kind not served. Install its operator, or recover its CRD first",
    DispositionReason.UNAVAILABLE: "the API is not responding for this kind. Recover again when it does",
    DispositionReason.FORBIDDEN: "permission denied",
    DispositionReason.DELETING: "still being deleted. Make a new plan when it is gone",
    DispositionReason.OWNER_GONE: "created by an owner that is not being recovered. Recover the owner",
    DispositionReason.VOLUME_TAKEN: "the volume is bound to another claim",
    DispositionReason.VOLUME_DELETING: "the volume is being deleted. "
    "Setting its policy to Retain may still save it",
    DispositionReason.VOLUME_DELETED: "its reclaim policy deleted the disk too",
    DispositionReason.NO_IMAGES: "created without pushed images. Build or push them again",
    DispositionReason.NEWEST_VERSION: "may install a newer version of the operator",
    DispositionReason.UNLINKED: "recreated by the cluster without these settings. Add them again",
    DispositionReason.NEW_TOKEN: "created with a new token",
    DispositionReason.SUSPENDED: "created suspended, in case the work has finished since",
    DispositionReason.VOLUME_KEPT: "bound to the retained volume again",
    DispositionReason.FINISHED: "not started again",
    DispositionReason.ONE_SHOT: "not created, as that would run it again. {extract} prints it",
    DispositionReason.WAS_DELETED: "being deleted at the time of the backup",
}
_WARNING_REASONS = (
    DispositionReason.VOLUME_GONE,
    DispositionReason.OTHER_RANGE,
    DispositionReason.RANGE_SHARED,
)
_INFORMATIONAL_REASONS = (
    DispositionReason.VOLUME_KEPT,
    DispositionReason.FINISHED,
    DispositionReason.ONE_SHOT,
    DispositionReason.WAS_DELETED,
)


def describe_target(decision: RecoverDecision) -> str:
    items_to_create = decision.list_items(Disposition.CREATE)
    if len(items_to_create) == 1:
        item = items_to_create[0]
        return f"only the empty {item}" if item.kind == "Namespace" else str(item)
    namespace_text = f" of {sanitize(decision.namespaces[0])}" if len(decision.namespaces) == 1 else ""
    return f"{format_number(len(items_to_create))} objects{namespace_text}"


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
        Disposition.FINISHED: "Not run again",
        Disposition.UNRECOVERABLE: "Unrecoverable",
    }
    return tuple(
        (label, format_kind_counts(items))
        for disposition, label in labels.items()
        if (items := decision.list_items(disposition))
    )


def describe_reasons(
    decision: RecoverDecision, reasons: Sequence[DispositionReason] = tuple(_REMARK_BY_REASON)
) -> Iterator[str]:
    """Yield one line for each of these reasons that applies to at least one object."""
    for reason in reasons:
        if items := [item for item in decision.items if item.reason is reason]:
            names = [f"{item} ({sanitize(item.detail, 160)})" if item.detail else str(item) for item in items]
            remark = _REMARK_BY_REASON[reason].format(extract=format_cli_command("extract BACKUP"))
            yield f"{format_first_names(names)}: {remark}."


def list_follow_ups(decision: RecoverDecision) -> list[str]:
    """List what the user has to take care of after the recovery."""
    actionable_reasons = [reason for reason in _REMARK_BY_REASON if reason not in _INFORMATIONAL_REASONS]
    lines = list(describe_reasons(decision, actionable_reasons))
    items_to_create = decision.list_items(Disposition.CREATE)
    incomplete_items = [
        f"{item} ({sanitize(', '.join(item.unknown), 80)})" for item in items_to_create if item.unknown
    ]
    if incomplete_items:
        lines.append(
            f"{format_first_names(incomplete_items)}: created without these fields, "
            "which etcdtui does not know."
        )
    return lines


def explain_recovery(decision: RecoverDecision) -> tuple[str, ...]:
    objections = [f"Dry run of {item}: {item.objection}" for item in decision.items if item.objection]
    return (
        _describe_dry_run(decision),
        *objections[:MAX_LISTED_OBJECTIONS],
        *list_follow_ups(decision),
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
    if line := next(describe_reasons(decision, _WARNING_REASONS), ""):
        return line
    if refused := [item for item in decision.items if item.objection]:
        return f"The server dry run refused {format_first_names([str(item) for item in refused])}."
    unrecoverable_reasons = [
        reason for reason in _REMARK_BY_REASON if reason.disposition is Disposition.UNRECOVERABLE
    ]
    return next(describe_reasons(decision, unrecoverable_reasons), "")
