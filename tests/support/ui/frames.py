"""The screen as text, compared with stored frames. ETCDTUI_UPDATE_FRAMES=1 updates them."""

from __future__ import annotations

import os
from pathlib import Path

from textual.app import App

FRAMES_DIRECTORY = Path(__file__).parents[2] / "ui" / "frames"


def render_frame(app: App[object]) -> str:
    """Displayed text without trailing spaces."""
    strips = app.screen._compositor.render_strips()
    return "\n".join("".join(segment.text for segment in strip).rstrip() for strip in strips) + "\n"


def assert_frame(app: App[object], name: str) -> None:
    """Check that the screen matches the stored frame ``name``."""
    if app._exception is not None:  # the last screen stays after a crash, and would be stored as the frame
        raise app._exception
    path, actual = FRAMES_DIRECTORY / f"{name}.txt", render_frame(app)
    if os.environ.get("ETCDTUI_UPDATE_FRAMES"):
        path.write_text(actual, encoding="utf-8")
        return
    assert path.exists(), f"no golden frame {path.name}; run with ETCDTUI_UPDATE_FRAMES=1"
    assert actual == path.read_text(encoding="utf-8"), f"the screen differs from {path.name}:\n{actual}"
