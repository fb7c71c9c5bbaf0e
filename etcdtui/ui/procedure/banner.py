"""Title and banner of a procedure: a warning, a question, a failure, or the end."""

from etcdtui.procedures.engine.procedure import ManualTask
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.ports import InterruptedRun
from etcdtui.ui.procedure.commands import render_user_command
from etcdtui.ui.procedure.restore_stages import RestoreStage, list_stages, render_stages
from etcdtui.ui.procedure.run_state import DisplayedRun
from etcdtui.ui.procedure.timing import render_run_progress
from etcdtui.ui.rendering.styled_text import Line, Role, Span, align_left_and_right, measure_width, wrap_line
from etcdtui.ui.rendering.symbols import STEP_SYMBOLS, get_result_symbol

WAITING_SYMBOL: Span = (f"{STEP_SYMBOLS[StepState.WAITING][0]} ", Role.WARN)
REASON_PROMPTS = {
    UserChoice.SKIP: "Why are you skipping this step?",
    UserChoice.BREAK_LOCK: "Why are you breaking this lock?",
}


def render_run_title(run: DisplayedRun, width: int) -> list[Line]:
    """Render the procedure's title and its progress."""
    name: Line = ((sanitize(run.procedure.title, 200), Role.STRONG),)
    return [
        line
        for part in align_left_and_right(name, (_format_run_state(run),), width)
        for line in wrap_line(part, width, 2)
    ]


def render_run_position(run: DisplayedRun, width: int) -> list[Line]:
    """Render the stages of a restore, and the progress of any run that has started."""
    stages: Line = ()
    if all_stages := list_stages(run.procedure):
        stage_spans = render_stages(_find_stage(run), all_stages, has_warning=run.is_done_but_incomplete)
        stages = (*stage_spans, ("  ", Role.PLAIN))
    progress = render_run_progress(run, width - measure_width(stages)) if run.has_started else ()
    return [(*stages, *progress)] if stages or progress else []


def _find_stage(run: DisplayedRun) -> RestoreStage | None:
    if run.finished is not None and run.finished.ending is Ending.DONE and not run.finished.incomplete:
        return None
    return RestoreStage.RUN if run.has_started or run.resumed else RestoreStage.PLAN


def _format_run_state(run: DisplayedRun) -> Span:
    """Return the run's result, or its current step and what it is doing, for the title bar."""
    step = run.current_step
    if run.finished is not None:
        symbol, role = get_result_symbol(run.finished)
        return f"{symbol} {run.finished.status_text} · {format_short_duration(run.elapsed, 's')}", role
    if not run.has_started:
        # The summary has no row to spare at 80×24, so the full identity is in the details.
        route = run.procedure.api_route
        state = "interrupted earlier" if run.resumed else "nothing has run"
        if route is not None:
            return f"as {route.user} · {state}", Role.MUTED
        return state if run.resumed else f"plan · {state}", Role.MUTED
    if step is None:
        return "starting", Role.ADVICE
    position = f"step {run.get_phase_number(step)} of {len(run.phases)} · "
    if run.cancelling:
        return f"{position}stopping", Role.WARN
    if run.list_choices():
        return f"{position}waiting for you", Role.WARN
    return f"{position}{format_short_duration(run.elapsed, 's')}", Role.ADVICE


def choose_banner_kind(run: DisplayedRun) -> str:
    """Return the style that colours the banner: "waiting", "bad" or "done"."""
    if run.finished is not None:
        if run.finished.incomplete:
            return "waiting"  # amber: something remains to be done
        if run.finished.ending is Ending.DONE:
            return "done"
        return "bad" if run.finished.ending in {Ending.FAILED, Ending.REFUSED} else "waiting"
    step = run.current_step
    if step is not None and run.list_choices() and run.records[step.key].state is StepState.FAILED:
        return "bad"
    return "waiting"


def render_run_banner(run: DisplayedRun, width: int) -> list[Line]:
    """Render the warning, question, failure or result of a run. Return nothing if it needs no attention."""
    if run.finished is not None:
        symbol, role = get_result_symbol(run.finished)
        return _wrap_message(
            ((f"{symbol} ", role), (run.format_prose(run.finished.message, 4000), Role.STRONG)), width
        )
    if not run.has_started:
        return _render_plan_banner(run, width)
    notice = (("▲ ", Role.WARN), (run.format_prose(run.notice), Role.WARN))
    return [*(_wrap_message(notice, width) if run.notice else ()), *_render_question(run, width)]


def _render_question(run: DisplayedRun, width: int) -> list[Line]:
    step = run.current_step
    if step is None or not run.list_choices():
        return []
    record = run.records[step.key]
    gate = run.gate
    has_own_message = record.message not in ("", gate.prompt)
    message = record.message if has_own_message else gate.refresh().prompt
    text = sanitize(message or step.title, 4000)
    if record.state is StepState.FAILED:
        return _wrap_message((("✗ ", Role.BAD), (text, Role.STRONG)), width)
    if gate.kind is GateKind.PHRASE:
        return _wrap_message((("✗ ", Role.BAD), (text, Role.BAD)), width)
    return _wrap_message((WAITING_SYMBOL, (text, Role.STRONG)), width)


def _render_plan_banner(run: DisplayedRun, width: int) -> list[Line]:
    """Render the banner of a run that has not started: that it is resumed, or why it is not recommended."""
    procedure = run.procedure
    if run.interruption is not None:
        state = f"{describe_interrupted_state(run.interruption)} Completed steps are kept.".lstrip()
        other_step = run.format_prose(run.interruption.other_step, 1000)
        return [
            *_wrap_message((WAITING_SYMBOL, (sanitize(run.interruption.message), Role.STRONG)), width),
            *_wrap_message(((f"  {sanitize(state, 1000)}", Role.PLAIN),), width),
            *(_wrap_message((("▲ ", Role.WARN), (other_step, Role.WARN)), width) if other_step else ()),
        ]
    if not procedure.warning:
        return []
    lines = _wrap_message(
        (("▲ NOT RECOMMENDED: ", Role.WARN), (run.format_prose(procedure.warning), Role.WARN)), width
    )
    if procedure.alternative_command:
        lines += render_user_command(procedure.alternative_command, width, "y to copy")
    return lines


def describe_interrupted_state(run: InterruptedRun) -> str:
    """A state from the journal may be outdated, so it is not called current."""
    is_current = run.current_state and not run.state_from_record
    return f"Current state: {run.current_state}" if is_current else run.current_state


def _wrap_message(line: Line, width: int) -> list[Line]:
    return wrap_line(line, width, 2)


def is_waiting_for_manual_step(run: DisplayedRun) -> bool:
    """Return whether the current step is waiting for the user to do something by hand."""
    step = run.current_step
    return (
        step is not None
        and isinstance(step.action, ManualTask)
        and run.records[step.key].state is StepState.WAITING
    )
