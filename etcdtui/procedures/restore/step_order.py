"""The order of a restore's steps. To add a step, write it in ``steps/`` and list it here.

A step declares what it moves on a host in ``changes``, using ``steps/moved_files``, and the undo follows
those declarations. With ``added_later``, a restore that was started without the step resumes without it.
"""

from __future__ import annotations

from itertools import chain

from etcdtui.openshift.restore_scripts import restores_quorum
from etcdtui.procedures.accept_steps import ask_to_accept
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.restore.change_report import reporting
from etcdtui.procedures.restore.decision import QuorumDecision, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.phases import BRING_UP, CHECK, REDEPLOY, STOP, VERIFY, in_phase
from etcdtui.procedures.restore.steps import etcd_only
from etcdtui.procedures.restore.steps.bring_up_api import back_steps
from etcdtui.procedures.restore.steps.check_hosts import as_planned, check_step, fit
from etcdtui.procedures.restore.steps.final_checks import end_steps, missing
from etcdtui.procedures.restore.steps.quorum_script import run_quorum_steps
from etcdtui.procedures.restore.steps.report import report_steps
from etcdtui.procedures.restore.steps.restart_ovn import ovn_steps
from etcdtui.procedures.restore.steps.rollout import rollout_steps
from etcdtui.procedures.restore.steps.run_script import copy_to_host_steps, run_steps
from etcdtui.procedures.restore.steps.running_rollout import make_wait_step
from etcdtui.procedures.restore.steps.safety_backup import fresh_steps
from etcdtui.procedures.restore.steps.stop_hosts import off_steps, stop_steps


def restore_steps(procedure_id: str, decided: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps that restore a backup.

    Since OpenShift 4.18, only etcd is stopped and redeployed.
    """
    new, recovery = decided.etcd_only, decided.recovery.host
    stop = etcd_only.stop(decided) if new else stop_steps(decided)
    back = etcd_only.back(decided) if new else back_steps(decided)
    rollout = etcd_only.rollout(decided) if new else rollout_steps(decided)
    phases = (
        in_phase(CHECK, check_step(decided, fit(decided)), *map(ask_to_accept, decided.accept)),
        in_phase(f"Copy the backup to {recovery}", *copy_to_host_steps(decided), *fresh_steps(decided)),
        in_phase(STOP, *off_steps(decided), make_wait_step(decided), *stop),
        in_phase(f"Restore etcd on {recovery}", *run_steps(decided)),
        in_phase(BRING_UP, *back, *ovn_steps(decided)),
        in_phase(REDEPLOY, *rollout),
        in_phase(VERIFY, *end_steps(decided), *report_steps(procedure_id, decided)),
    )
    return tuple(chain.from_iterable(phases))


def quorum_steps(decided: QuorumDecision) -> tuple[Step, ...]:
    """Return the steps that restore from one member's data. The script was added in OpenShift 4.18."""
    fits = as_planned(decided, (0, 0), "quorum-restore.sh, certificates and disk space", restores_quorum)
    phases = (
        in_phase(CHECK, check_step(decided, fits), *map(ask_to_accept, decided.accept)),
        in_phase(STOP, *off_steps(decided), make_wait_step(decided), *etcd_only.stop(decided)),
        in_phase(f"Restore the quorum on {decided.recovery.host}", *run_quorum_steps(decided)),
        in_phase(BRING_UP, *etcd_only.answering(decided)),
        in_phase(REDEPLOY, *etcd_only.rollout(decided)),
        in_phase(VERIFY, *end_steps(decided, last=True)),
    )
    return tuple(chain.from_iterable(phases))


def steps_of(decided: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps of a restore of either kind, from its decision alone."""
    if isinstance(decided, RestoreDecision):
        return restore_steps("", decided)
    assert isinstance(decided, QuorumDecision)
    return quorum_steps(decided)


def restoring(
    kind: str,
    procedure_id: str,
    decided: RestoreTargets,
    title: str,
    basis: tuple[str, str],
    steps: tuple[Step, ...],
    reasons: tuple[str, ...],
) -> Procedure:
    """Return the procedure with these steps. ``source_row`` is the summary row that says what is restored."""
    down = f"etcd and the API of {decided.cluster}, until {decided.recovery.host} responds"
    return reporting(
        Procedure(
            *(kind, procedure_id, decided.cluster, title, decided, steps, reasons),
            summary=(("Lost", decided.lost), basis, ("Down", down)),
            left=missing(decided),
            action="Start",
            noun="restore",
        )
    )
