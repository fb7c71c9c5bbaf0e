"""The duration of a step, as the screen computes it from the engine's events."""

from __future__ import annotations

from etcdtui.procedures.engine.events import Progress, StepChanged
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.states import StepState
from etcdtui.ui.procedure.run_state import DisplayedRun
from tests.procedures import Decision


class Clock:
    now = 100.0

    def __call__(self) -> float:
        return self.now


def test_a_step_took_what_it_ran_and_what_its_proof_took_but_not_the_checks_before_it() -> None:
    step, clock = Step(key="restore", title="Restore", explanation=""), Clock()
    run = DisplayedRun(Procedure("restore", "r1", "prod", "Restore prod", Decision(), (step,)), clock)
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


def test_what_a_step_ran_before_it_asked_counts_once() -> None:
    step, clock = Step(key="wait", title="Wait", explanation=""), Clock()
    run = DisplayedRun(Procedure("restore", "r1", "prod", "Restore prod", Decision(), (step,)), clock)
    run.start()
    run.apply_event(StepChanged("wait", StepState.RUNNING))
    clock.now += 20
    run.apply_event(StepChanged("wait", StepState.WAITING, "Go on waiting?"))
    assert run.get_step_seconds(step) == 0, "the question has just been asked"
    clock.now += 5
    assert run.get_step_seconds(step) == 5
    run.apply_event(StepChanged("wait", StepState.DONE))
    assert run.get_step_seconds(step) == 25
