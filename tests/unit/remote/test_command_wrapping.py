"""Wrappers that make a host stop a command itself, and that mark the start and end of its output."""

import os
import shlex
import subprocess

import pytest

from etcdtui.remote.command_wrapping import (
    END_MARKER,
    START_MARKER,
    CommandOutputFilter,
    MarkerFilter,
    split_sudo_prefix,
    strip_markers,
    wrap_to_exit_on_eof,
    wrap_with_markers,
    wrap_with_timeout,
)
from tests.support.proc import has_exited
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, poll_until


@pytest.mark.parametrize(
    ("argv", "sudo", "command"),
    [
        ("etcdctl version", "", "etcdctl version"),
        ("sudo -n etcdctl version", "sudo -n", "etcdctl version"),
        ("/usr/bin/sudo -n -u etcd -- ls -l", "/usr/bin/sudo -n -u etcd --", "ls -l"),
        ("sudo -A ls", "", "sudo -A ls"),
        ("sudo -n", "sudo -n", ""),
        ("sudoers x", "", "sudoers x"),
    ],
)
def test_sudo_prefix_is_split_from_the_command(argv, sudo, command):
    assert split_sudo_prefix(argv.split()) == (tuple(sudo.split()), tuple(command.split()))


def test_timeout_is_inserted_after_sudo():
    assert wrap_with_timeout(("sudo", "-n", "ls", "-l"), 2.3, True) == (
        *("sudo", "-n"),
        *("timeout", "-k", "2", "3"),
        *("ls", "-l"),
    )
    assert wrap_with_timeout(("ls",), 0.2, True) == ("timeout", "-k", "2", "1", "ls")
    assert wrap_with_timeout(("sudo", "-n"), 1, True) == ("sudo", "-n")


def test_shell_fallback_for_timeout_passes_through_io_and_exit_status():
    argv = wrap_with_timeout(("sh", "-c", "cat; echo err >&2; exit 7"), HANG_SECONDS, False)
    # The watching shell exits with the command, long before the limit.
    result = subprocess.run(argv, input=b"in", capture_output=True, timeout=WAIT_TIMEOUT)
    assert (result.returncode, result.stdout, result.stderr) == (7, b"in", b"err\n")


@parametrize_by_tier("has_timeout", [True, False], quick=[1])
@parametrize_by_tier("trap", ["", "trap '' TERM; "], quick=[0])
def test_timeout_kills_the_command_and_its_children(has_timeout, trap, tmp_path):
    pid_file = tmp_path / "child"
    script = f'{trap}sleep 60 & echo $! >"$1"; cat "$2"'  # hangs like df on a lost NFS server
    os.mkfifo(tmp_path / "dead")
    argv = wrap_with_timeout(
        ("sh", "-c", script, "look", str(pid_file), str(tmp_path / "dead")), 1, has_timeout
    )
    result = subprocess.run(argv, capture_output=True, timeout=WAIT_TIMEOUT, start_new_session=True)
    assert result.returncode != 0
    poll_until(lambda: has_exited(int(pid_file.read_text())), "the child is still running")


def test_exit_on_eof_wrapper_keeps_sudo_first_and_the_arguments_intact():
    argv = wrap_to_exit_on_eof(("sudo", "-n", "cat", "a b"))
    assert argv[:3] == ("sudo", "-n", "sh")
    assert argv[-2:] == ("cat", "a b")


NOISY_LOGIN = (
    'echo Authorised use only; echo "warning: setlocale" >&2; trap "echo logged; echo logged >&2" EXIT; '
)


def run_in_noisy_shell(argv):
    """Run a command the way sshd does, in a login shell that prints text before and after it."""
    return subprocess.run(
        ["bash", "-c", NOISY_LOGIN + shlex.join(argv)], capture_output=True, timeout=WAIT_TIMEOUT
    )


@pytest.mark.parametrize("script", ["printf 'a\\nb'; printf err >&2; exit 3", "true", "echo; echo >&2"])
def test_login_shell_output_around_a_command_is_stripped(script):
    argv = ("sh", "-c", script)
    bare, result = subprocess.run(argv, capture_output=True), run_in_noisy_shell(wrap_with_markers(argv))
    assert result.stdout.startswith(b"Authorised")
    assert result.stdout.endswith(b"logged\n")
    assert (strip_markers(result.stdout), strip_markers(result.stderr)) == (bare.stdout, bare.stderr)
    assert result.returncode == bare.returncode


def test_output_without_markers_is_kept_in_full():
    assert strip_markers(b"sudo: a password is required\n") == b"sudo: a password is required\n"
    assert wrap_with_markers(("sudo", "-n", "ls"))[:3] == ("sudo", "-n", "sh")


def test_marker_filter_extracts_the_output_for_any_chunk_boundary():
    output = run_in_noisy_shell(wrap_with_markers(("printf", "a\\nb--e"))).stdout
    for offset in range(len(output)):
        marker_filter = MarkerFilter()
        filtered = (
            marker_filter.feed(output[:offset]) + marker_filter.feed(output[offset:]) + marker_filter.flush()
        )
        assert filtered == b"a\nb--e"


def test_partial_end_marker_is_buffered_until_more_data_arrives():
    marker_filter = MarkerFilter()
    assert marker_filter.feed(START_MARKER + b"data" + END_MARKER[:5]) == b"data"
    assert marker_filter.feed(b"more") == END_MARKER[:5] + b"more"
    assert (
        marker_filter.feed(END_MARKER + b"bye") == b"" == marker_filter.feed(b"bye") == marker_filter.flush()
    )


def test_output_before_a_missing_start_marker_is_reported_as_stderr():
    output_filter = CommandOutputFilter()
    assert (
        output_filter.feed(b"This account is not available.\n" + START_MARKER[:5], b"")
        == b""
        == output_filter.flush()
    )
    assert output_filter.stderr().startswith(b"This account")
