"""A recorded run as styled text: the steps of its plan, each with its time and result."""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain

from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.reports.run_steps import StepResult, describe_incompleteness, list_step_results
from etcdtui.procedures.reports.run_text import (
    describe_next_step,
    describe_origin,
    describe_run_state,
    format_changes,
    list_interruptions,
)
from etcdtui.procedures.states import Ending, StepState
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.rendering.styled_text import (
    Paragraph,
    Role,
    Span,
    fit_to_width,
    muted_line,
    plain_line,
    wrap_line,
)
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
    incomplete: str = ""  # what is left to do although the run is done

    @property
    def label(self) -> str:
        return "partly done" if self.incomplete else self.status

    @property
    def symbol(self) -> Span:
        if self.incomplete:
            return STEP_WARNING_SYMBOL
        if self.status in UNFINISHED_SYMBOLS:
            return UNFINISHED_SYMBOLS[self.status]
        return ENDING_SYMBOLS[Ending(self.status)]


@dataclass(frozen=True, slots=True)
class RunReport:
    """A run with the results of its steps, and the changes that it left behind."""

    row: JournalRow
    steps: tuple[StepResult, ...]
    changes: tuple[str, ...]
    next_step: str = ""  # of a run that has left something to do


def build_journal_row(run: RunRecord) -> JournalRow:
    """Build the row. This may rebuild the run's plan, which is too slow for the UI thread."""
    return JournalRow(run, describe_run_state(run), describe_incompleteness(run))


def build_run_report(row: JournalRow, *, read_only: bool) -> RunReport:
    """Build the report. This rebuilds the run's plan, which is too slow for the UI thread."""
    changes = tuple(format_changes(row.run, read_only=read_only))
    has_next_step = not read_only and row.label not in ("done", "running")
    next_step = describe_next_step(row.run) if has_next_step else ""
    return RunReport(row, list_step_results(row.run), changes, next_step)


def render_outcome(row: JournalRow) -> Paragraph:
    """Render the run's final message, or the reason why it was abandoned."""
    symbol, role = row.symbol
    message = row.run.abandon_reason if row.status == "abandoned" else row.run.last_message
    return Paragraph(((f"{symbol} ", role), (sanitize(message, 2000) or row.status, Role.PLAIN)), 2)


def render_run_overview(report: RunReport, width: int, height: int) -> list[Paragraph]:
    """Render the lines of the plan and the outcome, and then as many parts and details as fit.

    Steps that did not simply succeed are expanded first.
    """
    table = _StepTable(width, is_alive=report.row.status == "running")
    outcome = [Paragraph(()), render_outcome(report.row)]
    blocks = {step.key: table.render_step(step, has_parts=False, has_details=False) for step in report.steps}
    spare_rows = height - 1 - len(blocks) - _count_rows(outcome, width)
    ordered_steps = sorted(
        report.steps, key=lambda step: step.state is StepState.DONE and not step.has_warning
    )
    for has_details in (False, True):
        for step in ordered_steps:
            block = table.render_step(step, has_parts=True, has_details=has_details)
            added_rows = _count_rows(block, width) - _count_rows(blocks[step.key], width)
            if added_rows <= spare_rows:
                blocks[step.key] = block
                spare_rows -= added_rows
    return [table.render_header(), *chain.from_iterable(blocks.values()), *outcome]


def _count_rows(paragraphs: Sequence[Paragraph], width: int) -> int:
    return sum(len(wrap_line(paragraph.line, width, paragraph.indent)) for paragraph in paragraphs)


def render_run_report(report: RunReport, width: int) -> list[Paragraph]:
    """Render the outcome, who ran it, the changes that remain, and every step with its command and result."""
    run = report.row.run
    facts = (f"{run.id}: {describe_origin(run)}", *list_interruptions(run))
    paragraphs = [render_outcome(report.row), *(Paragraph(muted_line(f"  {fact}"), 2) for fact in facts)]
    if report.next_step:
        paragraphs.insert(1, Paragraph((("→ ", Role.KEY), (report.next_step, Role.PLAIN)), 2))
    table = _StepTable(width, is_alive=report.row.status == "running")
    steps = [Paragraph(()), table.render_header()]
    for step in report.steps:
        steps += table.render_step(step, has_parts=True, has_details=True)
    changes = [Paragraph(()), *map(render_indented_line, report.changes)] if report.changes else []
    # After an early end, what is left changed matters most.
    return [*paragraphs, *steps, *changes] if run.ending is Ending.DONE else [*paragraphs, *changes, *steps]


def render_indented_line(line: str) -> Paragraph:
    """Render a line of plain text, which wraps a little further right than it starts."""
    return Paragraph(plain_line(line), len(line) - len(line.lstrip(" ")) + 2)


class _StepTable:
    """Renders steps in columns for one width. ``is_alive`` means that the run is still going on."""

    def __init__(self, width: int, *, is_alive: bool) -> None:
        columns_width = TITLE_OFFSET + RESULT_WIDTH + TIME_WIDTH + DURATION_WIDTH + 3  # with their gaps
        self._title_width = max(MIN_TITLE_WIDTH, min(width, MAX_ROW_WIDTH) - columns_width)
        self._is_alive = is_alive

    def render_header(self) -> Paragraph:
        titles = (
            f"{'STEP':<{TITLE_OFFSET + self._title_width}} {'RESULT':<{RESULT_WIDTH}} "
            f"{'STARTED':<{TIME_WIDTH}} {'TOOK':>{DURATION_WIDTH}}"
        )
        return Paragraph(muted_line(titles))

    def render_step(self, step: StepResult, *, has_parts: bool, has_details: bool) -> list[Paragraph]:
        """Render a line of the plan, optionally with the steps within it and their commands and messages."""
        parts = step.reached_parts if has_parts else ()
        paragraphs: list[Paragraph] = []
        for result in (step, *parts):
            paragraphs.append(self._render_row(result, Role.STRONG if result is step else Role.PLAIN))
            if has_details:
                paragraphs += _render_details(result)
        return paragraphs

    def _render_row(self, step: StepResult, title_role: Role) -> Paragraph:
        symbol, role = _choose_symbol(step, self._is_alive)
        started = duration = ""
        if step.started_at is not None:
            started = time.strftime("%H:%M:%S", time.localtime(step.started_at))
            duration = format_short_duration(step.seconds, "s")
        line = (
            (f"{symbol} ", role),
            (f"{step.number:<{NUMBER_WIDTH}}", Role.MUTED),
            (fit_to_width(step.title, self._title_width), title_role),
            (f" {step.describe_state(is_run_alive=self._is_alive):<{RESULT_WIDTH}}", role),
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
