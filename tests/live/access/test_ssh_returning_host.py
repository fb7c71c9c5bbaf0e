"""SSH to a host that has just come back: its key is unknown, or it is still booting."""

from contextlib import closing
from dataclasses import replace

import paramiko
import pytest

from etcdtui.errors import HostKeyChanged, HostKeyUnknown, HostNotReady, TimedOut
from etcdtui.remote.ssh import pool
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.ssh_servers import LONG_TIMEOUTS, SSHD, ParamikoServer, Sshd, make_key, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]


class BootingServer(ParamikoServer):
    """Follows ``userauth_finish`` in OpenSSH's auth2.c. The rig has the real pam_nologin."""

    is_booting, _offered_on = True, None

    def get_banner(self):
        return "Authorized use only.", ""

    def check_auth_publickey(self, username, key):
        transport = self.transports[-1]
        if self.is_booting and self._offered_on is transport:  # this request has the signature
            banner = paramiko.Message()
            banner.add_byte(paramiko.common.cMSG_USERAUTH_BANNER)
            banner.add(b"System is \x1b[2Jbooting up.\r\nCome back \xff later.\n", "")
            transport._send_message(banner)
            raise EOFError
        self._offered_on = transport
        return super().check_auth_publickey(username, key)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with stop_on_exit(Sshd(tmp_path_factory.mktemp("server"))) as server:
        yield server


def make_runner(server, known_hosts, **changes):
    target = replace(server.target(), known_hosts=(str(known_hosts),), **changes)
    return closing(SshRunner(target, timeouts=LONG_TIMEOUTS))


def log_in(runner):
    return runner.run(("true",), timeout=WAIT_TIMEOUT).ok


def catch(error_class, runner):
    with pytest.raises(error_class) as caught:
        log_in(runner)
    return caught.value


@pytest.fixture
def fingerprint(server, tmp_path):
    with make_runner(server, tmp_path / "missing") as runner:
        unknown = catch(HostKeyUnknown, runner)
    assert unknown.is_first_key
    return unknown.fingerprint


def test_pinned_key_serves_only_the_runner_that_was_made_for_it(server, fingerprint, tmp_path):
    with make_runner(server, tmp_path / "known_hosts") as runner:
        assert log_in(runner.pin_host_key(fingerprint))
        catch(HostKeyUnknown, runner)
        assert "than earlier in this run" in catch(HostKeyChanged, runner.pin_host_key("SHA256:x")).message
    assert not (tmp_path / "known_hosts").exists()


@pytest.mark.parametrize("state", ["changed", "revoked", "unreadable"])
def test_pinned_key_does_not_overrule_the_known_hosts(server, fingerprint, tmp_path, state):
    other_key = make_key(tmp_path / "other").with_suffix(".pub").read_text()
    lines = {
        "changed": f"[127.0.0.1]:{server.port} {other_key}",
        "revoked": f"@revoked {server.known.read_text()}",
        "unreadable": "damaged",
    }
    (tmp_path / "known_hosts").write_text(lines[state])
    with make_runner(server, tmp_path / "known_hosts") as runner:
        error = catch(
            HostKeyUnknown if state == "unreadable" else HostKeyChanged, runner.pin_host_key(fingerprint)
        )
    assert not getattr(error, "is_first_key", False)


def test_unknown_key_of_a_jump_host_is_not_accepted(server, fingerprint, tmp_path):
    jump = replace(server.target(name="jump"), known_hosts=(str(tmp_path / "missing"),))
    with make_runner(server, server.known, jumps=(jump,)) as runner:
        assert not catch(HostKeyUnknown, runner.pin_host_key(fingerprint)).is_first_key


@pytest.fixture
def booting(tmp_path):
    server = BootingServer(tmp_path)
    with closing(server.runner()) as runner:
        yield server, runner
    server.stop()


def test_booting_host_is_quoted_and_nobody_skips_the_wait(booting, monkeypatch):
    monkeypatch.setattr(pool, "NOT_READY_DELAY", 10 * WAIT_TIMEOUT)
    server, runner = booting
    catch(HostNotReady, runner.pin_host_key("SHA256:x"))
    runner.reconnect()
    with pytest.raises(TimedOut):
        runner.run(("true",), timeout=0.2)
    error = catch(HostNotReady, runner.pin_host_key("SHA256:x"))
    assert len(server.transports) == 1
    assert error.message.startswith(
        "master1 accepts the key, but does not let core log in yet. It says: “Sys"
    )
    assert error.message.isprintable() and error.message.endswith("later.”") and "key" not in error.hint


def test_booting_host_is_tried_again_without_being_asked(booting, monkeypatch):
    monkeypatch.setattr(pool, "NOT_READY_DELAY", 0.1)
    server, runner = booting
    catch(HostNotReady, runner)
    server.is_booting = False

    def has_logged_in():
        try:
            return log_in(runner)
        except HostNotReady:
            return False

    poll_until(has_logged_in)


def test_retries_at_a_booting_host_are_quick_but_pile_up_no_penalty():
    """sshd adds 5 s for the login, and 1 s if monitoring rejects the host's key at the same time."""
    error = HostNotReady("")
    assert 5 + 1 <= pool.choose_retry_delay(error, 0) < 10
    assert pool.choose_retry_delay(error, pool.MAX_NOT_READY_ATTEMPTS) == pool.AUTH_FAILURE_DELAY
