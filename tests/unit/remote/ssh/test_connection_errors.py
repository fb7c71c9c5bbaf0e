"""Connection handling and error messages when a host is slow, busy or disconnected."""

import errno
import socket
import threading
import time
from typing import Any, cast
from unittest.mock import Mock

import paramiko
import pytest

from etcdtui.errors import ConnectionRefused, ForwardingRefused, TimedOut, Unreachable
from etcdtui.openshift.host.host_scripts import build_access_script, build_full_probe_script
from etcdtui.openshift.paths import Layout
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.output_capture import format_short_command
from etcdtui.remote.ping import Ping
from etcdtui.remote.ssh import connection
from etcdtui.remote.ssh.command_channel import SshCommand
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.connection import SshConnection, convert_connection_error
from etcdtui.remote.ssh.pool import ConnectionPool
from tests.support.waiting import WAIT_TIMEOUT, poll_until

SCRIPT = "\nset -e\necho one\n"


@pytest.mark.parametrize(
    ("argv", "expected"),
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
def test_command_is_abbreviated_to_a_short_single_line(argv, expected):
    assert format_short_command(argv) == expected


def test_timeout_error_refers_to_a_script_by_its_name():
    local = LocalRunner("m1")
    with pytest.raises(TimedOut) as caught:
        local.run(("sh", "-c", "# a script\nsleep 20", "etcdtui-look", "/var"), timeout=0.2)
    local.close()
    assert caught.value.message == "On m1, etcdtui-look did not finish within 0.2 s."
    assert "hung disk" in caught.value.hint


class FakeTransport:
    """A connection that stays active until it is closed."""

    def __init__(self) -> None:
        self.active = True

    def is_active(self) -> bool:
        return self.active

    def close(self) -> None:
        self.active = False

    def get_exception(self) -> Exception | None:
        return None


def make_connection() -> SshConnection:
    return SshConnection(cast("Any", FakeTransport()), [])


def get_disconnect_message(ssh_connection: SshConnection) -> str:
    command = SshCommand.__new__(SshCommand)
    command.link, command.name = ssh_connection, "m1"
    return command.make_disconnect_error().message


def test_connection_is_closed_even_while_another_thread_opens_a_channel():
    transport, close_jump_host = Mock(), Mock()
    transport.close.side_effect = AttributeError  # as in paramiko, for a channel that has no transport yet
    SshConnection(transport, [close_jump_host]).close()
    assert transport.sock.close.called and close_jump_host.called


def test_commands_on_a_timed_out_connection_report_the_timeout():
    ssh_connection = make_connection()
    with ssh_connection.close_on_timeout(0.05):
        poll_until(lambda: not ssh_connection.transport.is_active())
    assert (
        get_disconnect_message(ssh_connection)
        == "A command on m1 was interrupted: the host did not answer for 0.05 s."
    )
    ssh_connection.close()
    assert "did not answer" in get_disconnect_message(ssh_connection)


def test_commands_on_a_closed_pool_report_that_etcdtui_disconnected():
    ssh_connection = make_connection()
    pool = ConnectionPool("m1", lambda phase: ssh_connection)
    assert pool.acquire(time.monotonic() + WAIT_TIMEOUT) is ssh_connection
    pool.close()
    assert (
        get_disconnect_message(ssh_connection)
        == "A command on m1 was interrupted: etcdtui has disconnected from that host."
    )
    with pytest.raises(Unreachable, match="Nothing was run on m1: etcdtui has disconnected from that host"):
        pool.acquire(time.monotonic() + WAIT_TIMEOUT)


@pytest.mark.parametrize(
    "error",
    [
        EOFError(),
        ConnectionResetError(),
        pytest.param(KeyError("a bug"), marks=pytest.mark.logs_exception("KeyError")),
    ],
    ids=lambda error: type(error).__name__,
)
def test_failed_connect_logs_a_traceback_only_for_unexpected_errors(error):
    def connect(phase: Any) -> SshConnection:
        raise error

    pool = ConnectionPool("m1", connect)
    with pytest.raises(Unreachable):
        pool.acquire(time.monotonic() + WAIT_TIMEOUT)
    pool.close()


def test_connect_timeout_names_the_phase_that_was_waiting():
    done = threading.Event()

    def connect(phase: Any) -> SshConnection:
        phase("the SSH greeting")
        done.wait(WAIT_TIMEOUT)
        return make_connection()

    pool = ConnectionPool("m1", connect)
    with pytest.raises(TimedOut) as caught:
        pool.acquire(time.monotonic() + 0.2)
    expected = "m1 does not answer: still waiting for the SSH greeting after "
    assert caught.value.message.startswith(expected)
    assert caught.value.hint
    done.set()
    pool.close()


def test_exhausted_pool_reports_the_host_as_busy_instead_of_unresponsive():
    pool = ConnectionPool("m1", lambda phase: make_connection(), max_connections=1)
    for _ in range(SshConnection.capacity):
        pool.acquire(time.monotonic() + WAIT_TIMEOUT)
    with pytest.raises(TimedOut) as caught:
        pool.acquire(time.monotonic() + 0.2)
    expected = "m1 is still busy with 8 other commands from etcdtui: none finished within 0."
    assert caught.value.message.startswith(expected)
    assert "hang" in caught.value.hint
    pool.close()


def test_pool_recovers_after_a_thread_could_not_be_started(monkeypatch):
    def fail_to_start(_: object) -> None:
        raise RuntimeError("can't start new thread")

    pool = ConnectionPool("m1", lambda phase: make_connection())
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", fail_to_start)
        with pytest.raises(RuntimeError):
            pool.acquire(time.monotonic() + WAIT_TIMEOUT)
    assert pool.acquire(time.monotonic() + WAIT_TIMEOUT).is_alive
    pool.close()


def test_bulk_transfer_gets_its_own_connection_when_possible():
    """On a slow link it would delay other commands, and their hosts and members would appear to be down."""
    is_host_down, deadline = False, time.monotonic() + WAIT_TIMEOUT

    def connect(phase: Any) -> SshConnection:
        if is_host_down:
            raise TimedOut("m1 does not answer.")
        return make_connection()

    pool = ConnectionPool("m1", connect)
    shared = pool.acquire(deadline)
    exclusive = pool.acquire(deadline, exclusive=True)
    assert exclusive is not shared
    assert [pool.acquire(deadline) for _ in range(7)] == [shared] * 7
    pool.release(exclusive)
    assert pool.acquire(deadline) is exclusive, "the connection is shared again after its release"
    is_host_down = True
    assert pool.acquire(deadline, exclusive=True) is exclusive
    pool.close()


def test_eof_error_is_reported_as_closed_by_the_remote_side():
    assert (
        convert_connection_error(EOFError(), "m1").message
        == "The SSH connection to m1 broke: the other side closed it."
    )


def test_closed_stream_and_runner_report_that_etcdtui_closed_them():
    local = LocalRunner("m1")
    echo = Ping(local)
    assert echo.ping(WAIT_TIMEOUT) > 0
    stream = local.stream(("cat",), timeout=WAIT_TIMEOUT)
    stream.close()
    with pytest.raises(Unreachable, match="was stopped by etcdtui"):
        stream.receive(1)
    local.close()
    with pytest.raises(Unreachable, match="etcdtui has disconnected from that host"):
        local.run(("true",), timeout=1)


@pytest.mark.parametrize(
    ("errors", "expected"),
    [
        ([ConnectionRefusedError(), OSError(errno.ENETUNREACH, "Network is unreachable")], "refuses"),
        ([TimeoutError(), OSError(errno.ENETUNREACH, "Network is unreachable")], "does not answer"),
        ([OSError(errno.EAFNOSUPPORT, "Address family not supported by protocol")], "not supported"),
    ],
)
def test_error_of_the_routable_address_is_reported_when_all_addresses_fail(monkeypatch, errors, expected):
    """The host also has an IPv6 address, to which this machine has no route."""
    remaining = list(errors)

    def refuse(*_: object) -> None:
        raise remaining.pop(0)

    monkeypatch.setattr(
        connection, "_resolve_addresses", lambda *_: [(socket.AF_INET, ("::", 22))] * len(errors)
    )
    monkeypatch.setattr(connection, "_connect_to_address", refuse)
    with pytest.raises(Unreachable, match=expected):
        connection.open_connection(SshTarget("m1", "m1"), connection.ConnectTimeouts(), lambda _: None)
    assert not remaining


@pytest.mark.parametrize(
    ("address", "expected"),
    [("192.0.2.1", ConnectionRefused), ("127.0.0.1", ForwardingRefused), ("::1", ForwardingRefused)],
)
def test_refusal_on_the_loopback_is_attributed_to_a_tunnel(monkeypatch, address, expected):
    monkeypatch.setattr(connection, "_resolve_addresses", lambda *_: [(socket.AF_INET, (address, 22))])
    monkeypatch.setattr(connection, "_connect_to_address", Mock(side_effect=ConnectionRefusedError))
    with pytest.raises(ConnectionRefused) as refusal:
        connection.open_connection(SshTarget("m1", "m1"), connection.ConnectTimeouts(), lambda _: None)
    assert refusal.type is expected


@pytest.mark.parametrize(("address", "expected"), [("192.0.2.1", True), ("127.0.0.1", False)])
def test_failure_after_connecting_shows_that_the_host_is_on_unless_it_is_a_tunnel(
    monkeypatch, address, expected
):
    connected = Mock(socket.socket, getpeername=lambda: (address, 22))
    monkeypatch.setattr(connection, "_connect_tcp", lambda *_: connected)
    monkeypatch.setattr(connection, "_start_transport", Mock(side_effect=TimedOut("No greeting.")))
    with pytest.raises(TimedOut) as failure:
        connection.open_connection(SshTarget("m1", "m1"), connection.ConnectTimeouts(), lambda _: None)
    assert failure.value.has_host_answered is expected


def test_refusal_by_a_jump_host_is_not_attributed_to_the_target():
    jump_host = Mock(open_channel=Mock(side_effect=paramiko.ChannelException(2, "Connect failed")))
    with pytest.raises(ForwardingRefused):
        connection._open_socket(
            SshTarget("m1", "m1"), connection.ConnectTimeouts(), lambda _: None, [], jump_host, "bastion"
        )


def test_caller_waits_for_a_first_login_beyond_its_own_timeout():
    descriptions = []

    def connect(phase: Any) -> SshConnection:
        phase("a tunnel")
        poll_until(lambda: pool._waiter_count)
        descriptions.append(pool.pending_login.describe())
        return make_connection()

    pool = ConnectionPool("m1", connect, connect_timeout=WAIT_TIMEOUT)
    assert pool.acquire(time.monotonic()).is_alive
    assert descriptions == ["Logging in to m1: waiting for a tunnel."]
    assert pool.pending_login is None
    pool.close()


def test_host_whose_login_failed_gets_no_extra_time():
    pool = ConnectionPool("m1", Mock(side_effect=TimedOut("Down.")), connect_timeout=WAIT_TIMEOUT)
    with pytest.raises(TimedOut, match="Down"):
        pool.acquire(time.monotonic())
    pool.reset_backoff()
    assert pool.login_allowance == 0


def test_timeout_names_max_sessions_when_no_further_connection_opens():
    pool = ConnectionPool("m1", Mock(side_effect=[make_connection(), *[EOFError()] * 9]))
    deadline = time.monotonic() + WAIT_TIMEOUT
    pool.acquire(deadline)
    pool.release_after_refusal(pool.acquire(deadline))
    with pytest.raises(TimedOut, match=r"only 1 session per connection \(MaxSessions\)"):
        pool.acquire(time.monotonic())
    pool.close()


def test_session_limit_is_forgotten_with_the_last_connection():
    pool = ConnectionPool("m1", lambda phase: make_connection())
    deadline = time.monotonic() + WAIT_TIMEOUT
    stalled = pool.acquire(deadline)
    pool.release_after_refusal(pool.acquire(deadline))
    stalled.retired = True
    pool.release(stalled)
    assert pool.acquire(deadline) is pool.acquire(deadline)
    pool.close()
