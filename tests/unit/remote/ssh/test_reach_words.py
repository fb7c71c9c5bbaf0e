"""Connection handling and error messages when a host is slow, busy or disconnected."""

from __future__ import annotations

import errno
import socket
import threading
import time
from collections.abc import Sequence
from typing import Any, cast

import paramiko
import pytest
from paramiko.agent import AgentKey

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.openshift.host.host_scripts import build_access_script, build_full_probe_script
from etcdtui.openshift.paths import Layout
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.output_capture import format_short_command
from etcdtui.remote.ping import Ping
from etcdtui.remote.ssh import connection, public_key_auth
from etcdtui.remote.ssh.command_channel import SshCommand
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.connection import SshConnection, convert_connection_error
from etcdtui.remote.ssh.keys import AGENT_TIMEOUT, KeyRing
from etcdtui.remote.ssh.pool import ConnectionPool
from tests.waiting import GIVE_UP, until

SCRIPT = "\nset -e\necho one\n"


@pytest.mark.parametrize(
    ("argv", "words"),
    [
        (build_full_probe_script(Layout()), "etcdtui-look"),
        (build_access_script(Layout(sudo=())), "etcdtui-access"),
        (("sudo", "-n", "sh", "-c", SCRIPT, "read-file", "/a b"), "read-file"),
        (("sh", "-c", SCRIPT), "sh -c 'set -e'"),
        (("sh", "-c", "echo one", "name"), "sh -c 'echo one' name"),
        (("etcdctl", "get", "a\x1b[2Jb"), "etcdctl get 'a\\x1b[2Jb'"),
        (("x" * 200,), "x" * 79 + "…"),
    ],
)
def test_a_command_is_called_in_one_short_line(argv: Sequence[str], words: str) -> None:
    assert format_short_command(argv) == words


def test_a_script_that_takes_too_long_is_called_by_its_name() -> None:
    local = LocalRunner("m1")
    with pytest.raises(TimedOut) as caught:
        local.run(("sh", "-c", "# a script\nsleep 20", "etcdtui-look", "/var"), timeout=0.2)
    local.close()
    assert caught.value.message == "On m1, etcdtui-look did not finish within 0.2 s."
    assert "hung disk" in caught.value.hint


class Transport:
    """A connection that stays active until it is closed."""

    def __init__(self) -> None:
        self.active = True

    def is_active(self) -> bool:
        return self.active

    def close(self) -> None:
        self.active = False

    def get_exception(self) -> Exception | None:
        return None


def link() -> SshConnection:
    return SshConnection(cast("Any", Transport()), [])


def broken(one: SshConnection) -> str:
    run = SshCommand.__new__(SshCommand)
    run.link, run.name = one, "m1"
    return run.make_disconnect_error().message


def test_commands_that_end_because_another_hung_tell_that() -> None:
    one = link()
    with one.close_on_timeout(0.05):
        until(lambda: not one.transport.is_active())
    assert broken(one) == "A command on m1 was interrupted: the host did not answer for 0.05 s."
    one.close()
    assert "did not answer" in broken(one)


def test_commands_that_end_because_nobody_waits_any_more_tell_that() -> None:
    one = link()
    pool = ConnectionPool("m1", lambda phase: one)
    assert pool.acquire(time.monotonic() + GIVE_UP) is one
    pool.close()
    assert broken(one) == "A command on m1 was interrupted: etcdtui has disconnected from that host."
    with pytest.raises(Unreachable, match="Nothing was run on m1: etcdtui has disconnected from that host"):
        pool.acquire(time.monotonic() + GIVE_UP)


@pytest.mark.parametrize(
    "error",
    [
        EOFError(),
        ConnectionResetError(),
        pytest.param(KeyError("a bug"), marks=pytest.mark.logs_exception("KeyError")),
    ],
    ids=lambda error: type(error).__name__,
)
def test_failed_connect_logs_a_traceback_only_for_a_defect(error: Exception) -> None:
    def connect(phase: Any) -> SshConnection:
        raise error

    pool = ConnectionPool("m1", connect)
    with pytest.raises(Unreachable):
        pool.acquire(time.monotonic() + GIVE_UP)
    pool.close()


def test_what_was_waited_for_is_a_sentence() -> None:
    done = threading.Event()

    def connect(phase: Any) -> SshConnection:
        phase("the sshd of m1 sent no greeting")
        done.wait(GIVE_UP)
        return link()

    pool = ConnectionPool("m1", connect)
    with pytest.raises(TimedOut) as caught:
        pool.acquire(time.monotonic() + 0.2)
    said = "m1 does not answer: the sshd of m1 sent no greeting within 0."
    assert caught.value.message.startswith(said)
    assert caught.value.hint
    done.set()
    pool.close()


def test_a_busy_host_is_not_called_silent() -> None:
    pool = ConnectionPool("m1", lambda phase: link(), max_connections=1)
    for _ in range(SshConnection.capacity):
        pool.acquire(time.monotonic() + GIVE_UP)
    with pytest.raises(TimedOut) as caught:
        pool.acquire(time.monotonic() + 0.2)
    said = "m1 is still busy with 8 other commands from etcdtui: none finished within 0."
    assert caught.value.message.startswith(said)
    assert "hang" in caught.value.hint
    pool.close()


def test_a_machine_without_a_free_thread_connects_later(monkeypatch: pytest.MonkeyPatch) -> None:
    def no_thread(_: object) -> None:
        raise RuntimeError("can't start new thread")

    pool = ConnectionPool("m1", lambda phase: link())
    with monkeypatch.context() as full:
        full.setattr(threading.Thread, "start", no_thread)
        with pytest.raises(RuntimeError):
            pool.acquire(time.monotonic() + GIVE_UP)
    assert pool.acquire(time.monotonic() + GIVE_UP).is_alive
    pool.close()


def test_much_data_has_a_connection_of_its_own_where_one_can_be_made() -> None:
    """On a slow link it would delay other commands, and their hosts and members would appear to be down."""
    broken, end = False, time.monotonic() + GIVE_UP

    def connect(phase: Any) -> SshConnection:
        if broken:
            raise TimedOut("m1 does not answer.")
        return link()

    pool = ConnectionPool("m1", connect)
    shared = pool.acquire(end)
    own = pool.acquire(end, exclusive=True)
    assert own is not shared
    assert [pool.acquire(end) for _ in range(7)] == [shared] * 7
    pool.release(own)
    assert pool.acquire(end) is own, "the connection is shared again after its release"
    broken = True
    assert pool.acquire(end, exclusive=True) is own
    pool.close()


def test_no_reason_is_no_closed_connection() -> None:
    assert (
        convert_connection_error(EOFError(), "m1").message
        == "The SSH connection to m1 broke: the other side closed it."
    )


def test_a_runner_that_is_let_go_of_says_who_did_it() -> None:
    local = LocalRunner("m1")
    echo = Ping(local)
    assert echo.ping(GIVE_UP) > 0
    stream = local.stream(("cat",), timeout=GIVE_UP)
    stream.close()
    with pytest.raises(Unreachable, match="was stopped by etcdtui"):
        stream.receive(1)
    local.close()
    with pytest.raises(Unreachable, match="etcdtui has disconnected from that host"):
        local.run(("true",), timeout=1)


@pytest.mark.parametrize(
    ("errors", "words"),
    [
        ([ConnectionRefusedError(), OSError(errno.ENETUNREACH, "Network is unreachable")], "refuses"),
        ([TimeoutError(), OSError(errno.ENETUNREACH, "Network is unreachable")], "does not answer"),
        ([OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")], "not supported"),
    ],
)
def test_of_several_addresses_the_one_that_was_reached_counts(
    monkeypatch: pytest.MonkeyPatch, errors: list[OSError], words: str
) -> None:
    """The host also has an IPv6 address, to which this machine has no route."""
    left = list(errors)

    def refuse(*_: object) -> None:
        raise left.pop(0)

    monkeypatch.setattr(
        connection, "_resolve_addresses", lambda *_: [(socket.AF_INET, ("::", 22))] * len(errors)
    )
    monkeypatch.setattr(connection, "_connect_to_address", refuse)
    with pytest.raises(Unreachable, match=words):
        connection.open_connection(SshTarget("m1", "m1"), connection.ConnectTimeouts(), lambda _: None)
    assert not left


def test_whoever_has_to_touch_a_key_has_the_time_for_it() -> None:
    """An agent prompts for the hosts one at a time."""
    given: list[float] = []

    class Login:
        auth_timeout = 10.0

        def auth_publickey(self, user: str, key: object) -> None:
            given.append(self.auth_timeout)
            raise paramiko.AuthenticationException("Authentication timeout.")

    held = AgentKey(cast(Any, None), b"\0\0\0\4test")
    with pytest.raises(TimedOut) as caught:
        public_key_auth._try_keys(cast(Any, Login()), SshTarget("m1", "m1"), KeyRing([("key (agent)", held)]))
    assert given == [AGENT_TIMEOUT] and "to touch a security key" in caught.value.hint
