"""Parser for the output of cluster-restore.sh: its progress, and the cause of a failure."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.text import clean, listed

_WAITING = re.compile(r"^Waiting for container ([a-z-]+) to stop$")
_DOTS = re.compile(r"^(\.*)(complete)?$")
_STOPPING = re.compile(r"^\.\.\.stopping ([a-z-]+?)(?:-pod)?\.yaml$")
_STARTING = re.compile(r"^starting ([a-z-]+?)(?:-pod)?\.yaml$")

_PROGRESS = re.compile(
    r"(\.+|\.*complete|\.\.\.stopping .*|(Waiting for|Moving|removing|replacing|starting) .*|"
    r"static-pod-resources/\S+|\{.*\})\Z"
)

SCRIPT_STEP: Final = "restore"
"""Key of the step that runs the script."""


KNOWN = {
    "This script must be run as root": "sudo did not run it as root",
    "required dependencies not found": "etcd's static pod was never installed on this host",
    "Path to the directory containing backup files is required": "the backup directory does not exist",
    "Backup integrity verification failed": "the host's own check of the snapshot failed",
    "is not empty, please review": "etcd's data directory contains other files, which block the restore",
    "failed to create restore pod yaml": "neither the backup nor the host has the restore pod's manifest",
}


@dataclass(frozen=True, slots=True)
class ScriptProgress:
    """How far the script has got.

    ``waiting_for`` is the container that it is waiting to see stop, and ``waited_seconds`` is how long it has
    waited, counted from the dots that it prints.
    """

    stopped: tuple[str, ...] = ()
    ended: tuple[str, ...] = ()
    waiting: str = ""
    seconds: int = 0
    destroyed: bool = False
    restoring: bool = False
    started: tuple[str, ...] = ()
    trouble: str = ""
    completed: bool = False  # it printed its final box with the next steps

    @property
    def sentence(self) -> str:
        """The progress as a sentence."""
        if self.started:
            return f"It has moved the manifests of {listed(self.started)} back."
        if self.completed:
            return "It has started the restore pod, and reports that the restore is complete."
        if self.restoring:
            return "It has started the restore pod."
        if self.destroyed:
            return "It has moved the old data away."
        if self.waiting:
            return f"It has waited {self.seconds} s for the container {self.waiting} to stop."
        if self.ended:
            return f"The containers {listed(self.ended)} have stopped."
        if self.stopped:
            return f"It has moved the manifests of {listed(self.stopped)} away."
        return "It has not stopped anything yet."


def heard(output: str) -> ScriptProgress:
    """Parse the script's output so far, or the last part of it."""
    stopped: list[str] = []
    ended: list[str] = []
    started: list[str] = []
    waiting, seconds, trouble = "", 0, ""
    destroyed = restoring = completed = False
    for line in output.splitlines():
        if match := _STOPPING.match(line):
            stopped.append(match[1])
        elif match := _WAITING.match(line):
            waiting, seconds = match[1], 0
        elif waiting and (match := _DOTS.match(line)):
            seconds = len(match[1])
            if match[2]:
                ended.append(waiting)
                waiting = ""
        elif line.startswith("Moving etcd data-dir "):
            destroyed = True
        elif line in ("starting restore-etcd static pod", "starting restored etcd-pod.yaml"):
            destroyed = restoring = True
        elif "SNAPSHOT RESTORE COMPLETED" in line:
            completed = True
        elif match := _STARTING.match(line):
            started.append(match[1])
        for mark, meaning in KNOWN.items():
            if mark in line:
                trouble = meaning
        if line.endswith("do not exist") or line.endswith("does not exist") or " does not exist in " in line:
            trouble = clean(line, 200)
    return ScriptProgress(
        tuple(stopped),
        tuple(ended),
        waiting,
        seconds,
        destroyed,
        restoring,
        tuple(started),
        trouble,
        completed,
    )


def ended(decided: RestoreTargets, script: str, status: int, said: str) -> str:
    """Describe how the script exited and why: a known error, or its last line if that is not progress."""
    lines = [line for line in said.splitlines() if line.strip()]
    last = "" if not lines or _PROGRESS.match(lines[-1]) else clean(lines[-1], 200).rstrip(".")
    trouble = heard(said).trouble or last
    why = f": {trouble}" if trouble else ""
    if status < 0:
        return f"{script} on {decided.recovery.host} disappeared without an exit code{why}."
    return f"{script} on {decided.recovery.host} exited with code {status}{why}."


def advise_undo() -> str:
    return f"To undo it, stop here, then {WriteKey.UNDO_RESTORE}."
