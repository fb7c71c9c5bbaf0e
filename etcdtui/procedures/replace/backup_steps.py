"""Backup before a replacement: taken within the procedure, or by the user."""

from __future__ import annotations

import time
from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.backup_inventory import last_proven
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.hints import name_command
from etcdtui.procedures.backup import plan as backup
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    ManualCommand,
    ManualTask,
    Step,
    StepContext,
)
from etcdtui.procedures.replace.checks import YOUNG_BACKUP, fresh_backup
from etcdtui.procedures.states import GateKind
from etcdtui.text import age

BACKUP = "Take a backup"
REMIND = 300.0  # seconds between reminders of a step that waits for the user
_PARTS = ("take", "verify", "bring", "prove", "manifest")  # and every "store …"


def describe_reused_backup(view: ClusterView) -> str:
    """Describe the recent backup that makes a new one unnecessary. Return "" if there is none."""
    newest = last_proven(view, off_cluster=True)
    if newest is None or newest.taken is None or view.now - newest.taken > YOUNG_BACKUP:
        return ""
    clock_time = time.strftime("%H:%M", time.localtime(newest.taken))
    return f"using the one from {clock_time} ({age(view.now - newest.taken)} old)"


def steps(procedure_id: str, cluster: str, decided: BackupDecision | None) -> tuple[Step, ...]:
    """Build the optional steps that take a backup (none without ``decision``), then the check for a fresh
    one.
    """
    prompt = "Take a backup first? Without one, a failed replacement cannot be undone."
    made = taken(procedure_id, cluster, decided, prompt, done=fresh_backup) if decided else ()
    return (*(replace(step, phase=BACKUP) for step in made), _proven())


def taken(
    procedure_id: str, cluster: str, decided: BackupDecision, prompt: str, *, done: Check | None
) -> tuple[Step, ...]:
    """Build the steps of a backup that the user may decline.

    ``prompt`` offers the backup, unless the check ``has_backup`` finds one.
    """
    made = backup.build(procedure_id, cluster, decided)
    chosen = [s for s in made.steps if s.key in _PARTS or s.key.startswith("store ")]
    return tuple(_offered(s, prompt, done) if s.key == "take" else _only_if_taken(s) for s in chosen)


def _offered(step: Step, offer: str, done: Check | None) -> Step:
    """Turn the step into an offer to take a backup.

    If no backup is possible now, the prompt says so instead of blocking the procedure.
    """

    def ask(world: StepContext) -> Gate:
        refusals = [why for check in step.prechecks if (why := _refusal(check, world))]
        asked = step.ask(world).prompt if step.ask else ""
        words = " ".join(("A backup is not possible now:", *refusals)) if refusals else asked
        return Gate(GateKind.CONFIRM, prompt=f"{words} {offer}".strip(), optional=True, action="Take it")

    gate = Gate(GateKind.CONFIRM, prompt=offer, optional=True, action="Take it")
    return replace(step, prechecks=(), gate=gate, ask=ask, skip_if=done, skippable=True)


def _refusal(check: Check, world: StepContext) -> str:
    try:
        verdict = check(world)
    except EtcdTuiError as exc:
        return str(exc)
    return "" if verdict.allowed else verdict.reason


def _only_if_taken(step: Step) -> Step:
    def nothing(world: StepContext) -> CheckResult:
        # A failed attempt also leaves output behind.
        refused = any(world.fact("take", name) is True for name in ("skipped", "declined", "not_needed"))
        if world.output_of("take") and not refused:
            return CheckResult(False, "A backup was taken.")
        return CheckResult(True, "no backup was taken.")

    return replace(step, skip_if=nothing, skippable=True)


def _proven() -> Step:
    return Step(
        key="backup",
        title="Take a fresh backup",
        why="The next steps cannot be undone. They require a verified backup from the last hour.",
        phase=BACKUP,
        action=ManualTask((ManualCommand(name_command("backup"), "this machine"),)),
        already_done=fresh_backup,
        verify=Goal(fresh_backup, REMIND),
    )
