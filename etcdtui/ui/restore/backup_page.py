"""Second page of a restore: all known backups, newest first, with the data loss or refusal for each."""

from __future__ import annotations

from dataclasses import replace
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import BackupCopy
from etcdtui.procedures.restore.options import BackupOffer, offer
from etcdtui.text import clean, grouped
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups import details as backup_text
from etcdtui.ui.backups.symbols import key_of, when, where
from etcdtui.ui.messages import BackupChosen, CompareWanted
from etcdtui.ui.rendering.styled_text import Line, Role, wrap
from etcdtui.ui.restore.base_page import Found, RestorePage
from etcdtui.ui.restore.text import about_backup, behind, use_of
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, Table
from etcdtui.ui.widgets.text_view import Lines


class OffersTable(Table[BackupOffer]):
    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "choose", "Host…", show=True)]

    def __init__(self) -> None:
        columns: list[Column[BackupOffer]] = [
            Column(
                "TAKEN", lambda o: (when(o.backup), Role.PLAIN), lambda o: o.backup.taken or 0.0, least=16
            ),
            Column("RESTORE", use_of, lambda o: use_of(o)[0], least=12, most=20),
            Column("YOU LOSE", behind, _behind, right=True, least=9),
            Column(
                "REVISION",
                lambda o: (grouped(o.backup.revision), Role.PLAIN),
                lambda o: o.backup.revision or 0,
                right=True,
                drop=2,
            ),
            Column("WHERE", lambda o: where(o.backup, _place), least=8, most=120),
        ]
        super().__init__(columns, id="offers", empty="No reachable location has a backup.")

    def row_key(self, row: BackupOffer) -> str:
        return key_of(row.backup)


class RestoreBackupScreen(RestorePage):
    """Lists the backups, with the cursor on the proposed one. A wide screen shows details beside the list."""

    NUMBER, QUESTION = 2, "Which backup?"
    AUTO_FOCUS = "#offers"
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (140, "-wide")]  # noqa: RUF012
    BINDINGS: ClassVar[list[BindingType]] = [*keys.RESTORE_BACKUP, *keys.PAGE]

    def __init__(self, found: Found) -> None:
        super().__init__(found)
        self.offer = found.offer
        self._listed: list[tuple[BackupCopy, ...] | None] | None = None  # one for each location
        self.table = OffersTable()
        self.beside = Lines(id="beside")  # shown only on wide screens

    def parts(self) -> ComposeResult:
        with Horizontal(classes="choice"):
            yield self.table
            yield self.beside
        yield self.said

    def on_mount(self) -> None:
        self.table.set_rows(self.offer.backups)
        if self.offer.proposed is not None:
            self.table.cursor_key = self.table.row_key(self.offer.proposed)
            self.call_after_refresh(self.table.action_step, 0)  # scroll to the cursor
        self._explain()

    def tell_age(self) -> None:
        """Update the title, and the offers if a listing changed, so that a newly verified backup can be
        chosen.
        """
        super().tell_age()
        found, places = self.found, self.app.cluster.view().places
        before, self._listed = self._listed, [place.sets.value for place in places]
        if found is None or before is None or before == self._listed:
            return
        looked = replace(found.offer.looked, view=replace(found.offer.looked.view, places=places))
        self.offer = offer(looked, found.offer.begun)
        self.found = replace(found, offer=self.offer)
        self.table.set_rows(self.offer.backups)
        self._explain()

    def action_compare(self) -> None:
        if self.table.current is not None:
            self.app.post_message(CompareWanted(self.table.current.backup, with_cluster=True))

    def action_details(self) -> None:
        if self.table.current is not None:
            self.app.post_message(BackupChosen(self.table.current.backup))

    def action_copy(self) -> None:
        copy_text(self, self.table.current_text())

    @on(Table.Moved)
    def _explain(self) -> None:
        one = self.table.current
        if one is None:
            words = "Nothing can be restored. The previous page shows what to do instead."
            self.refuse(NotAllowed("No backup is known.", words))
            return
        self.said.set_builder(lambda width: about_backup(one, width))
        self.beside.border_title = f"Backup {when(one.backup)}"
        self.beside.set_paragraphs(backup_text.paragraphs(self.offer.looked.view, one.backup))
        self.beside.scroll_home(animate=False)

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        from etcdtui.ui.restore.host_page import RestoreHostScreen

        event.stop()
        one = self.table.current
        if one is None or self.found is None:
            return
        if one.refusal is None:
            self.app.push_screen(RestoreHostScreen(self.found, one))
            return

        def no(width: int) -> list[Line]:
            lines = wrap((("This backup cannot be chosen.", Role.WARN),), width)
            return [*lines, *about_backup(one, width)]

        self.said.set_builder(no)


def _behind(one: BackupOffer) -> float:
    gap = one.gap
    return gap.revisions if gap.revisions is not None else float("inf")


def _place(copy: BackupCopy) -> str:
    return clean(copy.place.label, 100)
