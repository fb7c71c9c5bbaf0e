"""The order of a restore's steps. To add a step, write it in ``steps/`` and list it here.

A step declares what it moves on a host in ``changes``, using ``steps/moved_files``, and the undo follows
those declarations.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import chain, takewhile

from etcdtui.procedures.accept_steps import make_accept_risk_step
from etcdtui.procedures.engine.procedure import LabelledLines, Procedure, Step
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.change_report import add_change_report
from etcdtui.procedures.restore.conditions import iter_restore_conditions
from etcdtui.procedures.restore.decision import QuorumDecision, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.outage import estimate_outage
from etcdtui.procedures.restore.phases import (
    BRING_UP_PHASE,
    CHECK_PHASE,
    VERIFY_PHASE,
    assign_phase,
    format_copy_phase,
    format_redeploy_phase,
    format_stop_phase,
)
from etcdtui.procedures.restore.questions import LossQuestion, make_confirmation_step
from etcdtui.procedures.restore.steps import etcd_only
from etcdtui.procedures.restore.steps.bring_up_api import make_bring_up_steps
from etcdtui.procedures.restore.steps.checks.check_hosts import (
    make_host_check_step,
)
from etcdtui.procedures.restore.steps.checks.final_checks import (
    describe_missing_nodes,
    make_final_check_steps,
)
from etcdtui.procedures.restore.steps.checks.larger_loss import ask_if_loss_grew
from etcdtui.procedures.restore.steps.hanging_api_servers import make_api_server_steps
from etcdtui.procedures.restore.steps.missing_machines import make_machines_steps
from etcdtui.procedures.restore.steps.moved_files import declare_disable_script_moves
from etcdtui.procedures.restore.steps.pod_label import make_pod_label_steps
from etcdtui.procedures.restore.steps.pod_start import make_pod_start_step
from etcdtui.procedures.restore.steps.quorum_script import make_quorum_question, make_quorum_script_steps
from etcdtui.procedures.restore.steps.raise_revision import make_read_caches_step
from etcdtui.procedures.restore.steps.report import make_backup_and_report_steps
from etcdtui.procedures.restore.steps.restart_ovn import make_ovn_restart_steps
from etcdtui.procedures.restore.steps.returned_hosts import (
    make_record_members_step,
    make_wait_for_returned_step,
    make_watch,
    summarize_watch,
)
from etcdtui.procedures.restore.steps.rollout import make_rollout_steps
from etcdtui.procedures.restore.steps.run_script import (
    make_backup_question,
    make_copy_to_host_steps,
    make_restore_script_steps,
)
from etcdtui.procedures.restore.steps.running_rollout import make_wait_for_rollout_step
from etcdtui.procedures.restore.steps.safety_backup import make_fresh_backup_steps
from etcdtui.procedures.restore.steps.save_resources import make_save_resources_step
from etcdtui.procedures.restore.steps.stop_hosts import (
    make_confirm_off_steps,
    make_move_data_step,
    make_recovery_kubelet_steps,
    make_start_kubelets_step,
    make_stop_containers_step,
    make_stop_pods_steps,
)
from etcdtui.procedures.restore.steps.survivor_data import (
    make_survivor_question,
    make_survivor_script_steps,
    make_verify_survivor_steps,
)


def make_backup_restore_steps(procedure_id: str, decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that restore a backup or a member's database with cluster-restore.sh.

    Since OpenShift 4.18, only etcd is stopped and redeployed.
    """
    recovery_host = decision.recovery.host
    if decision.etcd_only:
        bring_up_steps = etcd_only.make_etcd_and_api_steps(decision)
        rollout_steps = etcd_only.make_etcd_rollout_steps(decision)
    else:
        bring_up_steps = make_bring_up_steps(decision)
        rollout_steps = make_rollout_steps(decision)
    if decision.source.is_survivor:  # its data is the current state, so there is no fresh backup
        preparation = assign_phase(
            f"Verify the data of {recovery_host}", *make_verify_survivor_steps(decision)
        )
        question = make_survivor_question(decision)
        script_steps = make_survivor_script_steps(decision)
    else:
        preparation = assign_phase(
            format_copy_phase(decision),
            *make_copy_to_host_steps(decision),
            *make_fresh_backup_steps(decision),
        )
        # A working cluster always has newer data after the stop, which its question allows for.
        question = make_backup_question(decision, None if decision.had_quorum else ask_if_loss_grew(decision))
        script_steps = make_restore_script_steps(decision, question)
    phases = (
        assign_phase(
            CHECK_PHASE,
            make_host_check_step(decision),
            *map(make_accept_risk_step, decision.early_risks),
        ),
        preparation,
        _make_stop_phase(decision, question),
        assign_phase(
            f"Restore etcd on {recovery_host}",
            *script_steps,
            *make_api_server_steps(decision),
            make_pod_start_step(decision),
        ),
        assign_phase(BRING_UP_PHASE, *bring_up_steps, *make_ovn_restart_steps(decision)),
        assign_phase(format_redeploy_phase(decision), *make_machines_steps(decision), *rollout_steps),
        assign_phase(
            VERIFY_PHASE,
            *make_final_check_steps(decision),
            *make_backup_and_report_steps(procedure_id, decision),
        ),
    )
    return tuple(_add_steps_for_off_hosts(decision, phases))


def make_quorum_restore_steps(decision: QuorumDecision) -> tuple[Step, ...]:
    """Return the steps that restore from one member's data. The script was added in OpenShift 4.18."""
    question = make_quorum_question(decision)
    phases = (
        assign_phase(
            CHECK_PHASE,
            make_host_check_step(decision),
            *map(make_accept_risk_step, decision.extra_risks),
        ),
        _make_stop_phase(decision, question),
        assign_phase(f"Restore the quorum on {decision.recovery.host}", *make_quorum_script_steps(decision)),
        assign_phase(BRING_UP_PHASE, *etcd_only.make_api_and_node_steps(decision)),
        assign_phase(format_redeploy_phase(decision), *etcd_only.make_etcd_rollout_steps(decision)),
        assign_phase(VERIFY_PHASE, *make_final_check_steps(decision, ends_run=True)),
    )
    return tuple(_add_steps_for_off_hosts(decision, phases))


def _add_steps_for_off_hosts(decision: RestoreTargets, phases: Iterable[Iterable[Step]]) -> Iterator[Step]:
    later_steps = {
        step_keys.ETCD_STARTED: make_record_members_step,
        step_keys.MEMBERS_JOINED: make_wait_for_returned_step,
    }
    for step in chain.from_iterable(phases):
        yield step
        if decision.powered_off_others and step.key in later_steps:
            yield from assign_phase(step.phase, later_steps[step.key](decision))


def _make_stop_phase(decision: RestoreTargets, question: LossQuestion) -> Iterator[Step]:
    """To shorten the outage, quick steps run while the pods are stopping.

    The caches can be read then only if the API servers keep running.
    """
    read_caches = (make_read_caches_step(decision),)
    return assign_phase(
        format_stop_phase(decision),
        *make_confirm_off_steps(decision),
        make_wait_for_rollout_step(decision),
        make_confirmation_step(decision, question),
        *(() if decision.etcd_only else read_caches),
        make_save_resources_step(decision),
        *make_recovery_kubelet_steps(decision),
        *declare_disable_script_moves(decision, make_stop_pods_steps(decision)),
        *make_pod_label_steps(decision),
        *(read_caches if decision.etcd_only else ()),
        make_start_kubelets_step(decision),
        make_stop_containers_step(decision),
        *(make_move_data_step(decision, node) for node in decision.reachable_others),
    )


def make_steps_for_decision(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps of a restore of either kind, from its decision alone."""
    if isinstance(decision, RestoreDecision):
        return make_backup_restore_steps("", decision)
    assert isinstance(decision, QuorumDecision)
    return make_quorum_restore_steps(decision)


def make_restore_procedure(
    kind: str,
    procedure_id: str,
    decision: RestoreTargets,
    title: str,
    source_rows: LabelledLines,
    steps: tuple[Step, ...],
    reasons: tuple[str, ...],
) -> Procedure:
    """Return the procedure with these steps. ``source_rows`` say what is restored."""
    return mark_restore_stages(
        Procedure(
            kind,
            procedure_id,
            decision.cluster,
            title,
            decision,
            steps,
            reasons,
            summary=(("Lost", decision.lost), *source_rows, *summarize_watch(decision)),
            outage=estimate_outage(decision, steps),
            conditions=tuple(iter_restore_conditions(decision, steps)),
            watch=make_watch(decision),
            incomplete=describe_missing_nodes(decision),
            # If no host has data left, only the backup says which cluster this is.
            openshift_id=decision.backup.openshift_id if isinstance(decision, RestoreDecision) else "",
            action="Start",
            noun="restore",
            keep_off_confirmation=next((step.key for step in make_confirm_off_steps(decision)), ""),
            keep_off=tuple(node.node or node.host for node in decision.powered_off_others),
        )
    )


def mark_restore_stages(procedure: Procedure) -> Procedure:
    """Tell the engine where a restore or an undo asks, first stops a pod, and gives up data."""
    preparation = takewhile(
        lambda step: not any(change.path for change in step.changes or ()), procedure.steps
    )
    return replace(
        add_change_report(procedure),
        preparation=frozenset(step.key for step in preparation),
        confirmation=step_keys.CONFIRMATION,
        irreversible_step=step_keys.SCRIPT,
    )
