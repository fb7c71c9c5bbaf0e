"""The copy of a survivor's database that an abandoned restore has left on this machine."""

from __future__ import annotations

import os
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path

from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.registry import read_decision
from etcdtui.procedures.restore.change_report import RESTORE_AND_UNDO_KINDS
from etcdtui.procedures.restore.chosen_backup import (
    COLLECTED_BACKUP_FACT,
    VERIFY_STEP_KEY,
    VERIFY_STOPPED_STEP_KEY,
)
from etcdtui.procedures.restore.decision import UNDO_KIND, ChosenBackup, RestoreDecision
from etcdtui.procedures.states import Ending
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.text import format_number


@dataclass(frozen=True, slots=True)
class SavedCopy:
    """It is not listed as a backup, and may have outlived the database that it was made from."""

    host: str
    revision: int
    directory: Path


def find_saved_copy(runs: Iterable[RunRecord], locations: BackupLocations) -> SavedCopy | None:
    """Return the newest one since the last restore that finished. ``runs`` must be newest first."""
    restores = (run for run in runs if run.kind in RESTORE_AND_UNDO_KINDS)
    copies = []
    for run in takewhile(lambda run: run.kind == UNDO_KIND or run.ending is not Ending.DONE, restores):
        decision, history = read_decision(run), build_history(run.entries)
        if not isinstance(decision, RestoreDecision) or not decision.from_survivor:
            continue
        directory = locations.get_backup_directory(decision.backup.local_directory_name)
        for step in (VERIFY_STOPPED_STEP_KEY, VERIFY_STEP_KEY):
            collected = history.get_step(step).facts.get(COLLECTED_BACKUP_FACT)
            if collected and os.path.isfile(directory / decision.backup.snapshot.name):
                copies.append(SavedCopy(decision.recovery.host, collected["revision"], directory))
    return max(copies, key=lambda copy: copy.revision, default=None)


def list_saved_copy_risks(
    copy: SavedCopy | None, chosen: ChosenBackup | Survivor
) -> tuple[AcceptableRisk, ...]:
    if copy is None or copy.revision <= chosen.revision:
        return ()
    command = format_cli_command("restore --dry-run --backup", str(copy.directory))
    comparison = "is" if chosen.revision else "may be"
    message = (
        f"An abandoned restore saved the data of {copy.host} on this machine, at revision "
        f"{format_number(copy.revision)}. What you chose {comparison} older. "
        f"To restore that data instead: {command}"
    )
    return (AcceptableRisk("saved-copy", "Accept passing over newer data", message, "lose newer data"),)
