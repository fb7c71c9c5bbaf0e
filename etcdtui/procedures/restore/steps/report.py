"""The last steps of a restore: a new backup, and the report."""

import time
from collections.abc import Iterator
from dataclasses import replace

from etcdtui.config.user import get_state_directory
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.host_selection import RESERVE_BYTES
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import Gate, LocalWork, Reporter, Step, StepContext, cover_gate
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.journal import report_files
from etcdtui.procedures.replace.steps import backup_steps
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import get_backup, locate_local_backup
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.outage import describe_measured_outage
from etcdtui.procedures.restore.returning.record import describe_returns
from etcdtui.procedures.restore.step_facts import get_safety_copy
from etcdtui.procedures.restore.steps.checks.final_checks import list_remaining_tasks, report_remaining_tasks
from etcdtui.procedures.restore.steps.checks.larger_loss import describe_accepted_loss
from etcdtui.procedures.restore.steps.checks.stale_watches import assess_stale_watches, describe_current_loss
from etcdtui.procedures.restore.steps.checks.verify_backup import list_accepted_risks
from etcdtui.procedures.restore.steps.rollout import REFRESH_TIMEOUT
from etcdtui.procedures.restore.transfers import estimate_reading_seconds
from etcdtui.procedures.states import StepState
from etcdtui.text import format_number, join_with_and, sanitize

APPLICATION_OWNER_CHECKLIST = (
    "Databases and queues whose operators keep state in the API: does that state match their volumes?",
    "Volumes and claims created or deleted since the backup: is any storage orphaned or missing?",
    "Deployments, routes, secrets and config maps changed since the backup: reapply them from your source.",
    "Users, role bindings and tokens created or revoked since the backup: repeat any revocations.",
    "Nodes and machines added or removed since the backup: join them again, or delete them again.",
    "Jobs and cron jobs that ran since the backup: they may run again.",
)
"""Checks that only the owners of applications can make."""
SURVIVOR_CHECKLIST = (
    "Changes that were made just before quorum was lost: are they there? Repeat those that are not.",
    "Volumes, nodes and machines created or deleted at that time: is anything orphaned or missing?",
)


def make_backup_and_report_steps(procedure_id: str, decision: RestoreDecision) -> tuple[Step, ...]:
    # While a host is off, the rollout of the etcd operator never ends, and cluster-backup.sh refuses.
    new_backup_steps = () if decision.missing_nodes else _make_new_backup_steps(procedure_id, decision)
    return (*new_backup_steps, _make_report_step(decision))


def _make_new_backup_steps(procedure_id: str, decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the optional steps of a new backup.

    They keep their usual keys, except for "prove", which the restore itself uses.
    """
    recovery, expected_bytes = decision.recovery, decision.backup.snapshot.size
    backup_decision = BackupDecision(
        host=recovery.host,
        layout=recovery.layout,
        need=2 * expected_bytes + RESERVE_BYTES,
        expected=expected_bytes,
        in_use=0,
        newest=decision.newest,
        stores=decision.stores,
    )
    prompt = "Take a backup now? Older ones are from before the restore."
    steps = backup_steps.make_optional_backup_steps(
        procedure_id, decision.cluster, backup_decision, prompt, has_backup=None
    )
    return tuple(_adapt_backup_step(step, decision) for step in steps)


def _adapt_backup_step(step: Step, decision: RestoreDecision) -> Step:
    """Return the backup step with the changes and the time estimate that apply in a restore."""
    recovery = decision.recovery
    reading_seconds = estimate_reading_seconds(decision)
    match step.key:
        case "take":
            directory = recovery.layout.resolve(recovery.layout.backups)
            change = StepChange(f"a new backup is in {directory}", host=recovery.host)
            return replace(_ask_only_if_unusual(step), estimate=15.0 + reading_seconds, changes=(change,))
        case "bring":
            estimate = 5.0 + (decision.transfers.download_seconds or 0.0)
            return replace(step, estimate=estimate, changes=(), is_optional=True)
        case "prove":  # The step that verifies the restored backup already has this key.
            return replace(step, key="prove anew", estimate=reading_seconds, changes=())
    return replace(step, estimate=5.0, changes=())


def _ask_only_if_unusual(step: Step) -> Step:
    """The user may have left after the restore's confirmation."""

    def make_gate(context: StepContext) -> Gate:
        gate = step.make_gate(context) if step.make_gate else step.gate
        return Gate() if gate.as_fact else gate

    return replace(cover_gate(step), make_gate=make_gate)


def _make_report_step(decision: RestoreDecision) -> Step:
    return Step(
        key="report",
        title="Write the report",
        explanation="It lists what was restored, what was lost, and what application owners must check.",
        action=LocalWork(_write_report(decision)),
        skippable=False,
        estimate=5.0,
        changes=(),
    )


@deferred_work
def _write_report(context: StepContext, report: Reporter, decision: RestoreDecision) -> CheckResult:
    """Log the report and save it to a file. The step passes even if the file cannot be written."""
    view = context.refresh_view(REFRESH_TIMEOUT)
    lines = list(_format_report_lines(decision, view, context))
    for line in lines:
        report.log(line)
    try:
        directory = get_state_directory() / "reports"
        path = report_files.save_report(
            directory, f"restore-{decision.cluster}", "\n".join(lines) + "\n", context.now()
        )
        saved_message = f"The report is in {path}."
    except EtcdTuiError as exc:
        saved_message = f"The report could not be saved: {exc.message}"
    result, lost_writes = f"is restored to {decision.backup.when}", "after the backup"
    if decision.old_data:
        result, lost_writes = "has the data from before the restore again", "since the restore"
    if decision.source.is_survivor:
        result = f"continues with the data of {decision.recovery.host}"
        lost_writes = "just before quorum was lost"
    owner_advice = f"Have application owners check what was written {lost_writes}. {saved_message}"
    message = f"{decision.cluster} {result}. {assess_cluster(view).health.summary}"
    message = f"{message} {describe_measured_outage(decision, context.get_step_history)}".strip()
    advice = [owner_advice]
    directory = locate_local_backup(decision, context)
    if decision.makes_backup and directory.exists():
        advice.append(f"Once you have a new backup, delete the downloaded old data: {directory}")
    tasks = (RemainingTask(text, is_later=True) for text in advice)
    return CheckResult(True, message, report_remaining_tasks(decision, context, *tasks))


def _format_time_with_zone(timestamp: float) -> str:
    """Format a time with its zone, because the report is also read in other places."""
    return time.strftime("%Y-%m-%d %H:%M:%S %z", time.localtime(timestamp))


def _format_report_lines(decision: RestoreDecision, view: ClusterView, context: StepContext) -> Iterator[str]:
    """Yield the lines of the report, in Markdown."""
    backup, recovery = get_backup(decision, context), decision.recovery
    if decision.source.is_survivor:
        yield f"# {sanitize(decision.cluster)} continues with the data of {recovery.host}"
    else:
        yield f"# {sanitize(decision.cluster)} was restored to {backup.when}"
    yield ""
    yield f"- written {_format_time_with_zone(context.now())}"
    if decision.old_data:
        yield f"- from the data before the restore of {_format_time_with_zone(backup.taken)}, to undo it"
    elif decision.source.is_survivor:
        yield f"- from the database of {recovery.host}, as it was when its etcd had stopped"
    else:
        yield f"- from the backup {backup.stamp}, taken {_format_time_with_zone(backup.taken)}"
    keys = f" and {backup.live_keys} keys" if backup.live_keys else "; its keys were not counted"
    yield f"- with revision {format_number(backup.revision)}{keys}"
    if decision.verifies_on_host:
        yield f"- {context.get_step_message(step_keys.VERIFY)}"
    yield f"- on {recovery.host}, using its own cluster-restore.sh"
    describe_loss = describe_accepted_loss if decision.source.is_survivor else describe_current_loss
    yield f"- lost: {describe_loss(decision, context)}"
    if outage := describe_measured_outage(decision, context.get_step_history):
        yield f"- {outage}"
    if returns := describe_returns(decision, context):
        yield f"- {returns}"
    for risk in list_accepted_risks(decision, context):
        is_main = risk in decision.accept and risk not in decision.extra_risks
        phrase = context.get_step_history(step_keys.CONFIRMATION).phrase if is_main else risk.phrase
        method = f" by typing “{sanitize(phrase)}”" if phrase else ""
        yield f"- accepted{method}: {sanitize(risk.sentence, 1000)}"
    watch_risk = assess_stale_watches(decision, context)
    if not watch_risk.clients_may_be_stale:  # otherwise it is listed among the remaining tasks
        yield f"- {watch_risk.summary}: {watch_risk.explanation}."
    yield f"- {assess_cluster(view).health.summary}"
    members = view.members.value
    if members is not None:
        member_labels = [f"{member.label} ({member.hex_id})" for member in members.members]
        yield f"- members: {join_with_and(member_labels)}"
    yield ""
    yield "## What is kept"
    yield ""
    if context.get_step_history(step_keys.FRESH_BACKUP).state is StepState.DONE:
        yield (
            f"- {decision.fresh.host}: {decision.fresh_backup_directory}, the backup taken before the restore"
        )
    if get_safety_copy(context).revision:
        yield f"- {recovery.host}: {decision.safety_copy}, a copy of its old data"
        yield f"- {recovery.host}: {decision.moved_data}, what the script moved away"
    else:  # its data was missing or damaged
        yield f"- {context.get_step_message(step_keys.SAFETY_COPY)}"
    for node in decision.reachable_others:
        if context.get_step_history(step_keys.name_data_move(node.host)).has_started:
            yield f"- {node.host}: {decision.get_moved_data_path(node)}, its old data"
    yield ""
    yield "## What is left to do"
    yield ""
    for task in list_remaining_tasks(decision, context):
        yield f"- {task}"
    yield ""
    yield "## What application owners must check"
    yield ""
    for task in SURVIVOR_CHECKLIST if decision.source.is_survivor else APPLICATION_OWNER_CHECKLIST:
        yield f"- [ ] {task}"
