"""Search for an object in all backups, with its revision. Only local backups can be searched."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widgets import Input

from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.local_backups import (
    ReadProgress,
    SearchResult,
    find_local_copy,
    search_backups,
)
from etcdtui.text import format_count, format_number, sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.object_preview import ObjectPreview
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.recovery_page import RecoveryPage, RecoverySelection
from etcdtui.ui.backups.split_view import SplitView
from etcdtui.ui.backups.symbols import format_backup_time, make_backup_row_key
from etcdtui.ui.messages import ObjectChosen
from etcdtui.ui.rendering.styled_text import Line, Role, Span, muted_line, plain_line
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, SortableTable

QUERY_HELP = (
    "Type a kind and a name (deployment prod/web, ns prod, node NAME), or a full key that starts with /"
)


@dataclass(frozen=True, slots=True)
class SearchRow:
    """One match in a backup, or the status of a backup without matches.

    A backup can have several rows. In a status row, ``revision`` is None and ``key`` is empty.
    """

    backup: Backup
    index: int
    text: str
    role: Role
    revision: int | None = None
    key: str = ""


class SearchResultTable(SortableTable[SearchRow]):
    def __init__(self) -> None:
        columns: list[Column[SearchRow]] = [
            Column(
                "BACKUP",
                lambda row: (format_backup_time(row.backup), Role.PLAIN),
                lambda row: row.backup.stamp,
                min_width=16,
            ),
            Column(
                "AS OF", _format_revision_cell, lambda row: row.revision or -1, align_right=True, min_width=6
            ),
            Column(
                "OBJECT", lambda row: (row.text, row.role), lambda row: row.text, min_width=30, max_width=400
            ),
        ]
        super().__init__(columns, id="found", empty="")

    def row_key(self, row: SearchRow) -> str:
        return f"{make_backup_row_key(row.backup)}\0{row.index}"


class SearchScreen(RecoveryPage):
    """Searches the local backups for a query, given on opening or typed later. Enter shows the object."""

    BINDINGS: ClassVar[list[BindingType]] = [
        *keys.RECOVER,
        keys.NEW_SEARCH,
        keys.STOP,
        keys.COPY,
    ]

    def __init__(self, backups: Sequence[Backup], query: str) -> None:
        super().__init__()
        self._backups = tuple(backups)
        self._local_backups = [backup for backup in self._backups if find_local_copy(backup) is not None]
        self._query_text = query.strip()
        self._search_task: BackgroundTask[None] | None = None
        self._results: dict[str, SearchResult] = {}  # filled by the search thread; replaced for every search
        self._cursor_on_match = False  # whether the cursor has been moved to the newest match
        self.message_bar = Bar(classes="message", max_lines=4)
        self.query_input = Input(self._query_text, compact=True, placeholder="deployment prod/web")
        self.table = SearchResultTable()
        self.preview = ObjectPreview()
        self.split_view = SplitView(self.table, self.preview)

    def compose_content(self) -> ComposeResult:
        return self.query_input, self.message_bar, self.split_view, self.progress_bar

    def on_mount(self) -> None:
        self.title_bar.set_line((("Find an object in the backups", Role.STRONG),))
        if self._query_text:
            self._start_search()
        else:
            self.action_change()

    def action_copy(self) -> None:
        row = self.table.current
        copy_text(self, row.text if row else "")

    def find_selection(self) -> RecoverySelection | None:
        row = self.table.current
        if not row or not row.key:
            return None
        return RecoverySelection(row.backup, parse_object_name(row.key).namespace, (row.key,))

    @on(SortableTable.Chosen)
    def _open_selected_object(self, event: SortableTable.Chosen) -> None:
        event.stop()
        row = self.table.current
        if row is not None and row.key:
            self.app.post_message(ObjectChosen(row.key, row.backup))

    @on(SortableTable.Moved)
    @on(SplitView.Resized)
    def _update_preview(self) -> None:
        row = self.table.current
        self.preview.display = self.split_view.has_room and row is not None
        self.split_view.fit_table(len(self.table.keys))
        self.preview.show_object((row.backup, row.key) if self.preview.display and row and row.key else None)

    def action_change(self) -> None:
        self.query_input.display = True
        self.set_focus(self.query_input)
        self.message_bar.set_lines([muted_line(QUERY_HELP)], indent=0)

    @on(Input.Submitted)
    def _submit_query(self, event: Input.Submitted) -> None:
        event.stop()
        query = " ".join(event.value.split())
        # A query is either a full key, or a kind followed by a name.
        if not query.startswith("/") and " " not in query:
            self.message_bar.set_line((("✗ ", Role.BAD), (f"{QUERY_HELP}.", Role.PLAIN)))
            return
        self._query_text = query
        self._start_search()

    def _start_search(self) -> None:
        self.action_stop()
        self._results, self._cursor_on_match = {}, False
        self._search_task = self.start_task(
            partial(self._search_backups, self._query_text, self._results), "search"
        )
        self.set_focus(self.table)
        self.show_progress()

    def _search_backups(self, query: str, results: dict[str, SearchResult], progress: ReadProgress) -> None:
        """Search the local backups and store each result for the screen. Runs in the search thread."""
        search_backups(
            self._local_backups,
            query,
            progress,
            lambda result: results.update({make_backup_row_key(result.backup): result}),
        )

    def show_progress(self) -> None:
        """Show the progress of the latest search only, and its results so far."""
        self.progress_bar.set_line(self._search_task.render_progress() if self._search_task else ())
        if self.is_reading:
            self.show_results()

    def show_results(self) -> None:
        """Show the results so far, and move the cursor to the first match when it appears."""
        # A copy: if results arrived between two rows, an older backup would seem to be the first match.
        results = self._results.copy()
        rows = [row for backup in self._backups for row in self._make_rows(backup, results)]
        self.table.set_rows(rows)
        first_match = next((row for row in rows if row.key), None)
        if first_match and not self._cursor_on_match:
            self._cursor_on_match = True
            match_index = self.table.keys.index(self.table.row_key(first_match))
            self.table.action_step(match_index - self.table.cursor)
        self.message_bar.set_lines(self._render_summary(list(results.values())))
        self._update_preview()

    def _make_rows(self, backup: Backup, results: dict[str, SearchResult]) -> list[SearchRow]:
        """Return a row for each match in the backup, or one row that says why there is none."""
        result = results.get(make_backup_row_key(backup))
        if backup not in self._local_backups:
            locations = sanitize(" ".join(backup.location_labels), 200)
            return [SearchRow(backup, 0, f"– not searched: only on {locations}", Role.MUTED)]
        if result is None:
            return [SearchRow(backup, 0, "○ not searched yet", Role.MUTED)]
        if result.error:
            return [SearchRow(backup, 0, f"✗ {sanitize(result.error)}", Role.BAD)]
        if not result.entries:
            return [SearchRow(backup, 0, "– not found", Role.WARN)]
        rows: list[SearchRow] = []
        for index, entry in enumerate(result.entries):
            main_revision = entry.revision[0]
            text = f"✓ {sanitize(entry.text)}"
            rows.append(SearchRow(backup, index, text, Role.PLAIN, revision=main_revision, key=entry.text))
        return rows

    def _render_summary(self, results: list[SearchResult]) -> list[Line]:
        matching_count = sum(1 for result in results if result.entries)
        remote_count = len(self._backups) - len(self._local_backups)
        summary = (
            f"{sanitize(self._query_text, 200)}: found in {matching_count} of "
            f"{format_count(len(results), 'backup')} searched"
        )
        if remote_count:
            summary += f"; {remote_count} not on this machine, not searched"
        lines: list[Line] = [plain_line(f"{summary}.")]
        if self._search_task is not None and not self._search_task.running:
            lines += [paragraph.line for paragraph in self._search_task.render_failure()]
        return lines


def _format_revision_cell(row: SearchRow) -> Span:
    return (format_number(row.revision), Role.PLAIN) if row.revision else ("", Role.MUTED)
