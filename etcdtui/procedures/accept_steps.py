"""Steps in which the user accepts risks. A plan records them in its decision and has one step for each."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.risks import AcceptableRisk, list_restart_risks
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Gate, LabelledLines, Step, StepContext
from etcdtui.procedures.states import GateKind


def make_accept_risk_step(risk: AcceptableRisk) -> Step:
    return Step(
        key=f"accept {risk.key} {risk.node}".rstrip(),
        title=risk.title,
        explanation=risk.sentence,
        gate=Gate(GateKind.PHRASE, risk.phrase, risk.sentence, action="Accept"),
        skippable=False,
    )


def summarise_risks(risks: Sequence[AcceptableRisk]) -> LabelledLines:
    """Return the "Risk" line for a plan's summary, or nothing if there are no risks."""
    return (("Risk", " ".join(risk.sentence for risk in risks)),) if risks else ()


@deferred
def check_no_new_disturbance(
    context: StepContext, accepted: Sequence[AcceptableRisk], node: str = ""
) -> CheckResult:
    """Check that no update, deletion or rollout affects ``node``, except those that the user accepted.

    Without ``node``, all nodes are checked.
    """
    accepted_risks = {(risk.key, risk.phrase) for risk in accepted}
    for risk in list_restart_risks(context.view(), node):
        if (risk.key, risk.phrase) not in accepted_risks:
            advice = (
                "Try again when it has finished. If it is stuck, end this run and accept it in a new plan."
            )
            return CheckResult(False, f"{risk.sentence} {advice}", code=Refusal(risk.key))
    return CheckResult(True, "No other update, deletion or rollout is known to be in progress.")
