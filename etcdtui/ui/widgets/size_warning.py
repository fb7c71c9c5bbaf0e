"""The page that replaces a question while the terminal is too small to show it."""

from typing import Any

from textual.content import Content
from textual.geometry import Size
from textual.screen import Screen
from textual.widget import Widget

MIN_COLUMNS, MIN_ROWS = 60, 20


def is_below_minimum_size(size: Size) -> bool:
    return size.width < MIN_COLUMNS or size.height < MIN_ROWS


class SizeWarning(Widget):
    """Covers the whole screen, so that no click reaches an answer. The app drops the keys."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    SizeWarning {
        layer: cover;
        dock: top;
        width: 100vw;
        height: 100vh;
        background: $background;
        content-align: center middle;
        text-align: center;
    }
    """

    def render(self) -> Content:
        width, height = self.app.size
        return Content.assemble(
            ("▲ The terminal is too small.\n", "bold $text-warning"),
            f"It has {width}×{height}. Enlarge it to {MIN_COLUMNS}×{MIN_ROWS} ",
            "to read and answer the question, or press Esc to go back.",
        )


def update_size_warning(screen: Screen[Any], *, is_shown: bool) -> bool:
    """Show or hide the warning, which is built when it is first needed. Return whether it was visible."""
    warning = next((child for child in screen.children if isinstance(child, SizeWarning)), None)
    was_shown = warning is not None and warning.display
    if warning is not None:
        warning.display = is_shown
    elif is_shown:
        screen.mount(SizeWarning())
    return was_shown
