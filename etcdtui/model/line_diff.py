"""The difference between two indented texts, line by line. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from enum import StrEnum
from typing import Final

ALIGNED: Final = 1000  # difflib takes quadratic time or worse
CONTEXT: Final = 2  # unchanged lines before and after a change


class Sign(StrEnum):
    """What happened to a line. ``FOLDED`` stands for unchanged lines that are left out."""

    SAME = " "
    REMOVED = "-"
    ADDED = "+"
    FOLDED = "…"


DiffLine = tuple[Sign, str]


def diff_lines(before: Sequence[str], after: Sequence[str]) -> list[DiffLine]:
    """Return the changed lines with their neighbours and the lines that they are nested in."""
    if before == after:
        return []
    align = _align_well if max(len(before), len(after)) <= ALIGNED else _align_quickly
    lines = list(align(before, after))
    kept = _choose_lines(lines)
    return [
        line if number in kept else (Sign.FOLDED, "")
        for number, line in enumerate(lines)
        if number in kept or number - 1 in kept
    ]


def _align_well(before: Sequence[str], after: Sequence[str]) -> Iterator[DiffLine]:
    for tag, old, old_end, new, new_end in SequenceMatcher(None, before, after).get_opcodes():
        if tag == "equal":
            yield from ((Sign.SAME, line) for line in before[old:old_end])
        else:
            yield from ((Sign.REMOVED, line) for line in before[old:old_end])
            yield from ((Sign.ADDED, line) for line in after[new:new_end])


def _align_quickly(before: Sequence[str], after: Sequence[str]) -> Iterator[DiffLine]:
    """Align the lines in linear time. The diff is correct, but not always the shortest."""
    surplus = Counter(after)  # counts the lines that are still to come
    surplus.subtract(before)
    old = new = 0
    while old < len(before) and new < len(after):
        if before[old] == after[new]:
            yield Sign.SAME, before[old]
            old, new = old + 1, new + 1
        elif surplus[before[old]] < 0 or surplus[after[new]] <= 0:
            yield Sign.REMOVED, before[old]
            surplus[before[old]] += 1
            old += 1
        else:
            yield Sign.ADDED, after[new]
            surplus[after[new]] -= 1
            new += 1
    yield from ((Sign.REMOVED, line) for line in before[old:])
    yield from ((Sign.ADDED, line) for line in after[new:])


def _choose_lines(lines: Sequence[DiffLine]) -> set[int]:
    kept: set[int] = set()
    parents: list[tuple[int, int]] = []  # depth and index
    for number, (sign, text) in enumerate(lines):
        if bare := text.lstrip(" "):
            # YAML does not indent the items of a list below their key.
            depth = len(text) - len(bare) + bare.startswith("- ")
            while parents and parents[-1][0] >= depth:
                parents.pop()
            parents.append((depth, number))
        if sign is not Sign.SAME:
            kept.update(range(max(0, number - CONTEXT), number + CONTEXT + 1), (at for _, at in parents))
    return kept
