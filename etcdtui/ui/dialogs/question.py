"""Dialog with a question and a few answers. The first answer is the safe one and has the focus."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Button

from etcdtui.text import clean
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted, plain
from etcdtui.ui.widgets.dialog import Body, Dialog
from etcdtui.ui.widgets.key_debounce import DebouncedDialog

WIDE = 80  # on narrower screens the buttons are stacked


@dataclass(frozen=True, slots=True)
class Option:
    """One possible answer. The dialog returns its ``name`` when its ``key`` or button is pressed."""

    name: str
    key: str
    words: str
    dangerous: bool = False


class AskScreen(DebouncedDialog[str | None]):
    """Returns the name of the chosen option, or None on Esc."""

    AUTO_FOCUS = "Button"
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (WIDE, "-normal")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(None)", "Close", key_display="esc"),
        Binding("left", "app.focus_previous", "Previous", show=False),
        Binding("right", "app.focus_next", "Next", show=False),
    ]

    def __init__(
        self,
        question: str,
        sentences: Sequence[str],
        options: Sequence[Option],
        details: Sequence[str] = (),
        title: str = "Are you sure?",
    ) -> None:
        super().__init__()
        self.heading = title
        self.question, self.sentences, self.options, self.details = question, sentences, options, details

    @property
    def around(self) -> int:
        return super().around + (len(self.options) - 1 if self.app.size.width < WIDE else 0)

    def compose(self) -> ComposeResult:
        lines: list[Line] = [((clean(self.question), Role.STRONG),)]
        for sentence in self.sentences:
            lines += [(), plain(clean(sentence, 1000))]
        if self.details:
            lines += [(), *(muted(clean(line)) for line in self.details)]
        buttons = [
            Button(
                f"{o.words}  {o.key}",
                id=f"option-{o.name}",
                compact=True,
                classes="-danger" if o.dangerous else "",
            )
            for o in self.options
        ]
        dangerous = any(option.dangerous for option in self.options)
        yield Dialog(
            Body(map(Paragraph, lines)),
            Horizontal(*buttons, classes="buttons"),
            title=self.heading,
            kind="-warn" if dangerous else "",
        )

    def on_key(self, event: events.Key) -> None:
        for option in self.options:
            if event.character == option.key:
                event.stop()
                self.dismiss(option.name)

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        self.dismiss((event.button.id or "").removeprefix("option-"))
