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
from etcdtui.procedures.reports.run_text import how, in_full
from etcdtui.procedures.states import Ending
from etcdtui.text import age, clean, counted
from etcdtui.ui import bindings as keys
from etcdtui.ui.background import in_background
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.messages import UndoWanted
from etcdtui.ui.page import Page
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, plain, wrap
from etcdtui.ui.rendering.symbols import ENDING
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, Table

OTHER = {
    "running": ("●", Role.ADVICE),
    "interrupted": ("⏸", Role.WARN),
    "abandoned": ("–", Role.MUTED),
}


@dataclass(frozen=True, slots=True)
class Row:
    """A run and its status. The status is computed once, because checking for a live process is expensive."""

    run: RunRecord
    how: str

    @property
    def sign(self) -> Span:
        if self.how in OTHER:
            return OTHER[self.how]
        return ENDING[Ending(self.how)]


class JournalTable(Table[Row]):
    def __init__(self) -> None:
        columns: list[Column[Row]] = [
            Column("STARTED", _began, lambda r: r.run.began, least=16),
            Column("STATUS", _how, lambda r: r.how, least=13),
            Column(
                "PROCEDURE",
                lambda r: (clean(r.run.title, 120), Role.PLAIN),
                lambda r: r.run.title,
                least=16,
                most=80,
            ),
            Column("TOOK", _took, lambda r: r.run.last - r.run.began, right=True, drop=2),
            Column("BY", lambda r: (clean(str(r.run.who), 60), Role.MUTED), lambda r: str(r.run.who), drop=3),
        ]
        super().__init__(columns, id="journal", empty="No procedure has run on this cluster yet.")

    def row_key(self, row: Row) -> str:
        return row.run.id


class JournalScreen(Page):
    """Reads the journal when opened, when resumed, and on r."""

    AUTO_FOCUS = "#journal"
    BINDINGS: ClassVar[list[BindingType]] = [
        keys.AGAIN,
        keys.PUT_BACK,
        keys.EXPORT,
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self) -> None:
        super().__init__()
        self._reading = False
        self.table = JournalTable()
        self.said = Bar(classes="said", most=6)

    def parts(self) -> ComposeResult:
        return self.table, self.said

    def on_mount(self) -> None:
        self.said.set_line(())
        self.title_bar.set_line((("Journal", Role.STRONG), (" · loading", Role.PLAIN)))

    def on_screen_resume(self) -> None:
        self.action_again()

    def action_again(self) -> None:
        if not self._reading:
            self._reading = True
            runs = self.app.procedures.runs
            in_background(
                self.app,
                lambda: [Row(run, how(run)) for run in runs()],
                self._came,
                self._failed,
                name="journal",
            )

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "undo_restore":
            row = self.table.current
            return (
                row is not None
                and row.run.kind in ("restore", "quorum-restore")
                and not self.app.refuses(action)
            )
        return True

    def action_put_back(self) -> None:
        row = self.table.current
        if row is not None:
            self.app.post_message(UndoWanted(row.run.id))

    def action_copy(self) -> None:
        row = self.table.current
        copy_text(self, "\n".join(self._in_full(row.run)) if row else "", row.run.title if row else "")

    def _in_full(self, run: RunRecord) -> list[str]:
        return in_full(run, read_only=self.app.cluster.read_only)

    def _came(self, rows: list[Row]) -> None:
        self._reading = False
        if self.is_running:
            self.table.set_rows(rows)
            self.title_bar.set_line(
                (("Journal", Role.STRONG), (f" · {counted(len(rows), 'run')}", Role.PLAIN))
            )
            self._explain()

    def _failed(self, error: EtcdTuiError) -> None:
        self._reading = False
        self.app.tell(error)

    @on(Table.Moved)
    def _explain(self) -> None:
        row = self.table.current
        self.said.set_builder(lambda width: _last_word(row, width) if row else [])
        self.refresh_bindings()

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        if row := self.table.current:
            document = run_document(row, self._in_full(row.run))
            self.app.push_screen(DocumentScreen(lambda _: document))


def run_document(row: Row, lines: Sequence[str]) -> Document:
    """Return a document with every journal entry of a run."""
    sign, role = row.sign
    title: Line = ((f"{sign} {row.how}  ", role), (clean(row.run.title, 200), Role.STRONG))
    return Document(title, tuple(Paragraph(plain(line), _indent(line)) for line in lines))


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip(" ")) + 2


def _began(row: Row) -> Span:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(row.run.began)), Role.PLAIN


def _how(row: Row) -> Span:
    sign, role = row.sign
    return f"{sign} {row.how}", role


def _took(row: Row) -> Span:
    return age(row.run.last - row.run.began), Role.PLAIN


def _last_word(row: Row, width: int) -> list[Line]:
    """Render the run's final message, or the reason why it was abandoned."""
    sign, role = row.sign
    words = row.run.abandoned if row.how == "abandoned" else row.run.sentence
    return wrap(((f"{sign} ", role), (clean(words, 1000) or row.how, Role.PLAIN)), width, 2)
