"""Dialog for a short reason, which is recorded."""

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.widgets import Input

from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Paragraph, muted_line, plain_line
from etcdtui.ui.widgets.dialog import Dialog, DialogBody
from etcdtui.ui.widgets.key_debounce import DebouncedDialog


class ReasonScreen(DebouncedDialog[str | None]):
    """Returns the typed reason, which is never empty, or None on Esc."""

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss(None)", "Back", key_display="esc")]

    def __init__(self, question: str, subject: str, notes: Sequence[str] = ()) -> None:
        super().__init__()
        self.question, self.subject, self.notes = question, subject, notes

    def compose(self) -> ComposeResult:
        lines: list[Line] = [plain_line(sanitize(self.subject)), ()]
        for note in filter(None, self.notes):
            lines += [plain_line(sanitize(note, 4000)), ()]
        lines.append(muted_line("The reason is recorded."))
        yield Dialog(
            DialogBody(map(Paragraph, lines)),
            Input(compact=True, placeholder="in a few words"),
            title=self.question,
            css_class="-warn",
        )

    @on(Input.Submitted)
    def _submit_reason(self, event: Input.Submitted) -> None:
        event.stop()
        if event.value.strip():
            self.dismiss(event.value.strip())
        else:
            self.notify("A reason is required. Type a few words.", timeout=3, markup=False)
