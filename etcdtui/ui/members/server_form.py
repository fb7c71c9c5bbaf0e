"""The form that asks which bare-metal server takes a node's place."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, VerticalScroll
from textual.content import Content
from textual.widget import Widget
from textual.widgets import Input, Label

from etcdtui.errors import EtcdTuiError
from etcdtui.openshift.bare_metal.fields import remove_url_credentials
from etcdtui.procedures.replace.bare_metal.server import (
    ServerChoice,
    ServerOptions,
    ServerRequired,
    find_field_errors,
    read_manifest,
)
from etcdtui.text import sanitize
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line, plain_line, wrap_line
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.footer import KeyFooter, KeyHint
from etcdtui.ui.widgets.item_list import ItemList, ListEntry

ServerReader = Callable[[], ServerChoice]
"""Returns the choice. It may read a file, so it is called in the planning thread."""

SAME, NEW, MANIFEST, SPARE_PREFIX = "same", "new", "manifest", "spare/"
MAX_NOTE_LINES = 12
_FIELD_TEXTS = {
    "bmc_address": (
        "BMC address",
        "For example, ipmi://HOST or redfish-virtualmedia://HOST/redfish/v1/Systems/1",
    ),
    "certificate": ("Certificate", "Press Space to change this. Many BMCs have a self-signed certificate."),
    "username": ("Username", "The BMC's username. It is stored only in a Secret in the cluster."),
    "password": ("Password", "The BMC's password. It is stored only in a Secret in the cluster."),
    "boot_mac": ("Boot MAC", "The MAC address of the network interface that the new server boots from."),
    "root_device": (
        "Root device",
        "The disk that the installation overwrites: /dev/NAME, /dev/disk/by-path/NAME, "
        "or a hint such as serialNumber=… or wwn=…",
    ),
    "path": ("File", "A YAML file with the BareMetalHost, and with its Secrets unless they exist."),
}


class CertificateToggle(Widget, can_focus=True):
    """Says its state in words, because Textual's checkbox shows it by colour alone."""

    def __init__(self, *, verifies: bool) -> None:
        super().__init__(id="certificate")
        self.verifies = verifies

    def render(self) -> Content:
        return Content("[x] verify" if self.verifies else "[ ] do not verify")

    def _switch(self) -> None:
        self.verifies = not self.verifies
        self.refresh(layout=True)

    def key_space(self, event: events.Key) -> None:
        """A binding would run only after the keys that follow in the same burst have moved the focus."""
        event.stop()
        self._switch()

    def on_click(self) -> None:
        self._switch()


class ServerScreen(BasePage):
    """Stays open below the plan until that is started, so that the input survives a refusal or Esc."""

    CSS_PATH: ClassVar[Any] = "../styles/server_form.tcss"
    AUTO_FOCUS = "#servers"
    # With priority, the focus moves before the next key is delivered. Otherwise, over a slow connection,
    # a password could land in the previous field, which shows it.
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "advance", tooltip="Go to the next field, or show the plan", priority=True),
        Binding("down,j", "move(1)", tooltip="Select the next server or field", priority=True),
        Binding("up,k", "move(-1)", tooltip="Select the previous server or field", priority=True),
        Binding("tab", "move_focus(1)", priority=True),
        Binding("shift+tab", "move_focus(-1)", priority=True),
        Binding("escape", "leave", tooltip="Leave the fields, or go back"),
    ]

    def __init__(
        self, request: ServerRequired, plan: Callable[[ServerReader, Callable[[EtcdTuiError], bool]], None]
    ) -> None:
        super().__init__()
        self._options, self._question = request.options, request.message
        self._plan: Callable[[ServerReader], None] = lambda read_server: plan(read_server, self._show_refusal)
        self._previous_run = self.app.controller.run
        self._error = ""
        self._refused_input: tuple[str, ...] = ()  # the error is shown while the input stays the same
        self._servers = ItemList(id="servers")
        self._warning = Bar(max_lines=3)
        self._note = Bar(id="note", max_lines=MAX_NOTE_LINES)
        defaults = self._options.defaults
        self._inputs = {
            name: Input(
                remove_url_credentials(sanitize(getattr(defaults, name), 1000)), id=name, compact=True
            )
            for name in ("bmc_address", "boot_mac", "root_device")
        }
        placeholder = "same as on the old server" if self._options.has_credentials else ""
        for name in ("username", "password"):
            self._inputs[name] = Input(placeholder=placeholder, password=True, id=name, compact=True)
        self._path = Input(id="path", compact=True)
        self._certificate = CertificateToggle(verifies=defaults.verifies_certificate is not False)
        self._fields: dict[str, Widget] = {
            **self._inputs,
            "certificate": self._certificate,
            "path": self._path,
        }

    def compose_content(self) -> ComposeResult:
        with VerticalScroll(id="form", can_focus=False):
            yield Bar(id="question", max_lines=3)
            yield self._warning
            yield self._servers
            for name, (label, _) in _FIELD_TEXTS.items():
                yield Horizontal(Label(label), self._fields[name], classes="field")
            yield self._note

    def on_mount(self) -> None:
        self.title_bar.set_line((("Choose a server", Role.STRONG), ("  nothing has run yet", Role.MUTED)))
        _show_wrapped(self.query_one("#question", Bar), plain_line(sanitize(self._question, 1000)))
        if self._options.warning:  # the same server is broken, so Enter should not choose it
            self._servers.move_cursor_to(next((SPARE_PREFIX + name for name in self._options.spares), NEW))
        self._show_options()

    def on_screen_resume(self) -> None:
        run = self.app.controller.run
        if self.is_active and run is not None and run is not self._previous_run and run.has_started:
            self.app.pop_screen()

    def _show_refusal(self, error: EtcdTuiError) -> bool:
        """Show why there is no plan. Return False if the user has left the form meanwhile."""
        if not self.is_active:
            return False
        if isinstance(error, ServerRequired):
            self._options = error.options
            self._show_options()
            self._show_error(error.message)  # its hint only lists the choices
        else:
            self._show_error(str(error))
        return True

    def _show_options(self) -> None:
        warning = sanitize(self._options.warning, 1000)
        _show_wrapped(self._warning, ((f"▲ {warning}", Role.WARN),) if warning else (), indent=2)
        self._servers.set_items(_list_servers(self._options, ""))  # the selected one may be gone
        self._update_form()

    @property
    def _selected_key(self) -> str:
        return self._servers.keys[self._servers.cursor] if self._servers.keys else ""

    @property
    def _current_input(self) -> tuple[str, ...]:
        return self._selected_key, self._path.value, *(field.value for field in self._inputs.values())

    @property
    def _focus_order(self) -> list[Widget]:
        """The list of servers, followed by the fields that the selected one needs."""
        names = {NEW: [name for name in _FIELD_TEXTS if name != "path"], MANIFEST: ["path"]}
        return [self._servers, *(self._fields[name] for name in names.get(self._selected_key, ()))]

    @property
    def footer_keys(self) -> Sequence[KeyHint]:
        label = "Show the plan" if self.focused is self._focus_order[-1] else "Next field"
        return (
            KeyHint("enter", "⏎", label, ""),
            KeyHint("down", "↑↓", "Select", ""),
            KeyHint("escape", "esc", "Back", ""),
            *(() if isinstance(self.focused, Input) else (KeyHint("question_mark", "?", "Help", ""),)),
        )

    def on_descendant_focus(self) -> None:
        self._update_form()

    @on(Input.Changed)
    @on(ItemList.Moved)
    def _update_form(self) -> None:
        self._servers.set_items(_list_servers(self._options, self._selected_key))
        for row in self.query(".field"):
            row.display = row.children[-1] in self._focus_order
            row.set_class(row.children[-1] is self.focused, "-current")
        if self._error and self._current_input == self._refused_input:
            _show_wrapped(self._note, (("✗ ", Role.BAD), (sanitize(self._error, 2000), Role.PLAIN)), indent=2)
            self.call_after_refresh(self._note.scroll_visible, animate=False)
        else:
            notes = (note for name, (_, note) in _FIELD_TEXTS.items() if self._fields[name] is self.focused)
            _show_wrapped(self._note, muted_line(next(notes, "")))
        self.query_one(KeyFooter).update_keys()

    def action_move_focus(self, direction: int) -> None:
        order = self._focus_order
        position = order.index(self.focused) if self.focused in order else 0
        self.set_focus(order[(position + direction) % len(order)])

    def action_move(self, direction: int) -> None:
        if self.focused is self._servers:
            self._servers.action_step(direction)
            self._update_form()
        else:
            self.action_move_focus(direction)

    @on(ItemList.Chosen)
    def action_advance(self) -> None:
        if self.focused is self._focus_order[-1]:
            self._submit_after(*self._focus_order)
        else:
            self.action_move_focus(1)

    def action_leave(self) -> None:
        if self.focused is not self._servers:
            self.set_focus(self._servers)
        elif self.is_active:
            self.app.pop_screen()

    def _submit_after(self, *fields: Widget) -> None:
        """Submit once each of these fields has handled the keys in its queue."""
        if fields:
            fields[0].call_later(self._submit_after, *fields[1:])
        elif self.is_active:
            self._submit()

    def _submit(self) -> None:
        self._show_error("")
        key, path = self._selected_key, self._path.value.strip()
        if key == NEW:
            self._submit_new_server()
        elif key == SAME:
            self._plan(ServerChoice)
        elif key != MANIFEST:
            self._plan(partial(ServerChoice, spare=key.removeprefix(SPARE_PREFIX)))
        elif path:
            self._plan(partial(read_manifest, path))
        else:
            self._show_field_error("path", "Type the path of the manifest.")

    def _submit_new_server(self) -> None:
        values: dict[str, Any] = {name: field.value for name, field in self._inputs.items()}
        choice = ServerChoice(**values, verifies_certificate=self._certificate.verifies)
        errors = find_field_errors(choice, self._options)
        # The planner would take the old host's value for an emptied field, which the form no longer shows.
        for name, field in self._inputs.items():
            if not field.password and not field.value.strip():
                errors[name] = f"“{_FIELD_TEXTS[name][0]}” must not be empty."
        self._inputs["bmc_address"].value = remove_url_credentials(choice.bmc_address)
        if invalid_name := next((name for name in _FIELD_TEXTS if name in errors), ""):
            self._show_field_error(invalid_name, errors[invalid_name])
        else:
            self._plan(lambda: choice)

    def _show_field_error(self, name: str, message: str) -> None:
        self.set_focus(self._fields[name])
        self._show_error(message)

    def _show_error(self, message: str) -> None:
        self._error, self._refused_input = message, self._current_input
        self._update_form()


def _list_servers(options: ServerOptions, selected_key: str) -> list[ListEntry]:
    rows = [(SAME, "Same server", f"reinstall it ({options.same_server})")] if options.same_server else []
    rows += [
        (NEW, "New server", "enter its BMC, boot MAC and root device"),
        (MANIFEST, "Manifest", "read a BareMetalHost from a file"),
        *((SPARE_PREFIX + name, "Spare host", f"{name} ({state})") for name, state in options.spares.items()),
    ]
    entries = []
    for key, label, text in rows:
        cursor = "▸" if key == selected_key else " "
        line = ((f"{cursor} {label:<14}", Role.STRONG), (sanitize(text), Role.PLAIN))
        entries.append(ListEntry(key, (Paragraph(line, 16),)))
    return entries


def _show_wrapped(bar: Bar, line: Line, indent: int = 0) -> None:
    bar.set_builder(lambda width: wrap_line(line, width, indent) if line else [])
