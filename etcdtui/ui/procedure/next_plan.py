"""What follows a run: the cluster's first next step, and the command that opens its plan."""

from dataclasses import dataclass

from etcdtui.advice_text import Advice, list_commands
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.step_text import list_step_details
from etcdtui.model.diagnosis.causes import Trait, has_trait
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.planning.node_maintenance import describe_refused_members
from etcdtui.procedures.run_outcome import choose_step_after_run
from etcdtui.procedures.states import Ending
from etcdtui.text import sanitize
from etcdtui.ui.commands import COMMANDS, AppCommand
from etcdtui.ui.procedure.run_state import DisplayedRun, DisplayedStep
from etcdtui.ui.rendering.styled_text import Line, Role, truncate_lines, wrap_line
from etcdtui.ui.screen_state import ScreenState

MAX_STEP_LINES = 3
STATE_LAG_SECONDS = 2.0  # for this long, the screen may not know of a new backup
MAX_ANSWER_AGE_SECONDS = 60.0  # only new probes would show whether it still holds
_OUTDATED_ANSWER = "The backup is verified. Before a reboot, press m on the member in the dashboard."
_COMMANDS_AND_LABELS = {
    NextStepKind.DIAGNOSE: ("diagnose", "Diagnose"),
    NextStepKind.REPAIR: ("fix", "Repair"),
    NextStepKind.REPLACE: ("replace", "Replace"),
    NextStepKind.EXCHANGE: ("exchange", "Exchange"),
    NextStepKind.RESTORE: ("restore", "Restore"),
    NextStepKind.APPROVE: ("csr", "Approve the certificate requests"),
    NextStepKind.GUARD: ("guard", "Turn on the quorum guard"),
    NextStepKind.RESUME: ("resume", "Resume the interrupted run"),
    NextStepKind.UNDO: ("undo", "Undo the restore"),
    NextStepKind.UPLOAD: ("upload", "Upload the backup"),
    NextStepKind.BACKUP: ("backup", "Take a backup"),
    NextStepKind.LEFTOVERS: ("leftovers", "Move the old data"),
}


@dataclass(frozen=True, slots=True)
class NextPlan:
    """A command that only shows a plan or a page, and changes nothing yet."""

    command: AppCommand
    argument: str
    label: str
    kind: NextStepKind


def _find_next_step(run: DisplayedRun, state: ScreenState | None) -> NextStep | None:
    """What the run has left undone comes first. A lock may be this run's, until it is read again."""
    if state is None or state.read_only or run.finished is None:
        return None
    if run.finished.ending is not Ending.DONE or (run.end and run.end.needs.stores):
        own_step = choose_step_after_run(run.end, state.view) if run.end else None
        return None if own_step is None or own_step.kind is NextStepKind.NONE else own_step
    step = next((step for step in state.assessment.next_steps if not _can_wait(step, state)), None)
    if step is None and run.finished.is_backup_next:
        return NextStep(NextStepKind.BACKUP, "Take a backup.")
    return None if step is None or step.problem == FindingCode.LOCK_HELD else step


def _can_wait(step: NextStep, state: ScreenState) -> bool:
    """A member that works but is slow, or is yet to be examined, must not displace the run's own task."""
    is_voting = any(row.is_voting and row.member.id == step.member_id for row in state.health.members)
    is_only_suspicion = step.kind is NextStepKind.DIAGNOSE or has_trait(step.problem, Trait.SLOW)
    return is_voting and is_only_suspicion


def find_next_plan(run: DisplayedRun, state: ScreenState | None) -> NextPlan | None:
    """Return what Enter opens on the result. It never skips a wait or a manual step."""
    step = _find_next_step(run, state)
    if step is None or step.kind not in _COMMANDS_AND_LABELS:
        return None
    name, label = _COMMANDS_AND_LABELS[step.kind]
    command = next(command for command in COMMANDS if command.name == name)
    if not command.example_argument:
        return NextPlan(command, "", label, step.kind)
    argument = step.node if step.member_id is None else f"{step.member_id:x}"
    return NextPlan(command, argument, f"{label} {sanitize(step.node, 100)}".rstrip(), step.kind)


def render_next_step(run: DisplayedRun, state: ScreenState | None, width: int) -> list[Line]:
    """Render what Enter opens, or else the step that the cluster needs first, unless the result has it."""
    if answer := run.reboot_answer:
        return _render_reboot_answer(run, answer, state, width)
    step, plan = _find_next_step(run, state), find_next_plan(run, state)
    has_ended_early = run.finished is not None and run.finished.ending is not Ending.DONE
    line: Line
    if plan is not None:
        note = "  shows the plan first" if plan.command.changes_cluster else ""
        line = (("⏎ ", Role.KEY), (plan.label, Role.STRONG), (note, Role.MUTED))
        if step is not None and has_ended_early:  # the step says on which condition it works
            line = (("⏎ ", Role.KEY), (run.format_prose(_join_with_fallback(step)), Role.PLAIN))
    elif step is not None and has_ended_early:
        line = (("→ ", Role.KEY), (run.format_prose(_join_with_fallback(step)), Role.PLAIN))
        return wrap_line(line, width, 2)
    elif step is not None and run.finished is not None and step.message not in run.finished.next_steps:
        subject = f"{step.node}:" if step.node not in step.message else ""
        line = (("→ ", Role.KEY), (run.format_prose(Advice(subject, step.message)), Role.PLAIN))
        if list_commands(step.message):
            return wrap_line(line, width, 2)
    else:
        return []
    return truncate_lines(wrap_line(line, width, 2), MAX_STEP_LINES, width)


def _join_with_fallback(step: NextStep) -> str:
    return Advice(step.message, *list_step_details(step, step.message))


def _render_reboot_answer(
    run: DisplayedRun, answer: DisplayedStep, state: ScreenState | None, width: int
) -> list[Line]:
    """A refusal replaces the answer, or that would still say yes while the first node is rebooting."""
    age = run.clock() - answer.prompted_at
    message = answer.message if age < MAX_ANSWER_AGE_SECONDS else _OUTDATED_ANSWER
    if state is not None and age >= STATE_LAG_SECONDS:
        message = describe_refused_members(state.view) or message
    lines = wrap_line((("→ ", Role.KEY), (run.format_prose(message), Role.STRONG)), width, 2)
    lines = truncate_lines(lines, MAX_STEP_LINES + 1, width)
    if run.optional_step:
        lines.append((("  This copy is optional. Press x to skip it.", Role.PLAIN),))
    return lines
