"""Checks that run before a backup is taken, and checks of its two files on the host afterwards."""

from collections.abc import Sequence

from etcdtui.advice_text import Advice
from etcdtui.etcd.stderr_causes import find_last_error_line
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.openshift.script_errors import UNWRITABLE_BACKUP_DIRECTORY_ADVICE
from etcdtui.procedures.backup import host_selection, verify_on_host
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Gate, StepContext, pass_with_warnings
from etcdtui.procedures.states import GateKind
from etcdtui.remote.runner import Runner
from etcdtui.shell import load_script
from etcdtui.text import format_duration, format_size, join_with_and

ROOT_CHECK_TIMEOUT = 15.0  # seconds
# Time from installation until the cluster's first certificates have been renewed.
FIRST_CERT_RENEWAL_SECONDS = 24 * 3600.0


@precheck(Refusal.NO_HOST)
def check_host_still_suitable(context: StepContext, decision: BackupDecision) -> CheckResult:
    """Check that the planned host can still take the backup. Checks that cannot be made become warnings."""
    view = context.view()
    host_selection.require_backup_possible(view, forced=decision.forced)
    host = next((known_host for known_host in view.hosts if known_host.name == decision.host), None)
    if host is None:
        return CheckResult(
            False, f"{decision.host} is no longer known as a host of {view.name}. Make a new plan."
        )
    candidate = host_selection.assess_backup_source(view, host, decision.layout, decision.need)
    if isinstance(candidate, host_selection.UnsuitableHost):
        remedy = candidate.remedy or "Make a new plan."
        refusal = Advice(f"Cannot back up {decision.host} now: {candidate.reason}.", remedy)
        if candidate.is_unknown:
            return refuse_as_unknown(refusal, Refusal.NO_HOST)
        return CheckResult(False, refusal)
    message = f"{decision.host} is healthy, {format_size(candidate.disk.free)} free on {candidate.disk.path}."
    rollout = host_selection.describe_rollout_check(view)
    warnings = (
        host_selection.describe_skipped_checks(view, host),
        host_selection.describe_unhealthy_members(view),
        *host_selection.list_data_warnings(view),
    )
    if decision.forced:
        return pass_with_warnings(message, *warnings)
    if host_selection.is_rollout_known(view):
        return pass_with_warnings(f"{message} {rollout}", *warnings)
    return pass_with_warnings(message, rollout, *warnings)


@precheck(Refusal.NO_ACCESS)
def check_root_access(context: StepContext, decision: BackupDecision) -> CheckResult:
    return check_backup_access(
        context.runner(decision.host),
        decision.layout.sudo,
        decision.host,
        decision.script,
        decision.directory,
    )


def check_backup_access(
    runner: Runner, sudo: Sequence[str], host: str, script: str, directory: str
) -> CheckResult:
    """Check that ``script`` can be run as root, and that root may write to ``directory``."""
    argv = (*sudo, "sh", "-c", load_script("backup/check"), "etcdtui-check", script, directory)
    result = runner.run(argv, timeout=ROOT_CHECK_TIMEOUT)
    stderr = find_last_error_line(result.stderr_text())
    if result.ok and result.stdout_text().split()[-1:] == ["unwritable"]:
        message = f"{directory} on {host} is not writable. {UNWRITABLE_BACKUP_DIRECTORY_ADVICE}"
        return CheckResult(False, message, code=Refusal.DIRECTORY_UNWRITABLE)
    if result.ok:
        return CheckResult(True, f"{script} can be run as root on {host}.")
    if "sudo" in stderr:
        return CheckResult(
            False,
            f"Commands cannot be run as root on {host}: {stderr}. Give the login user passwordless sudo "
            "there, as OpenShift does for core.",
        )
    if stderr:
        return CheckResult(False, f"Cannot check {script} on {host}: {stderr}.")
    return CheckResult(False, f"{script} is missing on {host} or is not executable.")


@deferred
def check_backup_on_host(context: StepContext, decision: BackupDecision) -> CheckResult:
    """Check on the host that the backup exists, that its checksum matches and that its archive unpacks."""
    runner, sudo = context.runner(decision.host), decision.layout.sudo
    listing = verify_on_host.list_backup_directory(runner, sudo, decision.directory)
    backup = decision.find_backup_in(listing, context)
    if backup is None and decision.stamp:
        return CheckResult(
            False, f"The backup {decision.stamp} is no longer in {decision.directory} on {decision.host}."
        )
    if backup is None:
        return CheckResult(
            False,
            f"The script succeeded, but {decision.directory} on {decision.host} has no backup from this run. "
            "Check the script's output and that directory.",
        )
    problem = verify_on_host.describe_file_problem(backup, decision.in_use)
    if problem:
        return CheckResult(False, problem)
    verification = verify_on_host.verify_files(runner, sudo, backup)
    if verification.checksum_matches is False:
        return CheckResult(
            False,
            f"{_format_snapshot_name(backup)} on {decision.host} is damaged: its checksum does not match. "
            "Do not rely on it. Take another backup.",
        )
    if verification.archive_error or not verification.archive_entries:
        reason = verification.archive_error or "the archive is empty"
        return CheckResult(
            False,
            f"The static resources of the backup {backup.stamp} on {decision.host} cannot be unpacked: "
            f"{reason}. Take another backup.",
        )
    return _make_success_result(decision, backup, verification, listing)


def _make_success_result(
    decision: BackupDecision,
    backup: BackupSet,
    verification: verify_on_host.HostVerification,
    listing: verify_on_host.HostBackupListing,
) -> CheckResult:
    """Return the result for a backup that passed the checks on its host, with any warnings."""
    sorted_files = sorted(backup.files, key=lambda file: file.name)
    files = join_with_and([f"{file.name} ({format_size(file.size)})" for file in sorted_files])
    location_message = f"{files} are in {decision.directory} on {decision.host}."
    permissions_warning = verify_on_host.describe_unsafe_permissions(backup, listing.owners)
    if verification.checksum_matches:
        verified_message = "The snapshot matches its checksum and the static resources can be unpacked."
        return pass_with_warnings(f"{location_message} {verified_message}", permissions_warning)
    checksum_warning = (
        "The static resources can be unpacked; the snapshot's checksum could not be computed there."
    )
    return pass_with_warnings(location_message, checksum_warning, permissions_warning)


def _format_snapshot_name(backup: BackupSet) -> str:
    return backup.snapshot.name if backup.snapshot else f"The snapshot {backup.stamp}"


@deferred
def check_no_leftover_files(context: StepContext, decision: BackupDecision) -> CheckResult:
    """Check that a cancelled backup left no files on the host."""
    listing = verify_on_host.list_backup_directory(
        context.runner(decision.host), decision.layout.sudo, decision.directory
    )
    stamps_in_output = set(verify_on_host.parse_stamps(context.get_step_output("take")))
    previous_newest_stamp = decision.newest
    leftovers = [
        backup
        for backup in listing.backups
        if backup.stamp in stamps_in_output or backup.stamp > previous_newest_stamp
    ]
    names = [f"{file.name} ({format_size(file.size)})" for backup in leftovers for file in backup.files]
    if not names:
        return CheckResult(True, f"No files were left behind in {decision.directory}.")
    return CheckResult(
        False,
        f"Files left behind in {decision.directory} on {decision.host} are not a usable backup: "
        f"{join_with_and(names)}. Remove them when nobody else is taking a backup there.",
    )


@deferred
def make_new_cluster_gate(context: StepContext, cluster: str) -> Gate:
    """Ask for confirmation if the cluster is so new that its first certificates have not been renewed yet."""
    installed_at = host_selection.find_installation_time(context.view())  # the precheck warns without it
    if installed_at is None or context.now() - installed_at >= FIRST_CERT_RENEWAL_SECONDS:
        return Gate()
    ago = format_duration(max(0.0, context.now() - installed_at))
    return Gate(
        GateKind.CONFIRM,
        prompt=f"{cluster} was installed only {ago} ago. Take a backup anyway?",
        facts=(("Risk", "its certificates expire soon, so a later restore will fail"),),
        action="Take it",
    )
