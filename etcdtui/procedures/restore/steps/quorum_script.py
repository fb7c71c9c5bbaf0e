"""The steps around quorum-restore.sh, which starts etcd with the data of one host, as the only member."""

from etcdtui.errors import NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase, UnreadableDatabase
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift import releases
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, HostJob, Step, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import QuorumDecision, RestoreTargets
from etcdtui.procedures.restore.questions import LossQuestion
from etcdtui.procedures.restore.script_output import advise_new_plan
from etcdtui.procedures.restore.script_progress import make_script_watcher
from etcdtui.procedures.restore.steps.checks.check_etcd import (
    find_recovery_etcd_access,
    make_start_facts,
    read_restored_status,
)
from etcdtui.procedures.restore.steps.checks.discarded_entries import (
    DISCARDED_ENTRIES_FACT,
    describe_discarded_entries,
    read_discarded_count,
)
from etcdtui.procedures.restore.steps.checks.larger_loss import describe_accepted_loss
from etcdtui.procedures.restore.steps.failed_script import (
    check_restored_etcd_started,
    make_failure_diagnoser,
    report_state_after_cancel,
)
from etcdtui.procedures.restore.steps.hanging_api_servers import make_api_server_steps
from etcdtui.procedures.restore.steps.pod_start import (
    make_etcd_start_goal,
    make_pod_start_step,
)
from etcdtui.procedures.restore.steps.raise_revision import (
    make_raise_raft_index_step,
)
from etcdtui.procedures.restore.steps.run_script import (
    check_script_completed,
    list_script_checks,
    make_safety_copy_step,
)
from etcdtui.procedures.restore.steps.script_changes import (
    describe_script_cancellation,
    list_script_changes,
    make_script_change_reporter,
)
from etcdtui.procedures.restore.steps.usual_pod import make_usual_pod_steps
from etcdtui.procedures.restore.surveying.host_state import (
    read_restore_host_state,
)
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.remote.etcd_data import read_database_position
from etcdtui.text import format_number


def make_quorum_script_steps(decision: QuorumDecision) -> tuple[Step, ...]:
    return (
        make_safety_copy_step(decision),
        make_raise_raft_index_step(decision),
        _make_run_script_step(decision),
        *make_api_server_steps(decision),
        make_pod_start_step(decision),
        _make_wait_for_etcd_step(decision),
        *make_usual_pod_steps(decision),
    )


def _make_run_script_step(decision: QuorumDecision) -> Step:
    recovery, host = decision.recovery, decision.recovery.host
    return Step(
        key=step_keys.SCRIPT,
        title=f"Restore the quorum on {host}",
        explanation="OpenShift's own script starts etcd with the data of this host, as its only member.",
        action=HostJob(
            (*recovery.layout.sudo, decision.script_path),
            directory=recovery.layout.resolve(recovery.layout.jobs),
            diagnose=make_failure_diagnoser(decision, releases.QUORUM_RESTORE_SCRIPT_NAME),
            watch=make_script_watcher(decision, script=releases.QUORUM_RESTORE_SCRIPT_NAME),
            after_cancel=report_state_after_cancel(decision),
        ),
        host=host,
        covered_gate=make_quorum_question(decision).gate,
        prechecks=(*list_script_checks(decision), _check_survivor_revision(decision)),
        goal=Goal(
            check_script_completed(decision, releases.QUORUM_RESTORE_SCRIPT_NAME),
            timeout=1.0,
            polls=PollScope.NOTHING,
            needs_pod=False,
        ),
        polls=PollScope.MEMBERS,
        already_done=check_restored_etcd_started(decision),
        cancel_note=describe_script_cancellation(),
        skippable=False,
        estimate=2.0,  # It only copies a manifest, because etcd has stopped already.
        changes=list_script_changes(decision),
        derive_changes=make_script_change_reporter(decision),
    )


def make_quorum_question(decision: QuorumDecision) -> LossQuestion:
    return LossQuestion(
        _make_script_gate(decision, decision.lost),
        lambda context: _make_script_gate(decision, describe_accepted_loss(decision, context)),
    )


def _make_script_gate(decision: QuorumDecision, lost: str) -> Gate:
    recovery = decision.recovery
    return Gate(
        GateKind.PHRASE,
        decision.phrase,
        f"Continue {decision.cluster} with only the data on {recovery.host}? Lost: {lost.rstrip('.')}.",
        facts=(
            ("Data", f"revision {format_number(decision.planned_revision)}"),
            ("Undo", f"{format_key(WriteKey.UNDO_RESTORE)}, as long as the copied data is kept"),
        ),
        command=format_typed_command((*recovery.layout.sudo, decision.script_path)),
        action="Restore",
    )


@precheck(Refusal.DATA_MISSING)
def check_survivor_has_data(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the data directory exists. Without it, the pod would start an empty cluster."""
    recovery = decision.recovery
    if not read_restore_host_state(decision, recovery, context, with_containers=False).has_data:
        return CheckResult(
            False,
            f"{recovery.host} has no {recovery.member_directory}, so etcd would start empty. "
            f"{advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    return CheckResult(True, f"{recovery.host} still has its data.")


@precheck(Refusal.DATA_MISSING)
def _check_survivor_revision(context: StepContext, decision: QuorumDecision) -> CheckResult:
    recovery = decision.recovery
    runner, sudo = context.runner(recovery.host), recovery.layout.sudo
    data_directory = recovery.layout.resolve(recovery.layout.data)
    try:
        position = read_database_position(runner, sudo, data_directory).position
    except (NotFound, DamagedDatabase, UnreadableDatabase) as exc:
        return CheckResult(
            False,
            f"The data on {recovery.host} cannot be read: {exc.message} {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    revision_text = format_number(position.revision)
    if position.revision < decision.planned_revision:
        return CheckResult(
            False,
            f"The data on {recovery.host} is at revision {revision_text}, "
            f"but was at {format_number(decision.planned_revision)}, "
            f"so it is not the same data. {advise_new_plan()}",
            code=Refusal.FILE_CHANGED,
        )
    return CheckResult(True, f"The data on {recovery.host} is at revision {revision_text}.")


def _make_wait_for_etcd_step(decision: QuorumDecision) -> Step:
    host = decision.recovery.host

    def check_etcd_has_data(context: StepContext) -> CheckResult:
        status = read_restored_status(decision, context, find_recovery_etcd_access(decision, context))
        if isinstance(status, CheckResult):
            return status
        if status.revision < decision.planned_revision:
            return CheckResult(
                False,
                f"etcd on {host} is at revision {format_number(status.revision)}, but its data was at "
                f"{format_number(decision.planned_revision)}. This is not the same data.",
            )
        loss_message = f"Lost: {describe_accepted_loss(decision, context).rstrip('.')}."
        discarded_count = read_discarded_count(context, decision.recovery)
        return CheckResult(
            True,
            f"etcd on {host} is healthy without the old members, "
            f"at revision {format_number(status.revision)} (before: "
            f"{format_number(decision.planned_revision)}). {loss_message} "
            f"{describe_discarded_entries(discarded_count)}".rstrip(),
            {**make_start_facts(status), DISCARDED_ENTRIES_FACT: discarded_count},
        )

    return Step(
        key=step_keys.ETCD_STARTED,
        title=f"Wait for etcd on {host}",
        explanation="It must be the only member and hold all its data.",
        host=host,
        goal=make_etcd_start_goal(decision, check_etcd_has_data),
        skippable=False,
        estimate=10.0,  # Unlike the usual pod, this one does not wait for its ports.
    )
