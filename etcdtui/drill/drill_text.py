"""Formats the list of drills, the briefing and the evaluation as lines for the terminal."""

import textwrap
from collections.abc import Iterable, Iterator
from pathlib import Path

from etcdtui.drill.debrief import Debrief
from etcdtui.drill.definitions import MANUAL_ACTIONS, Drill

WRAP_COLUMNS = 78


def format_drill_list(drills: Iterable[Drill]) -> Iterator[str]:
    """Yield one line for each drill."""
    all_drills = tuple(drills)
    width = max(len(drill.name) for drill in all_drills)
    for drill in all_drills:
        yield f"  {drill.name:<{width}}  {drill.title}"
    yield ""
    yield "Start a drill with: etcdtui demo --drill NAME"


def format_briefing(drill: Drill, directory: Path) -> Iterator[str]:
    """Yield the text that is shown at the start of a drill."""
    yield ""
    yield f"DRILL {drill.name}"
    yield from wrap_paragraph(drill.story)
    yield ""
    yield from wrap_paragraph(f"Goal: {drill.goal}")
    yield from wrap_paragraph("When you are done or stuck, press q to quit etcdtui and see how it went.")
    yield ""
    yield "You can have these actions run on the machines, after q or from another shell:"
    yield from format_manual_actions()
    yield "In a second terminal:"
    yield f"  etcdtui lab do {directory} ACTION NODE"


def format_manual_actions() -> Iterator[str]:
    """Yield one line for each action that the user can request on the machines."""
    for action, description in MANUAL_ACTIONS.items():
        yield f"  {action:<13} {description}"


def format_unreached_goal(unmet_goals: Iterable[str]) -> Iterator[str]:
    """Yield the text that is shown if the user quits etcdtui before the goal is reached."""
    yield ""
    yield from wrap_paragraph(f"The goal has not been reached yet: {'; '.join(unmet_goals)}.")
    yield "  enter          back to etcdtui"
    yield "  ACTION NODE    run an action on a machine (? lists all actions)"
    yield "  end            end the drill and see how it went"


def format_evaluation(debrief: Debrief) -> Iterator[str]:
    """Yield the text that is shown at the end of a drill."""
    yield ""
    yield "HOW IT WENT"
    yield from wrap_paragraph(f"{'✓' if debrief.goal_reached else '✗'} {debrief.outcome}", "  ")
    for message in debrief.causes:
        yield from wrap_paragraph(f"· {message}", "  ")
    for mistake, reason in debrief.mistakes_made.items():
        yield from wrap_paragraph(f"✗ Mistake: {mistake.value} ({reason}).", "  ")
    for mistake, reason in debrief.mistakes_avoided.items():
        yield from wrap_paragraph(f"✓ Avoided: {mistake.value} ({reason}).", "  ")
    if debrief.unnecessary_steps:
        yield from wrap_paragraph("Unnecessary steps:")
        for message in debrief.unnecessary_steps:
            yield from wrap_paragraph(f"· {message}", "  ")
    else:
        yield "No unnecessary steps."
    yield from wrap_paragraph(f"Solution: {debrief.solution}")


def wrap_paragraph(text: str, hanging_indent: str = "") -> list[str]:
    """Wrap the text at spaces only, and return the lines."""
    return textwrap.wrap(
        text, WRAP_COLUMNS, subsequent_indent=hanging_indent, break_long_words=False, break_on_hyphens=False
    )
