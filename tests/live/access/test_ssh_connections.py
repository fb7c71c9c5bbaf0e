"""SSH faults with a real sshd: keys, agents, jump hosts, and servers that are full, frozen or killed."""

import os
import shlex
import signal
import socket
import subprocess
import sys
import threading
import time
from dataclasses import replace
from pathlib import Path

import paramiko
import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import (
    AuthFailed,
    ConnectionRefused,
    HostKeyChanged,
    HostKeyUnknown,
    NameNotResolved,
    TimedOut,
    Unreachable,
)
from etcdtui.remote.ping import Ping
from etcdtui.remote.ssh import known_hosts
from etcdtui.remote.ssh.command_channel import SshStream
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.ssh_config import read_ssh_settings
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.ssh_servers import (
    LONG_TIMEOUTS,
    SHORT_TIMEOUTS,
    SSHD,
    Sshd,
    find_processes,
    get_user_name,
    is_connected,
    make_key,
    run_in_threads,
    stop_on_exit,
)
from tests.support.labs.ssh_agent import add_key_to_agent, agent  # noqa: F401
from tests.support.ports import find_free_port
from tests.support.waiting import HANG_SECONDS, WAIT_TIMEOUT, assert_does_not_hang, poll_until

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]


@pytest.fixture(scope="module")
def shared_server(tmp_path_factory):
    """A server that no test stops or freezes."""
    with stop_on_exit(Sshd(tmp_path_factory.mktemp("steady"))) as server:
        yield server


@pytest.fixture
def server(tmp_path):
    with stop_on_exit(Sshd(tmp_path / "server")) as server:
        yield server


def run_echo(target, timeouts=LONG_TIMEOUTS, **changes):
    """Run ``echo hello`` on a target and return its output."""
    runner = SshRunner(replace(target, **changes), timeouts=timeouts)
    try:
        return runner.run(("echo", "hello"), timeout=WAIT_TIMEOUT).stdout_text()
    finally:
        runner.close()


# --- connecting -------------------------------------------------------------------------------------------


def test_closed_port_raises_connection_refused(shared_server):
    with pytest.raises(ConnectionRefused, match=r"master1 \(127.0.0.1:\d+\) refuses the connection"):
        run_echo(shared_server.target(), port=find_free_port())


def test_unknown_host_name_raises_name_not_resolved(shared_server):
    with pytest.raises(NameNotResolved, match=r"no-such-host\.invalid does not resolve"):
        run_echo(shared_server.target(), address="no-such-host.invalid")


def test_server_that_accepts_but_sends_no_banner_times_out(shared_server):
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(TimedOut, match="master1 accepts connections but does not answer"),
    ):
        run_echo(shared_server.target(), SHORT_TIMEOUTS, port=silent.getsockname()[1])


def test_server_that_disconnects_before_login_is_unreachable(shared_server):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=lambda: listener.accept()[0].close())
        thread.start()
        with pytest.raises(Unreachable, match="master1 closed the connection before the login"):
            run_echo(shared_server.target(), port=listener.getsockname()[1])
        thread.join()


def test_short_timeout_reports_that_the_banner_was_missing(shared_server):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        runner = SshRunner(
            replace(shared_server.target(), port=silent.getsockname()[1]), timeouts=LONG_TIMEOUTS
        )
        with pytest.raises(TimedOut, match=r"does not answer: still waiting for the SSH greeting of master1"):
            runner.run(("true",), timeout=1.5)
        runner.close()


# --- host keys --------------------------------------------------------------------------------------------


def test_unknown_host_key_is_refused_until_trusted(shared_server, tmp_path):
    file = tmp_path / "new" / "known_hosts"
    target = replace(shared_server.target(), known_hosts=(str(file),))
    with pytest.raises(HostKeyUnknown) as caught:
        run_echo(target)
    unknown = caught.value
    fingerprint = subprocess.run(
        ["ssh-keygen", "-l", "-f", str(shared_server.host_key) + ".pub"], capture_output=True, text=True
    ).stdout.split()[1]
    assert (unknown.fingerprint, unknown.key_type, unknown.port) == (
        fingerprint,
        "ssh-ed25519",
        shared_server.port,
    )
    known_hosts.trust_host_key(unknown, file)
    assert (file.stat().st_mode & 0o777, file.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    assert run_echo(target) == "hello\n"
    lookup = subprocess.run(
        ["ssh-keygen", "-F", f"[127.0.0.1]:{shared_server.port}", "-f", str(file)], capture_output=True
    )
    assert lookup.returncode == 0


def test_unknown_host_key_error_lists_the_ssh_configuration_that_was_ignored(shared_server, tmp_path):
    file = tmp_path / "known_hosts"
    file.write_text(f"@another * {shared_server.host_key.with_suffix('.pub').read_text()}")
    target = replace(shared_server.target(), known_hosts=(str(file),), notes=("Include was not read.",))
    with pytest.raises(HostKeyUnknown) as caught:
        run_echo(target)
    assert f"{file}, line 1 has the unknown marker @another" in caught.value.hint
    assert "Include was not read." in caught.value.hint


def test_changed_host_key_is_refused(shared_server, tmp_path):
    other = make_key(tmp_path / "other").with_suffix(".pub").read_text()
    file = tmp_path / "known_hosts"
    file.write_text(f"# a comment\n[127.0.0.1]:{shared_server.port} {other}")
    with pytest.raises(HostKeyChanged, match=rf"instead of ssh-ed25519 SHA256:.*{file}, line 2"):
        run_echo(shared_server.target(), known_hosts=(str(file),))


def test_host_key_is_found_under_a_hashed_name_in_a_second_file(shared_server, tmp_path):
    file = tmp_path / "known_hosts"
    file.write_text(shared_server.known.read_text())
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(file)], check=True, capture_output=True)
    assert "127.0.0.1" not in file.read_text()
    assert run_echo(shared_server.target(), known_hosts=("/nonexistent", str(file))) == "hello\n"


def test_server_with_several_host_keys_is_accepted_if_any_of_them_is_known(tmp_path):
    ecdsa = make_key(tmp_path / "ecdsa", kind="ecdsa")
    with stop_on_exit(Sshd(tmp_path / "server", f"HostKey {ecdsa}")) as server:
        for key in (ecdsa, server.host_key):
            server.known.write_text(f"[127.0.0.1]:{server.port} {key.with_suffix('.pub').read_text()}")
            assert run_echo(server.target()) == "hello\n"


# --- logging in -------------------------------------------------------------------------------------------


def test_unauthorized_key_fails_with_the_user_and_key_named(shared_server, tmp_path):
    key = make_key(tmp_path / "stranger")
    with pytest.raises(
        AuthFailed, match=rf"refused the login of {get_user_name()} with .*stranger; it accepts publickey"
    ):
        run_echo(shared_server.target(), identities=(str(key),))


def test_login_without_any_key_fails_and_lists_the_methods_that_the_server_accepts(shared_server):
    with pytest.raises(AuthFailed, match=r"\(none is available\); it accepts publickey"):
        run_echo(shared_server.target(), identities=())


def test_ssh_add_is_suggested_only_if_it_would_reach_the_agent(shared_server, agent, tmp_path, monkeypatch):  # noqa: F811
    key = make_key(tmp_path / "locked", passphrase="secret")
    for used, exported in ((agent, agent), (agent, ""), ("", "")):
        monkeypatch.setenv("SSH_AUTH_SOCK", exported)
        with pytest.raises(AuthFailed, match="is encrypted") as caught:
            run_echo(shared_server.target(), identities=(str(key),), agent=used)
        assert (f"run ssh-add {key}" in caught.value.hint) == bool(exported)


def test_login_error_after_too_many_keys_suggests_the_identities_only_option(shared_server, tmp_path):
    keys = tuple(str(make_key(tmp_path / f"k{n}")) for n in range(7))
    with pytest.raises(AuthFailed) as caught:
        run_echo(shared_server.target(), identities=keys)
    assert "IdentitiesOnly" in caught.value.hint


def test_encrypted_key_logs_in_when_the_agent_holds_it(shared_server, agent, tmp_path):  # noqa: F811
    locked = tmp_path / "locked"
    for end in ("", ".pub"):
        (tmp_path / f"locked{end}").write_bytes(Path(f"{shared_server.user_key}{end}").read_bytes())
    locked.chmod(0o600)
    add_key_to_agent(agent, locked)
    subprocess.run(["ssh-keygen", "-q", "-p", "-P", "", "-N", "secret", "-f", locked], check=True)
    target = replace(shared_server.target(), identities=(str(locked),), agent=agent)
    assert run_echo(target) == "hello\n"
    assert run_echo(target, identities_only=False, identities=()) == "hello\n"
    with pytest.raises(AuthFailed, match=f"On OpenShift the user is core: core@{target.name}"):
        run_echo(target, identities_only=True, identities=())
    (tmp_path / "locked.pub").unlink()  # then ssh reads the public key in the private one
    assert run_echo(target, identities_only=True) == "hello\n"


def test_missing_agent_is_mentioned_in_the_hint_and_key_files_still_work(shared_server, tmp_path):
    with pytest.raises(AuthFailed) as caught:
        run_echo(shared_server.target(), identities=(), agent=str(tmp_path / "nobody"))
    assert "ssh-agent" in caught.value.hint
    assert run_echo(shared_server.target(), agent=str(tmp_path / "nobody")) == "hello\n"


# --- the user's ssh_config --------------------------------------------------------------------------------


def test_ssh_config_with_include_match_and_proxy_jump_is_honored(shared_server, tmp_path):
    with stop_on_exit(Sshd(tmp_path / "jump")) as jump:
        (tmp_path / "included").write_text(
            f"Host inner\n  HostName 127.0.0.1\n  Port {shared_server.port}\n  IdentityFile "
            f"{shared_server.user_key}\n"
            f"  UserKnownHostsFile {shared_server.known}\n  ProxyJump bastion\n"
        )
        (tmp_path / "config").write_text(
            f"Include {tmp_path}/included\nHost bastion\n  HostName 127.0.0.1\n  Port {jump.port}\n"
            f"  IdentityFile {jump.user_key}\n  UserKnownHostsFile {jump.known}\n"
            f"Match host 127.0.0.1\n  User {get_user_name()}\n  IdentitiesOnly yes\n"
        )
        read_ssh_settings.cache_clear()
        options = SshOptions(config=str(tmp_path / "config"))
        target = resolve_target(ConfiguredHost("inner", "inner"), options)
        assert [hop.name for hop in target.jumps] == ["bastion"]
        assert run_echo(target) == "hello\n"
        assert jump.logins() == 1
        # The key of the jump host is checked as strictly.
        jump.known.write_text("")
        with pytest.raises(HostKeyUnknown) as caught:
            run_echo(target)
        assert caught.value.port == jump.port


def test_error_names_the_jump_host_that_cannot_reach_the_target(shared_server):
    target = replace(
        shared_server.target(), port=find_free_port(), jumps=(shared_server.target(name="bastion"),)
    )
    with pytest.raises(ConnectionRefused, match="The jump host bastion cannot reach"):
        run_echo(target)


def test_proxy_command_carries_the_connection_and_ends_with_it(shared_server):
    script = (
        "import socket,sys,threading as t,os\n"
        f"s=socket.create_connection(('127.0.0.1',{shared_server.port}))\n"
        "def up():\n while d:=os.read(0,65536): s.sendall(d)\n"
        "t.Thread(target=up,daemon=True).start()\n"
        "while d:=s.recv(65536): os.write(1,d)\n"
    )
    command = f"{sys.executable} -c {shlex.quote(script)}"
    assert run_echo(shared_server.target(), proxy_command=command) == "hello\n"
    poll_until(lambda: not find_processes(sys.executable, "-c", script))


@pytest.mark.parametrize("delay", [0.0, 0.5], ids=["", "late"])
def test_error_quotes_the_message_of_a_server_that_refuses_commands_for_the_account(
    tmp_path, monkeypatch, delay
):
    send = SshStream.send
    monkeypatch.setattr(SshStream, "send", lambda *args: (time.sleep(delay), send(*args)))
    message = "Please login as the user core rather than the user root."
    with stop_on_exit(Sshd(tmp_path / "server", f'ForceCommand echo "{message}"; exit 142')) as server:
        runner = server.runner()
        ping = Ping(runner)
        with pytest.raises(Unreachable, match="does not run commands: Please login as the user core"):
            ping.ping(WAIT_TIMEOUT)
        ping.close()
        runner.close()


# --- connections ------------------------------------------------------------------------------------------


def test_concurrent_callers_share_a_single_connection(server):
    runner = server.runner()
    run_in_threads(8, lambda _: runner.run(("true",), timeout=WAIT_TIMEOUT))
    assert server.logins() == 1
    assert is_connected(runner)
    runner.close()
    assert not is_connected(runner)


@pytest.mark.parametrize(
    ("message", "stdin"), [(b"\x60", b""), (b"\x5e", b"x" * 100_000)], ids=["eof", "data"]
)
def test_input_sent_after_a_command_ends_does_not_break_the_connection(server, monkeypatch, message, stdin):
    """sshd ends a connection, with all its commands, that sends something for a channel after its close."""
    original_send = paramiko.Transport._send_user_message

    def send_late(transport, data):
        if data.asbytes().startswith(message):
            time.sleep(0.1)  # time for a command to end, and for the answer to its close to go first
        original_send(transport, data)

    monkeypatch.setattr(paramiko.Transport, "_send_user_message", send_late)
    runner = server.runner()
    results = []
    run_in_threads(4, lambda _: results.append(runner.run(("true",), timeout=WAIT_TIMEOUT, stdin=stdin).ok))
    assert results == [True] * 4
    assert "nonexistent channel" not in server.log.read_text()
    assert server.logins() == 1
    runner.close()


def test_more_connections_are_opened_when_all_sessions_are_in_use(server):
    runner = server.runner()
    streams = [runner.stream(("cat",), timeout=WAIT_TIMEOUT) for _ in range(20)]
    for number, stream in enumerate(streams):
        stream.send(b"%d" % number, WAIT_TIMEOUT)
        assert stream.receive(WAIT_TIMEOUT) == b"%d" % number
    assert server.logins() == 3
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    for stream in streams:
        stream.close()
    runner.close()


def test_transfer_gets_its_own_connection_at_the_connection_limit(server):
    runner = SshRunner(server.target(), timeouts=LONG_TIMEOUTS, max_connections=1)
    poll, transfer = (runner.stream(("cat",), timeout=WAIT_TIMEOUT, bulk=bulk) for bulk in (False, True))
    assert poll._command.link is not transfer._command.link
    runner.close()


def test_compression_in_ssh_config_is_negotiated(server, tmp_path):
    (tmp_path / "config").write_text("Compression yes\n")
    options = SshOptions(
        identity=str(server.user_key), known_hosts=str(server.known), config=str(tmp_path / "config")
    )
    host = ConfiguredHost("master1", address="127.0.0.1", port=server.port, user=get_user_name())
    runner = SshRunner(resolve_target(host, options), timeouts=LONG_TIMEOUTS)
    assert runner.run(("cat",), timeout=WAIT_TIMEOUT, stdin=bytes(1 << 20)).stdout == bytes(1 << 20)
    assert runner._pool._connections[0].transport.remote_compression == "zlib@openssh.com"
    runner.close()


def test_command_waits_for_a_free_session_at_the_connection_limit(server):
    runner = SshRunner(server.target(), timeouts=LONG_TIMEOUTS, max_connections=1)
    streams = [runner.stream(("cat",), timeout=WAIT_TIMEOUT) for _ in range(8)]
    with pytest.raises(TimedOut, match=r"busy with 8 other commands from etcdtui: none finished within 0\.3"):
        runner.run(("true",), timeout=0.3)
    threading.Timer(0.2, streams[0].close).start()
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    runner.close()


def test_low_max_sessions_is_handled_with_more_connections(tmp_path):
    with stop_on_exit(Sshd(tmp_path / "server", "MaxSessions 2")) as server:
        runner = server.runner()
        streams = [runner.stream(("cat",), timeout=WAIT_TIMEOUT) for _ in range(5)]
        for stream in streams:
            stream.send(b"x", WAIT_TIMEOUT)
            assert stream.receive(WAIT_TIMEOUT) == b"x"
        assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
        assert server.logins() == 3
        runner.close()


def test_connection_failure_is_cached_until_reconnect(shared_server, monkeypatch):
    monkeypatch.setattr("etcdtui.remote.ssh.pool.RETRY_DELAYS", (HANG_SECONDS,))
    runner = SshRunner(replace(shared_server.target(), port=find_free_port()), timeouts=LONG_TIMEOUTS)
    with pytest.raises(ConnectionRefused) as first:
        runner.run(("true",), timeout=WAIT_TIMEOUT)
    with pytest.raises(ConnectionRefused) as second:
        runner.run(("true",), timeout=WAIT_TIMEOUT)
    assert second.value is first.value
    assert second.value.__cause__ is not None
    runner.reconnect()
    with pytest.raises(ConnectionRefused) as third:
        runner.run(("true",), timeout=WAIT_TIMEOUT)
    assert third.value is not first.value
    runner.close()


def test_killed_connection_is_replaced_for_the_next_command(server):
    runner = server.runner()
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    server.signal(signal.SIGKILL, *server.sessions())
    poll_until(lambda: not is_connected(runner))
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    assert server.logins() == 2
    runner.close()


def test_connection_killed_during_a_command_reports_an_unknown_result(server):
    runner = server.runner()
    runner.run(("true",), timeout=WAIT_TIMEOUT)
    sleep = ("sleep", f"60.{os.getpid()}")

    def kill_sessions():
        poll_until(lambda: find_processes(*sleep))
        server.signal(signal.SIGKILL, *server.sessions())

    threading.Thread(target=kill_sessions).start()
    with pytest.raises(Unreachable, match="broke while a command was running") as caught:
        runner.run(sleep, timeout=WAIT_TIMEOUT)
    assert not isinstance(caught.value, TimedOut)
    assert "unknown whether the command finished" in caught.value.hint
    stream = runner.stream(("cat",), timeout=WAIT_TIMEOUT)
    server.signal(signal.SIGKILL, *server.sessions())
    with pytest.raises(Unreachable, match="broke"):
        stream.receive(WAIT_TIMEOUT)
    stream.close()
    runner.close()


def test_runner_reconnects_after_the_server_restarts(server):
    runner = server.runner()
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    server.stop()
    with pytest.raises(Unreachable):
        runner.run(("true",), timeout=WAIT_TIMEOUT)
    server.start()
    runner.reconnect()
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    runner.close()


def test_frozen_connection_times_out_and_is_replaced(server):
    runner = server.runner()
    echo = Ping(runner)
    echo.ping(WAIT_TIMEOUT)
    frozen = server.sessions()
    server.signal(signal.SIGSTOP, *frozen)
    with pytest.raises(TimedOut, match="master1 does not answer: no echo within"):
        echo.ping(0.5)
    with pytest.raises(TimedOut, match="master1 does not answer: no session"):
        runner.run(("true",), timeout=0.5)
    # The listener still works: the next call makes a new connection.
    assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    echo.ping(WAIT_TIMEOUT)
    echo.close()
    with assert_does_not_hang():
        runner.close()
    server.signal(signal.SIGCONT, *frozen)


def test_large_send_to_a_frozen_server_fails_promptly(server):
    runner = server.runner()
    stream = runner.stream(("cat",), timeout=WAIT_TIMEOUT)
    server.signal(signal.SIGSTOP, *server.sessions())
    with assert_does_not_hang(), pytest.raises(Unreachable):
        for _ in range(50):
            stream.send(bytes(1_000_000), 1.0)
    with assert_does_not_hang():
        stream.close()
        runner.close()


def test_timed_out_command_is_ended_on_a_host_without_the_timeout_program(tmp_path):
    tools = tmp_path / "bin"
    tools.mkdir()
    for name in ("sh", "sleep", "cat", "echo", "head"):
        (tools / name).symlink_to(f"/bin/{name}")
    with stop_on_exit(Sshd(tmp_path / "server", f"SetEnv PATH={tools} SHLVL=5")) as server:
        runner = server.runner()
        assert runner.run(("cat",), timeout=WAIT_TIMEOUT, stdin=b"data").stdout == b"data"
        assert runner.run(("sh", "-c", "exit 9"), timeout=WAIT_TIMEOUT).status == 9
        mark = "6" + str(os.getpid())
        with pytest.raises(TimedOut):
            runner.run(("sleep", mark), timeout=1)
        poll_until(lambda: not find_processes("sleep", mark))
        runner.close()


def test_connection_uses_nodelay_aes_gcm_and_a_high_rekey_limit(shared_server):
    runner = shared_server.runner()
    runner.run(("true",), timeout=WAIT_TIMEOUT)
    (connection,) = runner._pool._connections
    assert connection.transport.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
    assert connection.transport.remote_cipher == "aes128-gcm@openssh.com"
    assert connection.transport.packetizer.REKEY_BYTES == 2**36
    runner.close()


def test_failed_login_prints_nothing_to_the_terminal(shared_server, capfd):
    with pytest.raises(AuthFailed):
        run_echo(shared_server.target(), identities=())
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(("setting", "expected"), [(None, [(True, 0), (False, 1)]), (False, [(False, 1)])])
def test_transfer_avoids_the_connection_that_is_compressed_for_polls(server, setting, expected):
    runner = SshRunner(
        replace(server.target(), compression=setting), timeouts=LONG_TIMEOUTS, compresses_polls=True
    )
    try:
        assert runner.run(("cat",), timeout=WAIT_TIMEOUT, stdin=b"poll" * 100_000).stdout == b"poll" * 100_000
        runner.stream(("cat",), timeout=WAIT_TIMEOUT, bulk=True)
        offers = [
            (c.transport.preferred_compression != ("none",), c.open_channels)
            for c in runner._pool._connections
        ]
        assert offers == expected
    finally:
        runner.close()
