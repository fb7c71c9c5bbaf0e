"""Page with one recorded run: the steps of its plan or, on a key, its raw records."""

from dataclasses import replace
from typing import ClassVar

from textual.binding import ActiveBinding, BindingType

from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.reports.run_text import format_raw_records
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.background import run_in_background
from etcdtui.ui.journal.run_text import (
    JournalRow,
    RunReport,
    build_run_report,
    render_indented_line,
    render_run_report,
)
from etcdtui.ui.messages import UndoRequested
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.styled_text import Role


class RecordedRunScreen(TextPage):
    BINDINGS: ClassVar[list[BindingType]] = [keys.RAW_RECORDS, keys.UNDO_RESTORE, keys.COPY]

    def __init__(self, row: JournalRow, *, is_raw: bool = False) -> None:
        super().__init__()
        self._row = row
        self._is_raw = is_raw
        self._report: RunReport | None = None  # None until it is built

    def on_mount(self) -> None:
        def store_report(report: RunReport) -> None:
            self._report = report
            self._show_run()

        row, read_only = self._row, self.app.cluster.read_only
        run_in_background(
            self.app,
            lambda: build_run_report(row, read_only=read_only),
            store_report,
            self.app.show_error,
            name="journal-run",
        )
        self._show_run()

    def on_resize(self) -> None:
        self._show_run()

    def _show_run(self) -> None:
        if not self.is_running:
            return  # the page has been closed
        row, report = self._row, self._report
        symbol, role = row.symbol
        view_name = " · raw records" if self._is_raw else ""
        self.title_bar.set_line(
            (
                (f"{symbol} {row.label}  ", role),
                (sanitize(row.run.title, 200), Role.STRONG),
                (view_name, Role.MUTED),
            )
        )
        if report is None:
            return
        if self._is_raw:
            lines = format_raw_records(row.run, report.steps)
            self.body.set_paragraphs([render_indented_line(line.removeprefix("  ")) for line in lines])
        else:
            width = self.app.size.width - self.body.gutter.width - 1  # a scrollbar takes a column
            self.body.set_paragraphs(render_run_report(report, width))

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active bindings. The key for the raw records is labelled with the view that it opens."""
        bindings, key = super().active_bindings, keys.RAW_RECORDS.key
        if self._is_raw and key in bindings:
            bindings[key] = bindings[key]._replace(binding=replace(keys.RAW_RECORDS, description="Steps"))
        return bindings

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "undo_restore" and self._row.run.kind not in RESTORE_KINDS:
            return False
        return super().check_action(action, parameters)

    def action_raw_records(self) -> None:
        self._is_raw = not self._is_raw
        self._show_run()
        self.body.scroll_home(animate=False)
        self.refresh_bindings()

    def action_undo_restore(self) -> None:
        self.app.post_message(UndoRequested(self._row.run.id))
