"""Every precheck has a fault that only it detects, so that dropping the precheck fails a test.

The tables of faults are in ``tests/support/prechecks``. A new precheck needs a fault there. A new plan, or a
step that no plan there has, needs a scenario.
"""

from contextlib import closing
from fnmatch import fnmatchcase
from functools import partial

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.conditions import evaluate_check
from tests.sim.checkpoints import Situation, record_checkpoints
from tests.sim.user import User
from tests.support.prechecks import recovery, repair, replacement
from tests.support.procedures.precheck_scenarios import ALL_SCENARIOS, SIMULATED_SCENARIOS
from tests.support.source_calls import find_calls

REPORTING = {"watchers", "ovn by hand", "next", "report"}  # run nothing: their precheck makes a report
# After these, the step is already done. Only one that is waiting at its gate runs its prechecks again.
REACH_THE_GOAL = {replacement.remove_member, repair.heal_member}
TESTED_ELSEWHERE = ("repair/defragment_*", "repair/nospace_*")


def list_checked_steps(scenario, plan):
    return [
        step.key
        for step in plan.steps
        if scenario.list_faults(step.key) or (step.prechecks and (step.changes or step.key not in REPORTING))
    ]


def list_checks(plan, step):
    """Return the step's checks: conditions by name, and prechecks by position."""
    conditions = {condition.name: condition.check for condition in plan.list_conditions(step)}
    return conditions | dict(enumerate(step.prechecks))


def find_refusals(plan, make_situation, fault):
    """Return the refusals of all checks. The engine would stop at the first."""
    with closing(make_situation()) as situation:
        fault(situation)
        step, context = situation.step, situation.open_context()
        shortcuts = () if fault in REACH_THE_GOAL else filter(None, (step.skip_if, step.already_done))
        if any(evaluate_check(check, context).allowed for check in shortcuts):
            return {}
        results = {name: evaluate_check(check, context) for name, check in list_checks(plan, step).items()}
        return {name: result for name, result in results.items() if not result.allowed}


def find_gaps(plan, step, faults, make_situation):
    if refusals := find_refusals(plan, make_situation, lambda _: None):
        yield f"{step.key} is refused without a fault: {refusals}"
    detected = {fault.__name__: find_refusals(plan, make_situation, fault) for fault in faults}
    for name, refusals in detected.items():
        if not refusals:
            yield f"{step.key} is not refused after {name}"
        elif next(iter(refusals.values())).code in (None, Refusal.UNSPECIFIED):
            yield f"{step.key} is refused without a code after {name}"
    for position in range(len(step.prechecks)):
        if [position] not in map(list, detected.values()):
            yield f"{step.key} needs a fault that only its precheck {position} detects"


@pytest.mark.parametrize(
    "scenario", [pytest.param(s, id=s.name, marks=pytest.mark.tier(s.tier)) for s in SIMULATED_SCENARIOS]
)
def test_each_fault_blocks_its_step_and_each_precheck_alone_detects_one(simulate, scenario):
    cluster, etcdtui, plan = scenario.start(simulate)
    user = User(takes_backup=plan.kind != "replace" or "manifest" in scenario.faults)
    scenario.guide_user(user, cluster)
    checkpoints = record_checkpoints(etcdtui, plan, list_checked_steps(scenario, plan), user)
    gaps = [
        gap
        for key, checkpoint in checkpoints.items()
        for gap in find_gaps(plan, checkpoint.step, scenario.list_faults(key), partial(Situation, checkpoint))
    ]
    assert not gaps, "\n".join(gaps)


def test_each_fault_blocks_its_step_of_a_recovery_and_each_precheck_alone_detects_one():
    scenario, plan = recovery.SCENARIO, recovery.RecoverySituation().plan
    for key in list_checked_steps(scenario, plan):
        make_situation = partial(recovery.RecoverySituation, key)
        assert not list(find_gaps(plan, plan.get_step(key), scenario.list_faults(key), make_situation))


def test_scenarios_plan_every_step_that_has_prechecks_or_a_row_in_their_table(simulate):
    plans = {scenario: scenario.make_plan_once(simulate) for scenario in ALL_SCENARIOS}
    calls = {
        (str(path), call.lineno)
        for path, call, keywords in find_calls("prechecks=", "procedures")
        if "prechecks" in keywords and not any(map(path.match, TESTED_ELSEWHERE))
    }
    assert calls and not calls.difference(*(scenario.callers for scenario in plans))
    for scenario in plans:
        keys = [step.key for other in plans if other.faults is scenario.faults for step in plans[other].steps]
        assert not [row for row in scenario.faults if not any(fnmatchcase(key, row) for key in keys)]
