"""Dialog to choose what to compare a backup with: another local backup, or the live cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from etcdtui.model.backups.locations import Backup
from etcdtui.text import clean, grouped
from etcdtui.ui.backups.symbols import key_of, unproven, when
from etcdtui.ui.rendering.styled_text import Role, Span
from etcdtui.ui.widgets.dialog import Dialog, DialogScreen
from etcdtui.ui.widgets.table import Column, Table

NOW = "now"  # row key of the live cluster


class OthersTable(Table[Backup | None]):
    """Lists what a backup can be compared with. The row None stands for the live cluster."""

    def __init__(self, cluster: str) -> None:
        columns: list[Column[Backup | None]] = [
            Column("WITH", lambda b: (when(b) if b else f"{clean(cluster, 40)} as it is now", Role.PLAIN)),
            Column("REVISION", lambda b: (grouped(b.revision) if b else "newest", Role.PLAIN), right=True),
            Column("VERIFIED", lambda b: _proven(b) if b else ("", Role.PLAIN), most=18),
        ]
        super().__init__(columns, id="others")

    def row_key(self, row: Backup | None) -> str:
        return NOW if row is None else key_of(row)


class CompareWithScreen(DialogScreen[Backup | str | None]):
    """Returns a backup, LIVE_CLUSTER_KEY for the live cluster, or None if the user cancels."""

    CSS_PATH: ClassVar[Any] = ["../styles/dialogs.tcss", "../styles/backup.tcss"]
    AUTO_FOCUS = "#others"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,q", "dismiss(None)", "Close", show=True, key_display="esc")
    ]

    def __init__(self, backup: Backup, others: Sequence[Backup], cluster: str) -> None:
        super().__init__()
        self._backup, self._others = backup, others
        self.table = OthersTable(cluster)

    def compose(self) -> ComposeResult:
        yield Dialog(self.table, title=f"Compare {when(self._backup)} with … (enter, esc)")

    def on_mount(self) -> None:
        self.table.set_rows((None, *self._others))

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        self.dismiss(self.table.current or NOW)


def _proven(backup: Backup) -> Span:
    return ("✓ verified", Role.GOOD) if backup.proven else unproven(backup)
