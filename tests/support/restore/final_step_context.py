"""A context and helpers for the last steps of a restore."""

from __future__ import annotations

from typing import cast

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import Gate, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps import final_checks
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


def evaluate_watchers_step(decision: RestoreTargets, context: FakeContext) -> tuple[Gate, str]:
    (step,) = [
        candidate
        for candidate in final_checks.make_final_check_steps(decision)
        if candidate.key == "watchers"
    ]
    assert step.make_gate is not None
    return step.make_gate(cast(StepContext, context)), step.prechecks[0](cast(StepContext, context)).reason
