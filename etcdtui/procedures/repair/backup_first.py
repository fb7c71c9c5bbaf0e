"""An optional backup before a repair that rewrites data, if one can be taken and there is no recent one."""

from dataclasses import replace

from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.recent_backup import check_fresh_backup
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.replace.steps.backup_steps import make_optional_backup_steps

PHASE = "Take a backup first"
# After these, a verified copy is on this machine, so a failed upload need not stop the repair.
_ESSENTIAL_STEP_KEYS = ("take", "verify", "bring", "prove")


def make_pre_repair_backup_steps(
    procedure_id: str, cluster: str, decision: BackupDecision | None
) -> tuple[Step, ...]:
    """Return the steps of this backup, or no steps if there is no backup decision."""
    if not decision:
        return ()
    prompt = "Take a backup first? The repair rewrites every member's database."
    steps = make_optional_backup_steps(procedure_id, cluster, decision, prompt, has_backup=check_fresh_backup)
    return tuple(
        replace(step, needs_screen=False, phase=PHASE, is_promised_backup=step.key in _ESSENTIAL_STEP_KEYS)
        for step in steps
    )
