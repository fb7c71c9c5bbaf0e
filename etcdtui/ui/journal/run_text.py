"""A recorded run as styled text: the steps of its plan, each with its time and result."""

from __future__ import annotations

import time
from dataclasses import dataclass

from etcdtui.procedures.journal.durations import format_elapsed
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.reports.run_steps import StepResult, list_step_results
from etcdtui.procedures.reports.run_text import describe_origin, format_changes, list_interruptions
from etcdtui.procedures.states import Ending, StepState
from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Paragraph, Role, Span, fit_to_width, muted_line, plain_line
from etcdtui.ui.rendering.symbols import ENDING_SYMBOLS, STEP_SYMBOLS, STEP_WARNING_SYMBOL

UNFINISHED_SYMBOLS = {
    "running": STEP_SYMBOLS[StepState.RUNNING],
    "interrupted": STEP_SYMBOLS[StepState.WAITING],
    "abandoned": STEP_SYMBOLS[StepState.SKIPPED],
}
MAX_ROW_WIDTH = 100  # cells; further right, a result would be too far from its title
NUMBER_WIDTH = 5  # cells, as are the following
RESULT_WIDTH = 10
TIME_WIDTH = 8
DURATION_WIDTH = 11
MIN_TITLE_WIDTH = 16
TITLE_OFFSET = 2 + NUMBER_WIDTH


@dataclass(frozen=True, slots=True)
class JournalRow:
    """A run and its status. The status is computed once, because checking for a live process is expensive."""

    run: RunRecord
    status: str

    @property
    def symbol(self) -> Span:
        if self.status in UNFINISHED_SYMBOLS:
            return UNFINISHED_SYMBOLS[self.status]
        return ENDING_SYMBOLS[Ending(self.status)]


@dataclass(frozen=True, slots=True)
class RunReport:
    """A run with the results of its steps, and the changes that it left behind."""

    row: JournalRow
    steps: tuple[StepResult, ...]
    changes: tuple[str, ...]


def build_run_report(row: JournalRow, *, read_only: bool) -> RunReport:
    """Build the report. This rebuilds the run's plan, which is too slow for the UI thread."""
    return RunReport(row, list_step_results(row.run), tuple(format_changes(row.run, read_only=read_only)))


def render_outcome(row: JournalRow) -> Paragraph:
    """Render the run's final message, or the reason why it was abandoned."""
    symbol, role = row.symbol
    message = row.run.abandon_reason if row.status == "abandoned" else row.run.last_message
    return Paragraph(((f"{symbol} ", role), (sanitize(message, 2000) or row.status, Role.PLAIN)), 2)


def render_run_overview(report: RunReport, width: int, height: int) -> list[Paragraph]:
    """Render the run in as much detail as fits. The lines of the plan and the outcome are always included."""
    is_alive = report.row.status == "running"
    outcome = [Paragraph(()), render_outcome(report.row)]
    paragraphs: list[Paragraph] = []
    for has_parts, has_details in ((True, True), (True, False), (False, False)):
        paragraphs = _render_steps(
            report.steps, width, is_alive, has_parts=has_parts, has_details=has_details
        )
        if len(paragraphs) + len(outcome) <= height:
            break
    return [*paragraphs, *outcome]


def render_run_report(report: RunReport, width: int) -> list[Paragraph]:
    """Render the outcome, who ran it, the changes that remain, and every step with its command and result."""
    run = report.row.run
    facts = (f"{run.id}: {describe_origin(run)}", *list_interruptions(run))
    paragraphs = [render_outcome(report.row), *(Paragraph(muted_line(f"  {fact}"), 2) for fact in facts)]
    if report.changes:
        paragraphs += [Paragraph(()), *(render_indented_line(line) for line in report.changes)]
    is_alive = report.row.status == "running"
    steps = _render_steps(report.steps, width, is_alive, has_parts=True, has_details=True)
    return [*paragraphs, Paragraph(()), *steps]


def render_indented_line(line: str) -> Paragraph:
    """Render a line of plain text, which wraps a little further right than it starts."""
    return Paragraph(plain_line(line), len(line) - len(line.lstrip(" ")) + 2)


def _render_steps(
    steps: tuple[StepResult, ...], width: int, is_alive: bool, *, has_parts: bool, has_details: bool
) -> list[Paragraph]:
    columns_width = TITLE_OFFSET + RESULT_WIDTH + TIME_WIDTH + DURATION_WIDTH + 4
    title_width = max(MIN_TITLE_WIDTH, min(width, MAX_ROW_WIDTH) - columns_width)
    header = (
        f"{'STEP':<{TITLE_OFFSET + title_width}} {'RESULT':<{RESULT_WIDTH}} "
        f"{'STARTED':<{TIME_WIDTH}} {'TOOK':>{DURATION_WIDTH}}"
    )
    paragraphs = [Paragraph(muted_line(header))]
    for step in steps:
        parts = step.parts if has_parts and step.state is not StepState.PENDING else ()
        for result in (step, *parts):
            title_role = Role.STRONG if result is step and has_parts else Role.PLAIN
            paragraphs.append(_render_row(result, title_width, title_role, is_alive))
            paragraphs += _render_details(result) if has_details else ()
    return paragraphs


def _render_row(step: StepResult, title_width: int, title_role: Role, is_alive: bool) -> Paragraph:
    symbol, role = _choose_symbol(step, is_alive)
    started = "" if step.started_at is None else time.strftime("%H:%M:%S", time.localtime(step.started_at))
    duration = "" if step.started_at is None else format_elapsed(step.seconds)
    line = (
        (f"{symbol} ", role),
        (f"{step.number:<{NUMBER_WIDTH}}", Role.MUTED),
        (fit_to_width(step.title, title_width), title_role),
        (f" {step.describe_state(is_run_alive=is_alive):<{RESULT_WIDTH}}", role),
        (f" {started:<{TIME_WIDTH}}", Role.MUTED),
        (f" {duration:>{DURATION_WIDTH}}", Role.PLAIN),
    )
    return Paragraph(line, TITLE_OFFSET)


def _choose_symbol(step: StepResult, is_alive: bool) -> Span:
    if step.state is StepState.DONE and step.has_warning:
        return STEP_WARNING_SYMBOL
    if step.state is StepState.RUNNING and not is_alive:
        return UNFINISHED_SYMBOLS["interrupted"]
    return STEP_SYMBOLS[step.state]


def _render_details(step: StepResult) -> list[Paragraph]:
    indent = " " * TITLE_OFFSET
    message_role = Role.WARN if step.has_warning or step.state is StepState.FAILED else Role.MUTED
    lines = [
        *(
            ((f"{indent}$ ", Role.KEY), (command, Role.ADVICE), (f"  on {host}", Role.MUTED))
            for host, command in step.commands
        ),
        *(((f"{indent}│ ", Role.MUTED), (line, Role.PLAIN)) for line in step.output),
    ]
    paragraphs = [Paragraph(line, TITLE_OFFSET + 2) for line in lines]
    if step.summary:
        paragraphs.append(Paragraph(((f"{indent}{step.summary}", message_role),), TITLE_OFFSET))
    return paragraphs
