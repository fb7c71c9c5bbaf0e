"""Steps in which the user accepts risks. A plan records them in its decision and has one step for each."""

from collections.abc import Sequence

from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.engine.procedure import Gate, LabelledLines, Step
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
