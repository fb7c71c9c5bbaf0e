"""Help page that lists all keys, generated from the bindings. The keys of the previous page come first."""

from collections.abc import Sequence
from typing import Any, ClassVar

from textual.binding import Binding, BindingType
from textual.screen import Screen

from etcdtui.ui import keys
from etcdtui.ui.commands import COMMANDS, AppCommand
from etcdtui.ui.documents.section_columns import SectionColumns
from etcdtui.ui.page import TextPage
from etcdtui.ui.read_only import Restriction
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, fit_to_width

SYMBOL_LEGEND: tuple[Line, ...] = (
    (("● ", Role.GOOD), ("healthy", Role.PLAIN)),
    (("▲ ", Role.WARN), ("slow, or a warning", Role.PLAIN)),
    (("✗ ", Role.BAD), ("failed, or critical", Role.PLAIN)),
    (("◆ ", Role.ADVICE), ("learner, or advice", Role.PLAIN)),
    (("○ ", Role.MUTED), ("unknown, or pending", Role.PLAIN)),
)
MIN_KEY_CELLS = 7
HelpRows = Sequence[tuple[str, str]]


class HelpScreen(TextPage):
    """Shows the help. ``page_keys`` are the keys of the page it was opened from, with their descriptions."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.MANUAL]

    def __init__(self, page_keys: HelpRows = ()) -> None:
        super().__init__()
        self.body = SectionColumns(id="text", classes="text")
        self._page_keys = page_keys

    def on_mount(self) -> None:
        restriction = self.app.restriction
        self.title_bar.set_line((("Help", Role.STRONG), (" · etcdtui", Role.PLAIN), *restriction.notice))
        self.body.set_paragraphs(render_help(self._page_keys, restriction))


def list_active_keys(screen: Screen[Any]) -> HelpRows:
    """Return one key for each action of this screen, except those that all pages or lists share."""
    keys_by_tooltip: dict[str, str] = {}
    for key, active in screen.active_bindings.items():
        is_global = any(key == binding.key for binding in keys.GLOBAL)
        if active.tooltip and active.node is not screen.app and not is_global:
            keys_by_tooltip.setdefault(
                active.tooltip, active.binding.key_display or keys.KEY_NAMES.get(key, key)
            )
    return [(key, description) for description, key in keys_by_tooltip.items()]


def render_key_section(title: str, rows: HelpRows) -> list[Paragraph]:
    paragraphs = [Paragraph(((title, Role.STRONG),))]
    key_width = max([MIN_KEY_CELLS, *(len(key) for key, _ in rows)]) + 2
    for key, description in rows:
        line = (("  ", Role.PLAIN), (fit_to_width(key, key_width), Role.KEY), (description, Role.PLAIN))
        paragraphs.append(Paragraph(line, indent=key_width + 2))
    return [*paragraphs, Paragraph(())]


def render_help(page_keys: HelpRows = (), restriction: Restriction = Restriction.NONE) -> list[Paragraph]:
    """Render the keys by section, then the commands and the symbols.

    Disabled keys and commands are left out.
    """
    paragraphs: list[Paragraph] = []

    def describe_bindings(bindings: Sequence[Binding]) -> HelpRows:
        allowed = [binding for binding in bindings if not restriction.disables(binding.action)]
        return [(keys.format_key(binding), binding.tooltip) for binding in allowed if binding.tooltip]

    def add_section(title: str, rows: HelpRows) -> None:
        paragraphs.extend(render_key_section(title, rows))

    if page_keys:
        add_section("On this page", page_keys)
    add_section("Everywhere", describe_bindings([*keys.GLOBAL, keys.QUIT]))
    add_section("On the dashboard", describe_bindings(keys.DASHBOARD))
    add_section("In every list", keys.LISTS)
    add_section("In the list of members", describe_bindings(keys.MEMBERS))
    add_section("In the list of backups and on a backup's page", describe_bindings(keys.BACKUP))
    add_section("In the graphs", describe_bindings(keys.GRAPHS))
    if restriction is Restriction.NONE:
        add_section(
            "On the restore pages",
            describe_bindings([*keys.RESTORE, *keys.RESTORE_BACKUP, *keys.RESTORE_HOST]),
        )
    if restriction is not Restriction.SAVED_FILES:
        add_section("While a procedure is shown", describe_bindings(keys.PROCEDURE))
    allowed = [command for command in COMMANDS if not restriction.disables(command.action)]
    add_section("Commands", [(f":{command.name}", _describe_command(command)) for command in allowed])
    paragraphs.append(Paragraph((("Symbols", Role.STRONG),)))
    paragraphs.extend(Paragraph((("  ", Role.PLAIN), *line)) for line in SYMBOL_LEGEND)
    return paragraphs


def _describe_command(command: AppCommand) -> str:
    return (
        f"{command.help} (:{command.name} {command.example_argument})"
        if command.example_argument
        else command.help
    )
