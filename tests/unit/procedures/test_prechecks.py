"""Every precheck has a fault that only it detects, so that dropping the precheck fails a test.

The tables of faults are in ``tests/support/prechecks``. A new precheck needs a fault there. A new plan, or a
step that no plan there has, needs a scenario.
"""

import ast
import inspect
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from etcdtui import procedures
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.procedure import HostCommand, HostJob, LocalWork, Step
from etcdtui.procedures.states import Ending
from tests.support.procedures.prechecks import PLANS, SCENES

SOURCE = Path(procedures.__path__[0])
ACTIONS = HostCommand | HostJob | LocalWork
REPORTING = {"watchers", "ovn by hand", "next", "report"}  # run nothing: their precheck makes a report
TESTED_ELSEWHERE = ("repair/defragment_*", "repair/nospace_*")

STEPS = [
    (make, step.key)
    for make, scene in PLANS.items()
    for step in scene.steps
    if scene.list_faults(step.key) or (step.prechecks and (step.changes or step.key not in REPORTING))
]
ROWS = [(make, key, fault) for make, key in STEPS for fault in PLANS[make].list_faults(key)]


@pytest.mark.parametrize(("make", "key", "fault"), ROWS)
def test_step_is_refused_after_a_fault(make, key, fault, tmp_path):
    scene = make().advance_to(key)
    fault(scene)
    finished, started = scene.run_step(tmp_path)
    assert not started
    assert finished.ending is Ending.REFUSED, finished.message
    assert finished.code not in (None, Refusal.UNSPECIFIED), finished.message


@pytest.mark.parametrize(("make", "key"), STEPS)
def test_step_runs_without_a_fault(make, key, tmp_path):
    scene = make().advance_to(key)
    finished, started = scene.run_step(tmp_path)
    assert finished.ending is Ending.DONE, finished.message
    assert started == isinstance(scene.step.action, ACTIONS)


@pytest.mark.parametrize(("make", "key"), STEPS)
def test_every_precheck_alone_refuses_some_fault(make, key):
    refusals = []
    for fault in PLANS[make].list_faults(key):
        scene = make().advance_to(key)
        fault(scene)
        refusals.append(scene.find_refusing_prechecks())
    prechecks = make().advance_to(key).step.prechecks
    untested = {position: check for position, check in enumerate(prechecks) if [position] not in refusals}
    assert not untested, f"add a fault to {make.__module__}"


def test_every_row_names_a_planned_step():
    for scene in PLANS.values():
        keys = [step.key for other in PLANS.values() if other.faults is scene.faults for step in other.steps]
        assert not [row for row in scene.faults if not any(fnmatchcase(key, row) for key in keys)]


def find_calls_with_prechecks():
    for path in SOURCE.rglob("*.py"):
        text = path.read_text("utf-8")
        if "prechecks" in text and not any(map(path.match, TESTED_ELSEWHERE)):
            for call in ast.walk(ast.parse(text)):
                if isinstance(call, ast.Call) and any(word.arg == "prechecks" for word in call.keywords):
                    yield str(path), call.lineno


def test_every_step_with_prechecks_in_the_source_is_in_a_scene(monkeypatch):
    callers, initialise = set(), Step.__init__

    def record_callers(*arguments, **fields):
        frame = inspect.currentframe()
        while frame := frame.f_back:
            callers.add((frame.f_code.co_filename, frame.f_lineno))
        initialise(*arguments, **fields)

    monkeypatch.setattr(Step, "__init__", record_callers)
    for make in SCENES:
        make()
    calls = set(find_calls_with_prechecks())
    assert calls
    assert not calls - callers
