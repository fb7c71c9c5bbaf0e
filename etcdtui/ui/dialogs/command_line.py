"""The command line, opened by a colon."""

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, Vertical
from textual.suggester import SuggestFromList
from textual.widgets import Input, Label

from etcdtui.text import find_common_prefix
from etcdtui.ui.commands import (
    COMMANDS,
    EXAMPLE_NODE,
    AppCommand,
    describe_unknown_command,
    find_command_by_name,
    parse_command_line,
)
from etcdtui.ui.rendering.styled_text import Role
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.dialog import DialogScreen


class CommandLineScreen(DialogScreen[tuple[AppCommand, str] | None]):
    """Reads a command and returns it with its argument.

    The right arrow accepts the suggestion, and Tab completes the name of a command or node. An unknown
    command shows an error and leaves the line open. Only ``commands`` are suggested, because read-only mode
    disables the others.
    """

    CSS_PATH = "../styles/command_line.tcss"
    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(None)", "Close"),
        Binding("tab", "complete", "Complete", priority=True),
    ]

    def __init__(self, commands: Sequence[AppCommand] = COMMANDS, node_names: Sequence[str] = ()) -> None:
        super().__init__()
        self._commands, self._node_names = commands, node_names
        suggester = SuggestFromList([command.name for command in commands], case_sensitive=False)
        self.field = Input(compact=True, suggester=suggester, placeholder="members, health, backups, q …")

    def compose(self) -> ComposeResult:
        with Vertical(id="line"):
            yield Bar(id="message")
            with Horizontal():
                yield Label(":")
                yield self.field

    def on_mount(self) -> None:
        self.query_one("#message").display = False

    def action_complete(self) -> None:
        name, space, argument = self.field.value.lstrip().partition(" ")
        command = find_command_by_name(name)
        if command is None:
            return
        if space and command.example_argument == EXAMPLE_NODE:
            matches = [node for node in self._node_names if node.startswith(argument.strip())]
            argument = find_common_prefix(matches) or argument
        self.field.value = f"{command.name} {argument}" if command.example_argument else command.name
        self.field.cursor_position = len(self.field.value)

    @on(Input.Changed)
    def _clear_error(self) -> None:
        self.query_one("#message", Bar).set_line(())

    @on(Input.Submitted)
    def _submit_command(self, event: Input.Submitted) -> None:
        event.stop()
        if not event.value.strip(" :"):
            self.dismiss(None)
            return
        command = parse_command_line(event.value)
        if command is not None:
            self.dismiss(command)
            return
        message = describe_unknown_command(event.value, self._commands)
        self.query_one("#message", Bar).set_line((("✗ ", Role.BAD), (message, Role.PLAIN)))
        self.field.action_select_all()  # the next typed command replaces it
