"""Common parts of dialogs: screen, frame, scrollable text."""

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

from rich.cells import cell_len
from textual import events
from textual.await_complete import AwaitComplete
from textual.binding import Binding, BindingType
from textual.containers import Vertical
from textual.screen import ModalScreen

from etcdtui.ui.rendering.styled_text import Paragraph
from etcdtui.ui.textual_private import SteadyScreen
from etcdtui.ui.widgets.text_view import TextView

MAX_HEIGHT_PERCENT = 92  # of the screen; must match max-height in dialogs.tcss
MIN_PADDED_ROWS = 20  # on a lower screen, a dialog has no padding and may take the whole height
PADDING_LINES = 2
TITLE_MARGIN_COLUMNS = 6  # the corners, and a line and a space on each side


class DialogScreen[Answer](ModalScreen[Answer], SteadyScreen[Answer]):
    """Base class of dialogs. Text that is too long scrolls, whichever button or field has the focus."""

    CSS_PATH: ClassVar[Any] = "../styles/dialogs.tcss"
    VERTICAL_BREAKPOINTS = [(0, "-low"), (MIN_PADDED_ROWS, "-high")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up", "scroll_text(-1)", "Up", show=False),
        Binding("down", "scroll_text(1)", "Down", show=False),
        Binding("pageup", "scroll_text(-10)", "Page up", show=False),
        Binding("pagedown", "scroll_text(10)", "Page down", show=False),
    ]

    @property
    def reserved_lines(self) -> int:
        """The lines needed for the frame, input field and buttons, which must stay visible."""
        return 8

    def on_resize(self) -> None:
        for body in self.query(DialogBody):
            body.fit_height()

    def dismiss(self, result: Answer | None = None) -> AwaitComplete:
        """Close the dialog only once. On a repeated key, Textual would also close the screen below."""
        return super().dismiss(result) if self.is_active else AwaitComplete()

    def action_scroll_text(self, lines: int) -> None:
        for body in self.query(DialogBody):
            body.scroll_relative(y=lines, animate=False)


class DialogBody(TextView, can_focus=False):
    """The text of a dialog. It grows to fit its content, and scrolls once it fills the screen."""

    def __init__(self, paragraphs: Iterable[Paragraph]) -> None:
        super().__init__(classes="body")
        self.set_paragraphs(tuple(paragraphs))

    def set_paragraphs(self, paragraphs: Sequence[Paragraph]) -> None:
        super().set_paragraphs(paragraphs)
        self.fit_height()

    def on_resize(self, event: events.Resize) -> None:
        super().on_resize(event)
        self.fit_height()

    def fit_height(self) -> None:
        width = self.scrollable_content_region.width
        if width and isinstance(self.screen, DialogScreen):
            rows = self.app.size.height
            usable_rows = rows + PADDING_LINES if rows < MIN_PADDED_ROWS else rows * MAX_HEIGHT_PERCENT // 100
            max_height = usable_rows - self.screen.reserved_lines
            height = max(1, min(self.measure_height(width), max_height))
            if self.styles.height is None or self.styles.height.value != height:
                self.styles.height = height


class Dialog(Vertical):
    """The frame of a dialog."""

    def __init__(self, *children: Any, title: str, css_class: str = "") -> None:
        super().__init__(*children, classes=f"dialog {css_class}".strip())
        self.border_title = title

    @property
    def is_fully_visible(self) -> bool:
        """Whether the title, all text, and every field and button can be seen without scrolling."""
        return (
            cell_len(str(self.border_title)) + TITLE_MARGIN_COLUMNS <= self.region.width
            and all(
                self.content_region.contains_region(child.region) for child in self.query("Button, Input")
            )
            and all(
                body.measure_height(body.size.width) <= body.size.height for body in self.query(DialogBody)
            )
        )
