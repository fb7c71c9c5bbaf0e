"""Warnings from sudo, the locale and login banners are never reported as the cause of a failure."""

import pytest

from etcdtui.etcd.stderr_causes import find_cause, find_last_error_line
from etcdtui.model.sources.failures import Fault
from etcdtui.procedures.backup import script_errors
from etcdtui.remote import background_jobs
from etcdtui.remote.command_wrapping import CommandOutputFilter
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import CommandResult
from tests.support.waiting import WAIT_TIMEOUT, poll_until

UNRESOLVED_HOST_WARNING = "sudo: unable to resolve host m1: Name or service not known"
WARNINGS = (
    UNRESOLVED_HOST_WARNING,
    "sudo: unable to resolve host m1: Temporary failure in name resolution",
    "sudo: unable to send audit message: Connection refused",
    "sudo: setrlimit(RLIMIT_CORE): Operation not permitted",
    "/bin/bash: warning: setlocale: LC_ALL: cannot change locale (de_DE.UTF-8): No such file or directory",
    "perl: warning: Setting locale failed.",
)
DEADLINE_ERROR = "Error: context deadline exceeded"


@pytest.mark.parametrize("warning", WARNINGS)
def test_sudo_and_locale_warnings_are_not_reported_as_the_error(warning):
    output = f"{warning}\n{DEADLINE_ERROR}\n{warning}\n"
    assert find_cause(output).fault is Fault.NO_QUORUM_READ
    assert find_last_error_line(output) == DEADLINE_ERROR
    explain = script_errors.make_error_explainer("m1", "/backup", "cluster-backup.sh")
    assert explain(1, output) == explain(1, DEADLINE_ERROR)
    assert CommandResult((), 3, b"", warning.encode()).reason == "exit code 3"


def test_commands_own_dns_failure_is_still_reported_as_the_cause():
    assert (
        find_cause(f"{UNRESOLVED_HOST_WARNING}\ndial tcp: lookup m2: no such host").fault is Fault.UNREACHABLE
    )


def test_job_output_excludes_messages_from_sudo(tmp_path):
    sudo = tmp_path / "sudo"
    sudo.write_text(
        f"#!/bin/sh\necho '{UNRESOLVED_HOST_WARNING}' >&2; echo Audited; shift; VIA=sudo exec \"$@\"\n"
    )
    sudo.chmod(0o755)
    script = f"echo $VIA; echo {DEADLINE_ERROR} >&2; exit 5"
    job = background_jobs.Job("take", str(tmp_path / "jobs"), (str(sudo), "-n", "sh", "-c", script))
    runner = LocalRunner("m1")
    background_jobs.start_job(runner, job, WAIT_TIMEOUT)
    poll_until(lambda: background_jobs.poll_job(runner, job).state == "ended")
    finished = background_jobs.poll_job(runner, job)
    assert (finished.status, finished.stdout, finished.stderr) == (
        5,
        b"sudo\n",
        f"{DEADLINE_ERROR}\n".encode(),
    )


def test_sudo_refusal_is_reported_instead_of_the_login_banner():
    refusal, banner = "sudo: a password is required", b"Authorised use only. " * 20 + b"\n"
    assert CommandResult((), 1, b"", banner + refusal.encode()).reason == refusal
    stream = CommandOutputFilter()
    stream.feed(banner, refusal.encode())
    assert stream.flush() == b""
    assert find_last_error_line(stream.stderr().decode()) == refusal


@pytest.mark.parametrize(
    "status_line",
    [
        'time="2026-01-05T10:00:00Z" level=fatal msg="execing command in container 3333: '
        'command terminated with exit code 1"',
        "FATA[0000] execing command in container: command terminated with exit code 128 ",
        "command terminated with exit code 1",
    ],
    ids=["crictl", "crictl-terminal", "oc"],
)
def test_exit_code_line_of_crictl_is_reported_only_if_the_command_printed_nothing(status_line):
    error = "Error: etcdserver: mvcc: required revision is a future revision"
    assert CommandResult((), 1, b"", f"{error}\n{status_line}\n".encode()).reason == error
    assert "terminated with exit code" in CommandResult((), 1, b"", status_line.encode()).reason


def test_refusal_by_the_container_runtime_is_not_taken_for_a_refusal_by_etcd():
    output = (
        'time="2026-01-05T10:00:00Z" level=fatal msg="validate service connection: validate CRI v1 runtime '
        'API for endpoint \\"unix:///var/run/crio/crio.sock\\": rpc error: code = Unavailable desc = '
        'connection error: desc = \\"transport: Error while dialing: dial unix /var/run/crio/crio.sock: '
        'connect: connection refused\\""\nno container of etcd runs here\n'
    )
    assert find_cause(output).fault is Fault.NO_TOOLS
