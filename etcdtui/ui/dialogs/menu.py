"""Dialog to choose an entry from a list."""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from etcdtui.text import clean
from etcdtui.ui.ports import MenuEntry
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted
from etcdtui.ui.widgets.dialog import Body, Dialog, DialogScreen
from etcdtui.ui.widgets.table import Column, Table


class MenuTable(Table[MenuEntry]):
    def row_key(self, row: MenuEntry) -> str:
        return row.name


class MenuScreen(DialogScreen[str | None]):
    """Returns the name of the chosen entry, or None on Esc. ``notes`` are shown below the list."""

    AUTO_FOCUS = "MenuTable"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "dismiss(None)", "Close", key_display="esc")]

    def __init__(
        self, title: str, heads: tuple[str, str], entries: Sequence[MenuEntry], notes: Sequence[str] = ()
    ) -> None:
        super().__init__()
        self._title, self._entries, self._notes = title, entries, notes
        self.table = MenuTable(
            [
                Column(heads[0], _show_name, least=20, most=66),
                Column(heads[1], lambda entry: (clean(entry.words), Role.MUTED), most=66, drop=1, comfort=20),
            ]
        )

    def compose(self) -> ComposeResult:
        notes = [Body(Paragraph(muted(clean(note, 600))) for note in self._notes)] if self._notes else []
        yield Dialog(self.table, *notes, title=f"{self._title} (enter, esc)")

    def on_mount(self) -> None:
        self.table.set_rows(self._entries)
        for entry in self._entries:
            if entry.current:
                self.table.point_at(entry.name)

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        self.dismiss(event.key)


def _show_name(entry: MenuEntry) -> tuple[str, Role]:
    return (f"● {clean(entry.name)}", Role.GOOD) if entry.current else (clean(entry.name), Role.PLAIN)
