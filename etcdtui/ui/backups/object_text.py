"""Texts of an object's page. Secret values are masked unless ``revealed``, also in what is copied."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from etcdtui.model.line_diff import Sign, diff_lines
from etcdtui.openshift.objects.manifest import dump_yaml, mask_secrets
from etcdtui.text import clean, counted, grouped, listed
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted, plain

# Wrapping happens on the event loop, so the page gets a bounded part of a huge object.
MOST_LINES: Final = 3000
MOST_CHARACTERS: Final = 100_000
LONGEST_LINE: Final = 2000
DEEPEST_INDENT: Final = 30  # of a wrapped line
MOST_FIELDS: Final = 4
CHANGED: Final = " (changed)"
_ROLES: Final = {
    Sign.SAME: Role.PLAIN,
    Sign.REMOVED: Role.WARN,
    Sign.ADDED: Role.GOOD,
    Sign.FOLDED: Role.MUTED,
}

Body = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Version:
    """An object in one place. Without ``body`` and ``problem``, that place has no such object."""

    place: str
    body: Body | None = None
    unknown: tuple[str, ...] = ()
    problem: str = ""


@dataclass(frozen=True, slots=True)
class ObjectText:
    """``source`` follows the title. ``whole`` is for the clipboard. ``secret``: there are values to mask."""

    source: Line = ()
    notes: Sequence[Line] = ()
    paragraphs: Sequence[Paragraph] = ()
    whole: str = ""
    secret: bool = False
    is_difference: bool = False


def describe_object(shown: Version, *others: Version, revealed: bool) -> ObjectText:
    """The YAML of ``shown``; of the others only why they have no body."""
    notes = list(_explain_gaps(*others, shown))
    if shown.body is None:
        return ObjectText(notes=notes)
    body = _drop_metadata(shown.body, "managedFields")
    masked = mask_secrets(body)
    whole = dump_yaml(body if revealed else masked)
    paragraphs, cut = _lay_out([(line, Role.PLAIN) for line in whole.splitlines()])
    secret = masked != body
    notes += [*_note_secrets(secret, revealed), *cut]
    return ObjectText(muted(f"  in {shown.place}"), notes, paragraphs, whole, secret)


def describe_difference(before: Version, after: Version, *, revealed: bool) -> ObjectText:
    """Both have a body. What the server notes down about every write is left out."""
    old, new = (_drop_metadata(one.body or {}, "managedFields", "resourceVersion") for one in (before, after))
    old_masked, new_masked = mask_secrets(old), mask_secrets(new)
    secret = (old_masked, new_masked) != (old, new)
    if not revealed:
        old, new = old_masked, _flag_changes(new_masked, old_masked, new, old)
    found = diff_lines(dump_yaml(old).splitlines(), dump_yaml(new).splitlines())
    lines = [(f"{sign} {text}", _ROLES[sign]) for sign, text in found]
    paragraphs, cut = _lay_out(lines)
    legend: Line = ((f"- {before.place}", Role.WARN), ("   ", Role.PLAIN), (f"+ {after.place}", Role.GOOD))
    first = legend if lines else plain(f"It is the same in {before.place} and in {after.place}.")
    notes = [first, *_explain_gaps(before, after), *_note_secrets(secret, revealed), *cut]
    whole = "".join(f"{text}\n" for text, _ in lines)
    return ObjectText(muted("  difference"), notes, paragraphs, whole, secret, is_difference=True)


def _drop_metadata(body: Body, *names: str) -> Body:
    metadata = body.get("metadata")
    if not isinstance(metadata, dict):
        return body
    return {**body, "metadata": {name: value for name, value in metadata.items() if name not in names}}


def _flag_changes(masked: Any, old_masked: Any, new: Any, old: Any) -> Any:
    """``masked``, with a word behind each mask that hides a change. A digest would betray short secrets."""
    if new == old or masked == new:
        return masked
    values = (masked, old_masked, new, old)
    if all(isinstance(value, dict) for value in values):
        shared = masked.keys() & old_masked.keys() & new.keys() & old.keys()
        return masked | {name: _flag_changes(*(value[name] for value in values)) for name in shared}
    if all(isinstance(value, list) for value in values):
        flagged = [_flag_changes(*items) for items in zip(*values, strict=False)]
        return flagged + masked[len(flagged) :]
    return f"{masked}{CHANGED}" if masked == old_masked else masked


def _explain_gaps(*versions: Version) -> Iterator[Line]:
    for one in versions:
        if one.problem:
            yield ("✗ ", Role.BAD), (f"Cannot read it in {one.place}. {clean(one.problem, 300)}", Role.PLAIN)
        elif one.body is None:
            yield ((f"▲ It does not exist in {one.place}.", Role.WARN),)
        if one.unknown:
            more = len(one.unknown) - MOST_FIELDS
            names = [clean(name, 60) for name in one.unknown[:MOST_FIELDS]] + [f"{more} more"] * (more > 0)
            yield ((f"▲ Unknown fields in {one.place}, not shown: {listed(names)}", Role.WARN),)


def _note_secrets(secret: bool, revealed: bool) -> list[Line]:
    if not secret:
        return []
    if revealed:
        return [(("▲ Secret values are shown. ", Role.WARN), ("s", Role.KEY), (" masks them.", Role.MUTED))]
    return [(("Secret values are masked. ", Role.MUTED), ("s", Role.KEY), (" shows them.", Role.MUTED))]


def _lay_out(lines: Sequence[tuple[str, Role]]) -> tuple[list[Paragraph], list[Line]]:
    """The paragraphs within the limits, and a note if something is left out."""
    paragraphs: list[Paragraph] = []
    room = MOST_CHARACTERS
    for text, role in lines[:MOST_LINES]:
        shown = clean(text, LONGEST_LINE)
        if (room := room - len(shown)) < 0:
            break
        indent = len(shown) - len(shown.lstrip("+- ")) + 2
        paragraphs.append(Paragraph(((shown, role),), min(indent, DEEPEST_INDENT)))
    if len(paragraphs) < len(lines):
        cut = f"The first {grouped(len(paragraphs))} of {counted(len(lines), 'line')} are shown. "
    elif any(len(text) > LONGEST_LINE for text, _ in lines):
        cut = "Long lines are shortened. "
    else:
        return paragraphs, []
    return paragraphs, [((cut, Role.MUTED), ("y", Role.KEY), (" copies all.", Role.MUTED))]
