"""SSH when threads interleave badly, as on a busy machine. Each test forces a particular order."""

from __future__ import annotations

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
from etcdtui.remote.ssh import command_channel, ssh_runner
from etcdtui.remote.ssh.command_channel import SshCommand
from etcdtui.remote.ssh.pool import ConnectionPool
from tests.live.reach_sshd import SSHD, Sshd, connected, stopping, together
from tests.waiting import GIVE_UP, soon, until

pytestmark = [pytest.mark.live, pytest.mark.skipif(not SSHD, reason="no sshd on this machine")]


@pytest.fixture
def server(tmp_path):
    with stopping(Sshd(tmp_path / "server")) as server:
        yield server


@pytest.fixture
def runner(server):
    runner = server.runner()
    assert runner.run(("true",), timeout=GIVE_UP).ok
    yield runner
    runner.close()


def test_a_connection_that_ends_before_a_command_is_asked_for(server, runner, monkeypatch):
    """paramiko clears its event after it saw the channel open, and would wait for an answer forever."""
    pending = paramiko.Channel._event_pending

    def late(channel):
        server.signal(signal.SIGKILL, *server.sessions())
        until(lambda: channel.closed)
        pending(channel)

    monkeypatch.setattr(paramiko.Channel, "_event_pending", late)
    errors = []

    def ask():
        with pytest.raises(Unreachable, match="broke while a command was running") as caught:
            runner.run(("true",), timeout=GIVE_UP)
        errors.append(caught.value)

    thread = threading.Thread(target=ask, daemon=True)
    with soon():
        thread.start()
        thread.join(GIVE_UP)
    assert errors


@pytest.mark.parametrize(
    ("message", "argv"),
    [
        (MSG_CHANNEL_SUCCESS, ("sleep", "5")),
        (MSG_CHANNEL_REQUEST, ("sh", "-c", "(sleep 5; echo rest) & echo part")),
    ],
    ids=["before its end", "between its exit code and its last output"],
)
def test_a_command_that_is_cut_short_has_no_result(server, runner, monkeypatch, message, argv):
    """paramiko ends the channels of a dead connection before it calls the connection inactive."""
    handle, unlink, told = (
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
            told.wait(GIVE_UP)

    monkeypatch.setitem(paramiko.Transport._channel_handler_table, message, cut)
    monkeypatch.setattr(paramiko.Channel, "_unlink", slowly)
    with pytest.raises(Unreachable, match="broke while a command was running"):
        runner.run(argv, timeout=GIVE_UP)
    told.set()


@pytest.mark.parametrize(
    ("message", "argv", "stdin"),
    [
        (MSG_CHANNEL_WINDOW_ADJUST, ("head", "-c", "4000000", "/dev/zero"), b""),
        (MSG_CHANNEL_DATA, ("cat",), b"x" * 100_000),
    ],
    ids=["read", "sent"],
)
def test_a_connection_that_breaks_while_much_is_moved(runner, monkeypatch, message, argv, stdin):
    """paramiko raises a bare EOFError then."""
    send = paramiko.Transport._send_user_message

    def breaks(transport, data):
        if data.asbytes()[0] == message:
            transport.sock.shutdown(socket.SHUT_RDWR)
            raise EOFError
        send(transport, data)

    monkeypatch.setattr(paramiko.Transport, "_send_user_message", breaks)
    with pytest.raises(Unreachable, match="broke while a command was running"):
        runner.run(argv, timeout=GIVE_UP, stdin=stdin)


def test_two_refusals_at_once_do_not_end_the_connection(tmp_path, monkeypatch):
    """paramiko keeps the reason of the last one only, and gives it to the first thread that asks."""
    get, refused, asked = paramiko.Transport.get_exception, threading.Barrier(2), []

    def together_only(transport):
        if len(asked) < 2:
            asked.append(transport)
            refused.wait(GIVE_UP)
        return get(transport)

    with stopping(Sshd(tmp_path / "server", "MaxSessions 1")) as server:
        runner = server.runner()
        held = runner.stream(("cat",), timeout=GIVE_UP)
        monkeypatch.setattr(paramiko.Transport, "get_exception", together_only)
        ended = []
        together(2, lambda _: ended.append(runner.run(("true",), timeout=GIVE_UP).ok))
        assert ended == [True, True]
        held.send(b"still here", GIVE_UP)
        assert held.receive(GIVE_UP) == b"still here"
        runner.close()


def test_a_login_that_took_all_the_time_is_not_thrown_away(server, runner, monkeypatch):
    acquire = ConnectionPool.acquire

    def late(pool, deadline, **more):
        link = acquire(pool, deadline, **more)
        handle = link.transport._handler_table[MSG_CHANNEL_OPEN_SUCCESS]

        def slowly(message):
            time.sleep(0.3)  # paramiko itself waits 0.1 s
            handle(message)

        monkeypatch.setitem(link.transport._handler_table, MSG_CHANNEL_OPEN_SUCCESS, slowly)
        until(lambda: time.monotonic() > deadline)
        return link

    monkeypatch.setattr(command_channel, "MIN_SESSION_TIMEOUT", GIVE_UP)
    monkeypatch.setattr(ConnectionPool, "acquire", late)
    with suppress(TimedOut):
        runner.run(("true",), timeout=0.01)
    assert connected(runner)
    assert server.logins() == 1


def test_an_answer_that_waited_for_this_process_counts(runner, monkeypatch):
    """After Ctrl-Z the deadline is over, and the answer is still to be read."""
    read, start, turn = paramiko.packet.Packetizer.read_message, SshCommand.start, threading.Event()
    turn.set()

    def when_it_is_its_turn(packetizer):
        message = read(packetizer)
        turn.wait(GIVE_UP)
        return message

    def then_stopped(*words, **more):
        run = start(*words, **more)
        turn.clear()
        threading.Timer(1.1, turn.set).start()
        return run

    monkeypatch.setattr(paramiko.packet.Packetizer, "read_message", when_it_is_its_turn)
    monkeypatch.setattr(SshCommand, "start", then_stopped)
    monkeypatch.setattr(ssh_runner, "EXIT_GRACE_SECONDS", GIVE_UP)
    assert runner.run(("sh", "-c", "sleep 0.2; echo done"), timeout=1.0).stdout_text() == "done\n"


def test_keys_that_the_host_renews_stop_nothing(tmp_path):
    """Hardened hosts rekey every hour. No input may be sent meanwhile, and nothing may block on it."""
    data = bytes(range(256)) * 2000
    with stopping(Sshd(tmp_path / "server", "RekeyLimit 256K")) as server:
        runner = server.runner()
        came = []

        def work(_):
            came.extend(runner.run(("cat",), timeout=GIVE_UP, stdin=data).stdout == data for _ in range(3))

        with soon():
            together(4, work)
        assert came == [True] * 12
        assert server.logins() == 1
        runner.close()
