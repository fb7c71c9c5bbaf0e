"""Screen that shows what fills the database of the running cluster."""

from __future__ import annotations

from typing import ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.model.space_report import DELETE, SpaceReport
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.procedures.space import add_growth_since_last_backup, report_cluster
from etcdtui.text import clean
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.rendering.document_rows import heading, titled
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted, plain
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.text_view import Lines

ROWS = 10
WAITING = "Reading a snapshot from a follower. The snapshot is not kept."


class SpaceScreen(ReadingPage):
    """Measures the database on opening and on request only, because that transfers a whole snapshot."""

    CSS_PATH = "styles/backup.tcss"
    AUTO_FOCUS = "#text"
    BINDINGS: ClassVar[list[BindingType]] = [keys.AGAIN, keys.STOP, *keys.PAGE]

    def __init__(self) -> None:
        super().__init__()
        self.body = Lines(id="text", classes="text")
        self._work: BackgroundTask[SpaceReport] | None = None

    def parts(self) -> ComposeResult:
        return self.body, self.progress

    def on_mount(self) -> None:
        name = clean(self.app.cluster.name)
        self.title_bar.set_line((("What fills the database", Role.STRONG), (f" · {name}", Role.PLAIN)))
        self.action_again()

    def action_again(self) -> None:
        if self.reading:
            return
        cluster = self.app.cluster

        def measure(look: ReadProgress) -> SpaceReport:
            return add_growth_since_last_backup(report_cluster(cluster, look), cluster.view(), look)

        self._work = self.read(measure, "space")
        self.show()

    def action_copy(self) -> None:
        copy_text(self, self.body.text, "The whole text.")

    def show(self) -> None:
        if self._work is not None:
            report = self._work.result
            self.body.set_paragraphs(
                _render(report) if report else self._work.trouble() or [Paragraph(muted(WAITING))]
            )


def _render(report: SpaceReport) -> list[Paragraph]:
    out = []
    if report.deletions:
        out.append(Paragraph((("▲ ", Role.WARN), (f"{DELETE}:", Role.WARN)), 2))
        for deletion in report.deletions:
            out.append(Paragraph(plain(f"  {deletion.sentence}"), 2))
            if deletion.command:
                out.append(Paragraph((("  $ ", Role.KEY), (deletion.command, Role.STRONG)), 4))
        out.append(Paragraph(()))
    out += [titled(label, value) for label, value in report.list_totals()]
    for table in report.list_tables(ROWS):
        out += [*heading(table.title), Paragraph(muted(table.columns))]
        out += [Paragraph(plain(row), len(table.columns) + 2) for row in table.rows]
    return out
