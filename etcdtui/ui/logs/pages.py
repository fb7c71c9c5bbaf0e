"""The pages above the log view: the full text of an entry, and the summary of the warnings."""

from collections.abc import Callable, Sequence
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.etcd.logs.entry_text import describe_entry
from etcdtui.model.logs.formatting import format_took
from etcdtui.monitoring.logs.session import LogSnapshot
from etcdtui.ui import keys
from etcdtui.ui.logs.header_text import render_notice
from etcdtui.ui.logs.row_text import RowLayout, make_row_layout
from etcdtui.ui.logs.summary_items import SummaryItem, list_summary_items
from etcdtui.ui.page import BasePage, TextPage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, wrap_line
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, SortableTable

_EXPLANATION_LINES = 4


class LogTextScreen(TextPage):
    """Shows a fixed text. ``copied_text`` is what the copy key copies instead of the whole page."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.COPY]

    def __init__(self, title: Line, paragraphs: Sequence[Paragraph], copied_text: str = "") -> None:
        super().__init__()
        self._title, self._paragraphs, self._copied_text = title, paragraphs, copied_text

    def on_mount(self) -> None:
        self.title_bar.set_line(self._title)
        self.body.set_paragraphs(self._paragraphs)

    def action_copy(self) -> None:
        copy_text(self, self._copied_text or self.body.text)


class SummaryTable(SortableTable[SummaryItem]):
    BINDINGS: ClassVar[list[BindingType]] = [keys.SHOW_WARNING_LINES]

    def row_key(self, row: SummaryItem) -> str:
        return row.key


class LogSummaryScreen(BasePage):
    """Lists episodes, kinds of warning and routine work. ``on_chosen`` shows the lines of one.

    ``request_digest`` is called with True on opening and False on closing, as no other screen needs one.
    """

    CSS_PATH = "../styles/logs.tcss"
    AUTO_FOCUS = "SummaryTable"
    BINDINGS: ClassVar[list[BindingType]] = [keys.COPY, keys.CLOSE_LOG_SUMMARY]

    def __init__(
        self,
        snapshot: LogSnapshot,
        on_chosen: Callable[[SummaryItem], None],
        request_digest: Callable[[bool], None],
    ) -> None:
        super().__init__()
        self._snapshot, self._on_chosen, self._request_digest = snapshot, on_chosen, request_digest
        self._row_layout: RowLayout = make_row_layout(snapshot, self.app.size.width)
        columns: list[Column[SummaryItem]] = [
            Column("FIRST", lambda row: self._format_time(row.first_at), sort_key=lambda row: row.first_at),
            Column("LAST", lambda row: self._format_time(row.last_at), sort_key=lambda row: row.last_at),
            Column("MEMBER", lambda row: self._row_layout.get_host_label(row.host), max_width=28),
            Column(
                "COUNT",
                lambda row: (f"{row.count:,}" if row.count else "–", Role.PLAIN),
                sort_key=lambda row: row.count,
                align_right=True,
            ),
            Column(
                "WORST",
                lambda row: (format_took(row.worst) or "–", Role.PLAIN),
                sort_key=lambda row: row.worst or 0.0,
                align_right=True,
            ),
            Column("WHAT", lambda row: row.label, min_width=16, max_width=46),
            Column(
                "MEANING",
                lambda row: (row.details if row.details and row.count else row.meaning, Role.MUTED),
                min_width=20,
                max_width=110,
                drop_rank=5,  # shown only if there is spare width
                preferred_width=60,
            ),
        ]
        self.table = SummaryTable(columns)
        self._notice_bar = Bar(classes="message", max_lines=10)
        self._explanation = Bar(id="preview", max_lines=_EXPLANATION_LINES)

    def compose_content(self) -> ComposeResult:
        yield self._notice_bar
        yield self.table
        yield self._explanation

    def on_mount(self) -> None:
        self._request_digest(True)
        self.show_snapshot(self._snapshot)

    def on_unmount(self) -> None:
        self._request_digest(False)

    def on_resize(self, event: events.Resize) -> None:
        self.show_snapshot(self._snapshot)

    def show_snapshot(self, snapshot: LogSnapshot) -> None:
        self._snapshot = snapshot
        self._row_layout = layout = make_row_layout(snapshot, self.app.size.width)
        period = f"{layout.format_time(snapshot.first_read_time)} to {layout.format_time(snapshot.end_time)}"
        title: list[Span] = [("Log summary", Role.STRONG)]
        if snapshot.total_count:
            title.append((f" · lines from {period}", Role.MUTED))
        if snapshot.is_loading:
            title.append((" · loading…", Role.WARN))
        self.title_bar.set_line(tuple(title))
        digest = snapshot.digest
        notices = [render_notice(notice) for notice in snapshot.notices]
        if digest and (share := digest.describe_explained_share()):
            notices.append(((share, Role.PLAIN),))
        self._notice_bar.set_lines(notices)
        self.table.empty_text = snapshot.describe_empty_summary() if digest else "Summarizing the logs…"
        self.table.set_rows(list_summary_items(digest) if digest else ())
        self._update_explanation()

    def _format_time(self, at: float) -> Span:
        return self._row_layout.format_time(at), Role.PLAIN

    @on(SortableTable.Moved)
    def _update_explanation(self) -> None:
        self._explanation.set_builder(self._render_explanation)

    def _render_explanation(self, width: int) -> list[Line]:
        row = self.table.current
        if row is None:
            return []
        text = describe_entry(row.entry, self._row_layout.names_by_id)
        label = "Example" if row.entry.took is None else "Worst"
        example: Line = (
            (f"{label} at {self._row_layout.format_time(row.entry.at)}: ", Role.MUTED),
            (" ".join(filter(None, (text.message, format_took(row.entry.took), text.details))), Role.PLAIN),
        )
        if row.details:
            example = ((row.details, Role.PLAIN),)
        lines = [*wrap_line(((row.meaning, Role.ADVICE),), width), *wrap_line(example, width)]
        return [*lines, *[()] * _EXPLANATION_LINES]

    @on(SortableTable.Chosen)
    def _show_lines(self, event: SortableTable.Chosen) -> None:
        event.stop()
        if self.table.current is not None:
            self._on_chosen(self.table.current)
            self.app.pop_screen()

    def action_copy(self) -> None:
        copy_text(self, self.table.get_selected_text())
