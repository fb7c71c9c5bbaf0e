"""Plan for copying and verifying a backup that already exists on a host."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import describe_unknown, list_unknown
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup.backup_plan import make_check_files_step, make_copy_steps
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.downloads.download import resolve_backup_paths
from etcdtui.procedures.backup.downloads.local_copy import make_local_copy_condition
from etcdtui.procedures.engine.debug_pods import add_debug_pod_steps
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanContext
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import format_size, join_with_and

KIND = "bring"


@dataclass(frozen=True, slots=True)
class DownloadRequest:
    """A request to copy the backup with this time stamp from this host and verify it."""

    stamp: str
    host: str
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the download, with any debug pods. Raises NotAllowed if the backup is gone or incomplete."""
        view, cluster = context.view, context.cluster
        for backup in view.backups:
            if backup.stamp == self.stamp and backup.host == self.host:
                break
        else:
            if gap := list_unknown(find_unlisted_locations(view).get(Location(LocationKind.HOST, self.host))):
                raise NotAllowed(
                    f"Could not list the backups on {describe_unknown(gap)}.",
                    advise_on_connection(view, "Try again when that host answers."),
                    code=Refusal.STALE_DATA,
                )
            raise NotAllowed(f"The backup {self.stamp} is no longer on {self.host}.", code=Refusal.NO_BACKUP)
        procedure_id = context.make_run_id(KIND)
        procedure = plan_download(
            view, cluster.get_layout, cluster.backup_locations, backup, procedure_id=procedure_id
        )
        return add_debug_pod_steps(procedure, view)


def plan_download(
    view: ClusterView,
    get_layout: Callable[[str], Layout],
    locations: BackupLocations,
    backup: BackupSet,
    *,
    procedure_id: str,
) -> Procedure:
    """Plan to copy ``backup`` from its host to this machine and all stores. Raises NotAllowed."""
    if not backup.is_complete:
        raise NotAllowed(
            f"The backup {backup.stamp} on {backup.host} is incomplete: {backup.completeness.value}.",
            "Use another backup.",
            code=Refusal.BAD_BACKUP,
        )
    layout = get_layout(backup.host)
    # The backup may be in a directory other than the configured one.
    layout = replace(layout, backups=backup.directory.removeprefix(layout.root))
    decision = BackupDecision(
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
    return build(procedure_id, view.name, decision, reasons)


def build(
    procedure_id: str, cluster: str, decision: BackupDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    steps = (make_check_files_step(decision), *make_copy_steps(decision))
    stores = [f"“{name}”" for name in decision.stores]
    return Procedure(
        kind=KIND,
        id=procedure_id,
        cluster=cluster,
        title=f"Copy a backup of {cluster}",
        decision=decision,
        steps=steps,
        reasons=reasons,
        summary=(
            ("Backup", f"{decision.stamp}, {format_size(decision.expected)}"),
            ("From", decision.host),
            ("To", join_with_and(["this machine", *stores])),
        ),
        conditions=(make_local_copy_condition(resolve_backup_paths(decision), steps),),
        action="Copy",
        noun="copy",
    )
