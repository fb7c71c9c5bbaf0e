"""The time of a step is shown so that it can be compared with the limit beside it."""

from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Goal, HostCommand, Step
from etcdtui.procedures.states import StepState
from etcdtui.ui.procedure.run_state import DisplayedRun
from etcdtui.ui.procedure.timing import render_step_time
from tests.support.displayed_runs import join_lines
from tests.support.procedures.unchecked import UncheckedProcedure


def test_time_limit_of_a_later_phase_is_shown_with_the_time_of_that_phase():
    step = Step("move", "Move", "", HostCommand(("mv",), timeout=120), goal=Goal(print, timeout=30))
    now = 1.0
    run = DisplayedRun(UncheckedProcedure("restore", "id", "prod", "Restore", None, (step,)), lambda: now)
    run.start()
    run.apply_event(StepChanged("move", StepState.RUNNING))
    now += 70
    assert join_lines([render_step_time(run, step)]) == "1 min 10 s · time limit 2 min"
    run.apply_event(StepChanged("move", StepState.VERIFYING))
    now += 13
    assert join_lines([render_step_time(run, step)]) == "1 min 23 s · waiting for 13 s, time limit 30 s"
