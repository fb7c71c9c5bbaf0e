"""Dialog to choose an entry from a list."""

from collections.abc import Sequence
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from etcdtui.text import sanitize
from etcdtui.ui.ports import MenuEntry
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line
from etcdtui.ui.widgets.dialog import Dialog, DialogBody, DialogScreen
from etcdtui.ui.widgets.table import Column, SortableTable


class MenuTable(SortableTable[MenuEntry]):
    def row_key(self, row: MenuEntry) -> str:
        return row.name


class MenuScreen(DialogScreen[str | None]):
    """Returns the name of the chosen entry, or None on Esc. ``notes`` are shown below the list."""

    AUTO_FOCUS = "MenuTable"
    BINDINGS: ClassVar[list[BindingType]] = [Binding("escape,q", "dismiss(None)", "Close", key_display="esc")]

    def __init__(
        self,
        title: str,
        column_titles: tuple[str, str],
        entries: Sequence[MenuEntry],
        notes: Sequence[str] = (),
    ) -> None:
        super().__init__()
        self._title, self._entries, self._notes = title, entries, notes
        name_title, description_title = column_titles
        self.table = MenuTable(
            [
                Column(name_title, _format_name_cell, min_width=20, max_width=66),
                Column(
                    description_title,
                    lambda entry: (sanitize(entry.description), Role.MUTED),
                    max_width=66,
                    drop_rank=1,
                    preferred_width=20,
                ),
            ]
        )

    def compose(self) -> ComposeResult:
        notes: list[DialogBody] = []
        if self._notes:
            notes.append(DialogBody(Paragraph(muted_line(sanitize(note, 600))) for note in self._notes))
        yield Dialog(self.table, *notes, title=f"{self._title} (enter, esc)")

    def on_mount(self) -> None:
        self.table.set_rows(self._entries)
        for entry in self._entries:
            if entry.current:
                self.table.move_cursor_to(entry.name)

    @on(SortableTable.Chosen)
    def _dismiss_with_selection(self, event: SortableTable.Chosen) -> None:
        event.stop()
        self.dismiss(event.key)


def _format_name_cell(entry: MenuEntry) -> tuple[str, Role]:
    return (f"● {sanitize(entry.name)}", Role.GOOD) if entry.current else (sanitize(entry.name), Role.PLAIN)
