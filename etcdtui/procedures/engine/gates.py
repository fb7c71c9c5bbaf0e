"""Ask the user to confirm a gate, and record what they accepted."""

from etcdtui.procedures.engine.procedure import Gate, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.engine.step_outcome import Declined, EndRun, GateRejected
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.text import sanitize


def confirm_gate(session: RunSession, step: Step, gate: Gate) -> None:
    """Return once the user has confirmed the gate. Raises a StepOutcome if they decline or stop."""
    choices: tuple[UserChoice, ...] = (UserChoice.PROCEED, UserChoice.STOP)
    if gate.optional:
        choices = (UserChoice.PROCEED, UserChoice.NO, UserChoice.STOP)
    prompt = gate.prompt or f"{step.title}?"
    if gate.has_changed:
        prompt = f"The cluster has changed since you confirmed. {prompt}"
    while True:
        answer = session.prompt(step, StepState.WAITING, prompt, choices, gate)
        if answer.choice is UserChoice.STOP:
            raise _stop_before(session, step, EndRun if answer.is_automatic else GateRejected)
        if answer.choice is UserChoice.NO:
            raise Declined
        if gate.kind is not GateKind.PHRASE or answer.text.strip() == gate.phrase:
            break
        typed = f"“{sanitize(answer.text.strip(), 60)}”" if answer.text.strip() else "nothing"
        prompt = f"You typed {typed}, not “{gate.phrase}”. Nothing has run. {gate.prompt}"
    if gate.accepts:
        session.write_entry("accepted", step, values=dict(gate.accepts))


def _stop_before(session: RunSession, step: Step, outcome: type[EndRun]) -> EndRun:
    """Return the ending for a user who stops at a gate. It is resumable if anything has run."""
    if session.history.has_side_effects:
        return outcome(Ending.STOPPED, f"Stopped before “{step.title}”.")
    session.set_step_state(step, StepState.CANCELLED, "Stopped before it ran.")
    return EndRun(Ending.CANCELLED, f"Stopped before “{step.title}”. Nothing has run.")
