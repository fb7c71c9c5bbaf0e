"""Details page of steps: reason, host, exact command, effect of a cancellation, output."""

from collections.abc import Sequence
from typing import ClassVar

from textual.binding import BindingType

from etcdtui.advice_text import ShellCommand
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.phases import PlanPhase
from etcdtui.procedures.engine.procedure import HostJob, ManualCommand, Step
from etcdtui.procedures.plan_lines import format_fallback_note
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui import keys
from etcdtui.ui.page import TextPage
from etcdtui.ui.procedure.activity import MAX_OUTPUT_LINES, render_output
from etcdtui.ui.procedure.commands import format_exact_command, list_user_commands
from etcdtui.ui.procedure.run_state import FINISHED_STATES, DisplayedRun, DisplayedStep
from etcdtui.ui.procedure.steps import choose_step_symbol
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line, wrap_line
from etcdtui.ui.rendering.symbols import STEP_SYMBOLS, STEP_WARNING_SYMBOL, get_result_symbol
from etcdtui.ui.widgets.clipboard import copy_text

LABEL_WIDTH = 11  # cells


def render_phase_details(run: DisplayedRun, phase: PlanPhase) -> list[Paragraph]:
    """Render every step of a phase. The first phase also includes the reasons for the plan."""
    paragraphs: list[Paragraph] = []
    finished = run.finished
    current = run.current_step
    if (
        finished is not None
        and current in phase.steps
        and finished.message != run.records[current.key].message
    ):
        symbol, role = get_result_symbol(finished)
        paragraphs += [
            Paragraph(((f"{symbol} ", role), (sanitize(finished.message, 4000), role)), 2),
            Paragraph(()),
        ]
    if finished is not None and current in phase.steps and finished.next_steps:
        paragraphs += [
            *(
                _make_labelled_row("later" if task.is_later else "now", sanitize(task.message, 1000))
                for task in finished.tasks
            ),
            Paragraph(()),
        ]
    if finished is not None and current in phase.steps:
        for group in (group for group in finished.item_groups if group.note):
            paragraphs += [_make_labelled_row(group.outcome, group.describe(in_full=True)), Paragraph(())]
    if phase is run.phases[0] and run.procedure.api_identity:
        paragraphs += [_make_labelled_row("API", sanitize(run.procedure.api_identity, 200)), Paragraph(())]
    if phase is run.phases[0] and run.procedure.reasons:
        paragraphs += [
            Paragraph(((sanitize(reason, 1000), Role.PLAIN),), 2) for reason in run.procedure.reasons
        ]
        paragraphs.append(Paragraph(()))
    for step in phase.steps:
        paragraphs += [*_render_step(run, step), Paragraph(())]
    return paragraphs[:-1]  # without the blank line after the last step


def render_phase_preview(run: DisplayedRun, phase: PlanPhase) -> list[Paragraph]:
    """Render a phase for the pane next to the list. While one of its steps asks, it starts at that step."""
    steps, current = phase.steps, run.current_step
    if current is not None and current in steps and run.list_choices():
        later_steps = steps[steps.index(current) :]
        # A confirmation may also start steps of the next phase.
        confirmed_steps = (
            list_confirmed_steps(run.procedure, current) if run.gate.kind is not GateKind.NONE else ()
        )
        steps = (*later_steps, *(step for step in confirmed_steps if step not in later_steps))
    paragraphs: list[Paragraph] = []
    for step in steps:
        paragraphs += [*_render_step_preview(run, step), Paragraph(())]
    if phase is run.phases[0] and run.procedure.summary and run.procedure.reasons and not run.has_started:
        paragraphs.append(Paragraph((("Why this plan", Role.STRONG),)))
        paragraphs += [
            Paragraph((("· ", Role.MUTED), (run.format_prose(reason), Role.PLAIN)), 2)
            for reason in run.procedure.reasons
        ]
        return paragraphs
    return paragraphs[:-1]


def render_plan_preview(run: DisplayedRun, index: int, width: int, height: int) -> list[Paragraph]:
    """Render the phase at ``index``, followed by as many later phases as fit completely."""

    def count_rows(paragraphs: list[Paragraph]) -> int:
        return sum(len(wrap_line(paragraph.line, width, paragraph.indent)) for paragraph in paragraphs)

    paragraphs = render_phase_preview(run, run.phases[index])
    spare_rows = height - count_rows(paragraphs)
    for number, phase in enumerate(run.phases[index + 1 :], index + 2):
        heading = Paragraph(muted_line(f"─ Step {number} ".ljust(width, "─")))
        block = [Paragraph(()), heading, *render_phase_preview(run, phase)]
        spare_rows -= count_rows(block)
        if spare_rows < 0:
            break
        paragraphs += block
    return paragraphs


def _render_step_preview(run: DisplayedRun, step: Step) -> list[Paragraph]:
    """Render a step's reason, command and changes. The details have the exact command and output."""
    record = run.records[step.key]
    symbol, role = choose_step_symbol(run, step)
    host = f"  on {sanitize(step.host, 200)}" if step.host not in step.title else ""
    title = ((f"{symbol} ", role), (run.format_step_title(step.title, step), Role.STRONG), (host, Role.MUTED))
    paragraphs = [
        Paragraph(title, 2),
        Paragraph((("  ", Role.PLAIN), (run.format_prose(step.explanation, 2000), Role.PLAIN)), 2),
    ]
    if user_commands := list_user_commands(step):
        paragraphs += _render_user_commands(user_commands, Role.ADVICE)
    elif step.argv:
        command = sanitize(format_typed_command(step.argv), 2000) + format_fallback_note(step)
        paragraphs.append(Paragraph((("  $ ", Role.KEY), (command, Role.ADVICE)), 4))
    if record.state in FINISHED_STATES and record.message and not record.is_prechecking:
        paragraphs.append(_make_labelled_row("result", run.format_prose(record.message)))
    elif step.gate.kind is GateKind.PHRASE:
        paragraphs.append(_make_labelled_row("you type", sanitize(step.gate.phrase)))
    for change in step.changes or ():
        label, clause = _describe_change(change, record)
        paragraphs.append(_make_labelled_row(label, run.format_prose(clause), Role.MUTED))
    return [*paragraphs, *render_output(record)]


def _render_user_commands(commands: Sequence[ManualCommand], role: Role) -> list[Paragraph]:
    return [
        _make_labelled_row("you run", sanitize(ShellCommand(command.command, command.host)), role)
        for command in commands
    ]


def _render_step(run: DisplayedRun, step: Step) -> list[Paragraph]:
    """Render a step's title, then a labelled row for each thing that is known about it, then its output."""
    record = run.records[step.key]
    symbol, role = STEP_WARNING_SYMBOL if record.warning else STEP_SYMBOLS[record.state]
    paragraphs = [Paragraph(((f"{symbol} ", role), (sanitize(step.title, 200), Role.STRONG)), 2)]
    if record.message and not record.is_prechecking and record.message != step.explanation:
        paragraphs.append(_make_labelled_row("result", sanitize(record.message, 4000)))
    if record.awaiting and run.is_running:
        paragraphs.append(_make_labelled_row("now", sanitize(record.awaiting, 4000)))
    if record.gate is not None:
        paragraphs += [
            _make_labelled_row("", sanitize(f"{label}: {text}", 2000))
            for label, text in record.gate.refresh().facts
        ]
    paragraphs.append(_make_labelled_row("why", sanitize(step.explanation, 2000)))
    if step.host or isinstance(step.action, HostJob):
        job_note = " (continues if the connection drops)" if isinstance(step.action, HostJob) else ""
        paragraphs.append(_make_labelled_row("host", f"{sanitize(step.host, 200)}{job_note}"))
    if user_commands := list_user_commands(step):
        paragraphs += _render_user_commands(user_commands, Role.STRONG)
    elif step.argv:
        paragraphs.append(
            _make_labelled_row("command", sanitize(format_exact_command(step), 8000), Role.STRONG)
        )
    if step.gate.kind is GateKind.CONFIRM:
        paragraphs.append(_make_labelled_row("confirm", sanitize(step.gate.prompt) or "press Enter"))
    elif step.gate.kind is GateKind.PHRASE:
        paragraphs.append(_make_labelled_row("you type", sanitize(step.gate.phrase)))
    if step.action is None and step.gate.kind is not GateKind.NONE:
        paragraphs += [
            _make_labelled_row("starts", _describe_action(confirmed_step))
            for confirmed_step in list_confirmed_steps(run.procedure, step)
        ]
    for change in step.changes or ():
        paragraphs.append(_make_labelled_row(*_describe_change(change, record)))
        if change.undo:
            paragraphs.append(_make_labelled_row("undo", sanitize(change.undo, 1000), Role.STRONG))
    if step.cancel_note:
        paragraphs.append(_make_labelled_row("on stop", sanitize(step.cancel_note, 1000)))
    if step.goal and step.goal.usual_seconds:
        paragraphs.append(
            _make_labelled_row("takes", f"up to {format_short_duration(step.goal.usual_seconds)}")
        )
    if record.output:
        paragraphs += [
            Paragraph(((f"  {'output':<{LABEL_WIDTH}}", Role.MUTED),)),
            *(
                Paragraph((("│ ", Role.MUTED), (line, Role.PLAIN)), 2)
                for line, _ in record.output[-MAX_OUTPUT_LINES:]
            ),
        ]
    return paragraphs


def _describe_change(change: StepChange, record: DisplayedStep) -> tuple[str, str]:
    """Return the label and the text of a change. The past tense is true only of a finished step."""
    if record.state is StepState.DONE:
        return "changes", sanitize(change.clause, 1000)
    return "afterwards", sanitize(change.planned_clause, 1000)


def _describe_action(step: Step) -> str:
    if not step.argv:
        return sanitize(step.title, 200)
    command = format_exact_command(step)
    return sanitize(f"{step.host}: {command}" if step.host else command, 8000)


def _make_labelled_row(label: str, text: str, role: Role = Role.PLAIN) -> Paragraph:
    return Paragraph(((f"  {label:<{LABEL_WIDTH}}", Role.MUTED), (text, role)), LABEL_WIDTH + 2)


class StepDetailsScreen(TextPage):
    """Shows the details of one phase, and updates them while it runs."""

    BINDINGS: ClassVar[list[BindingType]] = [keys.COPY]

    def __init__(self, run: DisplayedRun, phase: PlanPhase) -> None:
        super().__init__()
        self._run, self._phase = run, phase

    def on_mount(self) -> None:
        self.show_details()
        self.set_interval(1.0, self.show_details)

    def show_details(self) -> None:
        run, phase = self._run, self._phase
        number = run.phases.index(phase) + 1
        title = f"{sanitize(phase.title, 200)}  ", Role.STRONG
        self.title_bar.set_line((title, (f"step {number} of {len(run.phases)}", Role.MUTED)))
        self.body.set_paragraphs(render_phase_details(run, phase))

    def action_copy(self) -> None:
        commands = "\n".join(format_exact_command(step) for step in self._phase.steps if step.argv)
        copy_text(self, commands or self.body.text, "The command." if commands else "The whole text.")
