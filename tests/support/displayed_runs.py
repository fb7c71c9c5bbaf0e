"""Builds a run as the screen holds it, without a terminal."""

from collections.abc import Iterable

from etcdtui.procedures.engine.events import Event
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.ui.procedure.run_state import DisplayedRun
from etcdtui.ui.rendering.styled_text import Line, to_plain_text


def replay_events(procedure: Procedure, events: Iterable[Event]) -> DisplayedRun:
    run = DisplayedRun(procedure, lambda: 1.0)
    run.start()
    for event in events:
        run.apply_event(event)
    return run


def join_lines(lines: Iterable[Line]) -> str:
    """Return the text of the lines with single spaces, however it was wrapped."""
    return " ".join(word for line in lines for word in to_plain_text(line).split())
