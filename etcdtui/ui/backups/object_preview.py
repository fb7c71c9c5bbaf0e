"""A preview of an object in a backup. Secret values are always masked."""

from functools import partial

from textual import getters

from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.procedures.recover.object_versions import read_stored_object
from etcdtui.ui.backups.object_text import ObjectVersion, describe_object
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.symbols import format_backup_time
from etcdtui.ui.base import BaseApp
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line
from etcdtui.ui.widgets.text_view import TextView

MAX_PREVIEW_LINES = 200  # more would delay the cursor keys


class ObjectPreview(TextView, can_focus=False):
    """Reads one object at a time in the background. Choosing another one stops the previous read."""

    app = getters.app(BaseApp)

    def __init__(self) -> None:
        super().__init__(classes="preview")
        self._subject: tuple[Backup, str] | None = None
        self._read_task: BackgroundTask[list[Paragraph]] | None = None

    def show_object(self, subject: tuple[Backup, str] | None) -> None:
        """Show the object with this key in this backup, or nothing."""
        if subject == self._subject:
            return
        self._stop_reading()
        self._subject, self._read_task = subject, None
        if subject is not None:
            read = partial(_read_object, *subject)
            self._read_task = BackgroundTask(self.app, read, self._show_result, name="preview")
        self._show_result()
        self.scroll_home(animate=False)

    def on_unmount(self) -> None:
        self._stop_reading()

    def _stop_reading(self) -> None:
        if self._read_task is not None:
            self._read_task.stop()

    def _show_result(self) -> None:
        task = self._read_task
        if not self.is_attached:
            return  # its screen was closed meanwhile
        if task is None:
            self.set_paragraphs(())
        else:
            self.set_paragraphs(task.result or task.render_failure() or [Paragraph(muted_line("Reading…"))])


def _read_object(backup: Backup, key: str, progress: ReadProgress) -> list[Paragraph]:
    location = f"the backup {format_backup_time(backup)}"
    stored = read_stored_object(backup, key, progress)
    heading = Paragraph(((f"In {location}", Role.STRONG),))
    version = ObjectVersion(location)
    if stored is not None:
        version = ObjectVersion(location, stored.body, stored.unknown_fields, stored.problem)
    text = describe_object(version, revealed=False)
    if not text.paragraphs:
        return [heading, *(Paragraph(note, 2) for note in text.notes)]
    paragraphs = [heading, *text.paragraphs[:MAX_PREVIEW_LINES]]
    if len(text.paragraphs) > MAX_PREVIEW_LINES:
        paragraphs.append(Paragraph(muted_line("Press Enter to see the rest.")))
    return paragraphs
