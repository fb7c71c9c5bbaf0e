"""Evaluate what guards a step, without running its plan."""

from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.engine.history import RunHistory


def list_checks(plan, step):
    """List the step's checks in their order: conditions with their name, and prechecks with their index."""
    conditions = [(condition.name, condition.check) for condition in plan.list_conditions(step)]
    return [*conditions, *enumerate(step.prechecks)]


def evaluate_step_checks(plan, step, context):
    """Return the refusals of all checks. The engine would stop at the first."""
    results = [(name, evaluate_check(check, context)) for name, check in list_checks(plan, step)]
    return {name: result for name, result in results if not result.allowed}


def find_step_refusals(plan, key, cluster):
    """Return the refusals of all checks, as in a run that has done nothing yet."""
    return evaluate_step_checks(plan, plan.get_step(key), RunContext(cluster, RunHistory()))
