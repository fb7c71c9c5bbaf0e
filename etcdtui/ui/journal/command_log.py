"""Screen with the commands run on the hosts, newest first: those that may change something, or all."""

from __future__ import annotations

import time
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.monitoring.command_log import CommandRecord
from etcdtui.text import age, clean, clean_lines, counted
from etcdtui.ui import bindings as keys
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.page import Page
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, wrap
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, Table


class LogTable(Table[CommandRecord]):
    def __init__(self) -> None:
        columns: list[Column[CommandRecord]] = [
            Column("TIME", lambda r: (_clock(r.at), Role.MUTED), lambda r: r.at, least=8),
            Column("HOST", lambda r: (clean(r.host, 60), Role.PLAIN), lambda r: r.host, most=20),
            Column("EXIT", _exit, lambda r: _exit(r)[0], right=True),
            Column("TOOK", _took, lambda r: -1.0 if r.seconds is None else r.seconds, right=True, least=7),
            Column("COMMAND", _command, least=20, most=400),
        ]
        empty = "Nothing has been changed so far. Press a to show read-only commands."
        super().__init__(columns, id="log", empty=empty)

    def row_key(self, row: CommandRecord) -> str:
        return str(row.number)


class LogScreen(Page):
    """Follows the command log. If the selected command failed, the reason is shown below the table."""

    AUTO_FOCUS = "#log"
    BINDINGS: ClassVar[list[BindingType]] = [keys.ALL, keys.BACK, keys.COPY, keys.HELP, keys.COMMAND]

    def __init__(self) -> None:
        super().__init__()
        self.table = LogTable()
        self.reason = Bar(classes="said", most=4)
        self._all = False
        self._shown: tuple[CommandRecord, ...] | None = None

    def parts(self) -> ComposeResult:
        return self.table, self.reason

    def on_mount(self) -> None:
        self.reason.set_line(())
        self._read()

    def show_state(self, state: ScreenState) -> None:
        self._read()

    def _read(self) -> None:
        logged = self.app.cluster.command_log()
        records = tuple(record for record in logged if self._all or not record.reads)
        if records == self._shown:
            return
        at_top = self.table.cursor <= 0
        self._shown = records
        self.table.set_rows(records[::-1])
        if at_top:
            self.table.action_step(-len(records))
        kind = (
            f"the last {len(records)}"
            if self._all
            else f"{counted(len(records), 'command')} that may change something"
        )
        self.title_bar.set_line((("Command log", Role.STRONG), (f" · {kind}", Role.PLAIN)))
        self._explain()

    @on(Table.Moved)
    def _explain(self) -> None:
        row = self.table.current
        self.reason.set_builder(lambda width: _reason(row, width) if row else [])

    def action_all(self) -> None:
        """Show or hide the commands that only read."""
        self._all = not self._all
        self._read()

    def action_copy(self) -> None:
        row = self.table.current
        copy_text(self, row.command if row else "", row.title if row else "")

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        number, first = int(event.key), self.table.current

        def document(_: ScreenState) -> Document | None:
            found = next((r for r in self.app.cluster.command_log() if r.number == number), first)
            return _document(found) if found else None

        self.app.push_screen(DocumentScreen(document))


def _document(record: CommandRecord) -> Document:
    facts = f" on {clean(record.host, 60)} at {_clock(record.at)}, {_ending(record)}"
    paragraphs = [Paragraph((("✗ ", Role.BAD), (clean(record.error), Role.BAD)), 2)] if record.error else []
    if record.title != record.command:
        paragraphs.append(
            Paragraph(
                (
                    ("$ ", Role.KEY),
                    (clean(record.title, 2000), Role.STRONG),
                ),
                2,
            )
        )
        paragraphs += [Paragraph(()), Paragraph((("The full command, including its script:", Role.MUTED),))]
    if paragraphs:
        paragraphs.append(Paragraph(()))
    paragraphs += [Paragraph(((line, Role.PLAIN),)) for line in clean_lines(record.command)]
    return Document((("Command", Role.STRONG), (facts, Role.PLAIN)), tuple(paragraphs))


def _command(record: CommandRecord) -> Span:
    times = f"{record.times} times: " if record.times > 1 else ""
    return times + clean(record.title, 400), Role.PLAIN


def _clock(at: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(at))


def _ending(record: CommandRecord) -> str:
    if record.seconds is None:
        return "still running"
    code = "no exit code" if record.status is None else f"exit {record.status}"
    times = f", {record.times} times" if record.times > 1 else ""
    return f"{code} after {_duration(record.seconds)}{times}"


def _duration(seconds: float) -> str:
    if seconds < 1:
        return f"{seconds * 1000:.0f} ms"
    return f"{seconds:.1f} s" if seconds < 60 else age(seconds)


def _failed(record: CommandRecord) -> bool:
    return record.status not in (0, None) or bool(record.error)


def _exit(record: CommandRecord) -> Span:
    if record.status is None:
        return ("✗", Role.WARN) if record.error else ("–", Role.MUTED)
    return str(record.status), Role.WARN if _failed(record) else Role.PLAIN


def _took(record: CommandRecord) -> Span:
    if record.seconds is None:
        return "running", Role.ADVICE
    return _duration(record.seconds), Role.PLAIN


def _reason(record: CommandRecord, width: int) -> list[Line]:
    """Render the reason why a command failed, or nothing if it did not fail."""
    if not _failed(record):
        return []
    words = clean(record.error) or "It printed nothing to standard error."
    return wrap((("✗ ", Role.BAD), (words, Role.PLAIN)), width, 2)
