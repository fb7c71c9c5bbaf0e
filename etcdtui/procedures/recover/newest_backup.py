"""Recovery of a namespace from the newest local backup that has it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.backups.contents import KeyName
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.inspect import ReadProgress, list_own_here
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.recover.fates import is_deleting
from etcdtui.procedures.recover.object_versions import read_backup
from etcdtui.procedures.recover.plan import KIND, RecoverRequest
from etcdtui.refusals import Refusal
from etcdtui.text import clean, counted


@dataclass(frozen=True, slots=True)
class NewestRequest:
    """Recover ``namespace`` without naming a backup."""

    namespace: str
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return RecoverRequest(find_newest(context.view, self.namespace).stamp, self.namespace).plan(context)


def find_newest(view: ClusterView, namespace: str) -> Backup:
    """A backup taken during the deletion has only a part of it, and is passed over. Raises NotAllowed,
    Damaged, Unreadable."""
    wanted, backups = KeyName("", "namespaces", namespace, namespace), list_own_here(view)
    for backup in backups:
        if any(not is_deleting(one.body) for one in read_backup(backup, wanted.__eq__, ReadProgress())):
            return backup
    raise NotAllowed(
        f"No backup on this machine has the namespace {clean(namespace, 80)}: "
        f"{counted(len(backups), 'backup')} searched.",
        "Check the name (:recover alone lists what was deleted), or download a backup: :backups, enter, b.",
        code=Refusal.DATA_MISSING if backups else Refusal.NO_BACKUP,
    )
