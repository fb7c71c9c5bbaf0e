"""The summary of an interrupted restore or undo, without what is already past."""

from dataclasses import replace

from etcdtui.model.planning.outage import RESTART_OUTAGE_SECONDS, Outage
from etcdtui.procedures.engine.procedure import Procedure, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import describe_checked_data
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.outage import estimate_outage
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.procedures.restore.steps.checks.stale_watches import describe_current_loss, describe_loss
from etcdtui.procedures.restore.steps.restart_ovn import make_ovn_restart_steps
from etcdtui.procedures.restore.transfers import OFFER_LABEL
from etcdtui.procedures.restore.undo.undo_decision import UndoDecision


def summarize_remaining(procedure: Procedure, context: StepContext) -> Procedure:
    """Return the plan with the summary and the outage that apply now. Any other procedure stays as it is."""
    decision = procedure.decision
    if isinstance(decision, UndoDecision):
        decision = decision.second_restore
    if not isinstance(decision, RestoreTargets):
        return procedure
    open_keys = {step.key for step in procedure.steps if not context.get_step_history(step.key).is_settled}
    current = {OFFER_LABEL: ""}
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
    return replace(
        procedure,
        summary=tuple((label, text) for label, text in rows if text),
        outage=_estimate_remaining_outage(procedure, decision, context, open_keys),
    )


def _estimate_remaining_outage(
    procedure: Procedure, decision: RestoreTargets, context: StepContext, open_keys: set[str]
) -> Outage | None:
    # The API may have returned while nobody was running the procedure.
    has_restored = may_have_started_etcd(context.get_step_history(step_keys.SCRIPT))
    if step_keys.API_STARTED not in open_keys or (has_restored and context.view().api_gap is None):
        if step_keys.INSTALL_USUAL_POD not in open_keys:
            return None
        return Outage(RESTART_OUTAGE_SECONDS, "when etcd restarts once more")
    settled_keys = {step.key for step in procedure.steps} - open_keys
    return estimate_outage(decision, procedure.steps, settled_keys)
