"""Screen with past runs on this cluster, newest first, and the steps of the selected one."""

import time
from typing import ClassVar

from rich.text import Text
from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.text import format_count, format_short_duration, sanitize
from etcdtui.ui import keys
from etcdtui.ui.background import run_in_background
from etcdtui.ui.journal.run_page import RecordedRunScreen
from etcdtui.ui.journal.run_text import (
    JournalRow,
    RunReport,
    build_journal_row,
    build_run_report,
    render_outcome,
    render_run_overview,
)
from etcdtui.ui.messages import UndoRequested
from etcdtui.ui.page import BOTTOM_ROWS, BasePage
from etcdtui.ui.rendering.styled_text import Role, Span
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, SortableTable
from etcdtui.ui.widgets.text_view import TextView

BORDER_ROWS = 2
MIN_TABLE_ROWS = 6
MIN_PREVIEW_ROWS = 14


class JournalTable(SortableTable[JournalRow]):
    def __init__(self) -> None:
        columns: list[Column[JournalRow]] = [
            Column("STARTED", _format_started_cell, lambda row: row.run.first_started_at, min_width=16),
            Column("STATUS", _format_status_cell, lambda row: row.label, min_width=13),
            Column(
                "PROCEDURE",
                lambda row: (sanitize(row.run.title, 120), Role.PLAIN),
                lambda row: row.run.title,
                min_width=16,
                max_width=80,
            ),
            Column(
                "TOOK",
                _format_duration_cell,
                lambda row: row.run.updated_at - row.run.first_started_at,
                align_right=True,
                drop_rank=2,
            ),
            Column(
                "BY",
                lambda row: (sanitize(str(row.run.who), 60), Role.MUTED),
                lambda row: str(row.run.who),
                drop_rank=3,
            ),
        ]
        super().__init__(columns, id="journal", empty="No procedure has run on this cluster yet.")

    def row_key(self, row: JournalRow) -> str:
        return row.run.id


class JournalScreen(BasePage):
    """Reads the journal when opened, when resumed, and on r."""

    DEFAULT_CSS = """
    JournalScreen #run {
        border: round $border;
        border-title-color: $foreground;
        padding: 0 1;
        &:focus { border: round $primary; }
    }
    """
    AUTO_FOCUS = "#journal"
    BINDINGS: ClassVar[list[BindingType]] = [
        keys.RAW_RECORDS,
        keys.UNDO_RESTORE,
        keys.RELOAD,
        keys.EXPORT,
        keys.COPY,
    ]

    def __init__(self) -> None:
        super().__init__()
        self._is_reading = False
        self.table = JournalTable()
        self.preview = TextView(id="run")
        self._reports: dict[str, RunReport] = {}  # by run ID
        self._is_building_report = False

    def compose_content(self) -> ComposeResult:
        return self.table, self.preview

    def on_mount(self) -> None:
        self.preview.display = False
        self.title_bar.set_line((("Journal", Role.STRONG), (" · loading", Role.PLAIN)))

    def on_screen_resume(self) -> None:
        self.action_reload()

    def action_reload(self) -> None:
        if not self._is_reading:
            self._is_reading = True
            list_runs = self.app.procedures.list_runs
            run_in_background(
                self.app,
                lambda: [build_journal_row(run) for run in list_runs()],
                self._show_rows,
                self._handle_error,
                name="journal",
            )

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "undo_restore":
            row = self.table.current
            return (
                row is not None
                and row.run.kind in ("restore", "quorum-restore")
                and not self.app.is_action_disabled(action)
            )
        return action != "raw_records" or self.table.current is not None

    def action_undo_restore(self) -> None:
        row = self.table.current
        if row is not None:
            self.app.post_message(UndoRequested(row.run.id))

    def action_copy(self) -> None:
        row = self.table.current
        if row is None:
            copy_text(self, "")  # reports that there is nothing to copy
            return
        run, read_only = row.run, self.app.cluster.read_only
        app = self.app
        run_in_background(
            app,
            lambda: "\n".join(format_run_details(run, read_only=read_only)),  # rebuilds the plan
            lambda text: copy_text(app.screen, text, run.title),  # this page may be closed by now
            app.show_error,
            name="journal-copy",
        )

    def _show_rows(self, rows: list[JournalRow]) -> None:
        self._is_reading = False
        if self.is_running:  # the page is still open
            self.table.set_rows(rows)
            self.title_bar.set_line(
                (("Journal", Role.STRONG), (f" · {format_count(len(rows), 'run')}", Role.PLAIN))
            )
            self._show_preview()
            self.refresh_bindings()

    def _handle_error(self, error: EtcdTuiError) -> None:
        self._is_reading = False
        self.app.show_error(error)

    def on_resize(self) -> None:
        self._show_preview()

    @on(SortableTable.Moved)
    def _handle_selection_change(self) -> None:
        self._show_preview()
        self.preview.scroll_home(animate=False)
        self.refresh_bindings()

    def _show_preview(self) -> None:
        """Show the selected run's steps in the rows that the table does not need."""
        row = self.table.current
        self.preview.display = row is not None
        if row is None or not self.is_running:
            return
        rows = self.app.size.height - BOTTOM_ROWS - 1  # and the title
        max_table_rows = max(MIN_TABLE_ROWS, min(rows - MIN_PREVIEW_ROWS, rows // 2))
        table_rows = min(self.table.row_counts[1] + 1, max_table_rows)
        self.table.styles.height = table_rows
        self.preview.border_title = Text(sanitize(row.run.title, 200))
        report = self._reports.get(row.run.id)
        if report is None or report.row is not row:
            self.preview.set_paragraphs([render_outcome(row)])
            self._build_report(row)
            return
        width = self.app.size.width - self.preview.gutter.width - 1  # a scrollbar takes a column
        self.preview.set_paragraphs(render_run_overview(report, width, rows - table_rows - BORDER_ROWS))

    def _build_report(self, row: JournalRow) -> None:
        """Build one report at a time, so that holding a key down does not start a thread for each row."""
        if self._is_building_report:
            return
        self._is_building_report = True
        read_only = self.app.cluster.read_only

        def store_report(report: RunReport) -> None:
            self._is_building_report = False
            self._reports[row.run.id] = report
            self._show_preview()

        def show_error(error: EtcdTuiError) -> None:
            store_report(RunReport(row, (), ()))
            self.app.show_error(error)

        run_in_background(
            self.app,
            lambda: build_run_report(row, read_only=read_only),
            store_report,
            show_error,
            name="journal-run",
        )

    @on(SortableTable.Chosen)
    def _open_selected_run(self, event: SortableTable.Chosen) -> None:
        event.stop()
        if row := self.table.current:
            self.app.push_screen(RecordedRunScreen(row))

    def action_raw_records(self) -> None:
        if row := self.table.current:
            self.app.push_screen(RecordedRunScreen(row, is_raw=True))


def _format_started_cell(row: JournalRow) -> Span:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(row.run.first_started_at)), Role.PLAIN


def _format_status_cell(row: JournalRow) -> Span:
    symbol, role = row.symbol
    return f"{symbol} {row.label}", role


def _format_duration_cell(row: JournalRow) -> Span:
    return format_short_duration(row.run.updated_at - row.run.first_started_at), Role.PLAIN
