"""Search for an object in all backups, with its revision. Only local backups can be searched."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widgets import Input

from etcdtui.model.backups.contents import key_name
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.inspect import ReadProgress, SearchResult, copy_here, search
from etcdtui.text import clean, counted, grouped
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.recovering_page import RecoveringPage, Selection
from etcdtui.ui.backups.symbols import key_of, when
from etcdtui.ui.messages import ObjectChosen
from etcdtui.ui.rendering.styled_text import Line, Role, Span, muted, plain
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, Table

HOW = "Type a kind and a name (deployment prod/web, ns prod, node NAME), or a full key that starts with /"


@dataclass(frozen=True, slots=True)
class Row:
    """One match in a backup, or the status of a backup without matches.

    A backup can have several rows. In a status row, ``revision`` is None and ``key`` is empty.
    """

    backup: Backup
    number: int
    words: str
    role: Role
    revision: int | None = None
    key: str = ""


class FoundTable(Table[Row]):
    def __init__(self) -> None:
        columns: list[Column[Row]] = [
            Column("BACKUP", lambda r: (when(r.backup), Role.PLAIN), lambda r: r.backup.stamp, least=16),
            Column("AS OF", _revision, lambda r: r.revision or -1, right=True, least=6),
            Column("OBJECT", lambda r: (r.words, r.role), lambda r: r.words, least=30, most=400),
        ]
        super().__init__(columns, id="found", empty="")

    def row_key(self, row: Row) -> str:
        return f"{key_of(row.backup)}\0{row.number}"


class SearchScreen(RecoveringPage):
    """Searches the local backups for a query, given on opening or typed later. Enter shows the object."""

    BINDINGS: ClassVar[list[BindingType]] = [
        *keys.RECOVER,
        keys.CHANGE,
        keys.STOP,
        keys.BACK_ESC,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self, backups: Sequence[Backup], words: str) -> None:
        super().__init__()
        self._backups = tuple(backups)
        self._here = [backup for backup in self._backups if copy_here(backup) is not None]
        self._words = words.strip()
        self._work: BackgroundTask[None] | None = None
        self._told: dict[str, SearchResult] = {}  # filled by the search thread; replaced for every search
        self._pointed = False  # whether the cursor has been moved to the newest match
        self.said = Bar(classes="said", most=4)
        self.asked = Input(self._words, compact=True, placeholder="deployment prod/web")
        self.table = FoundTable()

    def parts(self) -> ComposeResult:
        return self.asked, self.said, self.table, self.progress

    def on_mount(self) -> None:
        self.title_bar.set_line((("Find an object in the backups", Role.STRONG),))
        if self._words:
            self._search()
        else:
            self.action_change()

    def action_copy(self) -> None:
        row = self.table.current
        copy_text(self, row.words if row else "")

    def find_selection(self) -> Selection | None:
        row = self.table.current
        return Selection(row.backup, key_name(row.key).namespace, (row.key,)) if row and row.key else None

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        row = self.table.current
        if row is not None and row.key:
            self.app.post_message(ObjectChosen(row.key, row.backup))

    def action_change(self) -> None:
        self.asked.display = True
        self.set_focus(self.asked)
        self.said.set_lines([muted(HOW)], indent=0)

    @on(Input.Submitted)
    def _entered(self, event: Input.Submitted) -> None:
        event.stop()
        words = " ".join(event.value.split())
        if not words.startswith("/") and " " not in words:
            self.said.set_line((("✗ ", Role.BAD), (f"{HOW}.", Role.PLAIN)))
            return
        self._words = words
        self._search()

    def _search(self) -> None:
        self.action_stop()
        self._told, self._pointed = {}, False
        self._work = self.read(partial(self._look, self._words, self._told), "search")
        self.set_focus(self.table)
        self.show_progress()

    def _look(self, words: str, told: dict[str, SearchResult], look: ReadProgress) -> None:
        """Search the local backups and store each result for the screen. Runs in the search thread."""
        search(self._here, words, look, lambda found: told.update({key_of(found.backup): found}))

    def show_progress(self) -> None:
        """Show the progress of the latest search only, and its results so far."""
        self.progress.set_line(self._work.line() if self._work else ())
        if self.reading:
            self.show()

    def show(self) -> None:
        rows = [row for backup in self._backups for row in self._rows(backup)]
        self.table.set_rows(rows)
        if not self._pointed and (first_match := next((row for row in rows if row.key), None)):
            self._pointed = True
            match_index = self.table.keys.index(self.table.row_key(first_match))
            self.table.action_step(match_index - self.table.cursor)
        self.said.set_lines(self._summary())

    def _rows(self, backup: Backup) -> list[Row]:
        result = self._told.get(key_of(backup))
        if backup not in self._here:
            places = clean(" ".join(backup.places), 200)
            return [Row(backup, 0, f"– not searched: only on {places}", Role.MUTED)]
        if result is None:
            return [Row(backup, 0, "○ not searched yet", Role.MUTED)]
        if result.trouble:
            return [Row(backup, 0, f"✗ {clean(result.trouble)}", Role.BAD)]
        if not result.entries:
            return [Row(backup, 0, "– not found", Role.WARN)]
        return [
            Row(backup, number, f"✓ {clean(entry.text)}", Role.PLAIN, entry.revision[0], entry.text)
            for number, entry in enumerate(result.entries)
        ]

    def _summary(self) -> list[Line]:
        told = list(self._told.values())
        inside = sum(1 for found in told if found.entries)
        away = len(self._backups) - len(self._here)
        words = f"{clean(self._words, 200)}: found in {inside} of {counted(len(told), 'backup')} searched"
        lines: list[Line] = [plain(words + (f"; {away} not on this machine, not searched." if away else "."))]
        if self._work is not None and not self._work.running:
            lines += [p.line for p in self._work.trouble()]
        return lines


def _revision(row: Row) -> Span:
    return (grouped(row.revision), Role.PLAIN) if row.revision else ("", Role.MUTED)
