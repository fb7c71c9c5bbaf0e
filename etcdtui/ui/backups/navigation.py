"""Opens the backup screens: details, comparison, search."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from textual import on

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.backup_inventory import download_source
from etcdtui.refusals import Refusal
from etcdtui.ui import requests
from etcdtui.ui.backups.symbols import when
from etcdtui.ui.base import BaseApp
from etcdtui.ui.messages import BackupChosen, CompareWanted, FindWanted, ObjectChosen
from etcdtui.ui.read_only import HOW

if TYPE_CHECKING:
    from etcdtui.model.backups.diff import Differences

RESTORED = "A restore brings back the removed objects and discards what was added or changed since."
OLDER = "Deleted before this backup? :recover NAMESPACE also searches older backups."
DOWNLOAD = "Download one first: open it from :backups, then press b."


class BackupActions(BaseApp):
    """Actions on backups. None of them blocks, because the screens read backups in their own threads."""

    @on(BackupChosen)
    def _open_backup(self, event: BackupChosen) -> None:
        from etcdtui.ui.backups.screen import BackupScreen

        if self.state is not None:
            self.push_screen(BackupScreen(event.backup, self.state))

    def action_bring(self, stamp: str, host: str) -> None:
        """Plan the download of the backup with this stamp from a host."""
        self.control.plan(lambda: requests.bring(stamp, host))

    def action_fetch(self, stamp: str, store: str) -> None:
        """Plan the download of the backup with this stamp from a store."""
        self.control.plan(lambda: requests.fetch(stamp, store))

    @on(CompareWanted)
    def _compare_wanted(self, event: CompareWanted) -> None:
        """Open a comparison, first asking what to compare with unless the event names the live cluster."""
        from etcdtui.procedures.backup.inspect import copy_here
        from etcdtui.ui.backups.choose_other import CompareWithScreen

        backup = event.backup
        if copy_here(backup) is None:
            words = f"Cannot compare the backup {when(backup)}: it is not on this machine."
            source = download_source(self.cluster.view(), backup, from_hosts=not self.cluster.read_only)
            self.tell(NotAllowed(words, "Press Enter, then b, to download it first." if source else HOW))
            return
        if event.with_cluster:
            self._compare_with_cluster(backup, RESTORED)
            return
        known = self._known_backups()
        others = [b for b in known if b is not backup and b != backup and copy_here(b) is not None]

        def chosen(other: Backup | str | None) -> None:
            if isinstance(other, Backup):
                older, newer = sorted((backup, other), key=lambda item: (item.taken or 0.0, item.stamp))
                self._compare(older, newer)
            elif other is not None:
                self._compare_with_cluster(backup)

        self.push_screen(CompareWithScreen(backup, others, self.cluster.name), chosen)

    @on(FindWanted)
    def _find_wanted(self, event: FindWanted) -> None:
        self.action_find(event.words)

    def action_find(self, words: str = "") -> None:
        from etcdtui.ui.backups.search import SearchScreen

        self.push_screen(SearchScreen(self._known_backups(), words))

    @on(ObjectChosen)
    def _open_object(self, event: ObjectChosen) -> None:
        from etcdtui.ui.backups.object_page import ObjectScreen

        self.push_screen(ObjectScreen(event.key, event.before, event.after))

    def action_recover(self, words: str = "") -> None:
        """Plan the recovery of this namespace; without one, list what was removed since the last backup."""
        from etcdtui.procedures.backup.inspect import list_own_here

        if words:
            self.control.plan(partial(requests.recover, "", words))
        elif backups := list_own_here(self.cluster.view()):
            self._compare_with_cluster(backups[0], OLDER, only_removed=True)
        else:
            self.tell(
                NotAllowed("No backup of this cluster is on this machine.", DOWNLOAD, code=Refusal.NO_BACKUP)
            )

    def _known_backups(self) -> tuple[Backup, ...]:
        return self.state.view.known_backups if self.state is not None else ()

    def _compare(self, before: Backup, after: Backup) -> None:
        from etcdtui.procedures.backup.inspect import compare
        from etcdtui.ui.backups.compare import CompareScreen

        call = partial(compare, before, after)
        self.push_screen(CompareScreen(before, after, call))

    def _compare_with_cluster(self, before: Backup, note: str = "", *, only_removed: bool = False) -> None:
        from etcdtui.procedures.backup.inspect import ReadProgress, compare_with_live
        from etcdtui.ui.backups.compare import CompareScreen

        cluster = self.cluster

        def call(look: ReadProgress) -> Differences:
            return compare_with_live(before, cluster.open_contents, look)

        self.push_screen(CompareScreen(before, None, call, note, only_removed=only_removed))
