"""Progress and expected time of a run. An expectation comes only from a measured rate or an earlier run."""

from math import ceil

from etcdtui.procedures.engine.procedure import HostCommand, HostJob, Step
from etcdtui.procedures.states import Ending, StepState
from etcdtui.text import format_short_duration, format_size
from etcdtui.ui.procedure.run_state import COMPLETED_STATES, DisplayedRun, DisplayedStep
from etcdtui.ui.rendering.styled_text import Line, Role, Span, measure_width

STEP_BAR_WIDTH = 30  # cells
MIN_RUN_BAR_WIDTH = 8  # cells
MAX_ESTIMATED_SHARE = 0.99  # an estimate never shows 100 %
OVERRUN_TOLERANCE_SECONDS = 15.0
MIN_RATE_SECONDS = 3.0  # a rate that was measured for a shorter time is not used
MIN_EXPECTED_SECONDS = 2.0  # a shorter step is over before its expected time can be read


def render_step_time(run: DisplayedRun, step: Step) -> Line:
    """Render the step's elapsed time, then what it took last time, or else its time limit."""
    elapsed = run.get_working_seconds(step)
    spans: list[Span] = [(format_short_duration(elapsed, "s"), Role.PLAIN)]
    earlier_seconds = _get_earlier_seconds(run, step)
    if earlier_seconds is not None:
        spans.append((f" · last time {format_short_duration(earlier_seconds, 's')}", Role.MUTED))
    is_overdue = earlier_seconds is None or elapsed > earlier_seconds
    if is_overdue and (limit := _describe_time_limit(run, step)):
        spans.append((f" · {_describe_limited_time(run, step)}{limit}", Role.MUTED))
    return tuple(spans)


def _describe_limited_time(run: DisplayedRun, step: Step) -> str:
    """Return the time that counts towards the limit, if the step's earlier parts took noticeably long."""
    record = run.records[step.key]
    if record.state is StepState.VERIFYING:  # the limit starts again if the user keeps waiting
        activity, seconds = "waiting", run.clock() - record.prompted_at
    else:
        activity, seconds = "running", run.get_step_seconds(step)
    if run.get_working_seconds(step) - seconds < MIN_EXPECTED_SECONDS:
        return ""
    return f"{activity} for {format_short_duration(seconds, 's')}, "


def _get_earlier_seconds(run: DisplayedRun, step: Step) -> float | None:
    seconds = run.earlier.seconds.get(step.key, 0.0) if run.earlier else 0.0
    return seconds if seconds >= MIN_EXPECTED_SECONDS else None


def _describe_time_limit(run: DisplayedRun, step: Step) -> str:
    state = run.records[step.key].state
    if state is StepState.VERIFYING and step.goal is not None:
        limit_seconds = step.goal.timeout
        if limit_seconds < step.goal.usual_seconds:  # a "limit" below the usual time would be misleading
            return f"asks after {format_short_duration(limit_seconds)} whether to keep waiting"
    elif state is StepState.RUNNING and isinstance(step.action, HostCommand):
        limit_seconds = step.action.timeout
    else:
        return ""
    return (
        f"time limit {format_short_duration(limit_seconds)}" if limit_seconds >= MIN_EXPECTED_SECONDS else ""
    )


def render_step_progress(run: DisplayedRun, step: Step) -> Line:
    """Render the step's progress in bytes, or else against its last duration. It is empty without either."""
    record = run.records[step.key]
    # The last measurement is smaller than the final size, so it is hidden after the command's end.
    command_finished = record.state in {StepState.VERIFYING, StepState.DONE}
    if record.measured_bytes is not None and (record.total_bytes or not command_finished):
        return _render_transfer_progress(step, record)
    earlier_seconds, elapsed = _get_earlier_seconds(run, step), run.get_working_seconds(step)
    if earlier_seconds is None or record.state in COMPLETED_STATES:
        return ()
    bar = _render_bar(min(MAX_ESTIMATED_SHARE, elapsed / earlier_seconds), STEP_BAR_WIDTH)
    if elapsed >= earlier_seconds:
        return (*bar, ("  longer than last time", Role.MUTED))
    return (
        *bar,
        (f"  about {format_short_duration(round_estimate(earlier_seconds - elapsed))} left", Role.PLAIN),
    )


def _render_transfer_progress(step: Step, record: DisplayedStep) -> Line:
    """Render the bytes transferred, the total, the rate and the time left."""
    measured = record.measured_bytes or 0
    expected = step.action.expected_bytes if isinstance(step.action, HostJob) else None
    total = record.total_bytes or expected or 0
    qualifier = "" if record.total_bytes else "about "
    rate, seconds_left = record.rate, record.seconds_left
    is_job_measured = isinstance(step.action, HostJob) and record.elapsed >= MIN_RATE_SECONDS
    if rate is None and measured and is_job_measured:
        rate = measured / record.elapsed
        seconds_left = (total - measured) / rate if total > measured else None
    spans: list[Span] = []
    if total:
        share = min(1.0 if record.total_bytes else MAX_ESTIMATED_SHARE, measured / total)
        spans += [*_render_bar(share, STEP_BAR_WIDTH), (f" {int(100 * share)} %  ", Role.STRONG)]
    spans.append((format_size(measured), Role.STRONG))
    spans.append((f" of {qualifier}{format_size(total)}" if total else " written", Role.MUTED))
    if rate:
        spans.append((f"  {format_size(int(rate))}/s", Role.PLAIN))
    if seconds_left is not None:
        spans.append((f"  {format_short_duration(seconds_left)} left", Role.PLAIN))
    return tuple(spans)


def estimate_seconds_left(run: DisplayedRun) -> float | None:
    """Return the time that the remaining steps took last time.

    Return None if one of them never ran before, or is already taking clearly longer.
    """
    if run.earlier is None:
        return None
    remaining = [step for step in run.procedure.steps if run.records[step.key].state not in COMPLETED_STATES]
    total = run.earlier.add_up(step.key for step in remaining)
    if total is None:
        return None
    spent = 0.0
    for step in remaining:
        seconds, expected = run.get_working_seconds(step), run.earlier.add_up([step.key]) or 0.0
        if seconds > expected + OVERRUN_TOLERANCE_SECONDS:
            return None
        spent += min(seconds, expected)
    return total - spent if total - spent >= 1 else None


def render_run_progress(run: DisplayedRun, width: int) -> Line:
    """Render a bar of the completed steps, and the time left if it is known, in at most ``width`` cells."""
    steps = run.procedure.steps
    share = sum(run.records[step.key].state in COMPLETED_STATES for step in steps) / len(steps)
    seconds_left = estimate_seconds_left(run) if run.is_running else None
    label: Line = (
        ((f"  about {format_short_duration(round_estimate(seconds_left))} left", Role.MUTED),)
        if seconds_left
        else ()
    )
    bar_width = width - measure_width(label)
    if bar_width < MIN_RUN_BAR_WIDTH:
        return label if bar_width >= 0 else ()
    filled_cells = int(bar_width * share)
    filled: Span = ("━" * filled_cells, _choose_run_bar_role(run))
    return (filled, ("─" * (bar_width - filled_cells), Role.MUTED), *label)


def _choose_run_bar_role(run: DisplayedRun) -> Role:
    """Return the bar's colour. Completed steps alone do not make it green; the run's result does."""
    if run.is_done_but_incomplete:
        return Role.WARN
    is_done = run.finished is not None and run.finished.ending is Ending.DONE
    return Role.GOOD if is_done else Role.ADVICE


def round_estimate(seconds: float) -> int:
    """Round an expected duration to the nearest minute once it is that long."""
    return ceil(seconds) if seconds < 60 else round(seconds / 60) * 60


def _render_bar(share: float, width: int) -> Line:
    filled_cells = int(width * share)
    return ("█" * filled_cells, Role.ADVICE), ("─" * (width - filled_cells), Role.MUTED)
