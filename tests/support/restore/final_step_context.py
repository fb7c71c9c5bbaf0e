"""A context and helpers for the last steps of a restore."""

from typing import cast

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps.checks import final_checks
from tests.support.clusters.views import make_healthy_view
from tests.support.procedures.fakes import FakeContext


class FakeContextWithRevisions(FakeContext):
    """A context in which earlier steps have recorded these revisions."""

    def __init__(self, *, etcd: int = 0, safe: int = 0) -> None:
        super().__init__(make_healthy_view())
        revisions = {"etcd": etcd, "safe": safe}
        self.step_results = {
            key: CheckResult(True, "", {"revision": revision})
            for key, revision in revisions.items()
            if revision
        }


def evaluate_watchers_step(decision: RestoreTargets, context: FakeContext) -> tuple[bool, str]:
    """Return whether the last page says to restart clients, and the step's message."""
    (step,) = [candidate for candidate in make_steps_for_decision(decision) if candidate.key == "watchers"]
    tasks = final_checks.report_remaining_tasks(decision, cast(StepContext, context))["next"]
    must_restart = any(task.startswith("Restart clients") for task in tasks)
    return must_restart, step.prechecks[0](cast(StepContext, context)).reason
