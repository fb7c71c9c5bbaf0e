"""The plan of a recovery in words: as short for thousands of objects as for ten."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from etcdtui.model.hints import name_command
from etcdtui.procedures.engine.procedure import Labelled
from etcdtui.procedures.recover.decision import Fate, Item, Reason, RecoverDecision
from etcdtui.text import clean, grouped

NAMED = 3  # objects that a line names
WIDTH = 52  # characters for the kinds in a line of the summary

_REMARKS: Mapping[Reason, str] = {
    Reason.VOLUME_GONE: "created empty, the volume is gone",
    Reason.OTHER_RANGE: "has another UID range now, so pods may not read their old files",
    Reason.RANGE_SHARED: "gets its old UID range, which another namespace has now",
    Reason.UNREADABLE: "cannot be read",
    Reason.NOT_SERVED: "kind not served. Install its operator, or recover its CRD first",
    Reason.UNAVAILABLE: "the API does not answer for this kind. Recover again when it does",
    Reason.FORBIDDEN: "you lack a right",
    Reason.DELETING: "still being deleted. Plan again afterwards",
    Reason.OWNER_GONE: "made by an owner that does not return. Recover that",
    Reason.VOLUME_TAKEN: "another claim has the volume",
    Reason.VOLUME_DELETING: "the volume is being deleted. The policy Retain may still save it",
    Reason.VOLUME_DELETED: "its policy deleted the disk with it",
    Reason.NO_IMAGES: "created without pushed images. Build or push them again",
    Reason.NEWEST_VERSION: "may install a newer version of the operator",
    Reason.UNLINKED: "made by the cluster without these settings. Add them again",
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
    """For example ``124 (80 Secret, 30 ConfigMap, 14 more)``, or ``2 Job``."""
    kinds, rest = Counter(item.kind for item in items).most_common(), len(items)
    if len(kinds) == 1:
        return f"{grouped(rest)} {clean(kinds[0][0], 40)}"
    text = ""
    for kind, count in kinds:
        part = f" {grouped(count)} {clean(kind, 30)},"
        more = f" {grouped(rest - count)} more" if rest > count else ""
        if text and len(text + part + more) > WIDTH:
            text += f" {grouped(rest)} more"
            break
        text, rest = text + part, rest - count
    return f"{grouped(len(items))} ({text.strip(' ,')})"


def name_some(names: Sequence[str], most: int = NAMED) -> str:
    more = f" and {grouped(len(names) - most)} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more


def summarise(decided: RecoverDecision) -> Labelled:
    labels = {
        Fate.CREATE: "Create",
        Fate.EXISTS: "Exist already",
        Fate.LEFT: "By controllers",
        Fate.ENDED: "Not run again",
        Fate.LOST: "Cannot return",
    }
    return tuple(
        (label, count_kinds(items)) for fate, label in labels.items() if (items := decided.list_items(fate))
    )


def describe(decided: RecoverDecision, reasons: Sequence[Reason] = tuple(_REMARKS)) -> Iterator[str]:
    """A line for each of these reasons that applies."""
    for reason in reasons:
        if items := [item for item in decided.items if item.reason is reason]:
            names = [f"{item} ({clean(item.detail, 160)})" if item.detail else str(item) for item in items]
            remark = _REMARKS[reason].format(extract=name_command("extract BACKUP"))
            yield f"{name_some(names)}: {remark}."


def list_losses(decided: RecoverDecision) -> list[str]:
    """What a person has to see to afterwards."""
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
    untried = f"; {grouped(rest)} cannot be tried beforehand" if rest else ""
    return f"Server's dry run: {decided.tried - refused} accepted, {refused} refused{untried}."


def warn(decided: RecoverDecision) -> str:
    """The gravest of what will not be as it was."""
    if line := next(describe(decided, _WARNINGS), ""):
        return line
    if refused := [item for item in decided.items if item.objection]:
        return f"The server's dry run refused {name_some([str(item) for item in refused])}."
    return next(describe(decided, [reason for reason in _REMARKS if reason.fate is Fate.LOST]), "")
