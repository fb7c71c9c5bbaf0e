"""Checks that a lost host has stayed away until its Machine is deleted.

It may not need replacing after all. And if its Node is gone, a new one would lift the quorum guard.
"""

from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.view import READING_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.sources.failures import NO_RESPONSE_FAULTS, Fault
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.procedures.cluster_checks import advise_new_plan
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Gate, StepContext
from etcdtui.procedures.replace.decision import ReplaceDecision

# Any other failure, such as a refused login, says nothing about whether the host is off.
_ABSENCE_FAULTS = NO_RESPONSE_FAULTS | {Fault.KUBELET, Fault.NO_POD, Fault.HOST_KEY_CHANGED}


def _observe_answer(view: ClusterView, decision: ReplaceDecision) -> bool | Unknown:
    """Return whether the host answers."""
    host = view.find_host(decision.host)
    if host is None:  # its member and Node are gone, so a new process may not know it
        return Unknown(decision.name, UnknownReason.NOT_CONFIGURED, detail="it is not among the known hosts")
    if host.link.problem is not None and host.link.problem.fault in _ABSENCE_FAULTS:
        return False
    gap = host.link.find_gap(decision.name, view.now, READING_MAX_AGE_SECONDS)
    return True if gap is None else gap


@precheck(Refusal.STATE_CHANGED)
def check_host_still_down(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """A late answer is waited for. If none can be had, the step's question leaves that to the user."""
    answers = _observe_answer(context.view(), decision)
    if isinstance(answers, Unknown):
        if answers.is_late:
            return refuse_as_unknown(f"Waiting to see whether {decision.name} answers.")
        return CheckResult(True, f"Could not check whether {decision.name} is off ({answers.explanation}).")
    if answers:
        return CheckResult(
            False, f"{decision.name} answers again, so its Machine is kept. {advise_new_plan()}"
        )
    return CheckResult(True, f"{decision.name} does not answer.")


def name_unchecked_host(gate: Gate, decision: ReplaceDecision, context: StepContext) -> Gate:
    answers = _observe_answer(context.view(), decision)
    if not isinstance(answers, Unknown):
        return gate
    fact = f"whether {decision.name} is still off ({answers.explanation}); make sure that it is"
    return replace(gate, facts=(*gate.facts, ("Not checked", fact)), is_task=True)
