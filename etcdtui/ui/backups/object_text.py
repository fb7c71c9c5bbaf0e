"""Text for an object's page. Secret values are masked unless ``revealed`` is set, also in copied text."""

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
DEEPEST_INDENT: Final = 30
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
    """An object in one backup or the cluster. With neither ``body`` nor ``problem``, it is absent there."""

    place: str
    body: Body | None = None
    unknown: tuple[str, ...] = ()
    problem: str = ""


@dataclass(frozen=True, slots=True)
class ObjectText:
    """The text of an object's page. ``source`` follows the title, and ``full_text`` is for the clipboard."""

    source: Line = ()
    notes: Sequence[Line] = ()
    paragraphs: Sequence[Paragraph] = ()
    whole: str = ""
    secret: bool = False
    is_difference: bool = False


def describe_object(shown: Version, *others: Version, revealed: bool) -> ObjectText:
    """Return the YAML of ``version``. For the other versions, only explain what is missing."""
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
    """Return the diff of two versions that both have a body, without metadata that changes on every write."""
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
    """Return ``masked`` with "(changed)" after each mask that hides a changed value.

    A digest of the value is not used, because it would give away short secrets.
    """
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
            message = f"Cannot read it from {one.place}. {clean(one.problem, 300)}"
            yield ("✗ ", Role.BAD), (message, Role.PLAIN)
        elif one.body is None:
            yield ((f"▲ It does not exist in {one.place}.", Role.WARN),)
        if one.unknown:
            omitted_count = len(one.unknown) - MOST_FIELDS
            names = [clean(name, 60) for name in one.unknown[:MOST_FIELDS]]
            if omitted_count > 0:
                names.append(f"{omitted_count} more")
            yield ((f"▲ Unknown fields in {one.place}, not shown: {listed(names)}", Role.WARN),)


def _note_secrets(secret: bool, revealed: bool) -> list[Line]:
    if not secret:
        return []
    if revealed:
        warning = ("▲ Secret values are shown. ", Role.WARN)
        return [(warning, ("Press ", Role.MUTED), ("s", Role.KEY), (" to mask them.", Role.MUTED))]
    note = ("Secret values are masked. Press ", Role.MUTED)
    return [(note, ("s", Role.KEY), (" to show them.", Role.MUTED))]


def _lay_out(lines: Sequence[tuple[str, Role]]) -> tuple[list[Paragraph], list[Line]]:
    """Return the paragraphs that fit within the limits, and a note if anything was left out."""
    paragraphs: list[Paragraph] = []
    room = MOST_CHARACTERS
    for text, role in lines[:MOST_LINES]:
        shown = clean(text, LONGEST_LINE)
        room -= len(shown)
        if room < 0:
            break
        indent = len(shown) - len(shown.lstrip("+- ")) + 2
        paragraphs.append(Paragraph(((shown, role),), min(indent, DEEPEST_INDENT)))
    if len(paragraphs) < len(lines):
        cut = f"The first {grouped(len(paragraphs))} of {counted(len(lines), 'line')} are shown. "
    elif any(len(text) > LONGEST_LINE for text, _ in lines):
        cut = "Long lines are shortened. "
    else:
        return paragraphs, []
    return paragraphs, [((f"{cut}Press ", Role.MUTED), ("y", Role.KEY), (" to copy everything.", Role.MUTED))]
