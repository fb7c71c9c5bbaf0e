"""Screen for one backup: details, contents of the local copy, verification and rehearsal on request."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, ClassVar

from textual.app import ComposeResult
from textual.binding import BindingType

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.contents import Summary
from etcdtui.model.backups.locations import Backup, BackupCopy
from etcdtui.model.cluster.backup_inventory import download_source
from etcdtui.procedures.backup.inspect import (
    Reverification,
    contents,
    copy_here,
    prove_again,
    rehearse_here,
)
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups import details as backup_text
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.backups.symbols import found_again
from etcdtui.ui.messages import CompareWanted, FindWanted
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.document_rows import heading
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, muted
from etcdtui.ui.screen_state import ScreenState

if TYPE_CHECKING:
    from etcdtui.procedures.backup.rehearsal import Rehearsed


class BackupScreen(ReadingPage, TextPage):
    """Shows a backup and keeps it up to date. If the backup disappears, its last state stays with a note."""

    BINDINGS: ClassVar[list[BindingType]] = [
        *keys.BACKUP,
        keys.STOP,
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self, backup: Backup, state: ScreenState) -> None:
        super().__init__()
        self.backup = backup
        self._state = state
        self._listed: bool | None = None  # None until it has appeared in a listing
        self._contents: BackgroundTask[Summary] | None = None
        self._again: BackgroundTask[Reverification] | None = None
        self._rehearsed: BackgroundTask[Rehearsed] | None = None

    def parts(self) -> ComposeResult:
        return self.body, self.progress

    def on_mount(self) -> None:
        self._look_inside()
        self.show()

    def show_state(self, state: ScreenState) -> None:
        now = found_again(self.backup, state.view.known_backups)
        self._state, self.backup = state, now or self.backup
        if now is not None or self._listed:
            self._listed = now is not None
        self._look_inside()
        self.show()

    def _look_inside(self) -> None:
        """Start reading the contents as soon as there is a local copy, which may only just have arrived."""
        if self._contents is None and copy_here(self.backup) is not None:
            self._contents = self.read(partial(contents, self.backup), "contents")

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if action == "rehearse":
            return copy_here(self.backup) is not None
        if action == "download":
            return self._to_bring() is not None
        return super().check_action(action, parameters)

    async def action_bring(self) -> None:
        copy = self._to_bring()
        if copy is not None:
            action = "download" if copy.place.is_host else "fetch"
            await self.app.run_action(("app", action, (copy.set.stamp, copy.place.name)))

    def _to_bring(self) -> BackupCopy | None:
        """Return a complete remote copy to download, or None if there is a local copy or no such copy."""
        if copy_here(self.backup) is not None:
            return None
        return download_source(self._state.view, self.backup, from_hosts=not self._state.read_only)

    def action_prove(self) -> None:
        if copy_here(self.backup) is None:
            words = "Cannot verify the backup: it is not on this machine."
            self.app.tell(NotAllowed(words, "Download it first."))
        elif self._again is None or not self._again.running:
            verify = partial(prove_again, self.backup, view=self._state.view)
            self._again = self.read(verify, "verification")
            self.show()
            self.body.scroll_home(animate=False)

    def action_rehearse(self) -> None:
        if self._rehearsed is None or not self._rehearsed.running:
            self._rehearsed = self.read(partial(rehearse_here, self.backup), "rehearsal", "rehearsing:")
            self.show()
            self.body.scroll_home(animate=False)

    def action_compare(self) -> None:
        self.app.post_message(CompareWanted(self.backup))

    def action_find(self) -> None:
        self.app.post_message(FindWanted())

    def show(self) -> None:
        view = self._state.view
        gone: Line = (("  no longer listed", Role.WARN),) if self._listed is False else ()
        self.title_bar.set_line((*backup_text.title(view, self.backup), *gone, *self._state.badge))
        parts = backup_text.paragraphs(view, self.backup)
        # The results of a rehearsal or verification come first, because they are the latest information.
        self.body.set_paragraphs([*self._rehearsal(), *self._proof(), *parts, *self._inside()])

    def _rehearsal(self) -> list[Paragraph]:
        work = self._rehearsed
        if work is None:
            return []
        said = backup_text.rehearsed(work.result) if work.result else work.trouble()
        now = "restoring" if work.running else "the local copy, in a temporary etcd on this machine"
        return [*heading("Rehearsal", now)[1:], *said, Paragraph(())]

    def _proof(self) -> list[Paragraph]:
        """Render the result of a verification that was started on this page, if there is one."""
        work = self._again
        if work is None:
            return []
        said = backup_text.again(work.result, self._state.view.openshift) if work.result else work.trouble()
        note = "reading" if work.running else "every byte of the copy on this machine"
        head = heading("Verification", note)[1:]
        return [*head, *said, Paragraph(())]

    def _inside(self) -> list[Paragraph]:
        work = self._contents
        if work is None:
            return [
                *heading("Contents"),
                Paragraph(muted("No readable copy is on this machine.")),
            ]
        if work.result is not None:
            return [*heading("Contents", "the keys in the local copy"), *backup_text.inside(work.result)]
        return [*heading("Contents", "reading" if work.running else ""), *work.trouble()]
