"""What the keys of a run's page do at the moment."""

from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.states import GateKind, UserChoice
from etcdtui.ui.procedure.run_state import DisplayedRun


def make_key_labels(run: DisplayedRun, confirmed_step: Step | None, *, asks_reason: bool) -> dict[str, str]:
    """Return the footer labels that depend on the state of the run, by key."""
    labels = {"c": f"Stop the {run.procedure.noun}…"}
    if not run.has_started:
        if run.resumed:
            labels["enter"] = ""  # not shown
        elif run.procedure.warning:
            labels["enter"] = f"{run.procedure.action} anyway…"
        elif confirmed_step is not None:
            labels["enter"] = confirmed_step.gate.action
        else:
            labels["enter"] = run.procedure.action
    elif run.finished is not None:
        labels["enter"] = "Next step…"
    elif asks_reason:
        labels["enter"] = "Submit reason"
    elif run.gate.kind is not GateKind.NONE:
        labels["enter"] = run.gate.action
        if run.gate.step and run.gate.optional:
            labels["x"] = "Skip the backup"
    elif UserChoice.PROCEED in run.list_choices():
        labels["enter"] = "Continue"
    elif run.upcoming_gate.kind is not GateKind.NONE:
        labels["enter"] = f"{run.upcoming_gate.action} (after the checks)"
    return labels
