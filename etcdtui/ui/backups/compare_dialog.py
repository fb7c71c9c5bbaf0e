"""Dialog to choose what to compare a backup with: another local backup, or the live cluster."""

from collections.abc import Sequence
from typing import Any, ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType

from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.backup_inventory import is_from_other_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.text import format_number, sanitize
from etcdtui.ui.backups.symbols import format_backup_status, format_backup_time, make_backup_row_key
from etcdtui.ui.rendering.styled_text import Role
from etcdtui.ui.widgets.dialog import Dialog, DialogScreen
from etcdtui.ui.widgets.table import Column, SortableTable

LIVE_CLUSTER_KEY = "now"  # row key of the live cluster


class ComparisonTargetTable(SortableTable[Backup | None]):
    """Lists what a backup can be compared with. The row None stands for the live cluster."""

    def __init__(self, view: ClusterView) -> None:
        columns: list[Column[Backup | None]] = [
            Column(
                "WITH",
                lambda backup: (
                    format_backup_time(backup) if backup else f"{sanitize(view.name, 40)} as it is now",
                    Role.PLAIN,
                ),
            ),
            Column(
                "REVISION",
                lambda backup: (format_number(backup.revision) if backup else "newest", Role.PLAIN),
                align_right=True,
            ),
            Column(
                "VERIFIED",
                lambda backup: (
                    format_backup_status(backup, is_from_other_cluster(view, backup))
                    if backup
                    else ("", Role.PLAIN)
                ),
                max_width=18,
            ),
        ]
        super().__init__(columns, id="others")

    def row_key(self, row: Backup | None) -> str:
        return LIVE_CLUSTER_KEY if row is None else make_backup_row_key(row)


class CompareWithScreen(DialogScreen[Backup | str | None]):
    """Returns a backup, LIVE_CLUSTER_KEY for the live cluster, or None if the user cancels."""

    CSS_PATH: ClassVar[Any] = ["../styles/dialogs.tcss", "../styles/backup.tcss"]
    AUTO_FOCUS = "#others"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("escape,q", "dismiss(None)", "Close", show=True, key_display="esc")
    ]

    def __init__(self, backup: Backup, other_backups: Sequence[Backup], view: ClusterView) -> None:
        super().__init__()
        self._backup, self._other_backups = backup, other_backups
        self.table = ComparisonTargetTable(view)

    def compose(self) -> ComposeResult:
        yield Dialog(self.table, title=f"Compare {format_backup_time(self._backup)} with … (enter, esc)")

    def on_mount(self) -> None:
        self.table.set_rows((None, *self._other_backups))

    @on(SortableTable.Chosen)
    def _dismiss_with_selection(self, event: SortableTable.Chosen) -> None:
        event.stop()
        self.dismiss(self.table.current or LIVE_CLUSTER_KEY)
