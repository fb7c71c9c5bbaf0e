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
from tests.support.procedures.precheck_scenarios import ALL_SCENARIOS, SCENARIO_INSTANCES

SOURCE = Path(procedures.__path__[0])
ACTIONS = HostCommand | HostJob | LocalWork
REPORTING = {"watchers", "ovn by hand", "next", "report"}  # run nothing: their precheck makes a report
TESTED_ELSEWHERE = ("repair/defragment_*", "repair/nospace_*")

STEPS = [
    (scenario_class, step.key)
    for scenario_class, scenario in SCENARIO_INSTANCES.items()
    for step in scenario.steps
    if scenario.list_faults(step.key) or (step.prechecks and (step.changes or step.key not in REPORTING))
]
ROWS = [
    (scenario_class, key, fault)
    for scenario_class, key in STEPS
    for fault in SCENARIO_INSTANCES[scenario_class].list_faults(key)
]


@pytest.mark.parametrize(("scenario_class", "key", "fault"), ROWS)
def test_step_is_refused_by_its_prechecks_after_a_fault_is_injected(scenario_class, key, fault, tmp_path):
    scenario = scenario_class().advance_to(key)
    fault(scenario)
    finished, started = scenario.run_step(tmp_path)
    assert not started
    assert finished.ending is Ending.REFUSED, finished.message
    assert finished.code not in (None, Refusal.UNSPECIFIED), finished.message


@pytest.mark.parametrize(("scenario_class", "key"), STEPS)
def test_step_runs_if_no_fault_is_injected(scenario_class, key, tmp_path):
    scenario = scenario_class().advance_to(key)
    finished, started = scenario.run_step(tmp_path)
    assert finished.ending is Ending.DONE, finished.message
    assert started == isinstance(scenario.step.action, ACTIONS)


@pytest.mark.parametrize(("scenario_class", "key"), STEPS)
def test_each_precheck_is_the_only_check_that_detects_some_fault(scenario_class, key):
    refusals = []
    for fault in SCENARIO_INSTANCES[scenario_class].list_faults(key):
        scenario = scenario_class().advance_to(key)
        fault(scenario)
        refusals.append(scenario.find_refusing_prechecks())
    prechecks = scenario_class().advance_to(key).step.prechecks
    untested = {position: check for position, check in enumerate(prechecks) if [position] not in refusals}
    assert not untested, f"add a fault to {scenario_class.__module__}"


def test_every_step_pattern_in_the_fault_tables_matches_a_planned_step():
    for scenario in SCENARIO_INSTANCES.values():
        keys = [
            step.key
            for other in SCENARIO_INSTANCES.values()
            if other.faults is scenario.faults
            for step in other.steps
        ]
        assert not [row for row in scenario.faults if not any(fnmatchcase(key, row) for key in keys)]


def find_calls_with_prechecks():
    for path in SOURCE.rglob("*.py"):
        text = path.read_text("utf-8")
        if "prechecks" in text and not any(map(path.match, TESTED_ELSEWHERE)):
            for call in ast.walk(ast.parse(text)):
                if isinstance(call, ast.Call) and any(
                    keyword.arg == "prechecks" for keyword in call.keywords
                ):
                    yield str(path), call.lineno


def test_every_step_with_prechecks_is_covered_by_a_scenario(monkeypatch):
    callers, initialise = set(), Step.__init__

    def record_callers(*arguments, **fields):
        frame = inspect.currentframe()
        while frame := frame.f_back:
            callers.add((frame.f_code.co_filename, frame.f_lineno))
        initialise(*arguments, **fields)

    monkeypatch.setattr(Step, "__init__", record_callers)
    for scenario_class in ALL_SCENARIOS:
        scenario_class()
    calls = set(find_calls_with_prechecks())
    assert calls
    assert not calls - callers
