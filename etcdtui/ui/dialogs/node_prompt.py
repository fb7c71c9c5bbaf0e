"""Dialog that asks for a control plane node to connect to over SSH."""

from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Button, Input

from etcdtui.config.clusters import parse_ssh_target
from etcdtui.errors import ConfigError
from etcdtui.openshift.paths import Layout
from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line, plain_line
from etcdtui.ui.widgets.dialog import Dialog, DialogBody, DialogScreen


def check_node_target(target: str) -> str:
    """Return what is wrong with a node as the user wrote it, or ""."""
    if not target:
        return "Type the name or address of a node, such as core@masternode1."
    try:
        parse_ssh_target(target, f"“{sanitize(target, 60)}”", Layout())
    except ConfigError as error:
        return str(error)
    return ""


class NodePromptScreen(DialogScreen[str | None]):
    """Returns a node in a form that --ssh accepts, or None on Esc."""

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape", "dismiss(None)", "Back", key_display="esc")]

    def __init__(self, rejected_target: str = "") -> None:
        super().__init__()
        self._input = Input(rejected_target, compact=True, placeholder="core@masternode1")
        self._body = DialogBody(_render_text(check_node_target(rejected_target) if rejected_target else ""))

    def compose(self) -> ComposeResult:
        yield Dialog(
            self._body,
            self._input,
            Horizontal(
                Button("Not now  esc", id="cancel", compact=True),
                Button("Connect  ⏎", id="connect", compact=True),
                classes="buttons",
            ),
            title="Connect to a node over SSH",
        )

    @on(Input.Submitted)
    @on(Button.Pressed, "#connect")
    def _submit_target(self, event: Input.Submitted | Button.Pressed) -> None:
        event.stop()
        target = self._input.value.strip()
        if error := check_node_target(target):
            self._body.set_paragraphs(_render_text(error))
            self.set_focus(self._input)
        else:
            self.dismiss(target)

    @on(Button.Pressed, "#cancel")
    def _cancel(self, event: Button.Pressed) -> None:
        event.stop()
        self.dismiss(None)


def _render_text(error: str) -> list[Paragraph]:
    lines: list[Line] = [
        plain_line("Name any control plane node. etcdtui finds the others from there."),
        (),
        muted_line(
            "Write it as core@NODE or core@NODE:PORT. Your SSH keys, ssh_config and known_hosts apply."
        ),
    ]
    paragraphs = [Paragraph(line) for line in lines]
    if error:
        paragraphs += [Paragraph(()), Paragraph((("✗ ", Role.BAD), (sanitize(error), Role.PLAIN)), 2)]
    return paragraphs
