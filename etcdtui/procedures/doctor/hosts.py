"""Check one host: SSH, sudo, OpenShift's scripts, the job directory, and the directory for a backup.

The checks stop at a failure that the later ones would only repeat.

cluster-restore.sh is recognised by its commands. cluster-backup.sh only has to be executable.
"""

import posixpath
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from etcdtui import errors
from etcdtui.config.clusters import ClusterConfig, SshOptions
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.retention import MANUAL_REMOVAL_CAUTION
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import ACCESS_FAULTS
from etcdtui.openshift.host.host_output import make_script_error
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport, list_missing_script_inputs, recognise_restore_script
from etcdtui.openshift.script_errors import UNWRITABLE_BACKUP_DIRECTORY_ADVICE
from etcdtui.procedures.backup.checks import check_backup_access
from etcdtui.procedures.backup.host_selection import UnsuitableHost, compute_required_bytes, find_backup_disk
from etcdtui.procedures.doctor.results import DoctorCode, DoctorResult, Topic, assign_subject
from etcdtui.procedures.restore.surveying.survey import find_node_name, run_report_script
from etcdtui.remote import background_jobs
from etcdtui.remote.command_wrapping import LOGIN_SHELL_HINT
from etcdtui.remote.runner import Runner
from etcdtui.remote.ssh.known_hosts import KnownHostsUnreadable
from etcdtui.shell import load_script
from etcdtui.text import join_with_and

COMMAND_TIMEOUT = 12.0  # seconds for a short command; the runner adds the time for a slow login
ROOT_TOPICS = (Topic.SCRIPTS, Topic.JOBS, Topic.DISK_SPACE)
_NO_SSH_CODES = (DoctorCode.UNREACHABLE, DoctorCode.CONNECTION_REFUSED, DoctorCode.HOST_KEY_UNKNOWN)


def check_host(
    view: ClusterView, host: HostView, layout: Layout, ssh: Runner, ignored_keywords: Sequence[str] = ()
) -> list[DoctorResult]:
    """Check the SSH login, sudo, the scripts, the job directory and the disk space of one host.

    The checks stop at a failure that the later ones would only repeat. Those are reported as blocked.
    """
    notes = (f"Ignored in ssh_config: {join_with_and(ignored_keywords)}.",) if ignored_keywords else ()
    try:
        ssh.run(("true",), timeout=COMMAND_TIMEOUT)
    except errors.EtcdTuiError as error:
        failure = explain_ssh_error(error)
        return [replace(failure, details=(*failure.details, *notes))]
    results = [DoctorResult(Topic.SSH, DoctorCode.OK, "The login works.", details=notes)]
    checks: dict[Topic, Callable[[], DoctorResult]] = {
        Topic.SUDO: lambda: _check_sudo(ssh, layout),
        Topic.SCRIPTS: lambda: _check_scripts(
            ssh, layout, run_report_script(ssh, layout, view, host), find_node_name(view, host)
        ),
        Topic.JOBS: lambda: check_job_directory(ssh, layout),
        Topic.DISK_SPACE: lambda: (
            _check_backup_directory(ssh, layout) or _check_disk_space(view, host, layout)
        ),
    }
    pending = list(checks)
    for topic, check in checks.items():
        pending.remove(topic)
        try:
            result = check()
        except errors.EtcdTuiError as error:
            no_answer = DoctorResult(
                topic, DoctorCode.NO_ANSWER, "No usable answer.", error.hint, details=(error.message,)
            )
            return [*results, replace(no_answer, blocked=tuple(pending))]
        # A full disk also ends the checks, because jobs and backups usually share one.
        if result.code in (DoctorCode.SUDO_REFUSED, DoctorCode.DISK_FULL):
            return [*results, replace(result, blocked=tuple(pending))]
        results.append(result)
    return results


def explain_ssh_error(error: errors.EtcdTuiError) -> DoctorResult:
    """Return the result for a failed SSH login, with a remedy. It blocks all other checks of that host."""
    result = DoctorResult(
        Topic.SSH, DoctorCode.UNREACHABLE, "Unreachable.", error.hint, details=(error.message,)
    )
    match error:
        case KnownHostsUnreadable():
            result = replace(
                result,
                code=DoctorCode.HOST_KEY_UNKNOWN,
                message="The known hosts cannot be read, so the host key was not checked.",
                details=(error.reason,),
            )
        case errors.HostKeyUnknown():
            result = replace(
                result,
                code=DoctorCode.HOST_KEY_UNKNOWN,
                message="The host key is unknown.",
                remedy="Open the dashboard to compare and trust the fingerprint:",
                commands=(("etcdtui",),),
                details=(),
            )
        case errors.HostKeyChanged():
            result = replace(
                result, code=DoctorCode.HOST_KEY_CHANGED, message="The host key is not accepted."
            )
        case errors.AuthFailed():
            result = replace(result, code=DoctorCode.LOGIN_REFUSED, message="The login was refused.")
        case errors.ConnectionRefused():
            result = replace(
                result,
                code=DoctorCode.CONNECTION_REFUSED,
                message="The connection was refused.",
                remedy="Check the port, or run on the console:",
                commands=(("sudo", "systemctl", "start", "sshd"),),
            )
        case errors.ConfigError():
            result = replace(
                result, code=DoctorCode.BAD_CONFIGURATION, message="Its settings cannot be used."
            )
    return replace(result, blocked=(Topic.SUDO, *ROOT_TOPICS))


def explain_no_host(config: ClusterConfig, view: ClusterView) -> DoctorResult:
    external_manager = find_external_manager(view)
    result = DoctorResult(
        Topic.SSH, DoctorCode.NO_ANSWER, "No host is known.", blocked=(Topic.SUDO, *ROOT_TOPICS)
    )
    if config.kubeconfig is None:
        remedy = "Set hosts or a kubeconfig in clusters.toml."
        return replace(result, code=DoctorCode.BAD_CONFIGURATION, remedy=remedy)
    if external_manager:
        return replace(result, remedy=external_manager.hint)
    remedy = "Connect to any control plane node over SSH, which works without the API:"
    return replace(result, remedy=remedy, commands=(("etcdtui", "--ssh", "core@NODE"),))


def explain_members_without_host(view: ClusterView) -> list[DoctorResult]:
    """Report the members that have no known host. They were not checked, and no procedure reaches them."""
    members = view.members.value.members if view.members.value else ()
    names = tuple(
        member.name
        for member in members
        if member.name and view.is_name_owner(member) and not view.find_member_host(member)
    )
    remedy = "Add its host to clusters.toml under the member's name."
    result = DoctorResult(
        Topic.SSH, DoctorCode.NO_ANSWER, "No host is known for this member.", remedy, subjects=names
    )
    return [replace(result, blocked=(Topic.SUDO, *ROOT_TOPICS))] if names else []


def _check_sudo(ssh: Runner, layout: Layout) -> DoctorResult:
    completed = ssh.run((*layout.sudo, "true"), timeout=COMMAND_TIMEOUT)
    if completed.ok:
        return DoctorResult(Topic.SUDO, DoctorCode.OK, "Commands can be run as root.")
    script_error = make_script_error(ssh.host, completed.status, completed.stderr_text())
    remedy = script_error.hint
    if not remedy:
        runs_without_sudo = ssh.run(("true",), timeout=COMMAND_TIMEOUT).ok
        remedy = "Give the login user sudo there." if runs_without_sudo else LOGIN_SHELL_HINT
    return DoctorResult(Topic.SUDO, DoctorCode.SUDO_REFUSED, f"{completed.reason}.", remedy)


def _check_scripts(ssh: Runner, layout: Layout, report: HostReport, node: str) -> DoctorResult:
    backup_script = layout.resolve(layout.backup_script)
    access = _check_backup_access(ssh, layout)
    present = {
        backup_script: access.allowed or access.code is Refusal.DIRECTORY_UNWRITABLE,
        layout.resolve(layout.restore_script): bool(report.script),
        layout.common_tools: bool(report.tools),
    }
    missing = [path for path, is_present in present.items() if not is_present]
    return evaluate_scripts(ssh.host, node, report, missing)


def evaluate_scripts(host: str, node: str, report: HostReport, missing: Sequence[str]) -> DoctorResult:
    """Check that no script is ``missing``, that their release is known, and that a restore could run."""
    if missing:
        return DoctorResult(
            Topic.SCRIPTS,
            DoctorCode.SCRIPT_MISSING,
            f"No usable {join_with_and([posixpath.basename(path) for path in missing])}.",
            "Copy from another control plane node, or set layout in clusters.toml.",
            details=tuple(missing),
        )
    try:
        release = recognise_restore_script(host, report.script, report.tools).traits.variant
    except errors.NotAllowed as error:
        return DoctorResult(
            Topic.SCRIPTS,
            DoctorCode.SCRIPT_UNKNOWN,
            "cluster-restore.sh is from an unknown release.",
            error.hint,
        )
    if reasons := list_missing_script_inputs(report, node):
        return DoctorResult(
            Topic.SCRIPTS,
            DoctorCode.HOST_UNFIT,
            "A restore could not run there.",
            "See what is wrong with the member:",
            commands=(("etcdtui", "diagnose"),),
            details=tuple(f"{host}: {reason}." for reason in reasons),
        )
    return DoctorResult(Topic.SCRIPTS, DoctorCode.OK, f"Present, from OpenShift {release}.")


def check_job_directory(ssh: Runner, layout: Layout) -> DoctorResult:
    """Check that the job directory is trusted, writable and not full. Raises the script's and SSH errors."""
    directory = layout.resolve(layout.jobs).rstrip("/")
    completed = ssh.run(
        (*layout.sudo, "sh", "-c", load_script("jobs/check"), "etcdtui-job", directory),
        timeout=COMMAND_TIMEOUT,
    )
    if completed.status == background_jobs.UNTRUSTED_DIRECTORY_EXIT_CODE:
        reason, remedy = background_jobs.describe_script_failure(completed, directory)
        return DoctorResult(Topic.JOBS, DoctorCode.DIRECTORY_UNTRUSTED, f"{reason}.", remedy)
    parent = posixpath.dirname(directory)
    match completed.stdout_text().split():  # the script's last word is its result
        case [*_, "usable"]:
            return DoctorResult(Topic.JOBS, DoctorCode.OK, "The job directory is usable.")
        case [*_, "unwritable"]:
            remedy = "Make it writable, or set layout.jobs. Check its mount:"
            mount_command = ("findmnt", "-T", parent)  # findmnt prints nothing for a missing directory
            return DoctorResult(
                Topic.JOBS,
                DoctorCode.DIRECTORY_UNWRITABLE,
                f"{directory} is not writable.",
                remedy,
                (mount_command,),
            )
        case [*_, "full"]:
            usage_command = ("sudo", "du", "-hd2", parent)
            remedy = "Free some space or inodes. On the host, start with:"
            return DoctorResult(
                Topic.JOBS,
                DoctorCode.DISK_FULL,
                f"The disk of {directory} is full.",
                remedy,
                (usage_command,),
            )
    raise make_script_error(ssh.host, completed.status, completed.stderr_text())


def _check_backup_access(ssh: Runner, layout: Layout) -> CheckResult:
    script, directory = layout.resolve(layout.backup_script), layout.resolve(layout.backups)
    return check_backup_access(ssh, layout.sudo, ssh.host, script, directory)


def _check_backup_directory(ssh: Runner, layout: Layout) -> DoctorResult | None:
    """Return a problem if root may not write to the backup directory."""
    if _check_backup_access(ssh, layout).code is not Refusal.DIRECTORY_UNWRITABLE:
        return None
    message = f"{layout.backups} is not writable."
    return DoctorResult(
        Topic.DISK_SPACE, DoctorCode.DIRECTORY_UNWRITABLE, message, UNWRITABLE_BACKUP_DIRECTORY_ADVICE
    )


def _check_disk_space(view: ClusterView, host: HostView, layout: Layout) -> DoctorResult:
    """Check that the host has enough free disk space for a backup."""
    facts = host.facts.value if host.facts.problem is None else None
    if facts is None or (facts.backup_disk if facts.has_host_access else facts.data_disk) is None:
        details = (host.facts.problem.message,) if host.facts.problem else ()
        return DoctorResult(Topic.DISK_SPACE, DoctorCode.NO_ANSWER, "Free space is unknown.", details=details)
    disk = find_backup_disk(facts, host, layout, compute_required_bytes(view))
    if isinstance(disk, UnsuitableHost):
        remedy = f"Free some space there. {MANUAL_REMOVAL_CAUTION} To list the backups:"
        details = (f"{disk.reason[0].upper()}{disk.reason[1:]}.",)
        return DoctorResult(
            Topic.DISK_SPACE,
            DoctorCode.DISK_FULL,
            "No space for a backup.",
            remedy,
            commands=(("etcdtui", "backups"),),
            details=details,
        )
    return DoctorResult(Topic.DISK_SPACE, DoctorCode.OK, "Enough space for a backup.")


def is_ssh_unconfigured(config: ClusterConfig, results_by_host: Mapping[str, Sequence[DoctorResult]]) -> bool:
    """Return whether SSH was only tried speculatively: it is not configured, and no host has a known key."""
    has_ssh_options = replace(config.ssh, user=None) != SshOptions()  # a user name alone does not count
    is_configured = config.hosts or config.reach == "ssh" or has_ssh_options
    logins = [
        result for results in results_by_host.values() for result in results if result.topic is Topic.SSH
    ]
    return (
        not is_configured
        and config.kubeconfig is not None
        and all(login.code in _NO_SSH_CODES for login in logins)
    )


def check_hosts_without_ssh(
    view: ClusterView, layouts: Mapping[str, Layout], ssh_results: Sequence[DoctorResult]
) -> list[DoctorResult]:
    """Check the hosts that only the API reaches. ``ssh_results`` is empty if SSH was not tried."""
    results = [
        DoctorResult(
            Topic.SSH,
            DoctorCode.NOT_CONFIGURED,
            "Not set up. SSH is needed to restore, or if the API is down.",
            "Set it up as described in:",
            commands=(("etcdtui", "help", "access"),),
            details=ssh_results[0].details if ssh_results else (),
        ),
        DoctorResult(
            Topic.SCRIPTS,
            DoctorCode.NEEDS_WRITE,
            "Without SSH, checking them needs a debug pod.",
            "A backup tests the pod, script and job directory:",
            commands=(("etcdtui", "backup"),),
            blocked=(Topic.JOBS,),
        ),
    ]
    for host in view.hosts:
        if host.name in layouts:
            results += assign_subject(host.name, _check_pod_exec(view, host, layouts[host.name]))
    return results


def _check_pod_exec(view: ClusterView, host: HostView, layout: Layout) -> list[DoctorResult]:
    """Check that commands can be run in the host's etcd pod, and if so, check its disk space."""
    problem = host.link.problem
    if problem is None and host.link.read_at is not None:
        exec_result = DoctorResult(Topic.EXEC, DoctorCode.OK, "Commands can be run in the etcd pod.")
        return [exec_result, _check_disk_space(view, host, layout)]
    if problem is None or view.api.problem is not None or problem.fault in ACCESS_FAULTS:
        # A failed login or API is reported by its own check.
        return [
            DoctorResult(
                Topic.EXEC, DoctorCode.NO_ANSWER, "The API ran no command there.", blocked=(Topic.DISK_SPACE,)
            )
        ]
    return [
        DoctorResult(
            Topic.EXEC,
            DoctorCode.UNREACHABLE,
            "Unreachable through the API.",
            problem.hint,
            details=(problem.message,),
            blocked=(Topic.DISK_SPACE,),
        )
    ]
