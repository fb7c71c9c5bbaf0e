"""What a run has done so far, oldest first: each step with its command and its result."""

from etcdtui.etcd.stderr_causes import extract_zap_message
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, Step
from etcdtui.procedures.states import StepState
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.text import sanitize
from etcdtui.ui.procedure.run_state import COMPLETED_STATES, DisplayedRun, DisplayedStep
from etcdtui.ui.procedure.steps import choose_step_symbol, explain_skipped_phase
from etcdtui.ui.rendering.styled_text import Paragraph, Role

MAX_OUTPUT_LINES = 200
INDENT = "  "


def render_activity(run: DisplayedRun) -> list[Paragraph]:
    """Render every step that was reached. No time is shown, so the text changes only if something happens."""
    current = run.current_step
    paragraphs: list[Paragraph] = []
    for phase in run.phases:
        if reason := explain_skipped_phase(run, phase):
            symbol, role = choose_step_symbol(run, phase.steps[0])
            title = run.format_step_title(phase.title, *phase.steps)
            paragraphs.append(Paragraph(((f"{symbol} ", role), (title, Role.STRONG)), 2))
            paragraphs.append(Paragraph(((INDENT, Role.PLAIN), (reason, Role.MUTED)), 2))
            continue
        for step in phase.steps:
            if step is current or run.records[step.key].state is not StepState.PENDING:
                paragraphs += _render_step(run, step, is_current=step is current)
    return paragraphs


def _render_step(run: DisplayedRun, step: Step, *, is_current: bool) -> list[Paragraph]:
    record = run.records[step.key]
    symbol, role = choose_step_symbol(run, step)
    paragraphs = [
        Paragraph(((f"{symbol} ", role), (run.format_step_title(step.title, step), Role.STRONG)), 2)
    ]
    # While a command runs, it is shown above the panes.
    is_shown_above = record.state is StepState.RUNNING and run.is_running
    if record.has_run and isinstance(step.action, HostCommand | HostJob) and not is_shown_above:
        command = sanitize(format_typed_command(step.argv), 1000)
        paragraphs.append(Paragraph(((f"{INDENT}$ ", Role.KEY), (command, Role.PLAIN)), 4))
    if record.state not in COMPLETED_STATES:  # afterwards the result matters, and the details have the output
        paragraphs += render_output(record)
    is_in_banner = is_current and run.finished is not None and record.message in run.finished.message
    # An earlier answer about a reboot may be outdated, and the current one is above the panes.
    if record.state in COMPLETED_STATES and record.message and not (is_in_banner or step.answers_reboot):
        message_role = Role.WARN if record.warning else Role.MUTED
        paragraphs.append(
            Paragraph(((INDENT, Role.PLAIN), (run.format_prose(record.message), message_role)), 2)
        )
    return paragraphs


def render_output(record: DisplayedStep) -> list[Paragraph]:
    """Render the end of a step's output, with only the message of each line that etcd's tools log as JSON.

    It is dimmed unless the step has failed. Standard error is no warning, because progress goes there too.
    """
    role = Role.PLAIN if record.state is StepState.FAILED else Role.MUTED
    lines = [line for line, _ in record.output[-MAX_OUTPUT_LINES:]]
    if len(record.output) > MAX_OUTPUT_LINES:
        lines.insert(0, "…")
    messages = (sanitize(extract_zap_message(line), 2000) if line.startswith("{") else line for line in lines)
    return [Paragraph(((f"{INDENT}│ ", Role.MUTED), (message, role)), 4) for message in messages]
