"""A login that only ``ssh`` can make gets a step, and the step lets etcdtui in. ssh is real."""

import hashlib
import os
import shlex
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from pathlib import Path

import paramiko
import pytest
from paramiko.server import InteractiveQuery

from etcdtui.advice_text import find_runnable_command
from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import AuthFailed, EtcdTuiError, Unreachable
from etcdtui.remote.ssh.config import SshTarget, resolve_target
from etcdtui.remote.ssh.connection import ConnectTimeouts
from etcdtui.remote.ssh.shared_login import get_socket_path
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.access.ssh_setups import LASTING_COMMANDS, Site
from tests.live.ssh_servers import LONG_TIMEOUTS, SSHD, ParamikoServer, Sshd, run_in_threads, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
    pytest.mark.usefixtures("short_state_directory"),
]

ONLY_CHACHA = "Ciphers chacha20-poly1305@openssh.com"
ALIAS = ConfiguredHost("m1", "m1")


@pytest.fixture
def make_site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., Site]]:
    monkeypatch.setenv("SHELL", "/bin/sh")
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    with ExitStack() as cleanup:

        def make(sshd: str = "", ssh: str = "") -> Site:
            server = cleanup.enter_context(stop_on_exit(Sshd(tmp_path, sshd)))
            return Site(server, cleanup, [ssh, "Host *", "BatchMode no"])

        yield make  # ssh exits when its sshd has


def resolve(site: Site, host: ConfiguredHost = ALIAS) -> SshTarget:
    return resolve_target(host, SshOptions(config=str(site.write_config())))


def open_runner(site: Site, target: SshTarget) -> SshRunner:
    return site.cleanup.enter_context(closing(SshRunner(target, timeouts=LONG_TIMEOUTS)))


def works(runner: SshRunner) -> bool:
    return runner.run(("true",), timeout=WAIT_TIMEOUT).ok


def run_as_user(site: Site, command: str) -> None:
    """Run a command in a shell, and answer its prompts."""
    askpass = site.directory / "askpass"
    askpass.write_text("#!/bin/sh\necho secret\n")
    askpass.chmod(0o700)
    env = os.environ | {"SSH_ASKPASS": str(askpass), "SSH_ASKPASS_REQUIRE": "force", "HAS_USER": "1"}
    subprocess.run(command, shell=True, env=env, check=True, stdin=subprocess.DEVNULL, timeout=WAIT_TIMEOUT)


def follow_step(site: Site, runner: SshRunner) -> None:
    with pytest.raises(EtcdTuiError) as caught:
        works(runner)
    command = find_runnable_command(caught.value.hint)
    assert command, caught.value
    run_as_user(site, command)


def lock_key(site: Site) -> None:
    argv = ["ssh-keygen", "-qp", "-a", "1", "-P", "", "-N", "secret", "-f", site.server.user_key]
    subprocess.run(argv, check=True, capture_output=True)


def find_master(target: SshTarget) -> int:
    argv = ["ssh", "-F", os.devnull, "-S", get_socket_path(target), "-O", "check", "m1"]
    return int(subprocess.run(argv, capture_output=True, text=True).stderr.split("=")[1].strip(")\r\n"))


@pytest.mark.parametrize(
    ("sshd", "ssh", "is_key_locked"),
    [
        ("", "", True),
        ("", "ProxyJump jump", True),
        ("", """ProxyCommand sh -c '[ "$HAS_USER" ] && exec ssh -F {config} -W %h:%p jump'""", False),
        (ONLY_CHACHA, "", False),
    ],
    ids=["passphrase", "jump host with a passphrase", "ProxyCommand that prompts", "algorithm"],
)
def test_printed_step_lets_a_running_etcdtui_in(make_site, sshd, ssh, is_key_locked):
    site = make_site(sshd, ssh)
    if is_key_locked:
        lock_key(site)
    runner = open_runner(site, resolve(site))
    follow_step(site, runner)
    assert works(runner)


def test_step_is_given_while_a_proxy_command_still_waits_for_its_user(make_site):
    target = replace(make_site().server.target(), proxy_command="sleep 600")
    with closing(SshRunner(target, timeouts=ConnectTimeouts(banner=1.0))) as runner:
        with pytest.raises(Unreachable, match="still waiting") as caught:
            runner.run(("true",), timeout=0.01)
        assert find_runnable_command(caught.value.hint)
        poll_until(lambda: not runner._pool._attempt_count)


class SecondFactorServer(ParamikoServer):
    """sshd would need a system account with a password for this."""

    def __init__(self, directory: Path, method: str) -> None:
        self.method = method
        super().__init__(directory)

    def get_allowed_auths(self, username: str) -> str:
        return self.method

    def check_auth_publickey(self, username: str, key: paramiko.PKey) -> int:
        return paramiko.AUTH_PARTIALLY_SUCCESSFUL

    def check_auth_password(self, username: str, password: str) -> int:
        return paramiko.AUTH_SUCCESSFUL if password == "secret" else paramiko.AUTH_FAILED

    def check_auth_interactive(self, username: str, submethods: str) -> InteractiveQuery:
        return InteractiveQuery("", "", "Code:")

    def check_auth_interactive_response(self, responses: list[str]) -> int:
        return self.check_auth_password("", *responses)


@pytest.mark.parametrize("method", ["password", "keyboard-interactive"])
def test_printed_step_gets_past_a_second_factor(make_site, tmp_path, method):
    site, server = make_site(), SecondFactorServer(tmp_path / "second", method)
    site.cleanup.callback(server.stop)
    runner = site.cleanup.enter_context(closing(server.runner()))
    follow_step(site, runner)
    assert works(runner)


@pytest.mark.parametrize("section", ["m1", "127.0.0.1"])
def test_step_for_a_discovered_host_uses_the_section_of_its_name_or_address(make_site, section):
    site = make_site(ONLY_CHACHA)
    config = site.directory / "sections"
    config.write_text(f"Host {section}\nIdentityFile {site.server.user_key}\n")
    options = SshOptions(config=str(config), known_hosts=str(site.server.known), port=site.server.port)
    runner = open_runner(site, resolve_target(ConfiguredHost("m1", "127.0.0.1"), options))
    follow_step(site, runner)
    assert works(runner)


def test_shared_connection_carries_the_dashboards_load_and_a_transfer(make_site):
    site = make_site(ONLY_CHACHA)
    runner = open_runner(site, site.server.target())
    follow_step(site, runner)
    for _ in range(LASTING_COMMANDS):
        site.cleanup.enter_context(closing(runner.stream(("cat",), timeout=WAIT_TIMEOUT, bulk=True)))
    results = []
    run_in_threads(16, lambda _: results.append(works(runner)))
    assert results == [True] * 16
    data = os.urandom(3 << 20)
    echoed = runner.run(("cat",), timeout=WAIT_TIMEOUT, stdin=data).stdout
    assert hashlib.sha256(echoed).digest() == hashlib.sha256(data).digest()
    assert site.server.logins() == 1


def test_connection_of_ssh_outlives_an_etcdtui_that_exits_while_busy(make_site):
    site = make_site(ONLY_CHACHA)
    target = site.server.target()
    follow_step(site, open_runner(site, target))
    for _ in range(5):
        runner = open_runner(site, target)
        assert works(runner)

        def work(number: int, runner: SshRunner = runner) -> None:
            with suppress(Unreachable):
                while works(runner):
                    if not number:
                        runner.close()

        run_in_threads(6, work)
    assert works(open_runner(site, target))


def test_connection_of_ssh_outlives_a_refused_session_and_reports_exit_codes(make_site):
    site = make_site(f"{ONLY_CHACHA}\nMaxSessions 1")
    runner = open_runner(site, site.server.target())
    follow_step(site, runner)
    with closing(runner.stream(("cat",), timeout=WAIT_TIMEOUT)), pytest.raises(Unreachable):
        runner.run(("true",), timeout=0.5)
    runner.close()
    result = open_runner(site, runner.target).run(("sh", "-c", "echo a >&2; exit 255"), timeout=WAIT_TIMEOUT)
    assert (result.status, result.stderr) == (255, b"a\n")


def test_step_works_again_after_ssh_was_killed(make_site):
    site = make_site(ONLY_CHACHA)
    target = site.server.target()
    runner = open_runner(site, target)
    follow_step(site, runner)
    stream = runner.stream(("cat",), timeout=WAIT_TIMEOUT)
    os.kill(find_master(target), signal.SIGKILL)
    with pytest.raises(Unreachable, match="broke while a command was running"):
        stream.receive(WAIT_TIMEOUT)
    follow_step(site, runner)
    assert works(runner)


def test_silent_host_is_reported_and_the_connection_outlives_the_abandoned_command(make_site):
    site = make_site(ONLY_CHACHA)
    target = site.server.target()
    follow_step(site, open_runner(site, target))
    site.server.signal(signal.SIGSTOP, site.server.pid, *site.server.sessions())
    with pytest.raises(Unreachable, match="does not answer"):
        open_runner(site, target).run(("true",), timeout=0.3)
    site.server.signal(signal.SIGCONT, site.server.pid, *site.server.sessions())
    assert works(open_runner(site, target))


def test_connection_of_the_users_control_path_is_never_used(make_site):
    path = Path(os.environ["XDG_STATE_HOME"]) / "%r@%h"
    site = make_site(ssh=f"ControlPath {path}\nControlMaster auto")
    target = resolve(site)
    run_as_user(site, shlex.join(["ssh", "-fNF", str(site.write_config()), "m1"]))
    with pytest.raises(AuthFailed):
        open_runner(site, replace(target, identities=())).run(("true",), timeout=WAIT_TIMEOUT)
