"""The backup that a running restore uses. An undo knows its files only once it has collected them."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import ChosenBackup, RestoreDecision

VERIFY_STEP_KEY: Final = "prove"
COLLECTED_BACKUP_FACT: Final = "backup"


def get_backup(decision: RestoreDecision, context: StepContext) -> ChosenBackup:
    collected = context.get_fact(VERIFY_STEP_KEY, COLLECTED_BACKUP_FACT) if decision.old_data else None
    return msgspec.convert(collected, ChosenBackup) if collected else decision.backup


def locate_local_backup(decision: RestoreDecision, context: StepContext) -> Path:
    """Return the local directory of the backup's files, where they are now or will be after the download."""
    backup = decision.backup
    if backup.host:
        return context.backup_locations.get_backup_directory(backup.local_directory_name)
    return Path(backup.directory)
