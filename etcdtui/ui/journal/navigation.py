"""Opens the journal, the command log, and the incident export."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError
from etcdtui.text import clean, clean_lines
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.rendering.styled_text import Paragraph, Role, plain

if TYPE_CHECKING:
    from etcdtui.model.findings.finding import Finding
    from etcdtui.procedures.reports.incident import Timeline


class JournalActions(BaseApp):
    """Actions for the journal, the command log and the incident report. None of them blocks."""

    _timeline: Timeline | None = None
    _exporting = False

    def extend_timeline(self, at: float, findings: tuple[Finding, ...]) -> None:
        """Add the current findings to the incident timeline. ``now`` is in seconds since the epoch."""
        if self._timeline is None:
            from etcdtui.procedures.reports.incident import Timeline

            self._timeline = Timeline()
        self._timeline.take(at, findings)

    def action_journal(self) -> None:
        from etcdtui.ui.journal.screen import JournalScreen

        self.open_once(JournalScreen)

    def action_log(self) -> None:
        from etcdtui.ui.journal.command_log import LogScreen

        self.open_once(LogScreen)

    def action_export(self) -> None:
        """Write an incident report, then show it with its path."""
        from etcdtui.procedures.reports.incident import Incident

        procedures, timeline = self.procedures, self._timeline
        if timeline is None:
            self.notify("Nothing to export yet: waiting for the first responses.", timeout=4, markup=False)
        if timeline is None or self._exporting:
            return
        now = self.look()
        incident = Incident(
            now.view,
            now.health,
            now.findings,
            timeline.happenings,
            tuple(self.cluster.command_log()),
            now.view.now if timeline.since is None else timeline.since,
            timeline.forgotten,
        )
        self._exporting = True
        in_background(
            self,
            lambda: _kept(procedures.keep_incident(incident)),
            self._exported,
            self._not_exported,
            name="export",
        )

    def _exported(self, kept: tuple[Path, str]) -> None:
        self._exporting = False
        document = incident_document(*kept)
        self.push_screen(DocumentScreen(lambda _: document))

    def _not_exported(self, error: EtcdTuiError) -> None:
        self._exporting = False
        self.tell(error)


def _kept(path: Path) -> tuple[Path, str]:
    try:
        return path, path.read_text(encoding="utf-8")
    except OSError as exc:
        raise EtcdTuiError(f"{path} was written but cannot be read back: {exc.strerror}.") from exc


def incident_document(path: Path, text: str) -> Document:
    head = [
        Paragraph((("✓ ", Role.GOOD), (f"Written to {clean(str(path), 1000)}", Role.STRONG)), 2),
        Paragraph(
            (("Only you can read the file, and secrets are left out. Review it before sharing.", Role.MUTED),)
        ),
        Paragraph(()),
    ]
    lines = [Paragraph(plain(line)) for line in clean_lines(text, 4000)]
    return Document((("Incident", Role.STRONG), (" · exported as Markdown", Role.PLAIN)), (*head, *lines))
