"""Screen that shows what fills the database of the running cluster."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.model.advice.space_report import DELETION_HEADING, SpaceReport
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.procedures.space import add_growth_since_last_backup, build_cluster_report
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.rendering.document_rows import make_heading, make_titled_row
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line, plain_line
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.text_view import TextView

MAX_TABLE_ROWS = 10
WAITING_MESSAGE = "Reading a snapshot from a follower. The snapshot is not kept."


class SpaceScreen(ReadingPage):
    """Measures the database on opening and on request only, because that transfers a whole snapshot."""

    CSS_PATH = "styles/backup.tcss"
    AUTO_FOCUS = "#text"
    BINDINGS: ClassVar[list[BindingType]] = [keys.RELOAD, keys.STOP, *keys.PAGE]

    def __init__(self) -> None:
        super().__init__()
        self.body = TextView(id="text", classes="text")
        self._measure_task: BackgroundTask[SpaceReport] | None = None

    def compose_content(self) -> ComposeResult:
        return self.body, self.progress_bar

    def on_mount(self) -> None:
        name = sanitize(self.app.cluster.name)
        self.title_bar.set_line((("What fills the database", Role.STRONG), (f" · {name}", Role.PLAIN)))
        self.action_reload()

    def action_reload(self) -> None:
        if self.is_reading:
            return
        cluster = self.app.cluster

        def measure(progress: ReadProgress) -> SpaceReport:
            report = build_cluster_report(cluster, progress)
            return add_growth_since_last_backup(report, cluster.view(), progress)

        self._measure_task = self.start_task(measure, "space")
        self.show_results()

    def action_copy(self) -> None:
        copy_text(self, self.body.text, "The whole text.")

    def show_results(self) -> None:
        task = self._measure_task
        if task is None:
            return
        if task.result:
            paragraphs = _render_report(task.result)
        else:
            paragraphs = task.render_failure() or [Paragraph(muted_line(WAITING_MESSAGE))]
        self.body.set_paragraphs(paragraphs)


def _render_report(report: SpaceReport) -> list[Paragraph]:
    paragraphs = []
    if report.deletions:
        paragraphs.append(Paragraph((("▲ ", Role.WARN), (f"{DELETION_HEADING}:", Role.WARN)), 2))
        for deletion in report.deletions:
            paragraphs.append(Paragraph(plain_line(f"  {deletion.description}"), 2))
            if deletion.command:
                paragraphs.append(Paragraph((("  $ ", Role.KEY), (deletion.command, Role.STRONG)), 4))
        paragraphs.append(Paragraph(()))
    paragraphs += [make_titled_row(label, value) for label, value in report.list_totals()]
    for table in report.list_tables(MAX_TABLE_ROWS):
        paragraphs += [*make_heading(table.title), Paragraph(muted_line(table.columns))]
        paragraphs += [Paragraph(plain_line(row), len(table.columns) + 2) for row in table.rows]
    return paragraphs
