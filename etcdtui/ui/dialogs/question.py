"""Dialog with a question and a few answers. The first answer is the safe one and has the focus."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Button

from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line, plain_line
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.dialog import Dialog, DialogBody
from etcdtui.ui.widgets.key_debounce import DebouncedDialog

SIDE_BY_SIDE_MIN_COLUMNS = 80  # on narrower screens the buttons are stacked


@dataclass(frozen=True, slots=True)
class AnswerOption:
    """One possible answer. The dialog returns its ``name`` when its ``key`` or button is pressed."""

    name: str
    key: str
    label: str
    dangerous: bool = False


class QuestionScreen(DebouncedDialog[str | None]):
    """Returns the name of the chosen option, or None on Esc, which is the key of the option that declines.

    It also closes with None once ``is_relevant`` returns False.
    """

    AUTO_FOCUS = "Button"
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (SIDE_BY_SIDE_MIN_COLUMNS, "-normal")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(None)", "Close", key_display="esc"),
        Binding("left", "app.focus_previous", "Previous", show=False),
        Binding("right", "app.focus_next", "Next", show=False),
    ]

    def __init__(
        self,
        question: str,
        messages: Sequence[str],
        options: Sequence[AnswerOption],
        details: Sequence[str] = (),
        title: str = "Are you sure?",
        is_relevant: Callable[[], bool] = lambda: True,
    ) -> None:
        super().__init__()
        self.heading = title
        self.question, self.messages, self.options, self.details = question, messages, options, details
        self._is_relevant = is_relevant

    def show_state(self, state: ScreenState) -> None:
        if not self._is_relevant():
            self.dismiss(None)

    @property
    def reserved_lines(self) -> int:
        if self.app.size.width >= SIDE_BY_SIDE_MIN_COLUMNS:
            return super().reserved_lines
        return super().reserved_lines + len(self.options) - 1  # stacked buttons take one line each

    def compose(self) -> ComposeResult:
        lines: list[Line] = [((sanitize(self.question), Role.STRONG),)]
        for message in self.messages:
            lines += [(), plain_line(sanitize(message, 1000))]
        if self.details:
            lines += [(), *(muted_line(sanitize(line)) for line in self.details)]
        buttons = [
            Button(
                f"{option.label}  {option.key}",
                id=f"option-{option.name}",
                compact=True,
                classes="-danger" if option.dangerous else "",
            )
            for option in self.options
        ]
        dangerous = any(option.dangerous for option in self.options)
        yield Dialog(
            DialogBody(map(Paragraph, lines)),
            Horizontal(*buttons, classes="buttons"),
            title=self.heading,
            css_class="-warn" if dangerous else "",
        )

    def on_key(self, event: events.Key) -> None:
        for option in self.options:
            if event.character == option.key:
                event.stop()
                self.dismiss(option.name)

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        self.dismiss((event.button.id or "").removeprefix("option-"))
