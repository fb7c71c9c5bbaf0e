"""The duration of a step, as the screen computes it from the engine's events."""

from etcdtui.procedures.engine.events import Progress, StepChanged
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.states import StepState
from etcdtui.ui.procedure.run_state import DisplayedRun
from tests.support.procedures.fakes import FakeDecision


class FakeClock:
    now = 100.0

    def __call__(self) -> float:
        return self.now


def test_step_duration_includes_verification_but_not_prechecks() -> None:
    step, clock = Step(key="restore", title="Restore", explanation=""), FakeClock()
    run = DisplayedRun(Procedure("restore", "r1", "prod", "Restore prod", FakeDecision(), (step,)), clock)
    run.start()
    run.apply_event(Progress("restore", 60.0, awaiting="the checks before this step"))
    run.apply_event(StepChanged("restore", StepState.RUNNING))
    assert run.get_step_seconds(step) == 0
    clock.now += 170
    run.apply_event(Progress("restore", 170.0))
    clock.now += 10
    run.apply_event(StepChanged("restore", StepState.VERIFYING))
    assert run.get_step_seconds(step) == 0, "the verification has just started"
    clock.now += 4
    run.apply_event(Progress("restore", 4.0, awaiting="the proof that it worked"))
    clock.now += 1
    assert run.get_step_seconds(step) == 5
    run.apply_event(StepChanged("restore", StepState.DONE, "It went through."))
    clock.now += 1000
    assert run.get_step_seconds(step) == 185


def test_time_before_a_prompt_is_counted_only_once() -> None:
    step, clock = Step(key="wait", title="Wait", explanation=""), FakeClock()
    run = DisplayedRun(Procedure("restore", "r1", "prod", "Restore prod", FakeDecision(), (step,)), clock)
    run.start()
    run.apply_event(StepChanged("wait", StepState.RUNNING))
    clock.now += 20
    run.apply_event(StepChanged("wait", StepState.WAITING, "Go on waiting?"))
    assert run.get_step_seconds(step) == 0, "the question has just been asked"
    clock.now += 5
    assert run.get_step_seconds(step) == 5
    run.apply_event(StepChanged("wait", StepState.DONE))
    assert run.get_step_seconds(step) == 25
