"""Opens the backup screens: details, comparison, search."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from textual import on

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.locations import Backup, BackupCopy
from etcdtui.model.cluster.storage.backup_inventory import choose_download_source, list_own_backups
from etcdtui.ui import requests
from etcdtui.ui.backups.symbols import format_backup_time
from etcdtui.ui.base import BaseApp
from etcdtui.ui.messages import BackupChosen, CompareRequested, ObjectChosen, SearchRequested
from etcdtui.ui.read_only import READ_ONLY_HINT

if TYPE_CHECKING:
    from etcdtui.model.backups.diff import Differences

RESTORE_EFFECT_NOTE = (
    "A restore brings back the removed objects and discards what was added or changed since."
)
OLDER_BACKUPS_NOTE = "Deleted before this backup? :recover NAMESPACE also searches older backups."


class BackupActions(BaseApp):
    """Actions on backups. None of them blocks, because the screens read backups in their own threads."""

    @on(BackupChosen)
    def _open_backup(self, event: BackupChosen) -> None:
        from etcdtui.ui.backups.screen import BackupScreen

        if self.state is not None:
            self.push_screen(BackupScreen(event.backup, self.state))

    def action_download(self, stamp: str, host: str) -> None:
        """Plan the download of the backup with this stamp from a host."""
        self.controller.plan(lambda: requests.make_download_request(stamp, host))

    def action_fetch(self, stamp: str, store: str | None, packed_copy: BackupCopy | None = None) -> None:
        """Plan the download of the backup with this stamp from that store, or from the best location."""
        self.controller.plan(lambda: requests.make_fetch_request(stamp, store, packed_copy))

    def require_local_copy(self, backup: Backup, verb: str) -> bool:
        """Return whether the backup is on this machine. If not, say that ``verb`` needs a download first."""
        from etcdtui.procedures.backup.local_backups import find_local_copy

        if find_local_copy(backup) is not None:
            return True
        message = f"Cannot {verb} the backup {format_backup_time(backup)}: it is not on this machine."
        source = choose_download_source(self.cluster.view(), backup, from_hosts=not self.cluster.read_only)
        hint = "Press Enter, then b, to download it first." if source else READ_ONLY_HINT
        self.show_error(NotAllowed(message, hint))
        return False

    @on(CompareRequested)
    def _start_comparison(self, event: CompareRequested) -> None:
        """Open a comparison, first asking what to compare with unless the event names the live cluster."""
        from etcdtui.procedures.backup.local_backups import find_local_copy
        from etcdtui.ui.backups.compare_dialog import CompareWithScreen

        backup = event.backup
        if not self.require_local_copy(backup, "compare"):
            return
        if event.with_cluster:
            self._compare_with_cluster(backup, RESTORE_EFFECT_NOTE)
            return
        known_backups = self.state.view.known_backups if self.state is not None else ()
        other_backups = [
            other
            for other in known_backups
            if other is not backup and other != backup and find_local_copy(other) is not None
        ]

        def compare_with(other: Backup | str | None) -> None:
            if isinstance(other, Backup):
                older, newer = sorted((backup, other), key=lambda item: (item.taken_at or 0.0, item.stamp))
                self._compare_backups(older, newer)
            elif other is not None:  # the user chose the live cluster
                self._compare_with_cluster(backup)

        self.push_screen(CompareWithScreen(backup, other_backups, self.cluster.view()), compare_with)

    @on(SearchRequested)
    def _start_search(self, event: SearchRequested) -> None:
        self.action_find(event.query)

    def action_find(self, query: str = "") -> None:
        from etcdtui.ui.backups.search import SearchScreen

        backups = list_own_backups(self.state.view) if self.state is not None else ()
        self.push_screen(SearchScreen(backups, query))

    @on(ObjectChosen)
    def _open_object(self, event: ObjectChosen) -> None:
        from etcdtui.ui.backups.object_page import ObjectScreen

        self.push_screen(ObjectScreen(event.key, event.before, event.after))

    def action_recover(self, arguments: str = "") -> None:
        """Plan the recovery of a namespace; without one, list what was removed since the last backup."""
        from etcdtui.procedures.recover.backup_choice import find_local_backup, require_proposed_backup

        if arguments:
            self.controller.plan(partial(requests.parse_recover_request, arguments))
            return
        view = self.cluster.view()
        try:
            stamp = require_proposed_backup(view).stamp
        except NotAllowed as refusal:
            self.show_error(refusal)
            return
        if backup := find_local_backup(view, stamp):
            self._compare_with_cluster(backup, OLDER_BACKUPS_NOTE, only_removed=True)
        else:
            self.controller.fetch_backup(stamp, then=self.action_recover)

    def _compare_backups(self, before: Backup, after: Backup) -> None:
        from etcdtui.procedures.backup.local_backups import compare_backups
        from etcdtui.ui.backups.compare import CompareScreen

        run_comparison = partial(compare_backups, before, after)
        self.push_screen(CompareScreen(before, after, run_comparison))

    def _compare_with_cluster(self, before: Backup, note: str = "", *, only_removed: bool = False) -> None:
        from etcdtui.procedures.backup.local_backups import ReadProgress, compare_with_live
        from etcdtui.ui.backups.compare import CompareScreen

        cluster = self.cluster

        def run_comparison(progress: ReadProgress) -> Differences:
            return compare_with_live(before, cluster.open_contents, progress)

        self.push_screen(CompareScreen(before, None, run_comparison, note, only_removed=only_removed))
