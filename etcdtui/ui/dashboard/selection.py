"""What the dashboard's cursor is on. The detail pane and the footer follow it."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.findings.finding import Finding
from etcdtui.ui.dashboard.backups import UnavailableLocation


@dataclass(frozen=True, slots=True)
class Selection:
    """The number of the active pane, and its selected row. ``row`` is None if the pane has no rows."""

    pane: int
    row: MemberHealth | Backup | UnavailableLocation | Finding | None = None

    @property
    def member_id(self) -> int | None:
        """The selected member, or the member that the selected finding is about or asks to act on."""
        if isinstance(self.row, MemberHealth):
            return self.row.member.id
        if not isinstance(self.row, Finding):
            return None
        if self.row.member_id is None and self.row.action is not None:
            return self.row.action.member_id
        return self.row.member_id
