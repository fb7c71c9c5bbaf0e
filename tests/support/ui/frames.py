"""The screen as text, compared with stored frames."""

from pathlib import Path

from textual.app import App

from tests.support.stored_text import assert_stored

FRAMES_DIRECTORY = Path(__file__).parents[2] / "ui" / "frames"


def render_frame(app: App[object]) -> str:
    """Displayed text without trailing spaces."""
    strips = app.screen._compositor.render_strips()
    return "\n".join("".join(segment.text for segment in strip).rstrip() for strip in strips) + "\n"


def assert_frame(app: App[object], name: str) -> None:
    """Check that the screen matches the stored frame ``name``."""
    if app._exception is not None:  # the last screen stays after a crash, and would be stored as the frame
        raise app._exception
    assert_stored(FRAMES_DIRECTORY / f"{name}.txt", render_frame(app))
