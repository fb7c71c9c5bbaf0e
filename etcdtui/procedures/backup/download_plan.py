"""Plan for copying and verifying a backup that already exists on a host."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.plan import look_at_files, off_the_cluster
from etcdtui.procedures.engine.debug_pods import opening
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanContext
from etcdtui.refusals import Refusal
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import listed, size

KIND = "bring"


@dataclass(frozen=True, slots=True)
class DownloadRequest:
    """A request to copy the backup with this time stamp from this host and verify it."""

    stamp: str
    host: str
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        view, cluster = context.view, context.cluster
        found = next((b for b in view.backups if (b.stamp, b.host) == (self.stamp, self.host)), None)
        if found is None:
            raise NotAllowed(f"The backup {self.stamp} is no longer on {self.host}.", code=Refusal.NO_BACKUP)
        name = context.new_id(KIND)
        return opening(
            plan(view, cluster.layout_of, cluster.backup_locations, found, procedure_id=name), view
        )


def plan(
    view: ClusterView,
    layout_of: Callable[[str], Layout],
    locations: BackupLocations,
    backup: BackupSet,
    *,
    procedure_id: str,
) -> Procedure:
    """Plan to copy ``backup`` from its host to this machine and all stores. Raises NotAllowed."""
    if not backup.complete:
        raise NotAllowed(
            f"The backup {backup.stamp} on {backup.host} is incomplete: {backup.completeness.value}.",
            "Take another one.",
            code=Refusal.BAD_BACKUP,
        )
    layout = layout_of(backup.host)
    # The backup may be in a directory other than the configured one.
    layout = replace(layout, backups=backup.directory.removeprefix(layout.root))
    decided = BackupDecision(
        host=backup.host,
        layout=layout,
        need=0,
        expected=backup.size,
        in_use=0,
        newest="",
        stores=tuple(store.name for store in locations.stores),
        stamp=backup.stamp,
    )
    reasons = ("The OpenShift and etcd versions cannot be determined from the files alone.",)
    return build(procedure_id, view.name, decided, reasons)


def build(
    procedure_id: str, cluster: str, decided: BackupDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    steps = (look_at_files(decided), *off_the_cluster(decided))
    stores = [f"“{name}”" for name in decided.stores]
    return Procedure(
        *(KIND, procedure_id, cluster, f"Copy a backup of {cluster}", decided, steps, reasons),
        summary=(
            ("Backup", f"{decided.stamp}, {size(decided.expected)}"),
            ("From", decided.host),
            ("To", listed(["this machine", *stores])),
        ),
        action="Copy",
        noun="copy",
    )
