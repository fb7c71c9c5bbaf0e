"""Every condition and precheck has a fault that only it detects.

The tables of faults are in ``tests/support/prechecks``. A new check needs a fault there. A new plan, or a
step that no plan there has, needs a scenario.
"""

from contextlib import closing
from fnmatch import fnmatchcase
from functools import partial

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.kinds import KINDS
from tests.sim.checkpoints import Situation, record_checkpoints
from tests.sim.user import User
from tests.support.prechecks import recovery, repair, restore
from tests.support.procedures.plan_variants import UNSIMULATED_PLANS
from tests.support.procedures.precheck_scenarios import ALL_SCENARIOS
from tests.support.procedures.step_checks import evaluate_step_checks
from tests.support.source_calls import find_calls

REPORTING = {"watchers", "ovn by hand", "next", "report"}  # run nothing: their precheck makes a report
# After these, the step is already done. Only one that is waiting at its gate runs its prechecks again.
REACH_THE_GOAL = {restore.prune_all_revisions, repair.heal_member}
DETECTIONS = {}  # by scenario, because two tests need them


def list_checked_steps(scenario, plan):
    is_ovn_manual = scenario.options.get("release") == "4.12"  # the run then skips the steps for each host
    return [
        step.key
        for step in plan.steps
        if scenario.list_faults(step.key) or (step.prechecks and (step.changes or step.key not in REPORTING))
        if not (is_ovn_manual and step.key.startswith("ovn "))
        if scenario.list_faults(step.key) or not (step.key == "guard off" and step.may_need_no_input)
    ]


def find_refusals(plan, make_situation, fault):
    """Return the refusals of all checks. The engine would stop at the first."""
    with closing(make_situation()) as situation:
        fault(situation)
        step, context = situation.step, situation.open_context()
        shortcuts = () if fault in REACH_THE_GOAL else filter(None, (step.skip_if, step.already_done))
        # Checkpoints share this machine's files, where the recorded run has left its backup by now.
        is_backup_due = plan.kind in ("prepare", "rolling") and step.key == "take"
        if not is_backup_due and any(evaluate_check(check, context).allowed for check in shortcuts):
            return {}
        return evaluate_step_checks(plan, step, context)


def detect_faults(simulate, scenario):
    """Return the plan, and its refusals by step and by the name of the fault."""
    if scenario in DETECTIONS:
        return DETECTIONS[scenario]
    if scenario is recovery.SCENARIO:
        plan = recovery.RecoverySituation().plan
        situations = {
            key: partial(recovery.RecoverySituation, key) for key in list_checked_steps(scenario, plan)
        }
    else:
        cluster, etcdtui, plan = scenario.start(simulate)
        user = User(takes_backup=plan.kind != "replace" or "manifest" in scenario.faults)
        scenario.guide_user(user, cluster)
        checkpoints = record_checkpoints(etcdtui, plan, list_checked_steps(scenario, plan), user)
        situations = {key: partial(Situation, checkpoint) for key, checkpoint in checkpoints.items()}
    detected = {}
    for key, make_situation in situations.items():
        assert not find_refusals(plan, make_situation, lambda _: None), f"{key} is refused without a fault"
        faults = scenario.list_faults(key)
        detected[key] = {fault.__name__: find_refusals(plan, make_situation, fault) for fault in faults}
    return DETECTIONS.setdefault(scenario, (plan, detected))


def find_gaps(step, detected):
    for name, refusals in detected.items():
        if not refusals:
            yield f"{step.key} is not refused after {name}"
        elif next(iter(refusals.values())).code in (None, Refusal.UNSPECIFIED):
            yield f"{step.key} is refused without a code after {name}"
    for position in range(len(step.prechecks)):
        if [position] not in map(list, detected.values()):
            yield f"{step.key} needs a fault that only its precheck {position} detects"


@pytest.mark.parametrize(
    "scenario", [pytest.param(s, id=s.name, marks=pytest.mark.tier(s.tier)) for s in ALL_SCENARIOS]
)
def test_each_fault_blocks_its_step_and_each_precheck_alone_detects_one(simulate, scenario):
    plan, detected = detect_faults(simulate, scenario)
    gaps = [gap for key in detected for gap in find_gaps(plan.get_step(key), detected[key])]
    assert not gaps, "\n".join(gaps)


def list_scenarios(simulate, kind):
    return [scenario for scenario in ALL_SCENARIOS if scenario.make_plan_once(simulate).kind == kind]


@pytest.mark.tier("ci")
@pytest.mark.parametrize("kind", [kind for kind in KINDS if kind not in UNSIMULATED_PLANS])
def test_each_condition_alone_detects_a_fault_at_some_step(simulate, kind):
    declared, detected_alone = set(), set()
    for scenario in list_scenarios(simulate, kind):
        plan, detected = detect_faults(simulate, scenario)
        declared.update(condition.name for step in plan.steps for condition in plan.list_conditions(step))
        for by_fault in detected.values():
            detected_alone.update(*(refusals for refusals in by_fault.values() if len(refusals) == 1))
    assert declared and declared - detected_alone == set()


@pytest.mark.tier("ci")
def test_scenarios_plan_every_step_that_has_prechecks_or_a_row_in_their_table(simulate):
    plans = {scenario: scenario.make_plan_once(simulate) for scenario in ALL_SCENARIOS}
    calls = {
        (str(path), call.lineno)
        for path, call, keywords in find_calls("prechecks=", "procedures")
        if "prechecks" in keywords
    }
    assert calls and not calls.difference(*(scenario.callers for scenario in plans))
    for scenario in plans:
        keys = [step.key for other in plans if other.faults is scenario.faults for step in plans[other].steps]
        assert not [row for row in scenario.faults if not any(fnmatchcase(key, row) for key in keys)]
