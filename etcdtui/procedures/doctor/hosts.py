"""Check one host: SSH, sudo, OpenShift's scripts, the job directory, and disk space for a backup.

The checks stop at a failure that the later ones would only repeat.
"""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from etcdtui import errors
from etcdtui.config.clusters import ClusterConfig, SshOptions
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.problems import ACCESS
from etcdtui.openshift.host.host_output import script_failed
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport, recognise, unfit
from etcdtui.procedures.backup.checks import check_script
from etcdtui.procedures.backup.choose_host import Unfit, find_room, needed
from etcdtui.procedures.doctor.results import Code, Result, Topic, attribute
from etcdtui.procedures.restore.survey import ask_report, node_of
from etcdtui.remote import jobs
from etcdtui.remote.runner import Runner
from etcdtui.shell import script
from etcdtui.text import listed

ASK = 12.0  # seconds for a login, or for a short command
AS_ROOT = (Topic.SCRIPTS, Topic.JOBS, Topic.ROOM)
_NO_SSH = (Code.UNREACHABLE, Code.CONNECTION_REFUSED, Code.HOST_KEY_UNKNOWN)


def check_host(view: ClusterView, host: HostView, layout: Layout, ssh: Runner) -> list[Result]:
    try:
        ssh.run(("true",), timeout=ASK)
    except errors.EtcdTuiError as error:
        return [explain_login(error)]
    results = [Result(Topic.SSH, Code.OK, "The login works.")]
    pending = [Topic.SUDO, *AS_ROOT]
    checks: tuple[Callable[[], Result], ...] = (
        lambda: _check_sudo(ssh, layout),
        lambda: _check_scripts(ssh, layout, ask_report(ssh, layout, view, host), node_of(view, host)),
        lambda: check_jobs(ssh, layout),
        lambda: _check_room(view, host, layout),
    )
    for check in checks:
        topic = pending.pop(0)
        try:
            result = check()
        except errors.EtcdTuiError as error:
            late = Result(topic, Code.NO_ANSWER, "No usable answer.", error.hint, details=(error.message,))
            return [*results, replace(late, blocked=tuple(pending))]
        if result.code in (Code.SUDO_REFUSED, Code.DISK_FULL):  # jobs and backups usually share a disk
            return [*results, replace(result, blocked=tuple(pending))]
        results.append(result)
    return results


def explain_login(error: errors.EtcdTuiError) -> Result:
    failed = Result(Topic.SSH, Code.UNREACHABLE, "Unreachable.", error.hint, details=(error.message,))
    match error:
        case errors.HostKeyUnknown():
            cure = "Open the dashboard to compare and trust the fingerprint:"
            failed = replace(failed, code=Code.HOST_KEY_UNKNOWN, sentence="The host key is unknown.")
            failed = replace(failed, cure=cure, commands=(("etcdtui",),), details=())
        case errors.HostKeyChanged():
            failed = replace(failed, code=Code.HOST_KEY_CHANGED, sentence="The host key is not accepted.")
        case errors.AuthFailed():
            failed = replace(failed, code=Code.LOGIN_REFUSED, sentence="The login was refused.")
        case errors.ConnectionRefused():
            failed = replace(failed, code=Code.CONNECTION_REFUSED, sentence="The connection was refused.")
            start = ("sudo", "systemctl", "start", "sshd")
            failed = replace(failed, cure="Check the port, or run on the console:", commands=(start,))
        case errors.ConfigError():
            failed = replace(failed, code=Code.BAD_CONFIGURATION, sentence="Its settings cannot be used.")
    return replace(failed, blocked=(Topic.SUDO, *AS_ROOT))


def explain_no_host(config: ClusterConfig, view: ClusterView) -> Result:
    other = keeper(view)
    if config.kubeconfig is None:
        code, cure = Code.BAD_CONFIGURATION, "Set hosts or a kubeconfig in clusters.toml."
    else:
        code, cure = Code.NO_ANSWER, other.hint if other else "Specify one with --ssh core@HOST"
    return Result(Topic.SSH, code, "No host is known.", cure, blocked=(Topic.SUDO, *AS_ROOT))


def explain_hostless(view: ClusterView) -> list[Result]:
    """Report the members that have no known host. They were not checked, and no procedure reaches them."""
    members = view.members.value.members if view.members.value else ()
    names = tuple(one.name for one in members if one.name and view.holds_name(one) and not view.host_of(one))
    cure = "Add its host to clusters.toml under the member's name."
    result = Result(Topic.SSH, Code.NO_ANSWER, "No host is known for this member.", cure, subjects=names)
    return [replace(result, blocked=(Topic.SUDO, *AS_ROOT))] if names else []


def _check_sudo(ssh: Runner, layout: Layout) -> Result:
    done = ssh.run((*layout.sudo, "true"), timeout=ASK)
    if done.ok:
        return Result(Topic.SUDO, Code.OK, "Commands can be run as root.")
    cure = script_failed(ssh.host, done.status, done.err()).hint or "Give the login user sudo there."
    return Result(Topic.SUDO, Code.SUDO_REFUSED, f"{done.reason}.", cure)


def _check_scripts(ssh: Runner, layout: Layout, report: HostReport, node: str) -> Result:
    backup = layout.at(layout.backup_script)
    present = {
        backup: check_script(ssh, layout.sudo, ssh.host, backup).allowed,
        layout.at(layout.restore_script): bool(report.script),
        layout.common_tools: bool(report.tools),
    }
    return judge_scripts(ssh.host, node, report, [path for path, there in present.items() if not there])


def judge_scripts(host: str, node: str, report: HostReport, missing: Sequence[str]) -> Result:
    if missing:
        return Result(
            Topic.SCRIPTS,
            Code.SCRIPT_MISSING,
            f"No usable {listed([posixpath.basename(path) for path in missing])}.",
            "Copy from another control plane node, or set layout in clusters.toml.",
            details=tuple(missing),
        )
    try:
        release = recognise(host, report.script, report.tools).does.way
    except errors.NotAllowed as error:
        return Result(
            Topic.SCRIPTS, Code.SCRIPT_UNKNOWN, "cluster-restore.sh is from an unknown release.", error.hint
        )
    if reasons := unfit(report, node):
        return Result(
            Topic.SCRIPTS,
            Code.HOST_UNFIT,
            "A restore could not run there.",
            "See what is wrong with the member:",
            (("etcdtui", "diagnose"),),
            tuple(f"{host}: {reason}." for reason in reasons),
        )
    return Result(Topic.SCRIPTS, Code.OK, f"Present, from OpenShift {release}.")


def check_jobs(ssh: Runner, layout: Layout) -> Result:
    folder = layout.at(layout.jobs).rstrip("/")
    done = ssh.run((*layout.sudo, "sh", "-c", script("jobs/check"), "etcdtui-job", folder), timeout=ASK)
    if done.status == jobs.FOREIGN:
        why, cure = jobs.failure(done, folder)
        return Result(Topic.JOBS, Code.FOLDER_UNTRUSTED, f"{why}.", cure)
    parent = posixpath.dirname(folder)
    match done.out().split()[-1:]:
        case ["usable"]:
            return Result(Topic.JOBS, Code.OK, "The job directory is usable.")
        case ["unwritable"]:
            cure = "Make it writable, or set layout.jobs. Check its mount:"
            mount = ("findmnt", "-T", parent)  # findmnt prints nothing for a missing directory
            return Result(Topic.JOBS, Code.FOLDER_UNWRITABLE, f"{folder} is not writable.", cure, (mount,))
        case ["full"]:
            usage = ("sudo", "du", "-hd2", parent)
            cure = "Free some space or inodes. On the host, start with:"
            return Result(Topic.JOBS, Code.DISK_FULL, f"The disk of {folder} is full.", cure, (usage,))
    raise script_failed(ssh.host, done.status, done.err())


def _check_room(view: ClusterView, host: HostView, layout: Layout) -> Result:
    facts = host.facts.value
    if facts is None or (facts.backup_disk if facts.whole else facts.data_disk) is None:
        details = (host.facts.problem.message,) if host.facts.problem else ()
        return Result(Topic.ROOM, Code.NO_ANSWER, "Free space is unknown.", details=details)
    room = find_room(facts, host, layout, needed(view))
    if isinstance(room, Unfit):
        cure = "Free some space there. To list old backups:"
        details = (f"{room.why[0].upper()}{room.why[1:]}.",)
        return Result(
            Topic.ROOM, Code.DISK_FULL, "No space for a backup.", cure, (("etcdtui", "backups"),), details
        )
    return Result(Topic.ROOM, Code.OK, "Enough space for a backup.")


def lacks_ssh(config: ClusterConfig, found: Mapping[str, Sequence[Result]]) -> bool:
    """Return whether SSH was only tried speculatively: it is not configured, and no host has a known key."""
    named = config.hosts or config.reach == "ssh" or replace(config.ssh, user=None) != SshOptions()
    logins = [result for results in found.values() for result in results if result.topic is Topic.SSH]
    return not named and config.kubeconfig is not None and all(login.code in _NO_SSH for login in logins)


def judge_without_ssh(
    view: ClusterView, layouts: Mapping[str, Layout], tried: Sequence[Result]
) -> list[Result]:
    """Check the hosts that only the API reaches. ``ssh_results`` is empty if SSH was not tried."""
    results = [
        Result(
            Topic.SSH,
            Code.NOT_CONFIGURED,
            "Not set up. SSH is needed to restore, or if the API is down.",
            "Set it up as described in:",
            (("etcdtui", "help", "reach"),),
            next((result.details for result in tried), ()),
        ),
        Result(
            Topic.SCRIPTS,
            Code.NEEDS_WRITE,
            "Without SSH, checking them needs a debug pod.",
            "A backup tests the pod, script and job directory:",
            (("etcdtui", "backup"),),
            blocked=(Topic.JOBS,),
        ),
    ]
    for host in view.hosts:
        if host.name in layouts:
            results += attribute(host.name, _judge_exec(view, host, layouts[host.name]))
    return results


def _judge_exec(view: ClusterView, host: HostView, layout: Layout) -> list[Result]:
    problem = host.link.problem
    if problem is None and host.link.at is not None:
        exec_result = Result(Topic.EXEC, Code.OK, "Commands can be run in the etcd pod.")
        return [exec_result, _check_room(view, host, layout)]
    if problem is None or view.api.problem is not None or problem.fault in ACCESS:
        # A failed login or API is reported by its own check.
        return [Result(Topic.EXEC, Code.NO_ANSWER, "The API ran no command there.", blocked=(Topic.ROOM,))]
    sentence, details = "Unreachable through the API.", (problem.message,)
    return [Result(Topic.EXEC, Code.UNREACHABLE, sentence, problem.hint, (), details, blocked=(Topic.ROOM,))]
