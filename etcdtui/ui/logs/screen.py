"""The log view: the members' logs merged by time, with a histogram, filters and a preview."""

from collections.abc import Callable
from dataclasses import replace
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.message import Message
from textual.widgets import Input

from etcdtui.model.logs.entries import LogLevel
from etcdtui.model.logs.request import DEFAULT_SPAN_SECONDS, LogRequest, LogSource
from etcdtui.model.logs.rows import LogFilter, LogRow
from etcdtui.monitoring.logs.collector import LogReader
from etcdtui.monitoring.logs.session import CitedLines, LogSession, LogSnapshot, MarkLister
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.logs import header_text, row_text
from etcdtui.ui.logs.pages import LogSummaryScreen, LogTextScreen
from etcdtui.ui.logs.row_list import LogRowList
from etcdtui.ui.logs.summary_items import SummaryItem
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.styled_text import Line, Role
from etcdtui.ui.textual_private import CachedWidget
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text

SPANS_SECONDS = (DEFAULT_SPAN_SECONDS, 6 * 3600.0, 24 * 3600.0, None, 600.0)  # in the order of the key
_TALL_LINES = 36  # From this height on, the histogram, the notices and the preview get more lines.


class LogScreen(BasePage, CachedWidget):
    """Reads logs while it is open. It opens at a diagnosis's ``cited_lines``, a ``moment`` or the end."""

    CSS_PATH = "../styles/logs.tcss"
    AUTO_FOCUS = "LogRowList"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.LOGS]

    class SnapshotChanged(Message):
        """The session has a new snapshot."""

    def __init__(
        self,
        reader: LogReader,
        request: LogRequest,
        log_filter: LogFilter,
        *,
        list_marks: MarkLister = tuple,
        cited_lines: CitedLines | None = None,
        moment: float | None = None,
    ) -> None:
        super().__init__()
        self.request, self.filter = request, log_filter
        self.snapshot = LogSnapshot(log_filter)
        self._reader, self._list_marks, self._cited_lines = reader, list_marks, cited_lines
        self._etcd_request = request  # to return to from the previous container, which has no range
        self._session: LogSession | None = None
        self._is_update_posted = False
        self._has_shown_cited_lines = False
        self._pending_moment = moment
        self._previewed_row: LogRow | None = None
        self._row_layout = row_text.make_row_layout(self.snapshot, self.app.size.width)
        self.row_list = LogRowList()
        self.histogram = Bar(id="histogram", max_lines=6)
        self._notice_bar = Bar(classes="message", max_lines=6)
        self._preview = Bar(id="preview", max_lines=6)
        self._search_input = Input(
            id="search",
            compact=True,
            placeholder="words to find, !word to hide (Enter to keep, Esc to clear)",
        )

    def compose_content(self) -> ComposeResult:
        yield self.histogram
        yield self._notice_bar
        yield self.row_list
        yield self._preview
        self._search_input.display = False
        yield self._search_input

    # reading

    def on_mount(self) -> None:
        self._start_session(self.request)

    def on_unmount(self) -> None:
        if self._session is not None:
            self._session.close()

    def _start_session(self, request: LogRequest) -> None:
        if self._session is not None:
            self._session.close()
        self.request = request
        self._session = LogSession(
            request,
            self.filter,
            self._post_snapshot_changed,
            list_marks=self._list_marks,
            cited_lines=self._cited_lines if request.source is LogSource.ETCD else None,
        )
        self._show_snapshot()
        self._session.start(self._reader)

    def _post_snapshot_changed(self) -> None:
        """Post one message at a time, from any thread."""
        if not self._is_update_posted:
            self._is_update_posted = True
            self.post_message(self.SnapshotChanged())

    # showing

    @on(SnapshotChanged)
    def _show_snapshot(self) -> None:
        self._is_update_posted = False
        if self._session is None or not self.app.screen_stack:
            return
        self.snapshot = snapshot = self._session.snapshot
        if isinstance(self.app.screen, LogSummaryScreen) and self.app.screen.is_mounted:
            self.app.screen.show_snapshot(snapshot)
        self._row_layout = row_text.make_row_layout(snapshot, self.app.size.width)
        self.row_list.empty_text = self._explain_empty_list()
        self.row_list.set_rows(snapshot.rows, self._row_layout)
        max_notice_lines = 6 if self._is_tall else 3
        self._notice_bar.set_builder(
            lambda width: header_text.render_notices(snapshot.notices, width, max_notice_lines)
        )
        if snapshot.filter.cited and not self._has_shown_cited_lines:
            self._has_shown_cited_lines = True
            first_cited = min(snapshot.filter.cited, key=lambda entry: entry.at)
            self.call_after_refresh(
                lambda: self.row_list.move_to(self.row_list.rows.find_row(first_cited), centre=True)
            )
        if self._pending_moment is not None and snapshot.rows.rows:
            self.call_after_refresh(self._go_to_moment, self._pending_moment)
            if not snapshot.is_loading:  # until then, another host may have a closer line
                self._pending_moment = None
        self._show_title()
        self._show_cursor_details()

    def _go_to_moment(self, at: float) -> None:
        self.row_list.move_to(self.snapshot.rows.find_time(at), centre=True)

    def on_resize(self, event: events.Resize) -> None:
        self._show_snapshot()

    @property
    def _is_tall(self) -> bool:
        return self.app.size.height >= _TALL_LINES

    @on(LogRowList.CursorMoved)
    def _follow_cursor(self) -> None:
        self._show_title()
        if self.row_list.current_row is not self._previewed_row:
            self._show_cursor_details()

    def _show_title(self) -> None:
        snapshot, layout, is_following = self.snapshot, self._row_layout, self.row_list.stays_at_end
        self.title_bar.set_builder(
            lambda width: header_text.render_title(snapshot, self.request, layout, is_following, width)
        )

    def _show_cursor_details(self) -> None:
        snapshot, layout, row = self.snapshot, self._row_layout, self.row_list.current_row
        self._previewed_row = row
        bar_lines, preview_lines = (3, 4) if self._is_tall else (1, 3)

        def render_preview(width: int) -> list[Line]:
            lines = row_text.render_preview(row, layout, width, preview_lines) if row else []
            return [*lines, *[()] * preview_lines][:preview_lines]  # a fixed height keeps the list still

        self.histogram.set_builder(
            lambda width: header_text.render_histogram(snapshot, row.at if row else None, width, bar_lines)
        )
        self._preview.set_builder(render_preview)

    def _explain_empty_list(self) -> str:
        snapshot = self.snapshot
        if snapshot.is_loading:
            return "Reading the logs…"
        if self.filter.search or self.filter.category_title:
            return "No line matches. Press Esc to clear the filter."
        if snapshot.total_count:
            lines = "line" if snapshot.is_complete else "line that was read"
            return f"No {lines} has this level. Press w to change it."
        if snapshot.has_gaps:
            return "No lines could be read."
        if self.request.span_seconds is not None:
            return "Nothing was logged in this range. Press t to extend it."
        return "This log is empty."

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "toggle_following" and not self._reader.is_live:
            return False
        return super().check_action(action, parameters)

    # filters

    def set_filter(self, log_filter: LogFilter) -> None:
        self.filter = log_filter
        if self._session is not None:
            self._session.set_filter(log_filter)

    def action_select_member(self, number: int) -> None:
        """Show only the member with this number. For 0, or if it is already selected, show all."""
        hosts = self.snapshot.hosts
        if number <= len(hosts):
            host = hosts[number - 1] if number else ""
            self.set_filter(replace(self.filter, host="" if host == self.filter.host else host))

    def action_cycle_level(self) -> None:
        levels = list(header_text.LEVEL_LABELS)
        index = levels.index(self.filter.min_level) if self.filter.min_level in levels else 0
        self.set_filter(replace(self.filter, min_level=levels[(index + 1) % len(levels)]))

    def action_toggle_folding(self) -> None:
        self.set_filter(replace(self.filter, folds=not self.filter.folds))

    def action_search(self) -> None:
        self._search_input.display = True
        self.set_focus(self._search_input)

    @on(Input.Changed)
    def _apply_search(self, event: Input.Changed) -> None:
        self.set_filter(replace(self.filter, search=event.value.strip()))

    @on(Input.Submitted)
    def _close_search(self) -> None:
        self._search_input.display = False
        self.set_focus(self.row_list)

    async def action_step_back(self) -> None:
        """Clear the search and the category, or else close the view. The cursor stays on its line."""
        if self._search_input.display or self.filter.search or self.filter.category_title:
            self._search_input.value = ""
            self._close_search()
            self.set_filter(replace(self.filter, search="", category_title=""))
        else:
            await self.app.run_action("back")

    # what is read

    def action_toggle_source(self, name: str) -> None:
        """Show another log, or return to etcd's if it is already shown."""
        source = LogSource.ETCD if self.request.source is LogSource(name) else LogSource(name)
        if self.request.source is not LogSource.PREVIOUS:
            self._etcd_request = self.request
        request = replace(self._etcd_request, source=source)
        if source is LogSource.PREVIOUS:
            request = replace(request, span_seconds=None, since=None, follow=False)
        self.filter = replace(self.filter, category_title="")
        self._start_session(request)

    def action_cycle_span(self) -> None:
        span = self.request.span_seconds
        index = SPANS_SECONDS.index(span) + 1 if span in SPANS_SECONDS else 0
        next_span = SPANS_SECONDS[index % len(SPANS_SECONDS)]
        self._start_session(replace(self.request, span_seconds=next_span, since=None))

    def action_reload(self) -> None:
        self._start_session(self.request)

    # moving

    def action_toggle_following(self) -> None:
        if self.row_list.stays_at_end:
            self.row_list.move_to(self.row_list.cursor)
        else:
            self.row_list.action_go_to_end()

    def action_go_to_error(self, direction: int) -> None:
        """Go to the next or previous error. etcd logs few, so without any, go to a warning."""
        rows = self.snapshot.rows
        level = LogLevel.ERROR if rows.error_times else LogLevel.WARN
        self._go_to_match(
            direction,
            lambda row: row.shown.kind.is_problem and row.shown.kind.level >= level,
            "error" if rows.error_times else "warning or error",
        )

    def action_go_to_mark(self, direction: int) -> None:
        cited = self.snapshot.filter.cited
        self._go_to_match(direction, lambda row: bool(row.shown.kind.event) or row.shown in cited, "mark")

    def _go_to_match(self, direction: int, matches: Callable[[LogRow], bool], noun: str) -> None:
        """Go to the nearest matching row. After the last one, start again at the other end."""
        if self.row_list.move_to_next(direction, matches):
            return
        rows = self.row_list.rows.rows
        indexes = range(len(rows)) if direction > 0 else range(len(rows) - 1, -1, -1)
        index = next((index for index in indexes if matches(rows[index])), None)
        if index is None:
            self.notify(f"There is no {noun} in these lines.", timeout=2, markup=False)
            return
        self.row_list.move_to(index, centre=True)
        self.notify(f"This is the {'first' if direction > 0 else 'last'} {noun}.", timeout=2, markup=False)

    @on(events.Click, "#histogram")
    def _go_to_clicked_time(self, event: events.Click) -> None:
        region = self.histogram.content_region
        histogram = header_text.make_histogram(self.snapshot, region.width)
        at = header_text.find_time_at(histogram, event.screen_x - region.x, region.width)
        self._go_to_moment(at)

    # pages

    @on(LogRowList.RowChosen)
    def action_open_entry(self) -> None:
        if row := self.row_list.current_row:
            title = (
                ("Log entry", Role.STRONG),
                (" · ", Role.MUTED),
                self._row_layout.get_host_label(row.shown.host),
            )
            paragraphs = row_text.render_full_entry(row, self._row_layout)
            self.app.push_screen(LogTextScreen(title, paragraphs, _format_copied_text(row)))

    def action_summary(self) -> None:
        self.app.push_screen(LogSummaryScreen(self.snapshot, self._show_summary_item, self._request_digest))

    def _request_digest(self, is_needed: bool) -> None:
        if self._session is not None:
            self._session.request_digest(is_needed)

    def _show_summary_item(self, item: SummaryItem) -> None:
        """Show the lines of a warning, or the moment of an event among the lines of all members."""
        self._search_input.value = ""
        row = item.warning
        self.set_filter(
            replace(
                self.filter,
                host=row.host if row else "",
                min_level=min(LogLevel.DEBUG, row.level) if row else LogLevel.DEBUG,
                search="",
                category_title=row.category.title if row else "",
            )
        )
        self.row_list.anchor_at(item.entry)

    def action_copy(self) -> None:
        row = self.row_list.current_row
        copy_text(self, _format_copied_text(row) if row else "")


def _format_copied_text(row: LogRow) -> str:
    entries = row.entries if row.shown.kind.is_block else [row.shown]
    return "\n".join(sanitize(entry.text, len(entry.text)) for entry in entries)
