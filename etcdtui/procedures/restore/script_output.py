"""Parser for the output of cluster-restore.sh: its progress, and the cause of a failure."""

import re
from dataclasses import dataclass

from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.openshift.script_errors import RESTORE_SCRIPT_ERRORS
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.journal.reader import OUTPUT_TAIL_CHARS
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.text import join_with_and, sanitize

_WAITING_PATTERN = re.compile(r"^Waiting for container ([a-z-]+) to stop$")
_DOTS_PATTERN = re.compile(r"^(\.*)(complete)?$")
_STOPPING_PATTERN = re.compile(r"^\.\.\.stopping ([a-z-]+?)(?:-pod)?\.yaml$")
_STARTING_PATTERN = re.compile(r"^starting ([a-z-]+?)(?:-pod)?\.yaml$")

_PROGRESS_LINE_PATTERN = re.compile(
    r"(\.+|\.*complete|\.\.\.stopping .*|(Waiting for|Moving|removing|replacing|starting) .*|"
    r"static-pod-resources/\S+|\{.*\})\Z"
)


@dataclass(frozen=True, slots=True)
class ScriptProgress:
    """How far the script has got.

    ``waiting_for`` is the container that it is waiting to see stop, and ``waited_seconds`` is how long it has
    waited, counted from the dots that it prints.
    """

    moved_manifests: tuple[str, ...] = ()
    stopped_containers: tuple[str, ...] = ()
    waiting_for: str = ""
    waited_seconds: int = 0
    old_data_moved: bool = False
    restore_pod_started: bool = False
    started_pods: tuple[str, ...] = ()
    error: str = ""
    completed: bool = False  # it printed its final box with the next steps

    @property
    def message(self) -> str:
        """The progress as a sentence."""
        if self.started_pods:
            return f"It has moved the manifests of {join_with_and(self.started_pods)} back."
        if self.completed:
            return "It has started the restore pod, and reports that the restore is complete."
        if self.restore_pod_started:
            return "It has started the restore pod."
        if self.old_data_moved:
            return "It has moved the old data away."
        if self.waiting_for:
            return f"It has waited {self.waited_seconds} s for the container {self.waiting_for} to stop."
        if self.stopped_containers:
            return f"The containers {join_with_and(self.stopped_containers)} have stopped."
        if self.moved_manifests:
            return f"It has moved the manifests of {join_with_and(self.moved_manifests)} away."
        return "It has not stopped anything yet."


def parse_script_progress(output: str) -> ScriptProgress:
    """Parse the script's output so far, or the last part of it."""
    moved_manifests: list[str] = []
    stopped_containers: list[str] = []
    started_pods: list[str] = []
    waiting_for, waited_seconds, error = "", 0, ""
    old_data_moved = restore_pod_started = completed = False
    for line in output.splitlines():
        if match := _STOPPING_PATTERN.match(line):
            moved_manifests.append(match[1])
        elif match := _WAITING_PATTERN.match(line):
            waiting_for, waited_seconds = match[1], 0
        elif waiting_for and (match := _DOTS_PATTERN.match(line)):
            dots, complete_marker = match.groups()
            waited_seconds = len(dots)  # the script prints one dot per second
            if complete_marker:
                stopped_containers.append(waiting_for)
                waiting_for = ""
        elif line.startswith("Moving etcd data-dir "):
            old_data_moved = True
        elif line in ("starting restore-etcd static pod", "starting restored etcd-pod.yaml"):
            old_data_moved = restore_pod_started = True
        elif "SNAPSHOT RESTORE COMPLETED" in line:
            completed = True
        elif match := _STARTING_PATTERN.match(line):
            started_pods.append(match[1])
        for marker, meaning in RESTORE_SCRIPT_ERRORS.items():
            if marker in line:
                error = meaning
        if line.endswith("do not exist") or line.endswith("does not exist") or " does not exist in " in line:
            error = sanitize(line, 200)
    return ScriptProgress(
        moved_manifests=tuple(moved_manifests),
        stopped_containers=tuple(stopped_containers),
        waiting_for=waiting_for,
        waited_seconds=waited_seconds,
        old_data_moved=old_data_moved,
        restore_pod_started=restore_pod_started,
        started_pods=tuple(started_pods),
        error=error,
        completed=completed,
    )


def may_have_started_etcd(script: StepHistory) -> bool:
    """Return whether the script may have started the restored etcd.

    It has not if it never ran, or if every attempt failed with an exit code and with output that shows that
    it did not get that far.
    """
    if script.succeeded:
        return True
    attempt_count = script.attempt if script.announced else script.attempt - 1
    if len(script.statuses) < attempt_count or any(status < 0 for status in script.statuses):
        return True
    if attempt_count == 0:
        return False
    progress = parse_script_progress(script.all_output)
    is_output_complete = 0 < len(script.all_output) < OUTPUT_TAIL_CHARS
    # What comes after the move of the data differs between releases, and may not be announced.
    return progress.old_data_moved or bool(progress.started_pods) or not is_output_complete


def describe_script_exit(decision: RestoreTargets, script: str, exit_code: int, output: str) -> str:
    """Describe how the script exited and why: a known error, or its last line if that is not progress."""
    lines = [line for line in output.splitlines() if line.strip()]
    last_error_line = ""
    if lines and not _PROGRESS_LINE_PATTERN.match(lines[-1]):
        last_error_line = sanitize(lines[-1], 200).rstrip(".")
    cause = parse_script_progress(output).error or last_error_line
    cause_text = f": {cause}" if cause else ""
    if exit_code < 0:
        return f"{script} on {decision.recovery.host} disappeared without an exit code{cause_text}."
    return f"{script} on {decision.recovery.host} exited with code {exit_code}{cause_text}."


def advise_new_plan() -> str:
    return (
        f"Abandon this run, then plan again, or return to the old data: {format_key(WriteKey.UNDO_RESTORE)}."
    )


def advise_undo(decision: RestoreTargets) -> str:
    if decision.source is RestoreSource.OLD_DATA:
        return f"To start over, stop here, abandon this run, then {format_key(WriteKey.UNDO_RESTORE)}."
    return f"To undo it, stop here, then {format_key(WriteKey.UNDO_RESTORE)}."
