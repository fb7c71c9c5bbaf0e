"""What the dashboard's cursor is on. The detail pane and the footer follow it."""

from dataclasses import dataclass

from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.findings.finding import Finding
from etcdtui.ui.dashboard.backups import UnavailableLocation
from etcdtui.ui.members.node_ref import (
    NodeRef,
    get_node_ref,
    get_step_target,
)


@dataclass(frozen=True, slots=True)
class Selection:
    """The number of the active pane, and its selected row. ``row`` is None if the pane has no rows."""

    pane: int
    row: ClusterNode | Backup | UnavailableLocation | Finding | None = None

    @property
    def target(self) -> NodeRef | None:
        """The selected node, or the node that the selected finding is about or asks to act on."""
        if isinstance(self.row, ClusterNode):
            return get_node_ref(self.row)
        if not isinstance(self.row, Finding):
            return None
        if self.row.member_id is None and self.row.step is not None:
            return get_step_target(self.row.step)
        return self.row.member_id
