"""Describes a recovery plan, as briefly for thousands of objects as for ten."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from etcdtui.model.hints import name_command
from etcdtui.procedures.engine.procedure import Labelled
from etcdtui.procedures.recover.decision import Fate, Item, Reason, RecoverDecision
from etcdtui.text import clean, grouped

NAMED = 3
WIDTH = 52  # characters, in one line of the summary

_REMARKS: Mapping[Reason, str] = {
    Reason.VOLUME_GONE: "created empty, because the volume is gone",
    Reason.OTHER_RANGE: "now has a different UID range, so pods may be unable to read their old files",
    Reason.RANGE_SHARED: "gets its old UID range, which another namespace now uses",
    Reason.UNREADABLE: "cannot be read",
    Reason.NOT_SERVED: "kind not served. Install its operator, or recover its CRD first",
    Reason.UNAVAILABLE: "the API is not responding for this kind. Recover again when it does",
    Reason.FORBIDDEN: "permission denied",
    Reason.DELETING: "still being deleted. Make a new plan when it is gone",
    Reason.OWNER_GONE: "created by an owner that is not being recovered. Recover the owner",
    Reason.VOLUME_TAKEN: "the volume is bound to another claim",
    Reason.VOLUME_DELETING: "the volume is being deleted. Setting its policy to Retain may still save it",
    Reason.VOLUME_DELETED: "its reclaim policy deleted the disk too",
    Reason.NO_IMAGES: "created without pushed images. Build or push them again",
    Reason.NEWEST_VERSION: "may install a newer version of the operator",
    Reason.UNLINKED: "recreated by the cluster without these settings. Add them again",
    Reason.NEW_TOKEN: "created with a new token",
    Reason.SUSPENDED: "created suspended, in case the work has finished since",
    Reason.VOLUME_KEPT: "bound to the retained volume again",
    Reason.FINISHED: "not started again",
    Reason.ONE_SHOT: "not created, as that would run it again. {extract} prints it",
    Reason.WAS_DELETED: "being deleted at the time of the backup",
}
_WARNINGS = (Reason.VOLUME_GONE, Reason.OTHER_RANGE, Reason.RANGE_SHARED)
_FOR_INFORMATION = (Reason.VOLUME_KEPT, Reason.FINISHED, Reason.ONE_SHOT, Reason.WAS_DELETED)


def name_target(decided: RecoverDecision) -> str:
    created = decided.list_items(Fate.CREATE)
    if len(created) == 1:
        return f"only the empty {created[0]}" if created[0].kind == "Namespace" else str(created[0])
    place = f" of {clean(decided.namespaces[0])}" if len(decided.namespaces) == 1 else ""
    return f"{grouped(len(created))} objects{place}"


def count_kinds(items: Sequence[Item]) -> str:
    """Summarise the items by kind, for example ``124 (80 Secret, 30 ConfigMap, 14 more)`` or ``2 Job``."""
    kinds = Counter(item.kind for item in items).most_common()
    rest = len(items)
    if len(kinds) == 1:
        return f"{grouped(rest)} {clean(kinds[0][0], 40)}"
    text = ""
    for kind, count in kinds:
        part = f" {grouped(count)} {clean(kind, 30)},"
        more = f" {grouped(rest - count)} more" if rest > count else ""
        if text and len(text + part + more) > WIDTH:
            text += f" {grouped(rest)} more"
            break
        text += part
        rest -= count
    return f"{grouped(len(items))} ({text.strip(' ,')})"


def name_some(names: Sequence[str], most: int = NAMED) -> str:
    more = f" and {grouped(len(names) - most)} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more


def summarise(decided: RecoverDecision) -> Labelled:
    labels = {
        Fate.CREATE: "Create",
        Fate.EXISTS: "Already exist",
        Fate.LEFT: "By controllers",
        Fate.ENDED: "Not run again",
        Fate.LOST: "Unrecoverable",
    }
    return tuple(
        (label, count_kinds(items)) for fate, label in labels.items() if (items := decided.list_items(fate))
    )


def describe(decided: RecoverDecision, reasons: Sequence[Reason] = tuple(_REMARKS)) -> Iterator[str]:
    """Yield one line for each of these reasons that applies to at least one object."""
    for reason in reasons:
        if items := [item for item in decided.items if item.reason is reason]:
            names = [f"{item} ({clean(item.detail, 160)})" if item.detail else str(item) for item in items]
            remark = _REMARKS[reason].format(extract=name_command("extract BACKUP"))
            yield f"{name_some(names)}: {remark}."


def list_losses(decided: RecoverDecision) -> list[str]:
    """List what the user has to take care of after the recovery."""
    lines = list(describe(decided, [reason for reason in _REMARKS if reason not in _FOR_INFORMATION]))
    created = decided.list_items(Fate.CREATE)
    if cut := [f"{item} ({clean(', '.join(item.unknown), 80)})" for item in created if item.unknown]:
        lines.append(f"{name_some(cut)}: created without these fields, which etcdtui does not know.")
    return lines


def explain(decided: RecoverDecision) -> tuple[str, ...]:
    objections = [f"Dry run of {item}: {item.objection}" for item in decided.items if item.objection]
    return (
        _describe_dry_run(decided),
        *objections[:NAMED],
        *list_losses(decided),
        *describe(decided, _FOR_INFORMATION),
    )


def _describe_dry_run(decided: RecoverDecision) -> str:
    refused = sum(bool(item.objection) for item in decided.items)
    rest = len(decided.list_items(Fate.CREATE)) - decided.tried
    untried = f"; {grouped(rest)} cannot be tested in advance" if rest else ""
    return f"Server dry run: {decided.tried - refused} accepted, {refused} refused{untried}."


def warn(decided: RecoverDecision) -> str:
    """Return a warning about the most serious way in which the result will differ from the backup."""
    if line := next(describe(decided, _WARNINGS), ""):
        return line
    if refused := [item for item in decided.items if item.objection]:
        return f"The server dry run refused {name_some([str(item) for item in refused])}."
    return next(describe(decided, [reason for reason in _REMARKS if reason.fate is Fate.LOST]), "")
