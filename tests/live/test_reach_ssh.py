"""SSH faults with a real sshd: keys, agents, jump hosts, and servers that are full, frozen or killed."""

from __future__ import annotations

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
from tests.live.reach_sshd import (
    PATIENT,
    QUICK,
    SSHD,
    Sshd,
    connected,
    free_port,
    make_key,
    me,
    running,
    stopping,
    together,
)
from tests.support.labs.reach_ssh import add, agent  # noqa: F401
from tests.waiting import GIVE_UP, soon, until

pytestmark = [pytest.mark.live, pytest.mark.skipif(not SSHD, reason="no sshd on this machine")]


@pytest.fixture(scope="module")
def steady(tmp_path_factory):
    """A server that no test stops or freezes."""
    with stopping(Sshd(tmp_path_factory.mktemp("steady"))) as server:
        yield server


@pytest.fixture
def server(tmp_path):
    with stopping(Sshd(tmp_path / "server")) as server:
        yield server


def ask(target, limits=PATIENT, **changes):
    """Run ``echo hello`` on a target and return its output."""
    runner = SshRunner(replace(target, **changes), timeouts=limits)
    try:
        return runner.run(("echo", "hello"), timeout=GIVE_UP).stdout_text()
    finally:
        runner.close()


# --- connecting -------------------------------------------------------------------------------------------


def test_nothing_listens(steady):
    with pytest.raises(ConnectionRefused, match=r"master1 \(127.0.0.1:\d+\) refuses the connection"):
        ask(steady.target(), port=free_port())


def test_the_name_is_unknown(steady):
    with pytest.raises(NameNotResolved, match=r"no-such-host\.invalid does not resolve"):
        ask(steady.target(), address="no-such-host.invalid")


def test_a_server_that_accepts_and_says_nothing(steady):
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        pytest.raises(TimedOut, match="master1 accepts connections but does not answer"),
    ):
        ask(steady.target(), QUICK, port=silent.getsockname()[1])


def test_a_server_that_hangs_up(steady):
    with socket.create_server(("127.0.0.1", 0)) as rude:
        thread = threading.Thread(target=lambda: rude.accept()[0].close())
        thread.start()
        with pytest.raises(Unreachable, match="master1 closed the connection before the login"):
            ask(steady.target(), port=rude.getsockname()[1])
        thread.join()


def test_a_short_deadline_says_what_was_waited_for(steady):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        runner = SshRunner(replace(steady.target(), port=silent.getsockname()[1]), timeouts=QUICK)
        with pytest.raises(
            TimedOut, match=r"does not answer: the sshd of master1 sent no greeting within 0\.\d+ s"
        ):
            runner.run(("true",), timeout=0.3)
        runner.close()


# --- host keys --------------------------------------------------------------------------------------------


def test_an_unknown_host_key_is_refused_until_trusted(steady, tmp_path):
    file = tmp_path / "new" / "known_hosts"
    target = replace(steady.target(), known_hosts=(str(file),))
    with pytest.raises(HostKeyUnknown) as caught:
        ask(target)
    unknown = caught.value
    shown = subprocess.run(
        ["ssh-keygen", "-l", "-f", str(steady.host_key) + ".pub"], capture_output=True, text=True
    ).stdout.split()[1]
    assert (unknown.fingerprint, unknown.key_type, unknown.port) == (shown, "ssh-ed25519", steady.port)
    known_hosts.trust_host_key(unknown, file)
    assert (file.stat().st_mode & 0o777, file.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    assert ask(target) == "hello\n"
    found = subprocess.run(
        ["ssh-keygen", "-F", f"[127.0.0.1]:{steady.port}", "-f", str(file)], capture_output=True
    )
    assert found.returncode == 0


def test_an_unknown_host_may_stand_in_what_was_left_out(steady, tmp_path):
    file = tmp_path / "known_hosts"
    file.write_text(f"@another * {steady.host_key.with_suffix('.pub').read_text()}")
    target = replace(steady.target(), known_hosts=(str(file),), notes=("Include was not read.",))
    with pytest.raises(HostKeyUnknown) as caught:
        ask(target)
    assert f"{file}, line 1 has the unknown marker @another" in caught.value.hint
    assert "Include was not read." in caught.value.hint


def test_a_changed_host_key_is_refused(steady, tmp_path):
    other = make_key(tmp_path / "other").with_suffix(".pub").read_text()
    file = tmp_path / "known_hosts"
    file.write_text(f"# a comment\n[127.0.0.1]:{steady.port} {other}")
    with pytest.raises(HostKeyChanged, match=rf"instead of ssh-ed25519 SHA256:.*{file}, line 2"):
        ask(steady.target(), known_hosts=(str(file),))


def test_a_revoked_host_key_is_refused(steady, tmp_path):
    file = tmp_path / "known_hosts"
    file.write_text("@revoked * " + steady.host_key.with_suffix(".pub").read_text())
    with pytest.raises(HostKeyChanged, match="revoked"):
        ask(steady.target(), known_hosts=(str(steady.known), str(file)))


def test_hashed_names_and_several_files(steady, tmp_path):
    file = tmp_path / "known_hosts"
    file.write_text(steady.known.read_text())
    subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(file)], check=True, capture_output=True)
    assert "127.0.0.1" not in file.read_text()
    assert ask(steady.target(), known_hosts=("/nonexistent", str(file))) == "hello\n"


def test_a_server_with_several_keys_is_asked_for_the_known_one(tmp_path):
    ecdsa = make_key(tmp_path / "ecdsa", kind="ecdsa")
    with stopping(Sshd(tmp_path / "server", f"HostKey {ecdsa}")) as server:
        for key in (ecdsa, server.host_key):
            server.known.write_text(f"[127.0.0.1]:{server.port} {key.with_suffix('.pub').read_text()}")
            assert ask(server.target()) == "hello\n"


# --- logging in -------------------------------------------------------------------------------------------


def test_a_wrong_key(steady, tmp_path):
    key = make_key(tmp_path / "stranger")
    with pytest.raises(
        AuthFailed, match=rf"refused the login of {me()} with .*stranger; it accepts publickey"
    ):
        ask(steady.target(), identities=(str(key),))


def test_no_key_at_all(steady):
    with pytest.raises(AuthFailed, match=r"\(none is available\); it accepts publickey"):
        ask(steady.target(), identities=())


def test_an_encrypted_key_without_agent_names_ssh_add(steady, tmp_path):
    key = make_key(tmp_path / "locked", passphrase="secret")
    with pytest.raises(AuthFailed) as caught:
        ask(steady.target(), identities=(str(key),))
    assert f"run ssh-add {key}" in caught.value.hint


def test_too_many_keys(steady, tmp_path):
    keys = tuple(str(make_key(tmp_path / f"k{n}")) for n in range(7))
    with pytest.raises(AuthFailed) as caught:
        ask(steady.target(), identities=keys)
    assert "IdentitiesOnly" in caught.value.hint


def test_an_encrypted_key_held_by_the_agent(steady, agent, tmp_path):  # noqa: F811
    locked = tmp_path / "locked"
    for end in ("", ".pub"):
        (tmp_path / f"locked{end}").write_bytes(Path(f"{steady.user_key}{end}").read_bytes())
    locked.chmod(0o600)
    add(agent, locked)
    subprocess.run(["ssh-keygen", "-q", "-p", "-P", "", "-N", "secret", "-f", locked], check=True)
    target = replace(steady.target(), identities=(str(locked),), agent=agent)
    assert ask(target) == "hello\n"
    assert ask(target, identities_only=False, identities=()) == "hello\n"
    with pytest.raises(AuthFailed, match=f"On OpenShift the user is core: core@{target.name}"):
        ask(target, identities_only=True, identities=())
    (tmp_path / "locked.pub").unlink()  # then ssh reads the public key in the private one
    assert ask(target, identities_only=True) == "hello\n"


def test_an_agent_that_is_gone_is_told(steady, tmp_path):
    with pytest.raises(AuthFailed) as caught:
        ask(steady.target(), identities=(), agent=str(tmp_path / "nobody"))
    assert "ssh-agent" in caught.value.hint
    assert ask(steady.target(), agent=str(tmp_path / "nobody")) == "hello\n"


# --- the user's ssh_config --------------------------------------------------------------------------------


def test_ssh_config_with_include_match_and_jump(steady, tmp_path):
    with stopping(Sshd(tmp_path / "jump")) as jump:
        (tmp_path / "included").write_text(
            f"Host inner\n  HostName 127.0.0.1\n  Port {steady.port}\n  IdentityFile {steady.user_key}\n"
            f"  UserKnownHostsFile {steady.known}\n  ProxyJump bastion\n"
        )
        (tmp_path / "config").write_text(
            f"Include {tmp_path}/included\nHost bastion\n  HostName 127.0.0.1\n  Port {jump.port}\n"
            f"  IdentityFile {jump.user_key}\n  UserKnownHostsFile {jump.known}\n"
            f"Match host 127.0.0.1\n  User {me()}\n  IdentitiesOnly yes\n"
        )
        read_ssh_settings.cache_clear()
        options = SshOptions(config=str(tmp_path / "config"))
        target = resolve_target(ConfiguredHost("inner", "inner"), options)
        assert [hop.name for hop in target.jumps] == ["bastion"]
        assert ask(target) == "hello\n"
        assert jump.logins() == 1
        # The key of the jump host is checked as strictly.
        jump.known.write_text("")
        with pytest.raises(HostKeyUnknown) as caught:
            ask(target)
        assert caught.value.port == jump.port


def test_a_jump_host_that_cannot_reach_the_host(steady):
    target = replace(steady.target(), port=free_port(), jumps=(steady.target(name="bastion"),))
    with pytest.raises(ConnectionRefused, match="The jump host bastion cannot reach"):
        ask(target)


def test_a_jump_host_that_does_not_forward(tmp_path, steady):
    with (
        stopping(Sshd(tmp_path / "jump", "AllowTcpForwarding no")) as jump,
        pytest.raises(Unreachable, match="The jump host bastion does not forward"),
    ):
        ask(steady.target(), jumps=(jump.target(name="bastion"),))


def test_a_proxy_command(steady):
    script = (
        "import socket,sys,threading as t,os\n"
        f"s=socket.create_connection(('127.0.0.1',{steady.port}))\n"
        "def up():\n while d:=os.read(0,65536): s.sendall(d)\n"
        "t.Thread(target=up,daemon=True).start()\n"
        "while d:=s.recv(65536): os.write(1,d)\n"
    )
    command = f"{sys.executable} -c {shlex.quote(script)}"
    assert ask(steady.target(), proxy_command=command) == "hello\n"
    until(lambda: not running(sys.executable, "-c", script))


@pytest.mark.parametrize("late", [0.0, 0.5], ids=["", "late"])
def test_an_account_without_a_shell_says_what_the_host_said(tmp_path, monkeypatch, late):
    send = SshStream.send
    monkeypatch.setattr(SshStream, "send", lambda *words: (time.sleep(late), send(*words)))
    said = "Please login as the user core rather than the user root."
    with stopping(Sshd(tmp_path / "server", f'ForceCommand echo "{said}"; exit 142')) as server:
        runner = server.runner()
        ping = Ping(runner)
        with pytest.raises(Unreachable, match="does not run commands: Please login as the user core"):
            ping.ping(GIVE_UP)
        ping.close()
        runner.close()


# --- connections ------------------------------------------------------------------------------------------


def test_many_callers_make_one_connection(server):
    runner = server.runner()
    together(8, lambda _: runner.run(("true",), timeout=GIVE_UP))
    assert server.logins() == 1
    assert connected(runner)
    runner.close()
    assert not connected(runner)


@pytest.mark.parametrize(
    ("message", "stdin"), [(b"\x60", b""), (b"\x5e", b"x" * 100_000)], ids=["eof", "data"]
)
def test_input_that_is_late_does_not_end_the_connection(server, monkeypatch, message, stdin):
    """sshd ends a connection, with all its commands, that sends something for a channel after its close."""
    sent = paramiko.Transport._send_user_message

    def late(transport, data):
        if data.asbytes().startswith(message):
            time.sleep(0.1)  # time for a command to end, and for the answer to its close to go first
        sent(transport, data)

    monkeypatch.setattr(paramiko.Transport, "_send_user_message", late)
    runner = server.runner()
    ended = []
    together(4, lambda _: ended.append(runner.run(("true",), timeout=GIVE_UP, stdin=stdin).ok))
    assert ended == [True] * 4
    assert "nonexistent channel" not in server.log.read_text()
    assert server.logins() == 1
    runner.close()


def test_a_second_connection_when_the_first_is_full(server):
    runner = server.runner()
    streams = [runner.stream(("cat",), timeout=GIVE_UP) for _ in range(20)]
    for number, stream in enumerate(streams):
        stream.send(b"%d" % number, GIVE_UP)
        assert stream.receive(GIVE_UP) == b"%d" % number
    assert server.logins() == 3
    assert runner.run(("true",), timeout=GIVE_UP).ok
    for stream in streams:
        stream.close()
    runner.close()


def test_when_all_is_full_a_call_waits_for_its_turn(server):
    runner = SshRunner(server.target(), timeouts=PATIENT, max_connections=1)
    streams = [runner.stream(("cat",), timeout=GIVE_UP) for _ in range(8)]
    with pytest.raises(TimedOut, match=r"busy with 8 other commands from etcdtui: none finished within 0\.3"):
        runner.run(("true",), timeout=0.3)
    threading.Timer(0.2, streams[0].close).start()
    assert runner.run(("true",), timeout=GIVE_UP).ok
    runner.close()


def test_a_server_that_allows_few_sessions(tmp_path):
    with stopping(Sshd(tmp_path / "server", "MaxSessions 2")) as server:
        runner = server.runner()
        streams = [runner.stream(("cat",), timeout=GIVE_UP) for _ in range(5)]
        for stream in streams:
            stream.send(b"x", GIVE_UP)
            assert stream.receive(GIVE_UP) == b"x"
        assert runner.run(("true",), timeout=GIVE_UP).ok
        assert server.logins() == 3
        runner.close()


def test_a_server_that_allows_no_session(tmp_path):
    with stopping(Sshd(tmp_path / "server", "MaxSessions 0")) as server:
        runner = server.runner()
        with pytest.raises(Unreachable, match="refuses to open a session"):
            runner.run(("true",), timeout=GIVE_UP)
        runner.close()


def test_a_failure_is_not_repeated_at_once(steady):
    runner = SshRunner(replace(steady.target(), port=free_port()), timeouts=PATIENT)
    with pytest.raises(ConnectionRefused) as first:
        runner.run(("true",), timeout=GIVE_UP)
    with pytest.raises(ConnectionRefused) as second:
        runner.run(("true",), timeout=GIVE_UP)
    assert second.value is first.value
    assert second.value.__cause__ is not None
    runner.reconnect()
    with pytest.raises(ConnectionRefused) as third:
        runner.run(("true",), timeout=GIVE_UP)
    assert third.value is not first.value
    runner.close()


def test_a_connection_that_dies_is_replaced(server):
    runner = server.runner()
    assert runner.run(("true",), timeout=GIVE_UP).ok
    server.signal(signal.SIGKILL, *server.sessions())
    until(lambda: not connected(runner))
    assert runner.run(("true",), timeout=GIVE_UP).ok
    assert server.logins() == 2
    runner.close()


def test_a_connection_that_dies_under_a_command(server):
    runner = server.runner()
    runner.run(("true",), timeout=GIVE_UP)
    sleep = ("sleep", f"60.{os.getpid()}")

    def kill_sessions():
        until(lambda: running(*sleep))
        server.signal(signal.SIGKILL, *server.sessions())

    threading.Thread(target=kill_sessions).start()
    with pytest.raises(Unreachable, match="broke while a command was running") as caught:
        runner.run(sleep, timeout=GIVE_UP)
    assert not isinstance(caught.value, TimedOut)
    assert "unknown whether the command finished" in caught.value.hint
    stream = runner.stream(("cat",), timeout=GIVE_UP)
    server.signal(signal.SIGKILL, *server.sessions())
    with pytest.raises(Unreachable, match="broke"):
        stream.receive(GIVE_UP)
    stream.close()
    runner.close()


def test_a_server_that_is_gone_and_comes_back(server):
    runner = server.runner()
    assert runner.run(("true",), timeout=GIVE_UP).ok
    server.stop()
    with pytest.raises(Unreachable):
        runner.run(("true",), timeout=GIVE_UP)
    server.start()
    runner.reconnect()
    assert runner.run(("true",), timeout=GIVE_UP).ok
    runner.close()


def test_a_frozen_connection_is_noticed_and_replaced(server):
    runner = server.runner(QUICK)
    echo = Ping(runner)
    echo.ping(GIVE_UP)
    frozen = server.sessions()
    server.signal(signal.SIGSTOP, *frozen)
    with pytest.raises(TimedOut, match="master1 does not answer: no echo within"):
        echo.ping(0.5)
    with pytest.raises(TimedOut, match="accepts connections but does not answer: no session"):
        runner.run(("true",), timeout=0.5)
    # The listener still works: the next call makes a new connection.
    assert runner.run(("true",), timeout=GIVE_UP).ok
    echo.ping(GIVE_UP)
    echo.close()
    with soon():
        runner.close()
    server.signal(signal.SIGCONT, *frozen)


def test_sending_much_to_a_frozen_server_ends_in_time(server):
    runner = server.runner(QUICK)
    stream = runner.stream(("cat",), timeout=GIVE_UP)
    server.signal(signal.SIGSTOP, *server.sessions())
    with soon(), pytest.raises(Unreachable):
        for _ in range(50):
            stream.send(bytes(1_000_000), 1.0)
    with soon():
        stream.close()
        runner.close()


def test_without_timeout_on_the_host_nothing_stays_either(tmp_path):
    tools = tmp_path / "bin"
    tools.mkdir()
    for name in ("sh", "sleep", "cat", "echo", "head"):
        (tools / name).symlink_to(f"/bin/{name}")
    with stopping(Sshd(tmp_path / "server", f"SetEnv PATH={tools} SHLVL=5")) as server:
        runner = server.runner()
        assert runner.run(("cat",), timeout=GIVE_UP, stdin=b"data").stdout == b"data"
        assert runner.run(("sh", "-c", "exit 9"), timeout=GIVE_UP).status == 9
        mark = "6" + str(os.getpid())
        with pytest.raises(TimedOut):
            runner.run(("sleep", mark), timeout=1)
        until(lambda: not running("sleep", mark))
        runner.close()


def test_the_connection_is_fast_and_will_not_renew_keys(steady):
    runner = steady.runner()
    runner.run(("true",), timeout=GIVE_UP)
    (link,) = runner._pool._connections
    assert link.transport.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
    assert link.transport.remote_cipher == "aes128-gcm@openssh.com"
    assert link.transport.packetizer.REKEY_BYTES == 2**36
    runner.close()


def test_a_talkative_library_prints_nothing(steady, capfd):
    with pytest.raises(AuthFailed):
        ask(steady.target(), identities=())
    assert capfd.readouterr() == ("", "")
