"""Dialog for unknown SSH host keys: the user compares the fingerprints, then types a word."""

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal
from textual.widgets import Button, Input

from etcdtui.errors import HostKeyUnknown
from etcdtui.text import join_with_and, sanitize
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, plain_line
from etcdtui.ui.widgets.dialog import Dialog, DialogBody
from etcdtui.ui.widgets.key_debounce import DebouncedDialog

CONFIRMATION_WORD = "trust"


class HostKeyScreen(DebouncedDialog[bool]):
    """Returns True if the user typed the word and pressed the button. Changed keys are never offered here."""

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape", "dismiss(False)", "Not now", key_display="esc")
    ]

    def __init__(self, keys: Sequence[HostKeyUnknown], unread_reason: str = "") -> None:
        super().__init__()
        self.keys, self._unread_reason = keys, unread_reason

    def compose(self) -> ComposeResult:
        is_single = len(self.keys) == 1
        subject = "this host's key" if is_single else "the keys of these hosts"
        opening = f"No known_hosts file has {subject}."
        if self._unread_reason:
            opening = f"{sanitize(self._unread_reason, 1000)} No other known_hosts file has {subject}."
        files = join_with_and(sorted({sanitize(key.file, 200) for key in self.keys}))
        algorithms = sorted(set(map(_get_algorithm_name, self.keys)))
        lines: list[Line] = [
            plain_line(opening),
            (),
            *(_render_key(key, with_type=len(algorithms) > 1) for key in self.keys),
            (),
            plain_line("On the host's console, this must print the same fingerprint:"),
            *(
                (("  $ ", Role.MUTED), (f"ssh-keygen -lf /etc/ssh/ssh_host_{name}_key.pub", Role.STRONG))
                for name in algorithms
            ),
            plain_line("If it differs, another machine is responding. Do not trust the key."),
            (),
            (
                (f"To add {'it' if is_single else 'them'} to {files}, type ", Role.PLAIN),
                (CONFIRMATION_WORD, Role.KEY),
                (".", Role.PLAIN),
            ),
            plain_line("To decide later, press Escape, and use :trust."),
        ]
        yield Dialog(
            DialogBody(map(Paragraph, lines)),
            Input(placeholder=f"type {CONFIRMATION_WORD} here", compact=True, id="word"),
            Horizontal(
                Button("Not now  esc", id="cancel", compact=True),
                Button(
                    "Trust this key" if is_single else "Trust all of them",
                    id="trust",
                    compact=True,
                    disabled=True,
                    classes="-danger",
                ),
                classes="buttons",
            ),
            title="Unknown SSH host key" if is_single else f"{len(self.keys)} unknown SSH host keys",
            css_class="-warn",
        )

    @on(Input.Changed)
    def _update_trust_button(self, event: Input.Changed) -> None:
        self.query_one("#trust", Button).disabled = event.value != CONFIRMATION_WORD

    @on(Input.Submitted)
    def _focus_trust_button(self, event: Input.Submitted) -> None:
        """Move the focus to the button, so that Enter in the field does not trust the key by itself."""
        event.stop()
        if event.value == CONFIRMATION_WORD:
            self.set_focus(self.query_one("#trust", Button))

    def on_button_pressed(self, event: Button.Pressed) -> None:
        event.stop()
        trusted = event.button.id == "trust" and self.query_one("#word", Input).value == CONFIRMATION_WORD
        self.dismiss(trusted)


def _render_key(key: HostKeyUnknown, *, with_type: bool) -> Line:
    """One line for each key, so that those of five hosts fit on the smallest screen."""
    host = sanitize(key.host, 200) if key.port == 22 else f"{sanitize(key.host, 200)} port {key.port}"
    key_type = f"  {sanitize(key.key_type, 60)}" if with_type else ""
    return (
        (f"{host}  ", Role.PLAIN),
        (sanitize(key.fingerprint, 200), Role.STRONG),
        (key_type, Role.MUTED),
    )


def _get_algorithm_name(key: HostKeyUnknown) -> str:
    """Return the algorithm as it appears in the name of the key file on the host."""
    return next((name for name in ("ed25519", "ecdsa") if name in key.key_type), "rsa")
