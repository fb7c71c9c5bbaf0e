"""Wrappers that make a host stop a command itself, and that mark the start and end of its output."""

from __future__ import annotations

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
from tests.support.proc import has_ended
from tests.waiting import GIVE_UP, HANGS, until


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
def test_sudo_is_found(argv, sudo, command):
    assert split_sudo_prefix(argv.split()) == (tuple(sudo.split()), tuple(command.split()))


def test_the_limit_goes_inside_sudo():
    assert wrap_with_timeout(("sudo", "-n", "ls", "-l"), 2.3, True) == (
        *("sudo", "-n"),
        *("timeout", "-k", "2", "3"),
        *("ls", "-l"),
    )
    assert wrap_with_timeout(("ls",), 0.2, True) == ("timeout", "-k", "2", "1", "ls")
    assert wrap_with_timeout(("sudo", "-n"), 1, True) == ("sudo", "-n")


def test_without_timeout_a_shell_watches():
    argv = wrap_with_timeout(("sh", "-c", "cat; echo err >&2; exit 7"), HANGS, False)
    # The watching shell exits with the command, long before the limit.
    done = subprocess.run(argv, input=b"in", capture_output=True, timeout=GIVE_UP)
    assert (done.returncode, done.stdout, done.stderr) == (7, b"in", b"err\n")


@pytest.mark.parametrize("has_timeout", [True, False])
@pytest.mark.parametrize("trap", ["", "trap '' TERM; "])
def test_all_that_was_started_ends_in_time(has_timeout, trap, tmp_path):
    mark = tmp_path / "child"
    script = f'{trap}sleep 60 & echo $! >"$1"; cat "$2"'  # hangs like df on a lost NFS server
    os.mkfifo(tmp_path / "dead")
    argv = wrap_with_timeout(("sh", "-c", script, "look", str(mark), str(tmp_path / "dead")), 1, has_timeout)
    done = subprocess.run(argv, capture_output=True, timeout=GIVE_UP, start_new_session=True)
    assert done.returncode != 0
    until(lambda: has_ended(int(mark.read_text())), "the child is still running")


def test_a_tethered_command_has_no_other_meaning():
    argv = wrap_to_exit_on_eof(("sudo", "-n", "cat", "a b"))
    assert argv[:3] == ("sudo", "-n", "sh")
    assert argv[-2:] == ("cat", "a b")


NOISY = 'echo Authorised use only; echo "warning: setlocale" >&2; trap "echo logged; echo logged >&2" EXIT; '


def noisy(argv):
    """Run a command the way sshd does, in a login shell that prints text before and after it."""
    return subprocess.run(["bash", "-c", NOISY + shlex.join(argv)], capture_output=True, timeout=GIVE_UP)


@pytest.mark.parametrize("script", ["printf 'a\\nb'; printf err >&2; exit 3", "true", "echo; echo >&2"])
def test_what_a_host_prints_around_a_command_is_left_out(script):
    argv = ("sh", "-c", script)
    bare, done = subprocess.run(argv, capture_output=True), noisy(wrap_with_markers(argv))
    assert done.stdout.startswith(b"Authorised")
    assert done.stdout.endswith(b"logged\n")
    assert (strip_markers(done.stdout), strip_markers(done.stderr)) == (bare.stdout, bare.stderr)
    assert done.returncode == bare.returncode


def test_of_a_command_that_never_began_all_words_count():
    assert strip_markers(b"sudo: a password is required\n") == b"sudo: a password is required\n"
    assert wrap_with_markers(("sudo", "-n", "ls"))[:3] == ("sudo", "-n", "sh")


def test_a_stream_is_what_stands_between_its_marks_however_it_is_cut():
    told = noisy(wrap_with_markers(("printf", "a\\nb--e"))).stdout
    for at in range(len(told)):
        frame = MarkerFilter()
        got = frame.feed(told[:at]) + frame.feed(told[at:]) + frame.flush()
        assert got == b"a\nb--e"


def test_what_looks_like_the_last_mark_is_held_back_for_a_moment():
    frame = MarkerFilter()
    assert frame.feed(START_MARKER + b"data" + END_MARKER[:5]) == b"data"
    assert frame.feed(b"more") == END_MARKER[:5] + b"more"
    assert frame.feed(END_MARKER + b"bye") == b"" == frame.feed(b"bye") == frame.flush()


def test_a_stream_that_never_began_says_why():
    frames = CommandOutputFilter()
    assert frames.feed(b"This account is not available.\n" + START_MARKER[:5], b"") == b"" == frames.flush()
    assert frames.stderr().startswith(b"This account")
