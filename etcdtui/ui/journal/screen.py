"""Screen with past runs on this cluster, newest first; enter shows one in full."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.reports.run_text import describe_run_state, format_run_details
from etcdtui.procedures.states import Ending
from etcdtui.text import format_count, format_duration, sanitize
from etcdtui.ui import keys
from etcdtui.ui.background import run_in_background
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.messages import UndoRequested
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, plain_line, wrap_line
from etcdtui.ui.rendering.symbols import ENDING_SYMBOLS
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, SortableTable

UNFINISHED_SYMBOLS = {
    "running": ("●", Role.ADVICE),
    "interrupted": ("⏸", Role.WARN),
    "abandoned": ("–", Role.MUTED),
}


@dataclass(frozen=True, slots=True)
class JournalRow:
    """A run and its status. The status is computed once, because checking for a live process is expensive."""

    run: RunRecord
    status: str

    @property
    def symbol(self) -> Span:
        if self.status in UNFINISHED_SYMBOLS:
            return UNFINISHED_SYMBOLS[self.status]
        return ENDING_SYMBOLS[Ending(self.status)]


class JournalTable(SortableTable[JournalRow]):
    def __init__(self) -> None:
        columns: list[Column[JournalRow]] = [
            Column("STARTED", _format_started_cell, lambda row: row.run.started_at, min_width=16),
            Column("STATUS", _format_status_cell, lambda row: row.status, min_width=13),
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
                lambda row: row.run.updated_at - row.run.started_at,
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

    AUTO_FOCUS = "#journal"
    BINDINGS: ClassVar[list[BindingType]] = [
        keys.RELOAD,
        keys.UNDO_RESTORE,
        keys.EXPORT,
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self) -> None:
        super().__init__()
        self._is_reading = False
        self.table = JournalTable()
        self.message_bar = Bar(classes="message", max_lines=6)

    def compose_content(self) -> ComposeResult:
        return self.table, self.message_bar

    def on_mount(self) -> None:
        self.message_bar.set_line(())
        self.title_bar.set_line((("Journal", Role.STRONG), (" · loading", Role.PLAIN)))

    def on_screen_resume(self) -> None:
        self.action_reload()

    def action_reload(self) -> None:
        if not self._is_reading:
            self._is_reading = True
            list_runs = self.app.procedures.list_runs
            run_in_background(
                self.app,
                lambda: [JournalRow(run, describe_run_state(run)) for run in list_runs()],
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
        return True

    def action_undo_restore(self) -> None:
        row = self.table.current
        if row is not None:
            self.app.post_message(UndoRequested(row.run.id))

    def action_copy(self) -> None:
        row = self.table.current
        if row:
            copy_text(self, "\n".join(self._format_run(row.run)), row.run.title)
        else:
            copy_text(self, "")  # reports that there is nothing to copy

    def _format_run(self, run: RunRecord) -> list[str]:
        return format_run_details(run, read_only=self.app.cluster.read_only)

    def _show_rows(self, rows: list[JournalRow]) -> None:
        self._is_reading = False
        if self.is_running:  # the page is still open
            self.table.set_rows(rows)
            self.title_bar.set_line(
                (("Journal", Role.STRONG), (f" · {format_count(len(rows), 'run')}", Role.PLAIN))
            )
            self._show_selected_outcome()

    def _handle_error(self, error: EtcdTuiError) -> None:
        self._is_reading = False
        self.app.show_error(error)

    @on(SortableTable.Moved)
    def _show_selected_outcome(self) -> None:
        row = self.table.current
        self.message_bar.set_builder(lambda width: _render_outcome(row, width) if row else [])
        self.refresh_bindings()

    @on(SortableTable.Chosen)
    def _open_selected_run(self, event: SortableTable.Chosen) -> None:
        event.stop()
        if row := self.table.current:
            document = make_run_document(row, self._format_run(row.run))
            self.app.push_screen(DocumentScreen(lambda _: document))


def make_run_document(row: JournalRow, lines: Sequence[str]) -> Document:
    """Return a document with every journal entry of a run."""
    symbol, role = row.symbol
    title: Line = ((f"{symbol} {row.status}  ", role), (sanitize(row.run.title, 200), Role.STRONG))
    return Document(title, tuple(Paragraph(plain_line(line), _choose_wrap_indent(line)) for line in lines))


def _choose_wrap_indent(line: str) -> int:
    return len(line) - len(line.lstrip(" ")) + 2


def _format_started_cell(row: JournalRow) -> Span:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(row.run.started_at)), Role.PLAIN


def _format_status_cell(row: JournalRow) -> Span:
    symbol, role = row.symbol
    return f"{symbol} {row.status}", role


def _format_duration_cell(row: JournalRow) -> Span:
    return format_duration(row.run.updated_at - row.run.started_at), Role.PLAIN


def _render_outcome(row: JournalRow, width: int) -> list[Line]:
    """Render the run's final message, or the reason why it was abandoned."""
    symbol, role = row.symbol
    message = row.run.abandon_reason if row.status == "abandoned" else row.run.last_message
    return wrap_line(((f"{symbol} ", role), (sanitize(message, 1000) or row.status, Role.PLAIN)), width, 2)
