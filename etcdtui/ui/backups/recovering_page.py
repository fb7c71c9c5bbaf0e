"""Pages whose keys plan the recovery of objects from a backup."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from textual import on
from textual.binding import Binding

from etcdtui.model.backups.locations import Backup
from etcdtui.ui import bindings as keys
from etcdtui.ui import requests
from etcdtui.ui.backups.reading_page import ReadingPage
from etcdtui.ui.widgets.table import Table


@dataclass(frozen=True, slots=True)
class Selection:
    """What the user has selected. ``keys`` are those of the objects in ``backup``; ``namespace`` may be
    empty.
    """

    backup: Backup
    namespace: str
    keys: Sequence[str]


class RecoveringPage(ReadingPage):
    """A page that offers each recovery key only while there is something for it to recover."""

    def find_selection(self) -> Selection | None:
        raise NotImplementedError

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        if self.app.refuses(action):
            return False
        if action not in ("recover", "recover_namespace"):
            return super().check_action(action, parameters)
        chosen = self.find_selection()
        return chosen is not None and bool(chosen.keys if action == "recover" else chosen.namespace)

    @on(Table.Moved)
    def _moved(self) -> None:
        self.refresh_bindings()

    def list_explained(self) -> list[Binding]:
        return keys.RECOVER

    def action_recover(self) -> None:
        if (chosen := self.find_selection()) is not None:
            self.app.control.plan(partial(requests.recover, chosen.backup.stamp, keys=tuple(chosen.keys)))

    def action_recover_namespace(self) -> None:
        if (chosen := self.find_selection()) is not None:
            self.app.control.plan(partial(requests.recover, chosen.backup.stamp, chosen.namespace))
