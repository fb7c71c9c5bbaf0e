"""Steps in which the user accepts risks. A plan records them in its decision and has one step for each."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.model.advice.risks import Acceptance, list_disturbances
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Gate, Labelled, Step, StepContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal


def ask_to_accept(risk: Acceptance) -> Step:
    return Step(
        key=f"accept {risk.key} {risk.node}".rstrip(),
        title=risk.title,
        why=risk.sentence,
        gate=Gate(GateKind.PHRASE, risk.phrase, risk.sentence, action="Accept"),
        skippable=False,
    )


def summarise(risks: Sequence[Acceptance]) -> Labelled:
    """Return the "Risk" line for a plan's summary, or nothing if there are no risks."""
    return (("Risk", " ".join(risk.sentence for risk in risks)),) if risks else ()


@deferred
def undisturbed(world: StepContext, accepted: Sequence[Acceptance], node: str = "") -> CheckResult:
    """Check that no update, deletion or rollout affects ``node``, except those that the user accepted.

    Without ``node``, all nodes are checked.
    """
    typed = {(risk.key, risk.phrase) for risk in accepted}
    for risk in list_disturbances(world.view(), node):
        if (risk.key, risk.phrase) not in typed:
            way = "Try again when it has finished. If it is stuck, end this run and accept it in a new plan."
            return CheckResult(False, f"{risk.sentence} {way}", code=Refusal(risk.key))
    return CheckResult(True, "No other update, deletion or rollout is in progress.")
