"""Screen for one backup: details, contents of the local copy, verification and rehearsal on request."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual import events
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.contents import ContentSummary
from etcdtui.model.backups.locations import Backup, BackupCopy
from etcdtui.model.cluster.storage.backup_inventory import choose_download_source
from etcdtui.procedures.backup.local_backups import (
    find_local_copy,
    rehearse_local_backup,
    reverify_backup,
    summarise_backup,
)
from etcdtui.procedures.backup.verification import BackupVerification
from etcdtui.ui import keys
from etcdtui.ui.backups import backup_text
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.backups.symbols import find_updated_backup
from etcdtui.ui.messages import CompareRequested, ExploreRequested, SearchRequested
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.document_rows import make_heading
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted_line
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.text_view import TextView

if TYPE_CHECKING:
    from etcdtui.procedures.backup.rehearsal import RehearsalResult

MIN_SIDE_BY_SIDE_COLUMNS = 150  # from this width on, the contents are beside the details


class BackupScreen(ReadingPage, TextPage):
    """Shows a backup and keeps it up to date. If the backup disappears, its last state stays with a note."""

    BINDINGS: ClassVar[list[BindingType]] = [*keys.BACKUP, keys.STOP, keys.COPY]

    def __init__(self, backup: Backup, state: ScreenState) -> None:
        super().__init__()
        self.backup = backup
        self._state = state
        self._is_listed: bool | None = None  # None until it has appeared in a listing
        self._contents_task: BackgroundTask[ContentSummary] | None = None
        self._verification_task: BackgroundTask[BackupVerification] | None = None
        self._rehearsal_task: BackgroundTask[RehearsalResult] | None = None
        self.contents_view = TextView(id="contents", classes="text")

    def compose_content(self) -> ComposeResult:
        return Horizontal(self.body, self.contents_view), self.progress_bar

    def on_resize(self, event: events.Resize) -> None:
        self.show_results()

    def action_copy(self) -> None:
        copy_text(self, f"{self.body.text}\n\n{self.contents_view.text}".rstrip(), "The whole text.")

    def on_mount(self) -> None:
        self._start_reading_contents()
        self.show_results()

    def show_state(self, state: ScreenState) -> None:
        updated_backup = find_updated_backup(self.backup, state.view.known_backups)
        self._state = state
        if updated_backup is not None:
            self.backup = updated_backup
            self._is_listed = True
        elif self._is_listed:
            self._is_listed = False
        self._start_reading_contents()
        self.show_results()

    def _start_reading_contents(self) -> None:
        """Start reading the contents as soon as there is a local copy, which may only just have arrived."""
        if self._contents_task is None and find_local_copy(self.backup) is not None:
            self._contents_task = self.start_task(partial(summarise_backup, self.backup), "contents")

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action in ("rehearse", "explore"):
            return find_local_copy(self.backup) is not None
        if action == "download":
            return self._find_copy_to_download() is not None
        return super().check_action(action, parameters)

    async def action_download(self) -> None:
        copy = self._find_copy_to_download()
        if copy is not None and copy.is_packed:
            await self.app.run_action(("app", "fetch", (copy.file_set.stamp, None, copy)))
        elif copy is not None:
            action = "download" if copy.location.is_host else "fetch"
            await self.app.run_action(("app", action, (copy.file_set.stamp, copy.location.name)))

    def _find_copy_to_download(self) -> BackupCopy | None:
        """Return a complete remote copy to download, or None if there is a local copy or no such copy."""
        if find_local_copy(self.backup) is not None:
            return None
        return choose_download_source(self._state.view, self.backup, from_hosts=not self._state.read_only)

    def action_verify(self) -> None:
        if find_local_copy(self.backup) is None:
            message = "Cannot verify the backup: it is not on this machine."
            self.app.show_error(NotAllowed(message, "Download it first."))
        elif self._verification_task is None or not self._verification_task.running:
            verify = partial(reverify_backup, self.backup)
            self._verification_task = self.start_task(verify, "verification")
            self.show_results()
            self.body.scroll_home(animate=False)

    def action_rehearse(self) -> None:
        if self._rehearsal_task is None or not self._rehearsal_task.running:
            self._rehearsal_task = self.start_task(
                partial(rehearse_local_backup, self.backup), "rehearsal", "rehearsing:"
            )
            self.show_results()
            self.body.scroll_home(animate=False)

    def action_compare(self) -> None:
        self.app.post_message(CompareRequested(self.backup))

    def action_explore(self) -> None:
        self.app.post_message(ExploreRequested(self.backup))

    def action_find(self) -> None:
        self.app.post_message(SearchRequested())

    def show_results(self) -> None:
        view = self._state.view
        missing_note: Line = (("  no longer listed", Role.WARN),) if self._is_listed is False else ()
        self.title_bar.set_line(
            (*backup_text.render_title(view, self.backup), *missing_note, *self._state.paused_badge)
        )
        details = backup_text.render_details(view, self.backup)
        # The results of a rehearsal or verification come first, because they are the latest information.
        paragraphs = [*self._render_rehearsal(), *self._render_verification(), *details]
        contents = self._render_contents()
        is_side_by_side = self._contents_task is not None and self.app.size.width >= MIN_SIDE_BY_SIDE_COLUMNS
        self.contents_view.display = is_side_by_side
        self.contents_view.set_paragraphs(contents[1:] if is_side_by_side else ())  # without the blank line
        self.body.set_paragraphs(paragraphs if is_side_by_side else [*paragraphs, *contents])

    def _render_rehearsal(self) -> list[Paragraph]:
        task = self._rehearsal_task
        if task is None:
            return []
        result = backup_text.render_rehearsal(task.result) if task.result else task.render_failure()
        note = "restoring" if task.running else "the local copy, in a temporary etcd on this machine"
        _blank_line, heading = make_heading("Rehearsal", note)
        return [heading, *result, Paragraph(())]

    def _render_verification(self) -> list[Paragraph]:
        """Render the result of a verification that was started on this page, if there is one."""
        task = self._verification_task
        if task is None:
            return []
        result = (
            backup_text.render_reverification(task.result, self._state.view.openshift)
            if task.result
            else task.render_failure()
        )
        note = "reading" if task.running else "every byte of the copy on this machine"
        _blank_line, heading = make_heading("Verification", note)
        return [heading, *result, Paragraph(())]

    def _render_contents(self) -> list[Paragraph]:
        task = self._contents_task
        if task is None:
            return [
                *make_heading("Contents"),
                Paragraph(muted_line("No readable copy is on this machine.")),
            ]
        if task.result is not None:
            return [
                *make_heading("Contents", "the keys in the local copy"),
                *backup_text.render_contents(task.result),
            ]
        return [*make_heading("Contents", "reading" if task.running else ""), *task.render_failure()]
