"""Opens the journal, the command log, and the incident export."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError
from etcdtui.text import sanitize, sanitize_lines
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.rendering.styled_text import Paragraph, Role, plain_line

if TYPE_CHECKING:
    from etcdtui.procedures.reports.incident import Timeline
    from etcdtui.ui.documents.document import Document
    from etcdtui.ui.screen_state import ScreenState


class JournalActions(BaseApp):
    """Actions for the journal, the command log and the incident report. None of them blocks."""

    _timeline: Timeline | None = None
    _exporting = False

    def extend_timeline(self, state: ScreenState) -> None:
        """Add the current findings to the incident timeline."""
        if self._timeline is None:
            from etcdtui.procedures.reports.incident import Timeline

            self._timeline = Timeline()
        self._timeline.update(state.view, state.health, state.findings)

    def action_journal(self) -> None:
        from etcdtui.ui.journal.screen import JournalScreen

        self.open_screen_once(JournalScreen)

    def action_log(self) -> None:
        from etcdtui.ui.journal.command_log import CommandLogScreen

        self.open_screen_once(CommandLogScreen)

    def action_export(self) -> None:
        """Write an incident report, then show it with its path."""
        from etcdtui.procedures.reports.incident import Incident

        procedures = self.procedures
        timeline = self._timeline
        if timeline is None:
            self.notify("Nothing to export yet: waiting for the first responses.", timeout=4, markup=False)
            return
        if self._exporting:
            return
        state = self.read_current_state()
        incident = Incident(
            state.view,
            state.health,
            state.findings,
            timeline.events,
            tuple(self.cluster.command_log()),
            state.view.now if timeline.since is None else timeline.since,
            timeline.dropped_count,
        )
        self._exporting = True
        self.notify("Reading the members' logs for the report…", timeout=2, markup=False)
        run_in_background(
            self,
            lambda: _read_back_report(procedures.save_incident(incident)),
            self._show_exported_report,
            self._show_export_error,
            name="export",
        )

    def _show_exported_report(self, path_and_text: tuple[Path, str]) -> None:
        from etcdtui.ui.documents.document import DocumentScreen

        self._exporting = False
        document = make_incident_document(*path_and_text)
        self.push_screen(DocumentScreen(lambda _: document))

    def _show_export_error(self, error: EtcdTuiError) -> None:
        self._exporting = False
        self.show_error(error)


def _read_back_report(path: Path) -> tuple[Path, str]:
    try:
        return path, path.read_text(encoding="utf-8")
    except OSError as exc:
        raise EtcdTuiError(f"{path} was written but cannot be read back: {exc.strerror}.") from exc


def make_incident_document(path: Path, text: str) -> Document:
    from etcdtui.ui.documents.document import Document

    intro = [
        Paragraph((("✓ ", Role.GOOD), (f"Written to {sanitize(str(path), 1000)}", Role.STRONG)), 2),
        Paragraph(
            (("Only you can read the file, and secrets are left out. Review it before sharing.", Role.MUTED),)
        ),
        Paragraph(()),
    ]
    lines = [Paragraph(plain_line(line)) for line in sanitize_lines(text, 4000)]
    return Document((("Incident", Role.STRONG), (" · exported as Markdown", Role.PLAIN)), (*intro, *lines))
