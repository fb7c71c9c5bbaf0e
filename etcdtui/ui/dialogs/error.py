"""Dialog with an error or a refusal, in full."""

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Button

from etcdtui.advice_text import list_commands
from etcdtui.errors import EtcdTuiError, NotAllowed, NothingToDo
from etcdtui.guidance.step_text import list_step_details
from etcdtui.text import sanitize, sanitize_lines
from etcdtui.ui.rendering.styled_text import Paragraph, Role, join_commands, plain_line
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.dialog import Dialog, DialogBody, DialogScreen


class ErrorScreen(DialogScreen[None]):
    """Shows an error message and its next step."""

    AUTO_FOCUS = "Button"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,enter,q", "dismiss", "Close", key_display="esc"),
        Binding("y", "copy", "Copy"),
    ]

    def __init__(self, error: EtcdTuiError) -> None:
        super().__init__()
        self.error = error
        self._commands = ""

    def compose(self) -> ComposeResult:
        message = self.error.message
        lines = [sanitize(message, 2000)] if list_commands(message) else sanitize_lines(message)
        paragraphs = [Paragraph(plain_line(line)) for line in lines]
        if self.error.hint:
            hint = sanitize(self.error.hint, 2000)
            paragraphs += [Paragraph(()), Paragraph((("→ ", Role.KEY), (hint, Role.PLAIN)), 2)]
        title, css_class = "Failed", "-bad"
        if isinstance(self.error, NothingToDo):
            title, css_class = "Nothing to do", ""
        elif isinstance(self.error, NotAllowed):
            title, css_class = "Not possible", "-warn"
            details = list_step_details(self.error.next_step, self.error.hint)
            paragraphs += [
                Paragraph((("  ", Role.PLAIN), (sanitize(line, 2000), Role.PLAIN)), 2) for line in details
            ]
        self._commands = join_commands(paragraphs)
        yield Dialog(
            DialogBody(paragraphs),
            Horizontal(Button("Close  esc", id="close", compact=True), classes="buttons"),
            title=title,
            css_class=css_class,
        )

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        self.dismiss()

    def action_copy(self) -> None:
        copy_text(self, self._commands or str(self.error), "" if self._commands else "The message.")
