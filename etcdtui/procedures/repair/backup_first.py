"""An optional backup before a repair that rewrites data, if one can be taken and there is no recent one."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.replace.backup_steps import taken
from etcdtui.procedures.replace.checks import fresh_backup

PHASE = "Take a backup first"


def backup_first(procedure_id: str, cluster: str, decided: BackupDecision | None) -> tuple[Step, ...]:
    """Return the steps of this backup, or no steps if there is no backup decision."""
    if not decided:
        return ()
    prompt = "Take a backup first? The repair rewrites every member's database."
    made = taken(procedure_id, cluster, decided, prompt, done=fresh_backup)
    return tuple(replace(step, needs_screen=False, phase=PHASE) for step in made)
