"""Dialog for a short reason, which is recorded."""

from __future__ import annotations

from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.widgets import Input

from etcdtui.text import clean
from etcdtui.ui.rendering.styled_text import Paragraph, muted, plain
from etcdtui.ui.widgets.dialog import Body, Dialog
from etcdtui.ui.widgets.key_debounce import DebouncedDialog


class ReasonScreen(DebouncedDialog[str | None]):
    """Returns the typed reason, which is never empty, or None on Esc."""

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss(None)", "Back", key_display="esc")]

    def __init__(self, question: str, about: str) -> None:
        super().__init__()
        self.question, self.about = question, about

    def compose(self) -> ComposeResult:
        lines = plain(clean(self.about)), (), muted("The reason is recorded.")
        yield Dialog(
            Body(map(Paragraph, lines)),
            Input(compact=True, placeholder="in a few words"),
            title=self.question,
            kind="-warn",
        )

    @on(Input.Submitted)
    def _entered(self, event: Input.Submitted) -> None:
        event.stop()
        if event.value.strip():
            self.dismiss(event.value.strip())
        else:
            self.notify("A reason is required. Type a few words.", timeout=3, markup=False)
