"""Formats the list of drills, the briefing and the evaluation as lines for the terminal."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Iterator
from pathlib import Path

from etcdtui.drill.debrief import Debrief
from etcdtui.drill.definitions import HANDS, Drill

WIDTH = 78


def listing(drills: Iterable[Drill]) -> Iterator[str]:
    """Yield one line for each drill."""
    known = tuple(drills)
    width = max(len(drill.name) for drill in known)
    for drill in known:
        yield f"  {drill.name:<{width}}  {drill.title}"
    yield ""
    yield "Start a drill with: etcdtui demo --drill NAME"


def briefing(drill: Drill, directory: Path) -> Iterator[str]:
    """Yield the text that is shown at the start of a drill."""
    yield ""
    yield f"DRILL {drill.name}"
    yield from paragraph(drill.story)
    yield ""
    yield from paragraph(f"Goal: {drill.goal}")
    yield from paragraph("When you are done or stuck, press q to quit etcdtui and see how it went.")
    yield ""
    yield "You can have these actions run on the machines, after q or from another shell:"
    yield from hands()
    yield "In a second terminal:"
    yield f"  etcdtui lab do {directory} ACTION NODE"


def hands() -> Iterator[str]:
    """Yield one line for each action that the user can request on the machines."""
    for action, what in HANDS.items():
        yield f"  {action:<13} {what}"


def unreached(lacks: Iterable[str]) -> Iterator[str]:
    """Yield the text that is shown if the user quits etcdtui before the goal is reached."""
    yield ""
    yield from paragraph(f"The goal has not been reached yet: {'; '.join(lacks)}.")
    yield "  enter          back to etcdtui"
    yield "  ACTION NODE    run an action on a machine (? lists all actions)"
    yield "  end            end the drill and see how it went"


def evaluation(seen: Debrief) -> Iterator[str]:
    yield ""
    yield "HOW IT WENT"
    yield from paragraph(f"{'✓' if seen.reached else '✗'} {seen.outcome}", "  ")
    for sentence in seen.causes:
        yield from paragraph(f"· {sentence}", "  ")
    for danger, why in seen.walked_into.items():
        yield from paragraph(f"✗ Mistake: {danger.value} ({why}).", "  ")
    for danger, why in seen.avoided.items():
        yield from paragraph(f"✓ Avoided: {danger.value} ({why}).", "  ")
    if seen.needless:
        yield from paragraph("Unnecessary steps:")
        for sentence in seen.needless:
            yield from paragraph(f"· {sentence}", "  ")
    else:
        yield "No unnecessary steps."
    yield from paragraph(f"Solution: {seen.cure}")


def paragraph(words: str, hang: str = "") -> list[str]:
    """Wrap the text at spaces only, and return the lines."""
    return textwrap.wrap(words, WIDTH, subsequent_indent=hang, break_long_words=False, break_on_hyphens=False)
