"""Screen with the commands run on the hosts, newest first: those that may change something, or all."""

import shlex
import time
from functools import lru_cache
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.monitoring.command_log import MAX_RECORDS, CommandRecord
from etcdtui.monitoring.read_only_commands import find_etcdctl_subcommand
from etcdtui.text import format_count, format_short_duration, sanitize, sanitize_lines
from etcdtui.ui import keys
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, wrap_line
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, SortableTable


class CommandLogTable(SortableTable[CommandRecord]):
    def __init__(self) -> None:
        columns: list[Column[CommandRecord]] = [
            Column(
                "TIME",
                lambda record: (_format_time(record.at), Role.MUTED),
                lambda record: record.at,
                min_width=8,
            ),
            Column(
                "HOST",
                lambda record: (sanitize(record.host, 60), Role.PLAIN),
                lambda record: record.host,
                max_width=20,
            ),
            Column("EXIT", _format_exit_cell, lambda record: _format_exit_cell(record)[0], align_right=True),
            Column(
                "TOOK",
                _format_duration_cell,
                lambda record: -1.0 if record.seconds is None else record.seconds,
                align_right=True,
                min_width=7,
            ),
            Column("COMMAND", _format_command_cell, min_width=20, max_width=400),
        ]
        empty = "Nothing has been changed so far. Press a to show read-only commands."
        super().__init__(columns, id="log", empty=empty)

    def row_key(self, row: CommandRecord) -> str:
        return str(row.number)


class CommandLogScreen(BasePage):
    """Follows the command log. If the selected command failed, the reason is shown below the table."""

    AUTO_FOCUS = "#log"
    BINDINGS: ClassVar[list[BindingType]] = [keys.SHOW_ALL_COMMANDS, keys.COPY]

    def __init__(self) -> None:
        super().__init__()
        self.table = CommandLogTable()
        self.failure_bar = Bar(classes="message", max_lines=4)
        self._include_reads = False
        self._visible_records: tuple[CommandRecord, ...] | None = None

    def compose_content(self) -> ComposeResult:
        return self.table, self.failure_bar

    def on_mount(self) -> None:
        self.failure_bar.set_line(())
        self._reload_records()

    def show_state(self, state: ScreenState) -> None:
        self._reload_records()

    def _reload_records(self) -> None:
        """Show the command log, newest first, if it has changed. A cursor on the top row stays there."""
        all_records = self.app.cluster.command_log()
        records = tuple(record for record in all_records if self._include_reads or not record.is_read_only)
        if records == self._visible_records:
            return
        at_top = self.table.cursor <= 0
        self._visible_records = records
        self.table.set_rows(records[::-1])
        if at_top:
            self.table.action_step(-len(records))
        summary = (
            f"the last {len(records)}"
            if self._include_reads
            else f"{format_count(len(records), 'command')} that may change something"
        )
        self.title_bar.set_line((("Command log", Role.STRONG), (f" · {summary}", Role.PLAIN)))
        self._explain_selected_failure()

    @on(SortableTable.Moved)
    def _explain_selected_failure(self) -> None:
        row = self.table.current
        self.failure_bar.set_builder(lambda width: _render_failure_reason(row, width) if row else [])

    def action_all(self) -> None:
        """Show or hide the commands that only read."""
        self._include_reads = not self._include_reads
        self._reload_records()

    def action_copy(self) -> None:
        row = self.table.current
        copy_text(self, row.command if row else "", row.title if row else "")

    @on(SortableTable.Chosen)
    def _open_selected_record(self, event: SortableTable.Chosen) -> None:
        event.stop()
        number = int(event.key)
        selected_record = self.table.current  # shown if the record later drops out of the log

        def build_document(_: ScreenState) -> Document | None:
            current_record = next(
                (record for record in self.app.cluster.command_log() if record.number == number),
                selected_record,
            )
            return _make_record_document(current_record) if current_record else None

        self.app.push_screen(DocumentScreen(build_document))


def _make_record_document(record: CommandRecord) -> Document:
    facts = f" on {sanitize(record.host, 60)} at {_format_time(record.at)}, {_describe_outcome(record)}"
    paragraphs: list[Paragraph] = []
    if record.error:
        paragraphs.append(Paragraph((("✗ ", Role.BAD), (sanitize(record.error), Role.BAD)), 2))
    if record.title != record.command:
        paragraphs.append(Paragraph((("$ ", Role.KEY), (sanitize(record.title, 2000), Role.STRONG)), 2))
        paragraphs += [Paragraph(()), Paragraph((("The full command, including its script:", Role.MUTED),))]
    if paragraphs:
        paragraphs.append(Paragraph(()))
    paragraphs += [Paragraph(((line, Role.PLAIN),)) for line in sanitize_lines(record.command)]
    return Document((("Command", Role.STRONG), (facts, Role.PLAIN)), tuple(paragraphs))


def _format_command_cell(record: CommandRecord) -> Span:
    repeat_note = f"{record.repeat_count} times: " if record.repeat_count > 1 else ""
    return repeat_note + sanitize(_shorten_title(record.title, record.command), 400), Role.PLAIN


@lru_cache(maxsize=MAX_RECORDS)
def _shorten_title(title: str, command: str) -> str:
    """Leave out what precedes etcdctl's subcommand, which would fill the row. The details have all of it."""
    if "etcdctl" not in title:
        return title
    try:
        arguments = find_etcdctl_subcommand(shlex.split(command))
    except ValueError:  # a call of the API is not logged as a shell command
        return title
    return f"etcdctl … {shlex.join(arguments)}" if arguments else title


def _format_time(timestamp: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(timestamp))


def _describe_outcome(record: CommandRecord) -> str:
    if record.seconds is None:
        return "still running"
    code = "no exit code" if record.status is None else f"exit {record.status}"
    repeat_note = f", {record.repeat_count} times" if record.repeat_count > 1 else ""
    return f"{code} after {format_short_duration(record.seconds, 'ms')}{repeat_note}"


def _has_failed(record: CommandRecord) -> bool:
    return record.status not in (0, None) or bool(record.error)


def _format_exit_cell(record: CommandRecord) -> Span:
    if record.status is None:
        return ("✗", Role.WARN) if record.error else ("–", Role.MUTED)
    return str(record.status), Role.WARN if _has_failed(record) else Role.PLAIN


def _format_duration_cell(record: CommandRecord) -> Span:
    if record.seconds is None:
        return "running", Role.ADVICE
    return format_short_duration(record.seconds, "ms"), Role.PLAIN


def _render_failure_reason(record: CommandRecord, width: int) -> list[Line]:
    """Render the reason why a command failed, or nothing if it did not fail."""
    if not _has_failed(record):
        return []
    text = sanitize(record.error) or "It printed nothing to standard error."
    return wrap_line((("✗ ", Role.BAD), (text, Role.PLAIN)), width, 2)
