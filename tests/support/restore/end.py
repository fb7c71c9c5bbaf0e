"""A context and helpers for the last steps of a restore."""

from __future__ import annotations

from typing import cast

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import Gate, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps import final_checks
from tests.procedures import FakeWorld
from tests.views import healthy


class Found(FakeWorld):
    """A context in which earlier steps have recorded these revisions."""

    def __init__(self, *, etcd: int = 0, safe: int = 0) -> None:
        super().__init__(healthy())
        revisions = {"etcd": etcd, "safe": safe}
        self.ended = {key: CheckResult(True, "", {"revision": one}) for key, one in revisions.items() if one}


def watchers(told: RestoreTargets, context: FakeWorld) -> tuple[Gate, str]:
    (step,) = [s for s in final_checks.make_final_check_steps(told) if s.key == "watchers"]
    assert step.make_gate is not None
    return step.make_gate(cast(StepContext, context)), step.prechecks[0](cast(StepContext, context)).reason
