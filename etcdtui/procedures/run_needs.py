"""Which hosts and stores a run needs in order to go on, according to its record."""

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.lock import RunNeeds
from etcdtui.openshift.etcd_pod import has_exec_prefix
from etcdtui.procedures.engine.cluster_changes import list_changed_hosts
from etcdtui.procedures.engine.history import RunHistory, build_history
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.registry import rebuild_procedure
from etcdtui.procedures.states import StepState, UserChoice


def read_run_needs(run: RunRecord) -> RunNeeds | None:
    """Return what it takes to resume the run, or to undo one that was abandoned for that.

    Return None if this is unknown, because its plan cannot be rebuilt.
    """
    try:
        return list_run_needs(run, rebuild_procedure(run))
    except NotAllowed:
        return None


def list_run_needs(run: RunRecord, procedure: Procedure) -> RunNeeds:
    history = build_history(run.entries)
    stores: list[str] = []
    if run.was_abandoned_for_undo:
        hosts = list(list_changed_hosts(procedure, history))
    elif steps := _list_open_steps(run, procedure, history):
        # A later step that may be skipped does not keep the run from finishing.
        required = [steps[0], *(step for step in steps[1:] if _is_required(step))]
        hosts = [host for step in required for host in (step.host, step.source_host) if host]
        stores = [store for step in required for store in step.stores]
        if run.kind in RESTORE_KINDS:  # every step relies on the host of the restored etcd
            hosts += [step.host for step in procedure.steps if step.key == procedure.irreversible_step]
        if was_blocked(run):  # checks and waits name no host, but are about all that take part
            hosts += sorted(history.locked_hosts)
    else:
        hosts = []
    given_up = {*procedure.retired_hosts, *procedure.keep_off}
    needed_hosts = tuple(host for host in dict.fromkeys(hosts) if host not in given_up)
    has_pods = bool(procedure.debug_pods) or any(has_exec_prefix(step.argv) for step in procedure.steps)
    return RunNeeds(needed_hosts, tuple(stores), has_debug_pods=has_pods)


def was_blocked(run: RunRecord) -> bool:
    """Return whether its last step failed or was overdue, so that stopping was not the user's own idea."""
    entry = next((entry for entry in reversed(run.entries) if entry.kind == "state"), None)
    if entry is None:
        return False
    return entry.get_text("state") == StepState.FAILED or UserChoice.WAIT in (
        entry.facts.get("choices") or ()
    )


def _list_open_steps(run: RunRecord, procedure: Procedure, history: RunHistory) -> list[Step]:
    planned_keys = {step.key for step in run.steps}
    steps = (step for step in procedure.steps if step.key in planned_keys and not step.transient)
    return [step for step in steps if not history.get_step(step.key).is_settled]


def _is_required(step: Step) -> bool:
    return step.action is not None and not step.skippable and step.skip_if is None
