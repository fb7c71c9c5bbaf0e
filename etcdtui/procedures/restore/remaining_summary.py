"""The summary of an interrupted restore or undo, without what is already past."""

from __future__ import annotations

from etcdtui.procedures.engine.procedure import LabelledLines, Procedure, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import describe_checked_data
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.outage import describe_expected_outage
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.procedures.restore.steps.checks.stale_watches import describe_current_loss, describe_loss
from etcdtui.procedures.restore.steps.restart_ovn import make_ovn_restart_steps
from etcdtui.procedures.restore.transfers import OFFER_LABEL
from etcdtui.procedures.restore.undo.undo_decision import UndoDecision


def summarize_remaining(procedure: Procedure, context: StepContext) -> LabelledLines:
    """Return the plan's summary as it applies now. That of any other procedure stays as it is."""
    decision = procedure.decision
    if isinstance(decision, UndoDecision):
        decision = decision.second_restore
    if not isinstance(decision, RestoreTargets):
        return procedure.summary
    open_keys = {step.key for step in procedure.steps if not context.get_step_history(step.key).is_settled}
    current = {"Down": _describe_remaining_outage(procedure, decision, context, open_keys), OFFER_LABEL: ""}
    if isinstance(decision, RestoreDecision):
        current["Backup"] = f"{decision.backup.when}, {describe_checked_data(decision, context)}"
        if decision.may_have_had_quorum and not decision.old_data:  # it has kept writing since the plan
            is_counted = get_safety_copy(context).revision > 0
            current["Lost"] = (
                describe_current_loss(decision, context) if is_counted else describe_loss(decision, 0)
            )
        if open_keys.isdisjoint(step.key for step in make_ovn_restart_steps(decision)):
            current["Network"] = ""
    rows = ((label, current.get(label, text)) for label, text in procedure.summary)
    return tuple((label, text) for label, text in rows if text)


def _describe_remaining_outage(
    procedure: Procedure, decision: RestoreTargets, context: StepContext, open_keys: set[str]
) -> str:
    # The API may have returned while nobody was running the procedure.
    has_restored = may_have_started_etcd(context.get_step_history(step_keys.SCRIPT))
    if step_keys.API_STARTED not in open_keys or (has_restored and context.view().api_gap is None):
        return (
            "etcd and the API, once more while etcd restarts"
            if step_keys.INSTALL_USUAL_POD in open_keys
            else ""
        )
    settled_keys = {step.key for step in procedure.steps} - open_keys
    return describe_expected_outage(decision, procedure.steps, settled_keys)
