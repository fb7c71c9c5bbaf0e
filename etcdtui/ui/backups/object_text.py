"""Text for an object's page. Secret values are masked unless ``revealed`` is set, also in copied text."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from etcdtui.model.backups.line_diff import DiffMarker, diff_lines
from etcdtui.openshift.objects.manifest import mask_secrets
from etcdtui.openshift.objects.yaml_writer import dump_yaml
from etcdtui.text import format_count, format_number, join_with_and, sanitize
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line, plain_line

# Wrapping happens on the event loop, so the page gets a bounded part of a huge object.
MAX_LINES: Final = 3000
MAX_CHARACTERS: Final = 100_000
MAX_LINE_LENGTH: Final = 2000
MAX_WRAP_INDENT: Final = 30
MAX_NAMED_FIELDS: Final = 4
CHANGED_SUFFIX: Final = " (changed)"
_DIFF_ROLES: Final = {
    DiffMarker.SAME: Role.PLAIN,
    DiffMarker.REMOVED: Role.WARN,
    DiffMarker.ADDED: Role.GOOD,
    DiffMarker.FOLDED: Role.MUTED,
}

ObjectDict = dict[str, Any]


@dataclass(frozen=True, slots=True)
class ObjectVersion:
    """An object in one backup or the cluster. With neither ``body`` nor ``problem``, it is absent there."""

    location: str
    body: ObjectDict | None = None
    unknown_fields: tuple[str, ...] = ()
    problem: str = ""


@dataclass(frozen=True, slots=True)
class ObjectText:
    """The text of an object's page. ``source`` follows the title, and ``full_text`` is for the clipboard."""

    source: Line = ()
    notes: Sequence[Line] = ()
    paragraphs: Sequence[Paragraph] = ()
    full_text: str = ""
    has_secrets: bool = False
    is_difference: bool = False


def describe_object(version: ObjectVersion, *other_versions: ObjectVersion, revealed: bool) -> ObjectText:
    """Return the YAML of ``version``. For the other versions, only explain what is missing."""
    notes = list(_explain_missing_data(*other_versions, version))
    if version.body is None:
        return ObjectText(notes=notes)
    body = _drop_metadata(version.body, "managedFields")
    masked = mask_secrets(body)
    full_text = dump_yaml(body if revealed else masked)
    paragraphs, truncation_note = _limit_to_page_size([(line, Role.PLAIN) for line in full_text.splitlines()])
    has_secrets = masked != body
    notes += [*_render_secrets_note(has_secrets, revealed), *truncation_note]
    return ObjectText(muted_line(f"  in {version.location}"), notes, paragraphs, full_text, has_secrets)


def describe_difference(before: ObjectVersion, after: ObjectVersion, *, revealed: bool) -> ObjectText:
    """Return the diff of two versions that both have a body, without metadata that changes on every write."""
    old = _drop_metadata(before.body or {}, "managedFields", "resourceVersion")
    new = _drop_metadata(after.body or {}, "managedFields", "resourceVersion")
    old_masked, new_masked = mask_secrets(old), mask_secrets(new)
    has_secrets = (old_masked, new_masked) != (old, new)
    if not revealed:
        new = _mark_changed_secrets(new_masked, old_masked, new, old)
        old = old_masked
    diff = diff_lines(dump_yaml(old).splitlines(), dump_yaml(new).splitlines())
    lines = [(f"{sign} {text}", _DIFF_ROLES[sign]) for sign, text in diff]
    paragraphs, truncation_note = _limit_to_page_size(lines)
    legend: Line = (
        (f"- {before.location}", Role.WARN),
        ("   ", Role.PLAIN),
        (f"+ {after.location}", Role.GOOD),
    )
    headline = (
        legend if lines else plain_line(f"It is the same in {before.location} and in {after.location}.")
    )
    notes = [
        headline,
        *_explain_missing_data(before, after),
        *_render_secrets_note(has_secrets, revealed),
        *truncation_note,
    ]
    full_text = "".join(f"{text}\n" for text, _ in lines)
    return ObjectText(
        muted_line("  difference"), notes, paragraphs, full_text, has_secrets, is_difference=True
    )


def _drop_metadata(body: ObjectDict, *names: str) -> ObjectDict:
    metadata = body.get("metadata")
    if not isinstance(metadata, dict):
        return body
    return {**body, "metadata": {name: value for name, value in metadata.items() if name not in names}}


def _mark_changed_secrets(new_masked: Any, old_masked: Any, new: Any, old: Any) -> Any:
    """Return ``new_masked`` with "(changed)" after each mask that hides a changed value.

    The four arguments are walked in parallel. A digest of the value is not used, because it would give away
    short secrets.
    """
    if new == old or new_masked == new:  # nothing changed, or nothing is masked
        return new_masked
    versions = (new_masked, old_masked, new, old)
    if all(isinstance(version, dict) for version in versions):
        shared_names = new_masked.keys() & old_masked.keys() & new.keys() & old.keys()
        return new_masked | {
            name: _mark_changed_secrets(new_masked[name], old_masked[name], new[name], old[name])
            for name in shared_names
        }
    if all(isinstance(version, list) for version in versions):
        flagged_items = [_mark_changed_secrets(*items) for items in zip(*versions, strict=False)]
        added_items = new_masked[len(flagged_items) :]
        return flagged_items + added_items
    return f"{new_masked}{CHANGED_SUFFIX}" if new_masked == old_masked else new_masked


def _explain_missing_data(*versions: ObjectVersion) -> Iterator[Line]:
    """Yield a note for each version that is unreadable, is absent, or has fields that cannot be shown."""
    for version in versions:
        if version.problem:
            message = f"Cannot read it from {version.location}. {sanitize(version.problem, 300)}"
            yield ("✗ ", Role.BAD), (message, Role.PLAIN)
        elif version.body is None:
            yield ((f"▲ It does not exist in {version.location}.", Role.WARN),)
        if version.unknown_fields:
            omitted_count = len(version.unknown_fields) - MAX_NAMED_FIELDS
            names = [sanitize(name, 60) for name in version.unknown_fields[:MAX_NAMED_FIELDS]]
            if omitted_count > 0:
                names.append(f"{omitted_count} more")
            yield ((f"▲ Unknown fields in {version.location}, not shown: {join_with_and(names)}", Role.WARN),)


def _render_secrets_note(has_secrets: bool, revealed: bool) -> list[Line]:
    if not has_secrets:
        return []
    if revealed:
        warning = ("▲ Secret values are shown. ", Role.WARN)
        return [(warning, ("Press ", Role.MUTED), ("s", Role.KEY), (" to mask them.", Role.MUTED))]
    note = ("Secret values are masked. Press ", Role.MUTED)
    return [(note, ("s", Role.KEY), (" to show them.", Role.MUTED))]


def _limit_to_page_size(lines: Sequence[tuple[str, Role]]) -> tuple[list[Paragraph], list[Line]]:
    """Return the paragraphs that fit within the limits, and a note if anything was left out."""
    paragraphs: list[Paragraph] = []
    characters_left = MAX_CHARACTERS
    for text, role in lines[:MAX_LINES]:
        visible_text = sanitize(text, MAX_LINE_LENGTH)
        characters_left -= len(visible_text)
        if characters_left < 0:
            break
        # A wrapped line continues just to the right of its diff marker and YAML indentation.
        indent = len(visible_text) - len(visible_text.lstrip("+- ")) + 2
        paragraphs.append(Paragraph(((visible_text, role),), min(indent, MAX_WRAP_INDENT)))
    if len(paragraphs) < len(lines):
        truncation_note = (
            f"The first {format_number(len(paragraphs))} of {format_count(len(lines), 'line')} are shown. "
        )
    elif any(len(text) > MAX_LINE_LENGTH for text, _ in lines):
        truncation_note = "Long lines are shortened. "
    else:
        return paragraphs, []
    return paragraphs, [
        ((f"{truncation_note}Press ", Role.MUTED), ("y", Role.KEY), (" to copy everything.", Role.MUTED))
    ]
