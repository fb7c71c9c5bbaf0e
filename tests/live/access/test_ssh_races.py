"""SSH when threads interleave badly, as on a busy machine. Each test forces a particular order."""

import signal
import socket
import threading
import time
from contextlib import suppress

import paramiko
import pytest
from paramiko.common import (
    MSG_CHANNEL_DATA,
    MSG_CHANNEL_OPEN_SUCCESS,
    MSG_CHANNEL_REQUEST,
    MSG_CHANNEL_SUCCESS,
    MSG_CHANNEL_WINDOW_ADJUST,
)

from etcdtui.errors import TimedOut, Unreachable
from etcdtui.remote import command_wrapping
from etcdtui.remote.ssh import command_channel, ssh_runner
from etcdtui.remote.ssh.command_channel import SshCommand
from etcdtui.remote.ssh.pool import ConnectionPool
from tests.live.ssh_servers import SSHD, Sshd, is_connected, run_in_threads, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT, assert_does_not_hang, poll_until

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]


@pytest.fixture
def server(tmp_path):
    with stop_on_exit(Sshd(tmp_path / "server")) as server:
        yield server


@pytest.fixture
def runner(server):
    runner = server.runner()
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    yield runner
    runner.close()


def test_connection_lost_just_before_the_exec_request_fails_promptly(server, runner, monkeypatch):
    """paramiko clears its event after it saw the channel open, and would wait for an answer forever."""
    pending = paramiko.Channel._event_pending

    def late(channel):
        server.signal(signal.SIGKILL, *server.sessions())
        poll_until(lambda: channel.closed)
        pending(channel)

    monkeypatch.setattr(paramiko.Channel, "_event_pending", late)
    errors = []

    def run_command():
        with pytest.raises(Unreachable, match="broke while a command was running") as caught:
            runner.run(("true",), timeout=WAIT_TIMEOUT)
        errors.append(caught.value)

    thread = threading.Thread(target=run_command, daemon=True)
    with assert_does_not_hang():
        thread.start()
        thread.join(WAIT_TIMEOUT)
    assert errors


@pytest.mark.parametrize(
    ("message", "argv"),
    [
        (MSG_CHANNEL_SUCCESS, ("sleep", "5")),
        (MSG_CHANNEL_REQUEST, ("sh", "-c", "(sleep 5; echo rest) & echo part")),
    ],
    ids=["before its end", "between its exit code and its last output"],
)
def test_command_cut_short_raises_instead_of_returning_partial_output(
    server, runner, monkeypatch, message, argv
):
    """paramiko ends the channels of a dead connection before it calls the connection inactive."""
    handle, unlink, has_raised = (
        paramiko.Transport._channel_handler_table[message],
        paramiko.Channel._unlink,
        threading.Event(),
    )

    def cut(channel, content):
        handle(channel, content)
        server.signal(signal.SIGKILL, *server.sessions())

    def slowly(channel):
        unlink(channel)
        if threading.current_thread() is channel.transport:
            has_raised.wait(WAIT_TIMEOUT)

    monkeypatch.setitem(paramiko.Transport._channel_handler_table, message, cut)
    monkeypatch.setattr(paramiko.Channel, "_unlink", slowly)
    with pytest.raises(Unreachable, match="broke while a command was running"):
        runner.run(argv, timeout=WAIT_TIMEOUT)
    has_raised.set()


@pytest.mark.parametrize(
    ("message", "argv", "stdin"),
    [
        (MSG_CHANNEL_WINDOW_ADJUST, ("head", "-c", "4000000", "/dev/zero"), b""),
        (MSG_CHANNEL_DATA, ("cat",), b"x" * 100_000),
    ],
    ids=["read", "sent"],
)
def test_connection_lost_during_a_large_transfer_raises_unreachable(
    runner, monkeypatch, message, argv, stdin
):
    """paramiko raises a bare EOFError then."""
    send = paramiko.Transport._send_user_message

    def breaks(transport, data):
        if data.asbytes()[0] == message:
            transport.sock.shutdown(socket.SHUT_RDWR)
            raise EOFError
        send(transport, data)

    monkeypatch.setattr(paramiko.Transport, "_send_user_message", breaks)
    with pytest.raises(Unreachable, match="broke while a command was running"):
        runner.run(argv, timeout=WAIT_TIMEOUT, stdin=stdin)


def test_two_simultaneous_session_refusals_do_not_end_the_connection(tmp_path, monkeypatch):
    """paramiko keeps the reason of the last one only, and gives it to the first thread that asks."""
    get, refused, callers = paramiko.Transport.get_exception, threading.Barrier(2), []

    def get_exception_in_lockstep(transport):
        if len(callers) < 2:
            callers.append(transport)
            refused.wait(WAIT_TIMEOUT)
        return get(transport)

    with stop_on_exit(Sshd(tmp_path / "server", "MaxSessions 1")) as server:
        runner = server.runner()
        held = runner.stream(("cat",), timeout=WAIT_TIMEOUT)
        monkeypatch.setattr(paramiko.Transport, "get_exception", get_exception_in_lockstep)
        results = []
        run_in_threads(2, lambda _: results.append(runner.run(("true",), timeout=WAIT_TIMEOUT).ok))
        assert results == [True, True]
        held.send(b"still here", WAIT_TIMEOUT)
        assert held.receive(WAIT_TIMEOUT) == b"still here"
        runner.close()


def test_connection_is_kept_when_its_login_used_up_the_timeout(server, runner, monkeypatch):
    acquire = ConnectionPool.acquire

    def late(pool, deadline, **options):
        connection = acquire(pool, deadline, **options)
        handle = connection.transport._handler_table[MSG_CHANNEL_OPEN_SUCCESS]

        def slowly(message):
            time.sleep(0.3)  # paramiko itself waits 0.1 s
            handle(message)

        monkeypatch.setitem(connection.transport._handler_table, MSG_CHANNEL_OPEN_SUCCESS, slowly)
        poll_until(lambda: time.monotonic() > deadline)
        return connection

    monkeypatch.setattr(command_channel, "MIN_SESSION_TIMEOUT", WAIT_TIMEOUT)
    monkeypatch.setattr(ConnectionPool, "acquire", late)
    with suppress(TimedOut):
        runner.run(("true",), timeout=0.01)
    assert is_connected(runner)
    assert server.logins() == 1


def test_result_that_arrived_while_the_process_was_suspended_is_accepted(runner, monkeypatch):
    """After Ctrl-Z the deadline is over, and the answer is still to be read."""
    read, start, turn = paramiko.packet.Packetizer.read_message, SshCommand.start, threading.Event()
    turn.set()

    def when_it_is_its_turn(packetizer):
        message = read(packetizer)
        turn.wait(WAIT_TIMEOUT)
        return message

    def then_stopped(*args, **options):
        run = start(*args, **options)
        turn.clear()
        threading.Timer(1.1, turn.set).start()
        return run

    monkeypatch.setattr(paramiko.packet.Packetizer, "read_message", when_it_is_its_turn)
    monkeypatch.setattr(SshCommand, "start", then_stopped)
    monkeypatch.setattr(ssh_runner, "EXIT_GRACE_SECONDS", WAIT_TIMEOUT)
    # Only the wait for the result is under test, so a slow host may take its time.
    monkeypatch.setattr(command_channel, "MIN_SESSION_TIMEOUT", WAIT_TIMEOUT)
    monkeypatch.setattr(command_wrapping, "wrap_with_timeout", lambda argv, *_: tuple(argv))
    assert runner.run(("sh", "-c", "sleep 0.2; echo done"), timeout=1.0).stdout_text() == "done\n"


def test_rekeying_by_the_server_does_not_disturb_running_commands(tmp_path):
    """Hardened hosts rekey every hour. No input may be sent meanwhile, and nothing may block on it."""
    data = bytes(range(256)) * 2000
    with stop_on_exit(Sshd(tmp_path / "server", "RekeyLimit 256K")) as server:
        runner = server.runner()
        results = []

        def work(_):
            results.extend(
                runner.run(("cat",), timeout=WAIT_TIMEOUT, stdin=data).stdout == data for _ in range(3)
            )

        with assert_does_not_hang():
            run_in_threads(4, work)
        assert results == [True] * 12
        assert server.logins() == 1
        runner.close()
