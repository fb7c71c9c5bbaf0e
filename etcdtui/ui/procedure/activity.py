"""What a run has done so far, oldest first: each step with its command, its output and its result."""

from __future__ import annotations

from etcdtui.procedures.engine.procedure import HostCommand, HostJob, Step
from etcdtui.procedures.states import StepState
from etcdtui.text import format_shell_command, sanitize
from etcdtui.ui.procedure.run_state import COMPLETED_STATES, DisplayedRun
from etcdtui.ui.procedure.steps import choose_step_symbol
from etcdtui.ui.rendering.styled_text import Paragraph, Role

MAX_CURRENT_OUTPUT_LINES = 200
MAX_EARLIER_OUTPUT_LINES = 12  # the details of a step have more
INDENT = "  "


def render_activity(run: DisplayedRun) -> list[Paragraph]:
    """Render every step that was reached. No time is shown, so the text changes only if something happens."""
    current = run.current_step
    return [
        paragraph
        for step in run.procedure.steps
        if step is current or run.records[step.key].state is not StepState.PENDING
        for paragraph in _render_step(run, step, is_current=step is current)
    ]


def _render_step(run: DisplayedRun, step: Step, *, is_current: bool) -> list[Paragraph]:
    record = run.records[step.key]
    symbol, role = choose_step_symbol(run, step)
    paragraphs = [Paragraph(((f"{symbol} ", role), (sanitize(step.title, 200), Role.STRONG)), 2)]
    # While a command runs, it is shown above the panes.
    is_shown_above = record.state is StepState.RUNNING and run.is_running
    if record.has_run and isinstance(step.action, HostCommand | HostJob) and not is_shown_above:
        command = sanitize(format_shell_command(step.argv), 1000)
        paragraphs.append(Paragraph(((f"{INDENT}$ ", Role.KEY), (command, Role.PLAIN)), 4))
    max_lines = MAX_CURRENT_OUTPUT_LINES if is_current else MAX_EARLIER_OUTPUT_LINES
    if len(record.output) > max_lines:
        paragraphs.append(Paragraph(((f"{INDENT}│ …", Role.MUTED),)))
    paragraphs += [
        Paragraph(((f"{INDENT}│ ", Role.MUTED), (line, Role.WARN if stderr else Role.PLAIN)), 4)
        for line, stderr in record.output[-max_lines:]
    ]
    is_in_banner = is_current and run.finished is not None and record.message in run.finished.message
    if record.state in COMPLETED_STATES and record.message and not is_in_banner:
        message_role = Role.WARN if record.warning else Role.MUTED
        paragraphs.append(Paragraph(((f"{INDENT}{sanitize(record.message, 1000)}", message_role),), 2))
    return paragraphs
