"""The backup that a running restore uses. One that is made from a database is known only later."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import ChosenBackup, RestoreDecision

VERIFY_STEP_KEY: Final = "prove"
VERIFY_STOPPED_STEP_KEY: Final = "prove stopped"
COLLECTED_BACKUP_FACT: Final = "backup"


def get_backup(decision: RestoreDecision, context: StepContext) -> ChosenBackup:
    if not decision.makes_backup:
        return decision.backup
    facts = (
        context.get_fact(key, COLLECTED_BACKUP_FACT) for key in (VERIFY_STOPPED_STEP_KEY, VERIFY_STEP_KEY)
    )
    collected = next(filter(None, facts), None)
    return msgspec.convert(collected, ChosenBackup) if collected else decision.backup


def locate_local_backup(decision: RestoreDecision, context: StepContext) -> Path:
    """Return the local directory of the backup's files, where they are now or will be after the download."""
    backup = decision.backup
    if backup.host:
        return context.backup_locations.get_backup_directory(backup.local_directory_name)
    return Path(backup.directory)
