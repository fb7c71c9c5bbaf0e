"""Facts behind a decision, or the progress of a step: the lines between banner and step list."""

from collections.abc import Sequence

from rich.cells import cell_len

from etcdtui.advice_text import ShellCommand, change_sentences, format_commands_to_paste
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.procedures.engine.item_groups import ItemGroup
from etcdtui.procedures.engine.procedure import (
    Gate,
    LabelledLines,
    ManualTask,
    Procedure,
    Step,
)
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.plan_lines import format_fallback_note
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.text import format_short_duration, join_with_and, sanitize
from etcdtui.ui import keys
from etcdtui.ui.procedure.banner import REASON_PROMPTS, is_waiting_for_manual_step
from etcdtui.ui.procedure.commands import (
    MAX_COMMAND_LINES,
    format_exact_command,
    list_user_commands,
    render_gate_commands,
    render_user_command,
)
from etcdtui.ui.procedure.run_state import COMPLETED_STATES, DisplayedRun, DisplayedStep
from etcdtui.ui.procedure.timing import (
    estimate_seconds_left,
    render_step_progress,
    render_step_time,
    round_estimate,
)
from etcdtui.ui.rendering.host_roots import abbreviate_lab_directory
from etcdtui.ui.rendering.styled_text import Line, Role, fit_to_width, muted_line, truncate_lines, wrap_line

MAX_NAMES_PER_GROUP = 6
LABEL_WIDTH = 9  # cells
PROGRESS_LINES = 3  # at least, so that the panes below do not jump with every step

CHOICE_KEYS = {
    UserChoice.RETRY: ("r", "Retry the step"),
    UserChoice.WAIT: ("w", "Keep waiting"),
    UserChoice.SKIP: ("x", "Skip the step (asks for a reason)"),
    UserChoice.BREAK_LOCK: ("b", "Break the lock (asks for a reason)"),
    UserChoice.STOP: ("c", "Stop here and keep the changes made so far (asks first)"),
}

CHECKS_RUNNING_MESSAGE = "The checks are still running: nothing has been confirmed."


def render_facts(
    run: DisplayedRun,
    width: int,
    height: int,
    *,
    reason_for: UserChoice | None = None,
    error_message: str = "",
    next_kind: NextStepKind | None = None,
    has_lab_action: bool = False,
) -> list[Line]:
    """Render the facts in at most ``height`` lines, including a blank line above.

    A blank line is also added below, unless an input field follows. ``reason_for`` is the choice whose reason
    is being typed, and ``next_kind`` is what Enter opens on a result.
    """
    has_input = reason_for is not None or GateKind.PHRASE in {run.gate.kind, run.upcoming_gate.kind}
    lines = _render_facts_for_state(run, width, reason_for, next_kind)
    if has_lab_action:
        lines = [((f"{keys.DO_IN_LAB.key} ", Role.KEY), (keys.DO_IN_LAB.description, Role.STRONG)), *lines]
    if error_message:
        lines = [*wrap_line(((error_message, Role.BAD),), width), *lines]
    margin = [()] if lines and not has_input else []
    confirmation = _render_confirmation(run, width) if reason_for is None else []
    if run.finished is not None and len(lines) + 1 >= height:
        margin = []  # the result needs the row
    available_lines = height - 1 - len(margin)
    # The command and the prompt are at the end, and are the last to be cut
    if len(lines) > available_lines:
        kept_confirmation = confirmation[-max(1, available_lines - 1) :]
        other_lines = lines[: len(lines) - len(kept_confirmation)]
        height_for_others = available_lines - len(kept_confirmation)
        details_key = "tab, d" if has_input else "d"  # the input field takes every letter
        lines = [*shorten_to_height(other_lines, height_for_others, details_key), *kept_confirmation]
    return [(), *lines, *margin]


def shorten_to_height(lines: list[Line], height: int, details_key: str = "d") -> list[Line]:
    """Cut the lines to ``height``. If any are dropped, the last line says where to find them."""
    if len(lines) <= height:
        return lines
    return [*lines[: max(0, height - 1)], ((f"  … press {details_key} for the rest", Role.MUTED),)]


def _render_facts_for_state(
    run: DisplayedRun, width: int, reason_for: UserChoice | None, next_kind: NextStepKind | None
) -> list[Line]:
    """Render what suits the run's state: next steps, the plan's summary, a question, or progress."""
    step = run.current_step
    if run.finished is not None:
        tasks = [task for task in run.finished.tasks if next_kind not in task.covered_by]
        next_steps = _render_tasks(run, tasks, width)
        groups = _render_item_groups(run.finished.item_groups, width)
        return [*next_steps, *([()] if next_steps and groups else []), *groups]
    if not run.has_started:
        return [*_render_plan_summary(run, width), *_render_confirmation(run, width)]
    if step is None:
        return [(("Starting…", Role.MUTED),)]
    if reason_for is not None:
        return [((f"{REASON_PROMPTS[reason_for]} ", Role.STRONG), ("Press Enter to submit.", Role.MUTED))]
    gate = run.gate
    if gate.kind is not GateKind.NONE:
        lines = render_labelled_facts(gate.refresh().facts, width)
        if not lines:
            lines = _render_instructions(run.get_gate_subject(step), gate, width)
        if lines:
            lines.append(())
        return [*lines, *_render_confirmation(run, width)]
    if run.list_choices():
        return _render_choices(run, step, width)
    if run.upcoming_gate.kind is not GateKind.NONE and not run.cancelling:
        return [*_render_upcoming_gate(run.upcoming_gate, width), *_render_progress(run, step, width)]
    return _render_progress(run, step, width)


def _render_tasks(run: DisplayedRun, tasks: Sequence[RemainingTask], width: int) -> list[Line]:
    """Render the tasks for now with numbers, and below them, dimmed, those for later."""
    now: list[Line] = []
    later: list[Line] = []
    number = 0
    for task in tasks:
        text = run.format_prose(task.message)
        if task.is_later:
            later += wrap_line(((" ·  ", Role.MUTED), (text, Role.MUTED)), width, 4)
        elif task.is_subtask:
            now += wrap_line((("    · ", Role.MUTED), (text, Role.PLAIN)), width, 6)
        else:
            number += 1
            now += wrap_line(((f" {number}  ", Role.KEY), (text, Role.PLAIN)), width, 4)
    lines: list[Line] = []
    for heading, section in (("Now", now), ("Later", later)):
        if section:
            lines += [((heading, Role.STRONG),), *section]
    return lines


def _render_item_groups(groups: Sequence[ItemGroup], width: int) -> list[Line]:
    """Render the items that were left out. The step's details name all of them."""
    rows = [
        (group.outcome.capitalize(), group.describe(limit=MAX_NAMES_PER_GROUP))
        for group in groups
        if group.note
    ]
    return render_labelled_facts(tuple(rows), width) if rows else []


def _render_plan_summary(run: DisplayedRun, width: int) -> list[Line]:
    """Render the plan's summary, or else its first reasons, and the phrases that the user will type."""
    procedure = run.procedure
    # A resumed run has already completed some steps.
    remaining_steps = [
        step for step in procedure.steps if run.records[step.key].state not in COMPLETED_STATES
    ]
    phrases = [f"“{step.gate.phrase}”" for step in remaining_steps if step.gate.kind is GateKind.PHRASE]
    phrase_rows = (("You type", ", ".join(dict.fromkeys(phrases))),) if phrases else ()
    seconds = estimate_seconds_left(run)
    time_rows = (
        (("Time", f"about {format_short_duration(round_estimate(seconds))}, judging by earlier runs"),)
        if seconds
        else ()
    )
    if procedure.summary:
        confirmed_step = run.step_to_confirm_with_plan
        gate_facts = confirmed_step.gate.facts if confirmed_step else ()
        facts = dict.fromkeys((*procedure.summary_with_outage, *gate_facts))
        return _render_plan_facts(procedure, (*facts, *time_rows, *phrase_rows), width)
    # The banner already shows the warning.
    other_reasons = [reason for reason in procedure.reasons if reason != procedure.warning][:3]
    reasons = [
        line for reason in other_reasons for line in wrap_line(((sanitize(reason, 400), Role.PLAIN),), width)
    ]
    return [
        *reasons,
        *_render_plan_facts(procedure, (*procedure.summary_with_outage, *time_rows, *phrase_rows), width),
    ]


def _render_plan_facts(procedure: Procedure, facts: LabelledLines, width: int) -> list[Line]:
    """Render the facts, then one line for what was not read. It omits the reasons if they do not fit."""
    if not procedure.notable_unread:
        return render_labelled_facts(facts, width)
    ((label, description),) = procedure.unread_summary
    spare_width = width - _measure_label_column((*facts, (label, description)))
    if cell_len(description) > spare_width:
        description = join_with_and([source.unknown.subject for source in procedure.notable_unread])
    shortened = fit_to_width(sanitize(description, 1000), spare_width).rstrip()
    return render_labelled_facts((*facts, (label, shortened)), width)


def _measure_label_column(facts: LabelledLines) -> int:
    return max([LABEL_WIDTH, *(len(label) + 2 for label, _ in facts)])


def render_labelled_facts(facts: LabelledLines, width: int) -> list[Line]:
    """Render each fact in at most two lines, with its label in a separate column. Names stay whole."""
    indent = _measure_label_column(facts)
    lines: list[Line] = []
    for label, text in facts:
        line = (
            (f"{label:<{indent}}", Role.MUTED),
            (change_sentences(sanitize(text, 1000), abbreviate_lab_directory), Role.PLAIN),
        )
        lines += truncate_lines(wrap_line(line, width, indent), 2, width)
    return lines


def _render_instructions(step: Step, gate: Gate, width: int) -> list[Line]:
    """Render the step's explanation as instructions, if the user has to do or check something by hand."""
    is_manual = step.action is None or isinstance(step.action, ManualTask)
    if not is_manual or step.make_gate is not None or step.explanation == gate.prompt:
        return []
    return wrap_line(((sanitize(step.explanation, 2000), Role.PLAIN),), width)


def _render_confirmation(run: DisplayedRun, width: int) -> list[Line]:
    """Render the commands of the current gate and the phrase to type. Return nothing if there is no gate."""
    if not run.has_started:
        return render_plan_command(run, width)
    step, gate = run.current_step, run.gate
    if step is None or gate.kind is GateKind.NONE:
        return []
    lines = render_gate_commands(run.procedure, run.get_gate_subject(step), gate, width)
    if gate.kind is GateKind.PHRASE:
        prompt: Line = (
            ("Type ", Role.PLAIN),
            *_render_phrase(gate.phrase),
            (" and press Enter:", Role.PLAIN),
            *((("  (tab, x: take no backup now)", Role.MUTED),) if gate.optional else ()),
        )
        if lines:
            lines.append(())
        lines.append(prompt)
    return lines


def _render_phrase(phrase: str) -> Line:
    """Render a phrase to type. Quotation marks show where one of several words begins and ends."""
    text = (sanitize(phrase), Role.KEY)
    return (("“", Role.PLAIN), text, ("”", Role.PLAIN)) if " " in phrase else (text,)


def render_plan_command(run: DisplayedRun, width: int) -> list[Line]:
    """Render the command that starting the plan confirms, as its question would."""
    step = run.step_to_confirm_with_plan
    return [(), *render_gate_commands(run.procedure, step, step.gate, width)] if step else []


def _render_choices(run: DisplayedRun, step: Step, width: int) -> list[Line]:
    """Render the instructions and commands of a manual step, then the possible answers with their keys."""
    lines: list[Line] = []
    if is_waiting_for_manual_step(run):
        lines += wrap_line(((sanitize(step.explanation, 2000), Role.PLAIN),), width)
        lines += [
            line for command in list_user_commands(step) for line in render_user_command(command, width)
        ]
        record = run.records[step.key]
        if record.awaiting not in record.message:  # otherwise the banner already shows it
            if lines:
                lines.append(())
            lines += _render_wait_status(record, width)
    choices = [(key, text) for choice, (key, text) in CHOICE_KEYS.items() if choice in run.list_choices()]
    if lines and choices:
        lines.append(())
    if UserChoice.PROCEED in run.list_choices():
        choices.insert(0, ("enter", "Continue"))
    return lines + [((f"  {key:<7}", Role.KEY), (text, Role.PLAIN)) for key, text in choices]


def _render_upcoming_gate(gate: Gate, width: int) -> list[Line]:
    """Render the upcoming question while its checks are still running."""
    if gate.kind is GateKind.PHRASE:
        line: Line = (
            ("Checking. You can type ", Role.PLAIN),
            *_render_phrase(gate.phrase),
            (" now, and press Enter when prompted.", Role.PLAIN),
        )
    else:
        line = ((f"{sanitize(gate.prompt, 600)} ".lstrip(), Role.PLAIN), ("Checking first…", Role.WARN))
    return wrap_line(line, width, 2)


def _render_progress(run: DisplayedRun, step: Step, width: int) -> list[Line]:
    """Render the running step, its time and progress, what it is waiting for, and its command."""
    record = run.records[step.key]
    title: Line = (("● ", Role.ADVICE), (f"{run.format_step_title(step.title, step)}  ", Role.STRONG))
    lines = wrap_line((*title, *render_step_time(run, step)), width, 2)
    if progress := render_step_progress(run, step):
        lines += wrap_line((("  ", Role.PLAIN), *progress), width, 2)
    lines += _render_wait_status(record, width)
    is_acting = record.state is StepState.RUNNING and not record.is_prechecking
    if step.argv and is_acting and not format_fallback_note(step):
        command = (("  $ ", Role.KEY), (sanitize(format_typed_command(step.argv), 2000), Role.PLAIN))
        host = muted_line(f"  on {sanitize(step.host, 100)}") if step.host not in step.title else ()
        lines += truncate_lines(wrap_line((*command, *host), width, 4), MAX_COMMAND_LINES, width)
    elif len(lines) < PROGRESS_LINES:
        explanation = wrap_line(
            (("  ", Role.MUTED), (run.format_prose(step.explanation), Role.MUTED)), width, 2
        )
        lines += truncate_lines(explanation, PROGRESS_LINES - len(lines), width)
    return [*lines, *[()] * (PROGRESS_LINES - len(lines))]


def _render_wait_status(record: DisplayedStep, width: int) -> list[Line]:
    if not record.awaiting:
        return []
    return wrap_line((("  ", Role.PLAIN), (sanitize(record.awaiting, 4000), Role.MUTED)), width, 2)


def get_commands_to_copy(run: DisplayedRun, steps: tuple[Step, ...]) -> str:
    """Return the text for the clipboard: the commands for the user to run, or else the exact ones."""
    if not run.has_started and run.procedure.alternative_command is not None:
        return run.procedure.alternative_command.command
    tasks = run.finished.tasks if run.finished is not None and run.current_step in steps else ()
    due = [task.message for task in tasks if not task.is_later]
    manual_commands = [ShellCommand(manual.command) for step in steps for manual in list_user_commands(step)]
    messages = [run.records[step.key].message for step in steps if step is run.current_step]
    return (
        format_commands_to_paste(*due, later=(task.message for task in tasks if task.is_later))
        or format_commands_to_paste(*(manual_commands or messages))
        or "\n".join(format_exact_command(step) for step in steps if step.argv)
    )
