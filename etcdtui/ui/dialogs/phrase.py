"""Dialog that is confirmed by typing a phrase."""

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.widgets import Input

from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, plain_line
from etcdtui.ui.widgets.dialog import Dialog, DialogBody
from etcdtui.ui.widgets.key_debounce import DebouncedDialog


class PhraseScreen(DebouncedDialog[str | None]):
    """Returns the phrase once it is typed, or None on Esc."""

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss(None)", "Back", key_display="esc")]

    def __init__(self, question: str, messages: Sequence[str], phrase: str) -> None:
        super().__init__()
        self.question, self.messages, self.phrase = question, messages, phrase

    def compose(self) -> ComposeResult:
        lines: list[Line] = []
        for message in self.messages:
            lines += [plain_line(sanitize(message, 1000)), ()]
        lines.append((("Type ", Role.PLAIN), (f"“{sanitize(self.phrase)}”", Role.STRONG), (".", Role.PLAIN)))
        yield Dialog(
            DialogBody(map(Paragraph, lines)), Input(compact=True), title=self.question, css_class="-warn"
        )

    @on(Input.Submitted)
    def _submit_phrase(self, event: Input.Submitted) -> None:
        event.stop()
        if event.value.strip() == self.phrase:
            self.dismiss(self.phrase)
        else:
            self.notify(f"That does not match. Type “{sanitize(self.phrase)}”.", timeout=3, markup=False)
