"""Prints the events of a run as lines of text.

A terminal gets one short line per step, plus a line for the current step that is updated in place. Pipes and
``--verbose`` get every message. Warnings, failures and gates are always printed.
"""

import re
import shlex
from typing import TextIO

from etcdtui.advice_text import Advice, ShellCommand, list_parts
from etcdtui.cli.terminal_output import (
    ColouredText,
    StatusLine,
    Tone,
    format_progress_bar,
    is_terminal,
    truncate_to_terminal,
)
from etcdtui.model.planning.outage import Outage, describe_outage
from etcdtui.procedures.engine.events import Event, Notice, Output, Progress, StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.item_groups import ItemGroup
from etcdtui.procedures.engine.procedure import ManualTask, Procedure, Step
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Ending, StepState
from etcdtui.text import format_short_duration, format_size, sanitize, sanitize_lines

Status = tuple[str, Tone]
"""The word in the first column, with its tone."""

_NO_STATUS: Status = ("", Tone.PLAIN)
_WARNING_STATUS: Status = ("warning", Tone.WARN)
_STEP_STATUSES: dict[StepState, Status] = {
    StepState.WAITING: ("confirm", Tone.WARN),
    StepState.RUNNING: ("running", Tone.ACTION),
    StepState.VERIFYING: ("verifying", Tone.ACTION),
    StepState.DONE: ("done", Tone.GOOD),
    StepState.FAILED: ("failed", Tone.BAD),
    StepState.SKIPPED: ("skipped", Tone.MUTED),
    StepState.CANCELLED: ("cancelled", Tone.WARN),
}
_RUNNING_STATUS = _STEP_STATUSES[StepState.RUNNING]
_ENDING_TONES = {Ending.DONE: Tone.GOOD, Ending.REFUSED: Tone.BAD, Ending.FAILED: Tone.BAD}
STATUS_WIDTH = 10  # columns
SHOW_AWAITING_AFTER_SECONDS = 3  # from then on, a running step also shows what it is waiting for


class RunPrinter:
    def __init__(self, procedure: Procedure, out: TextIO, *, verbose: bool) -> None:
        self._procedure = procedure
        self._status_line = StatusLine(out)
        self._verbose = verbose
        self._last_step_event: StepChanged | None = None
        self._is_terminal = is_terminal(out)
        # In a restore or a replacement, a finished step often reports what it could not check.
        self._brief = self._is_terminal and not verbose and not get_kind(procedure.kind).attended

    def show_warnings(self) -> None:
        """Print the plan's warnings, which the user would otherwise miss with ``--yes``."""
        cautions = [text for label, text in self._procedure.summary if label in ("Warning", "Caution")]
        if isinstance(outage := self._procedure.outage, Outage):
            cautions.append(f"Expect an outage of {describe_outage(outage)}.")
        for warning in filter(None, (self._procedure.warning_with_command, *cautions)):
            self._print_line(_WARNING_STATUS, warning)

    def suggest_yes_flag(self) -> None:
        if self._is_terminal:
            self._print_line(_NO_STATUS, "To answer yes, add --yes.")

    def show_event(self, event: Event) -> None:
        match event:
            case StepChanged():
                self._show_step(self._procedure.get_step(event.step), event)
            case Progress() if self._is_terminal:
                self._status_line.update(self._describe_progress(event))
            case Notice() if event.message:
                self._print_line(_WARNING_STATUS, event.message)
            case Output() if self._verbose:
                for line in filter(str.strip, sanitize_lines(event.text)):
                    self._status_line.print_permanent(_format_line(_NO_STATUS, f"| {line}"), no_wrap=True)
            case Finished():
                # The most important group comes last, next to the result.
                for group in reversed([group for group in event.item_groups if group.note]):
                    self._show_item_group(group)
                status = event.ending.value, _ENDING_TONES.get(event.ending, Tone.WARN)
                if event.incomplete:
                    status = "partly", Tone.WARN
                result = self._omit_repeated_failure(event.message)
                # A script reads the ending from the result's one line, which a pipe never wraps.
                self._print_line(status, result if self._is_terminal else str(result))
                for task in event.tasks:
                    status = ("later", Tone.MUTED) if task.is_later else ("next", Tone.ACTION)
                    self._print_line(_NO_STATUS if task.is_subtask else status, task.message)

    def _show_item_group(self, group: ItemGroup) -> None:
        tone = Tone.BAD if group.outcome == StepState.FAILED.value else Tone.MUTED
        text = group.describe(in_full=self._verbose)
        self._status_line.print_permanent(_format_line((group.outcome, tone), text))

    def _omit_repeated_failure(self, message: str) -> str:
        """Replace the text of a failure that was just printed with a reference to it."""
        last = self._last_step_event
        if self._brief and last and last.state is StepState.FAILED and last.message:
            shortened = re.sub(rf"{re.escape(last.message)}\.?", "See the failure above.", message)
            *_, end = list_parts(message) or ("",)
            if isinstance(end, ShellCommand) and shortened.endswith(end):
                return Advice(shortened.removesuffix(end).rstrip(), end)
            return shortened
        return message

    def _show_step(self, step: Step, event: StepChanged) -> None:
        """Show a step's new state, either in the status line or as a permanent line."""
        last, self._last_step_event = self._last_step_event, event
        if last and not self._verbose and self._is_terminal and self._continues_skipping(last, step, event):
            return
        state = event.state
        title = sanitize(step.title)
        if state is StepState.PENDING:
            return
        status = _STEP_STATUSES[StepState.SKIPPED if event.already_done else state]
        if state is StepState.RUNNING and step.is_optional and self._is_terminal:
            self._print_line(("optional", Tone.MUTED), f"{title}. Press Ctrl-C to skip it.")
        elif state is StepState.DONE and step.answers_reboot:
            self._print_line(status, event.message)
        elif state is StepState.VERIFYING or (
            self._brief and state is StepState.RUNNING and not event.message
        ):
            self._status_line.update(_format_line(status, title))
        elif self._brief and state is StepState.DONE:
            self._show_briefly(status, title, event)
        elif state is StepState.DONE and step is self._procedure.steps[-1]:
            self._print_line(status, title)  # the last step's message is printed as the result of the run
        else:
            self._print_line(status, Advice(f"{title}:", event.message) if event.message else title)
        if state is StepState.WAITING:
            self._show_gate(step, event)

    def _continues_skipping(self, last: StepChanged, step: Step, event: StepChanged) -> bool:
        """One line is enough for the steps of a phase that are not needed for the same reason."""
        is_same_phase = bool(step.phase) and self._procedure.get_step(last.step).phase == step.phase
        return is_same_phase and last.not_needed and event.not_needed and last.message == event.message

    def _show_briefly(self, status: Status, title: str, event: StepChanged) -> None:
        self._status_line.print_truncated(_format_line(status, title))
        if event.warning and event.step != self._procedure.steps[-1].key:
            self._print_line(_WARNING_STATUS, event.warning)

    def _show_gate(self, step: Step, event: StepChanged) -> None:
        """Print what a waiting step asks the user to confirm or do: its facts and its commands."""
        # A question, such as one about a new risk, is answered before the work that the run then waits for.
        is_work_due = event.gate is None or step.goal is None
        if isinstance(step.action, ManualTask) and is_work_due:
            self._print_line(_NO_STATUS, step.explanation)
        commands = [(manual_command.host, manual_command.command) for manual_command in step.manual_commands]
        if event.gate is not None:
            for label, text in event.gate.facts:
                self._print_line(_NO_STATUS, Advice(f"{label}:", text))
            confirmed = list_confirmed_steps(self._procedure, step)
            commands += [
                (confirmed_step.host, shlex.join(confirmed_step.argv) or event.gate.command)
                for confirmed_step in confirmed
            ]
        for host, command in commands:
            if not command:
                continue
            for line in sanitize_lines(f"{host or 'local'}: {command}", 20_000):
                command_line = _format_line(_NO_STATUS, ColouredText((line, Tone.ACTION)))
                self._status_line.print_permanent(command_line, no_wrap=True)

    def _describe_progress(self, event: Progress) -> str:
        """Return the status line of a running step: the elapsed time, or the progress of its transfer."""
        title = sanitize(self._procedure.get_step(event.step).title)
        if event.measured_bytes is None:
            awaiting = sanitize(event.awaiting) if event.elapsed >= SHOW_AWAITING_AFTER_SECONDS else ""
            return _format_line(
                _RUNNING_STATUS, f"{title}  {format_short_duration(event.elapsed)}  {awaiting}"
            )
        if event.note:
            return _format_line(_RUNNING_STATUS, f"{title}: {sanitize(event.note)}")
        parts = [format_size(event.measured_bytes)]
        if event.total:
            parts = [
                format_progress_bar(event.measured_bytes, event.total),
                *parts,
                f"of {format_size(event.total)}",
            ]
        if event.rate:
            parts.append(f"{format_size(int(event.rate))}/s")
        if event.seconds_left is not None:
            parts.append(f"{format_short_duration(event.seconds_left)} left")
        details = " ".join(parts)
        short_title = truncate_to_terminal(title, STATUS_WIDTH + len(details) + 2)
        return _format_line(_RUNNING_STATUS, f"{short_title}  {details}")

    def _print_line(self, status: Status, message: str) -> None:
        self._status_line.print_permanent(_format_line(status, sanitize(message, 4000)))


def _format_line(status: Status, text: str) -> str:
    word, tone = status
    line = ColouredText((f"{word:<{STATUS_WIDTH}}", tone), text)
    line.text_column = STATUS_WIDTH
    return line
