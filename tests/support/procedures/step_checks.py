"""Evaluate what guards a step, without running its plan."""

from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.engine.history import RunHistory


def list_checks(plan, step):
    """Return the step's checks in their order: conditions by name, and prechecks by position."""
    conditions = {condition.name: condition.check for condition in plan.list_conditions(step)}
    return conditions | dict(enumerate(step.prechecks))


def find_step_refusals(plan, key, cluster):
    """Return the refusals of all checks, as in a run that has done nothing yet."""
    context, checks = RunContext(cluster, RunHistory()), list_checks(plan, plan.get_step(key))
    results = {name: evaluate_check(check, context) for name, check in checks.items()}
    return {name: result for name, result in results.items() if not result.allowed}
