"""The difference between two indented texts, line by line. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from enum import StrEnum
from typing import Final, NamedTuple

MAX_DIFFLIB_LINES: Final = 1000  # difflib takes quadratic time or worse
CONTEXT_LINES: Final = 2  # unchanged lines before and after a change


class DiffMarker(StrEnum):
    """What happened to a line. ``FOLDED`` stands for unchanged lines that are left out."""

    SAME = " "
    REMOVED = "-"
    ADDED = "+"
    FOLDED = "…"


DiffLine = tuple[DiffMarker, str]


def diff_lines(before: Sequence[str], after: Sequence[str]) -> list[DiffLine]:
    """Return the changed lines with their neighbours and the lines that they are nested in."""
    if before == after:
        return []
    align = _align_with_difflib if max(len(before), len(after)) <= MAX_DIFFLIB_LINES else _align_in_one_pass
    lines = list(align(before, after))
    visible = _select_visible_lines(lines)
    folded: list[DiffLine] = []
    for index, line in enumerate(lines):
        if index in visible:
            folded.append(line)
        elif index - 1 in visible:  # one marker stands for the hidden lines that start here
            folded.append((DiffMarker.FOLDED, ""))
    return folded


def _align_with_difflib(before: Sequence[str], after: Sequence[str]) -> Iterator[DiffLine]:
    for tag, old, old_end, new, new_end in SequenceMatcher(None, before, after).get_opcodes():
        if tag == "equal":
            yield from ((DiffMarker.SAME, line) for line in before[old:old_end])
        else:
            yield from ((DiffMarker.REMOVED, line) for line in before[old:old_end])
            yield from ((DiffMarker.ADDED, line) for line in after[new:new_end])


def _align_in_one_pass(before: Sequence[str], after: Sequence[str]) -> Iterator[DiffLine]:
    """Align the lines in linear time. The diff is correct, but not always the shortest."""
    # For each text, how many more times it is still to come in ``after`` than in ``before``.
    surplus = Counter(after)
    surplus.subtract(before)
    old = new = 0
    while old < len(before) and new < len(after):
        if before[old] == after[new]:
            yield DiffMarker.SAME, before[old]
            old, new = old + 1, new + 1
        elif surplus[before[old]] < 0 or surplus[after[new]] <= 0:
            yield DiffMarker.REMOVED, before[old]
            surplus[before[old]] += 1
            old += 1
        else:
            yield DiffMarker.ADDED, after[new]
            surplus[after[new]] -= 1
            new += 1
    yield from ((DiffMarker.REMOVED, line) for line in before[old:])
    yield from ((DiffMarker.ADDED, line) for line in after[new:])


class _Parent(NamedTuple):
    """A line in which the following, deeper lines are nested."""

    depth: int
    line_index: int


def _select_visible_lines(lines: Sequence[DiffLine]) -> set[int]:
    """Return the indexes of the changed lines, their neighbours, and the lines that they are nested in."""
    visible: set[int] = set()
    parents: list[_Parent] = []
    for index, (marker, text) in enumerate(lines):
        stripped = text.lstrip(" ")
        if stripped:
            depth = len(text) - len(stripped)
            if stripped.startswith("- "):  # YAML does not indent the items of a list below their key
                depth += 1
            while parents and parents[-1].depth >= depth:
                parents.pop()
            parents.append(_Parent(depth, index))
        if marker is not DiffMarker.SAME:
            visible.update(range(max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1))
            visible.update(parent.line_index for parent in parents)
    return visible
