"""Help page that lists all keys, generated from the bindings. The keys of the previous page come first."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, ClassVar

from textual.binding import Binding, BindingType
from textual.screen import Screen

from etcdtui.ui import bindings as keys
from etcdtui.ui.commands import COMMANDS, Command
from etcdtui.ui.page import TextPage
from etcdtui.ui.read_only import NOTICE, refuses
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, fit

SIGNS: tuple[Line, ...] = (
    (("● ", Role.GOOD), ("healthy", Role.PLAIN)),
    (("▲ ", Role.WARN), ("slow, or a warning", Role.PLAIN)),
    (("✗ ", Role.BAD), ("failed, or critical", Role.PLAIN)),
    (("◆ ", Role.ADVICE), ("learner, or advice", Role.PLAIN)),
    (("○ ", Role.MUTED), ("unknown, or pending", Role.PLAIN)),
)
Rows = Sequence[tuple[str, str]]


class HelpScreen(TextPage):
    """Shows the help. ``page_keys`` are the keys of the page it was opened from, with their descriptions."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.MANUAL, keys.BACK, keys.COMMAND]

    def __init__(self, here: Rows = ()) -> None:
        super().__init__()
        self._here = here

    def on_mount(self) -> None:
        read_only = self.app.cluster.read_only
        notice = NOTICE if read_only else ()
        self.title_bar.set_line((("Help", Role.STRONG), (" · etcdtui", Role.PLAIN), *notice))
        self.body.set_paragraphs(help_paragraphs(self._here, read_only=read_only))


def keys_of(screen: Screen[Any]) -> Rows:
    """Return the keys that currently work on this screen, except those that all lists share."""
    found: dict[str, list[str]] = {}
    for key, active in screen.active_bindings.items():
        if active.tooltip and active.node is not screen.app:
            found.setdefault(active.tooltip, []).append(keys.NAMES.get(key, key))
    return [(" ".join(shown), words) for words, shown in found.items()]


def help_paragraphs(here: Rows = (), *, read_only: bool = False) -> list[Paragraph]:
    """Render the keys by section, then the commands and the symbols.

    In read-only mode, disabled keys and commands are left out.
    """
    out: list[Paragraph] = []

    def told(bindings: Sequence[Binding]) -> Rows:
        allowed = [one for one in bindings if not (read_only and refuses(one.action))]
        return [(keys.shown(one), one.tooltip or one.description) for one in allowed]

    def section(title: str, rows: Rows) -> None:
        out.append(Paragraph(((title, Role.STRONG),)))
        for key, words in rows:
            out.append(Paragraph((("  ", Role.PLAIN), (fit(key, 16), Role.KEY), (words, Role.PLAIN)), 18))
        out.append(Paragraph(()))

    if here:
        section("On this page", here)
    section("Everywhere on the dashboard", told(keys.DASHBOARD))
    section("In every list", keys.LISTS)
    section("In the list of members", told(keys.MEMBERS))
    section("In the list of backups and on a backup's page", told(keys.BACKUP))
    section("In the graphs", told(keys.GRAPHS))
    if not read_only:
        section("On the restore pages", told([*keys.RESTORE, *keys.RESTORE_BACKUP, *keys.RESTORE_HOST]))
    section("While a procedure is shown", told(keys.PROCEDURE))
    allowed = [command for command in COMMANDS if not (read_only and command.changes_cluster)]
    section("Commands", [(f":{command.name}", _meaning(command)) for command in allowed])
    out.append(Paragraph((("Symbols", Role.STRONG),)))
    out.extend(Paragraph((("  ", Role.PLAIN), *line)) for line in SIGNS)
    return out


def _meaning(command: Command) -> str:
    return f"{command.help} (:{command.name} {command.takes})" if command.takes else command.help
