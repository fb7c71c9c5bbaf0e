"""Opens the journal, the command log, and the exports."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError
from etcdtui.text import sanitize
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp

if TYPE_CHECKING:
    from etcdtui.procedures.gather.gather import SavedArchive
    from etcdtui.procedures.reports.incident import Incident
    from etcdtui.procedures.reports.timeline import Timeline
    from etcdtui.ui.screen_state import ScreenState


class JournalActions(BaseApp):
    """Actions for the journal, the command log and the incident report. None of them blocks."""

    _timeline: Timeline | None = None
    _exporting = False

    def extend_timeline(self, state: ScreenState) -> None:
        """Add the current findings to the incident timeline."""
        if self._timeline is None:
            from etcdtui.procedures.reports.timeline import Timeline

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
        procedures, incident = self.procedures, self._start_export()
        if incident is not None:
            self.notify("Reading the members' logs for the report…", timeout=2, markup=False)
            run_in_background(
                self,
                lambda: _read_back_report(procedures.save_incident(incident)),
                self._show_exported_report,
                self._show_export_error,
                name="export",
            )

    def action_gather(self) -> None:
        """Write an archive with the report and its evidence, then show its path and what it lacks."""
        procedures, incident = self.procedures, self._start_export()
        if incident is not None:
            self.notify("Collecting logs, host evidence and API objects…", timeout=10, markup=False)
            run_in_background(
                self,
                lambda: procedures.save_archive(incident),
                self._show_archive,
                self._show_export_error,
                name="gather",
            )

    def _start_export(self) -> Incident | None:
        """Return what to export, or None after saying why that is not possible yet."""
        from etcdtui.procedures.reports.incident import Incident

        timeline = self._timeline
        if timeline is None:
            self.notify("Nothing to export yet: waiting for the first responses.", timeout=4, markup=False)
            return None
        if self._exporting:
            self.notify("An export is still running.", timeout=4, markup=False)
            return None
        self._exporting = True
        state = self.read_current_state()
        return Incident(state.view, state.findings, timeline.events, timeline.since)

    def _show_exported_report(self, path_and_text: tuple[Path, str]) -> None:
        from etcdtui.ui.journal.export_pages import IncidentScreen, make_incident_document

        self._exporting = False
        document = make_incident_document(*path_and_text)
        self.push_screen(IncidentScreen(lambda _: document))

    def _show_archive(self, archive: SavedArchive) -> None:
        from etcdtui.ui.documents.document import DocumentScreen
        from etcdtui.ui.journal.export_pages import IncidentScreen, make_archive_document

        self._exporting = False
        if isinstance(self.screen, IncidentScreen):
            self.clear_notifications()
            document = make_archive_document(archive)
            self.push_screen(DocumentScreen(lambda _: document))
        else:  # The user has moved on, perhaps to a procedure that must not be covered.
            self.notify(f"Archive written to {sanitize(str(archive.path), 1000)}", timeout=20, markup=False)

    def _show_export_error(self, error: EtcdTuiError) -> None:
        self._exporting = False
        self.show_error(error)


def _read_back_report(path: Path) -> tuple[Path, str]:
    try:
        return path, path.read_text(encoding="utf-8")
    except OSError as exc:
        raise EtcdTuiError(f"{path} was written but cannot be read back: {exc.strerror}.") from exc
