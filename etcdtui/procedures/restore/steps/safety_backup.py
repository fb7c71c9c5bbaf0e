"""Takes a fresh backup of the current state before anything is stopped, if a member still responds.

It uses the host's own script, or etcdctl while a restore pod runs. Neither needs quorum. If no backup is
possible, the restore continues, because the data itself is kept on every host. If a planned backup has to be
skipped, the user confirms that.

OpenShift's script fails beside a restore pod, which is why etcdctl stands in.
"""

from collections.abc import Callable

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import stderr_causes
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.storage.surviving_data import find_newest_survivor
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.openshift.script_errors import ETCDCTL_BUSY_ERROR
from etcdtui.procedures.backup import verify_on_host
from etcdtui.procedures.backup.forced_backup import build_forced_backup_script
from etcdtui.procedures.backup.host_selection import compute_protected_bytes
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import Gate, Goal, HostJob, ProgressFiles, Step, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, FreshBackup, RestoreDecision
from etcdtui.procedures.restore.surveying.host_state import make_host_identity_check
from etcdtui.procedures.restore.surveying.survey import Survey, fetch_host_report
from etcdtui.procedures.restore.surveying.survey_data import is_host_reachable
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_size, sanitize

CONTINUE_WITHOUT_STEP_KEY = "without"
BACKUP_TIMEOUT = 900  # seconds; a snapshot from a hung member would never finish
REFRESH_TIMEOUT = 10.0  # seconds for querying every source again
RESERVE_BYTES = 64 << 20  # free space required beyond the snapshot
BACKUP_BYTES_PER_SECOND = 50 << 20  # for time estimates
TIMED_OUT_EXIT_CODE = 124  # of the timeout command


def choose_fresh_backup_host(survey: Survey) -> FreshBackup:
    """Choose the reachable, running member with the newest data. The result has no host if there is none."""
    view = survey.view
    reachable_hosts = {host.name for host in view.hosts if is_host_reachable(host)}
    running_members = [
        survivor for survivor in survey.survivors if survivor.running and survivor.host in reachable_hosts
    ]
    newest = find_newest_survivor(running_members)
    if newest is None:
        return FreshBackup(
            why="No etcd member responds, so no snapshot can be taken. The data on the disks is kept."
        )
    if not _can_start_job(survey, newest.host):
        # Another member will do only if its backup misses nothing.
        healthy_names = {row.member.name for row in assess_cluster(view).health.members if row.is_healthy}
        substitutes = [
            survivor
            for survivor in running_members
            if _can_start_job(survey, survivor.host)
            and (survivor.position == newest.position or {survivor.name, newest.name} <= healthy_names)
        ]
        newest = find_newest_survivor(substitutes) or newest
    return FreshBackup(newest.host, newest.size)


def _can_start_job(survey: Survey, host: str) -> bool:
    report = survey.reports.get(host)
    return not (isinstance(report, HostReport) and report.job_directory_fault)


def make_fresh_backup_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    step = _make_fresh_backup_step(decision)
    is_backup_planned = isinstance(step.action, HostJob)
    if is_backup_planned:
        return (step, _make_continue_without_backup_step())
    return (step,)


def _make_fresh_backup_step(decision: RestoreDecision) -> Step:
    """Return the step that takes the fresh backup. If no host can take one, the step is always skipped."""
    title = "Back up the current state"
    fresh = decision.fresh
    node = _find_fresh_backup_node(decision)
    if node is None:
        explanation = "It may be needed if the restore fails."
        result = CheckResult(True, fresh.why or "No etcd member responds.")
        return Step(
            key=step_keys.FRESH_BACKUP, title=title, explanation=explanation, skip_if=lambda context: result
        )
    directory, layout = decision.fresh_backup_directory, node.layout
    return Step(
        key=step_keys.FRESH_BACKUP,
        title=title,
        explanation=f"It may be needed if the restore fails ({format_size(fresh.size)}).",
        action=HostJob(
            _build_backup_command(decision, node),
            directory=layout.resolve(layout.jobs),
            progress_files=ProgressFiles(directory, "snapshot_"),
            expected_bytes=fresh.size or None,
            explain=_make_failure_explainer(node),
            retry_on=ETCDCTL_BUSY_ERROR,
            repeatable=True,
        ),
        host=node.host,
        prechecks=(make_host_identity_check(node),),
        skip_if=_check_backup_impossible(decision, node),
        goal=Goal(check_fresh_backup_taken(decision, node), timeout=10.0, needs_pod=False),
        cancel_note=f"The script stops. What it left in {directory} is not a usable backup.",
        estimate=10.0 + fresh.size / BACKUP_BYTES_PER_SECOND,
        changes=(StepChange(f"a fresh backup is in {directory}", host=node.host),),
        derive_changes=lambda history: (_make_fresh_backup_change(node, directory, history),),
    )


def _build_backup_command(decision: RestoreDecision, node: ControlPlaneNode) -> tuple[str, ...]:
    layout = node.layout
    prefix = (*layout.sudo, "timeout", "-k", "10", str(BACKUP_TIMEOUT))
    return (*prefix, *build_forced_backup_script(layout, decision.fresh_backup_directory, node.client_url))


def _make_fresh_backup_change(node: ControlPlaneNode, directory: str, history: StepHistory) -> StepChange:
    incomplete_note = "" if history.succeeded else ", possibly incomplete,"
    return StepChange(f"a fresh backup{incomplete_note} is in {directory}", host=node.host)


def _make_continue_without_backup_step() -> Step:
    """Return the step that asks for confirmation if the planned backup was impossible.

    This way, the user reads why before the cluster goes down.
    """

    def check_prompt_not_needed(context: StepContext) -> CheckResult:
        # This fact is recorded when the step's ``skip_if`` passes, that is, if no backup was possible.
        was_impossible = context.get_fact(step_keys.FRESH_BACKUP, "not_needed") is True
        if was_impossible:
            return CheckResult(False, "none was tried.")
        if context.get_fact(step_keys.FRESH_BACKUP, "skipped") is True:
            return CheckResult(True, "you have already chosen to continue without it.")
        return CheckResult(True, "a fresh backup was possible, so there is nothing to confirm.")

    def make_gate(context: StepContext) -> Gate:
        return Gate(
            GateKind.CONFIRM,
            prompt=f"{context.get_step_message(step_keys.FRESH_BACKUP)} Continue without a fresh backup?",
        )

    return Step(
        key=CONTINUE_WITHOUT_STEP_KEY,
        title="Continue without a fresh backup",
        explanation="You are asked only if none could be taken.",
        gate=Gate(GateKind.CONFIRM, prompt="You are asked only if none could be taken."),
        make_gate=make_gate,
        skip_if=check_prompt_not_needed,
        skippable=False,
    )


def _find_fresh_backup_node(decision: RestoreDecision) -> ControlPlaneNode | None:
    nodes = (decision.recovery, *decision.reachable_others)
    return next((node for node in nodes if node.host == decision.fresh.host), None)


@deferred
def _check_backup_impossible(
    context: StepContext, decision: RestoreDecision, node: ControlPlaneNode
) -> CheckResult:
    """Pass, with the reason, if no backup is possible now. The step is then skipped."""
    consequence = "No fresh backup is taken; the data on every host is kept."
    view = context.refresh_view(REFRESH_TIMEOUT)
    endpoint = next((candidate for candidate in view.endpoints if candidate.url == node.client_url), None)
    if endpoint is None or endpoint.status.get_if_fresh(view.now, endpoint.max_age) is None:
        return CheckResult(True, f"etcd on {node.host} has stopped responding. {consequence}")
    host = next((candidate for candidate in view.hosts if candidate.name == node.host), None)
    try:
        host_report = fetch_host_report(context, host) if host is not None else None
    except EtcdTuiError as exc:
        return CheckResult(True, f"{node.host} cannot be checked: {exc.message} {consequence}")
    free_bytes = 0
    if host_report is not None:
        free_bytes, _ = host_report.disks.get("folder", (0, ""))
    protected_bytes = compute_protected_bytes(host.facts.value) if host and host.facts.value else 0
    required_bytes = decision.fresh.size + max(RESERVE_BYTES, protected_bytes)
    if node == decision.recovery:
        # Leave enough space for the restore itself, which has priority.
        required_bytes += decision.backup.size + decision.data_size + decision.backup.snapshot.size
    if free_bytes < required_bytes:
        directory = decision.fresh_backup_directory
        return CheckResult(
            True,
            f"{directory} needs {format_size(required_bytes)}, but only {format_size(free_bytes)} is free. "
            f"{consequence}",
        )
    return CheckResult(False, f"{node.host} is responding, and has enough space for a fresh backup.")


@deferred
def check_fresh_backup_taken(
    context: StepContext, decision: RestoreDecision, node: ControlPlaneNode
) -> CheckResult:
    """Check that both files exist, and that the snapshot matches its checksum."""
    runner, sudo, directory = context.runner(node.host), node.layout.sudo, decision.fresh_backup_directory
    backup_sets = verify_on_host.list_backup_directory(runner, sudo, directory).backups
    if not backup_sets:
        return CheckResult(False, f"{directory} on {node.host} holds no backup.")
    backup_set = backup_sets[0]  # an earlier attempt may have left files
    problem = verify_on_host.describe_file_problem(backup_set, 0)
    if problem:
        return CheckResult(False, problem)
    verification = verify_on_host.verify_files(runner, sudo, backup_set)
    if (
        verification.checksum_matches is False
        or verification.archive_error
        or not verification.archive_entries
    ):
        return CheckResult(False, f"The fresh backup in {directory} on {node.host} is damaged.")
    snapshot_bytes = backup_set.snapshot.size if backup_set.snapshot else 0
    checksum_text = (
        "its checksum matches" if verification.checksum_matches else "checksum could not be computed there"
    )
    return CheckResult(
        True,
        f"A fresh backup of {node.host} is in {directory}: {format_size(snapshot_bytes)}, {checksum_text}.",
    )


def _make_failure_explainer(node: ControlPlaneNode) -> Callable[[int, str], str]:
    def explain_failure(exit_code: int, output: str) -> str:
        prefix = f"No fresh backup could be taken on {node.host}: "
        advice = " Nothing has been stopped. Try again, or skip it: the data on every host is kept."
        if exit_code == TIMED_OUT_EXIT_CODE:
            return f"{prefix}it did not finish within {BACKUP_TIMEOUT // 60} min.{advice}"
        reason = sanitize(stderr_causes.find_last_error_line(output), 200) or "the script printed nothing"
        return f"{prefix}{reason} (exit code {exit_code}).{advice}"

    return explain_failure
