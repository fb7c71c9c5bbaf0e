"""Pages whose keys plan the recovery of objects from a backup."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from textual import on
from textual.binding import Binding

from etcdtui.model.backups.locations import Backup
from etcdtui.ui import keys, requests
from etcdtui.ui.backups.reading_page import ReadingPage
from etcdtui.ui.widgets.table import SortableTable


@dataclass(frozen=True, slots=True)
class RecoverySelection:
    """What the user has selected. ``keys`` are those of the objects in ``backup``; ``namespace`` may be
    empty.
    """

    backup: Backup
    namespace: str
    keys: Sequence[str]


class RecoveryPage(ReadingPage):
    """A page that offers each recovery key only while there is something for it to recover."""

    def find_selection(self) -> RecoverySelection | None:
        raise NotImplementedError

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if self.app.is_action_disabled(action):
            return False
        if action not in ("recover", "recover_namespace"):
            return super().check_action(action, parameters)
        selection = self.find_selection()
        if selection is None:
            return False
        return bool(selection.keys) if action == "recover" else bool(selection.namespace)

    @on(SortableTable.Moved)
    def _update_recovery_keys(self) -> None:
        self.refresh_bindings()

    def list_explained_bindings(self) -> list[Binding]:
        return keys.RECOVER

    def action_recover(self) -> None:
        if (selection := self.find_selection()) is not None:
            self.app.controller.plan(
                partial(requests.make_recover_request, selection.backup.stamp, keys=tuple(selection.keys))
            )

    def action_recover_namespace(self) -> None:
        if (selection := self.find_selection()) is not None:
            self.app.controller.plan(
                partial(requests.make_recover_request, selection.backup.stamp, selection.namespace)
            )
