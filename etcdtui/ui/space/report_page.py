"""The report of ``etcdtui space`` as a page, with the advice on what to delete."""

from typing import ClassVar

from textual.binding import BindingType

from etcdtui.model.planning.space_report import DELETION_HEADING, SpaceReport
from etcdtui.text import sanitize
from etcdtui.ui import keys
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.document_rows import make_heading, make_titled_row
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line, plain_line

MAX_TABLE_ROWS = 10


class SpaceReportScreen(TextPage):
    BINDINGS: ClassVar[list[BindingType]] = [keys.COPY]

    def __init__(self, report: SpaceReport) -> None:
        super().__init__()
        self._report = report

    def on_mount(self) -> None:
        source = sanitize(self._report.source)
        self.title_bar.set_line((("What fills the database", Role.STRONG), (f" · {source}", Role.PLAIN)))
        self.body.set_paragraphs(_render_report(self._report))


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
