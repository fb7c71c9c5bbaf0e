"""Setups of OpenSSH's server, agent and ssh_config, which ``ssh`` and etcdtui both try."""

import os
import subprocess
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import EtcdTuiError
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.connection import ConnectTimeouts
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.access.setups import Attempt, Outcome, Setup
from tests.live.ssh_servers import SSHD, Sshd, get_user_name, make_key, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT, poll_until

WORKS, REFUSED, UNSUPPORTED = Outcome.WORKS, Outcome.REFUSED, Outcome.UNSUPPORTED
# Too short for any login, so every setup shows that ConnectTimeout replaces them.
TINY_TIMEOUTS = ConnectTimeouts(0.001, 0.001, 0.001, 0.001)
LASTING_COMMANDS = 4  # as on the dashboard: a ping, and a pipe to each member


class Site:
    """One sshd, which is both the host m1 and its jump host, and the client's settings for m1."""

    def __init__(self, server: Sshd, cleanup: ExitStack, options: list[str]) -> None:
        self.server, self.directory, self.cleanup, self.options = server, server.directory, cleanup, options
        self.identities = [server.user_key]

    def make_key(self, name: str, *, authorized: bool = False, kind: str = "ed25519") -> Path:
        key = make_key(self.directory / name, kind=kind)
        if authorized:
            with (self.directory / "authorized").open("a") as file:
                file.write(key.with_suffix(".pub").read_text())
        return key

    def start_agent(self, declined: Path, *others: Path) -> None:
        """Use only an agent. Its first key needs a confirmation, which is recorded and declined."""
        path, askpass = self.directory / "agent", self.directory / "askpass"
        askpass.write_text(f"#!/bin/sh\ntouch {self.directory}/asked\nexit 1\n")
        askpass.chmod(0o700)
        env = os.environ | {
            "SSH_AUTH_SOCK": str(path),
            "SSH_ASKPASS": str(askpass),
            "SSH_ASKPASS_REQUIRE": "force",
        }
        agent = self.cleanup.enter_context(
            subprocess.Popen(["ssh-agent", "-D", "-a", path], env=env, stdout=subprocess.DEVNULL)
        )
        self.cleanup.callback(agent.terminate)
        poll_until(lambda: subprocess.run(["ssh-add", "-qc", declined], env=env).returncode == 0)
        for key in others:
            subprocess.run(["ssh-add", "-q", key], env=env, check=True)
        self.options.append(f"IdentityAgent {path}")
        self.identities = [self.directory / "missing"]

    def write_config(self) -> Path:
        path = self.directory / "config"
        lines = [
            "Host m1",
            *(option.format(config=path) for option in self.options),
            "Host *",
            *(f"IdentityFile {key}" for key in self.identities),
            "HostName 127.0.0.1",
            f"Port {self.server.port}",
            f"UserKnownHostsFile {self.server.known}",
            "GlobalKnownHostsFile none",
            "IdentityAgent none",
            "BatchMode yes",
            f"ConnectTimeout {WAIT_TIMEOUT:.0f}",
        ]
        path.write_text("\n".join(lines) + "\n")
        return path


def try_etcdtui(config: Path) -> Attempt:
    target = resolve_target(ConfiguredHost("m1", "m1"), SshOptions(config=str(config)))
    with closing(SshRunner(target, timeouts=TINY_TIMEOUTS)) as runner, ExitStack() as streams:
        try:
            for _ in range(LASTING_COMMANDS):
                streams.enter_context(closing(runner.stream(("cat",), timeout=WAIT_TIMEOUT)))
            return Attempt(runner.run(("true",), timeout=WAIT_TIMEOUT).ok)
        except EtcdTuiError as error:
            return Attempt(False, f"{type(error).__name__}: {error.message} {error.hint}")


def make_setup(
    name: str,
    expected: Outcome,
    *mentions: str,
    sshd: str = "",
    ssh: str = "",
    prepare: Callable[[Site], None] | None = None,
) -> Setup:
    def run(directory: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Attempt, Attempt]:
        if not SSHD:
            pytest.skip("no sshd on this machine")
        monkeypatch.setenv("SHELL", "/bin/sh")
        with stop_on_exit(Sshd(directory, sshd)) as server, ExitStack() as cleanup:
            site = Site(server, cleanup, [ssh])
            if prepare:
                prepare(site)
            config = site.write_config()
            etcdtui = try_etcdtui(config)  # first, because ssh may add to known_hosts
            result = subprocess.run(
                ["ssh", "-nF", config, "m1", "true"], capture_output=True, text=True, timeout=WAIT_TIMEOUT
            )
            return Attempt(result.returncode == 0, result.stderr), etcdtui

    return Setup(f"ssh: {name}", expected, run, mentions)


def use_rsa_key(site: Site) -> None:
    site.identities = [site.make_key("rsa", authorized=True, kind="rsa")]


def add_second_key(site: Site) -> None:
    site.identities.insert(0, site.make_key("second", authorized=True, kind="ecdsa"))


def use_foreign_key(site: Site) -> None:
    site.identities = [site.make_key("foreign")]


def add_foreign_keys(site: Site) -> None:
    site.identities[:0] = [site.make_key(f"foreign{number}") for number in range(2)]


def decline_unrelated_key(site: Site) -> None:
    def check_nobody_was_asked() -> None:
        assert not (site.directory / "asked").exists()

    site.start_agent(site.make_key("unrelated"), site.server.user_key)
    site.cleanup.callback(check_nobody_was_asked)


def decline_first_key(site: Site) -> None:
    site.start_agent(site.make_key("first", authorized=True), site.server.user_key)


def decline_only_key(site: Site) -> None:
    site.start_agent(site.server.user_key)


def certify_user(site: Site) -> None:
    authority = site.make_key("ca")
    subprocess.run(
        ["ssh-keygen", "-qs", authority, "-I", "test", "-n", get_user_name(), f"{site.server.user_key}.pub"],
        check=True,
    )
    (site.directory / "authorized").write_text(f"cert-authority {authority.with_suffix('.pub').read_text()}")


def forget_host_key(site: Site) -> None:
    site.server.known.write_text("")


def change_host_key(site: Site) -> None:
    old_key = site.make_key("old").with_suffix(".pub").read_text()
    site.server.known.write_text(f"[127.0.0.1]:{site.server.port} {old_key}")


def revoke_host_key(site: Site) -> None:
    line = site.server.known.read_text()
    site.server.known.write_text(f"{line}@revoked {line}")


SSH_SETUPS = (
    make_setup("key file", WORKS),
    make_setup("RSA with SHA-512", WORKS, sshd="PubkeyAcceptedAlgorithms rsa-sha2-512", prepare=use_rsa_key),
    make_setup(
        "first key of a banned type",
        WORKS,
        sshd="PubkeyAcceptedAlgorithms ssh-ed25519",
        prepare=add_second_key,
    ),
    make_setup("user certificate", WORKS, prepare=certify_user),
    make_setup(
        "two keys required", WORKS, sshd="AuthenticationMethods publickey,publickey", prepare=add_second_key
    ),
    make_setup("right key at the last try", WORKS, sshd="MaxAuthTries 3", prepare=add_foreign_keys),
    make_setup("unrelated key needs confirmation", WORKS, prepare=decline_unrelated_key),
    make_setup("first key declined", WORKS, prepare=decline_first_key),
    make_setup("login banner", WORKS, sshd=f"Banner {__file__}"),
    make_setup("one session", WORKS, sshd="MaxSessions 1"),
    make_setup("jump host", WORKS, ssh="ProxyJump jump"),
    make_setup(
        "slow ProxyCommand", WORKS, ssh="ProxyCommand sh -c 'sleep 0.3; exec ssh -F {config} -W %h:%p jump'"
    ),
    make_setup(
        "FIPS algorithms",
        WORKS,
        sshd="KexAlgorithms ecdh-sha2-nistp384\nCiphers aes256-ctr\nMACs hmac-sha2-512",
    ),
    make_setup("only curve25519", WORKS, sshd="KexAlgorithms curve25519-sha256"),
    make_setup(
        "GCM without a common MAC",
        UNSUPPORTED,
        "no SSH algorithms",
        sshd="Ciphers aes256-gcm@openssh.com\nMACs umac-128-etm@openssh.com",
    ),
    make_setup("unknown host key", REFUSED, "HostKeyUnknown", prepare=forget_host_key),
    make_setup("changed host key", REFUSED, "HostKeyChanged", prepare=change_host_key),
    make_setup("revoked host key", REFUSED, "HostKeyChanged", "revoked", prepare=revoke_host_key),
    make_setup("foreign key", REFUSED, "authorized", prepare=use_foreign_key),
    make_setup("too many keys", REFUSED, "IdentitiesOnly", sshd="MaxAuthTries 2", prepare=add_foreign_keys),
    make_setup("only key declined", REFUSED, "did not sign", prepare=decline_only_key),
    make_setup(
        "passwords only",
        REFUSED,
        "PasswordAuthentication",
        sshd="PasswordAuthentication yes\nPubkeyAuthentication no",
    ),
    make_setup("no sessions", REFUSED, "refuses to open a session", "MaxSessions", sshd="MaxSessions 0"),
    make_setup(
        "no forwarding",
        REFUSED,
        "jump host jump",
        "AllowTcpForwarding",
        sshd="AllowTcpForwarding no",
        ssh="ProxyJump jump",
    ),
    make_setup(
        "failing ProxyCommand",
        REFUSED,
        "ProxyCommand",
        "token expired",
        ssh="ProxyCommand sh -c 'echo token expired >&2; exit 1'",
    ),
    make_setup(
        "silent ProxyCommand",
        REFUSED,
        "ProxyCommand (dd)",
        "ConnectTimeout",
        ssh="ProxyCommand dd bs=1M iflag=fullblock\nConnectTimeout 1",
    ),
    make_setup(
        "accept-new",
        UNSUPPORTED,
        "StrictHostKeyChecking",
        ssh="StrictHostKeyChecking accept-new",
        prepare=forget_host_key,
    ),
    make_setup(
        "only ChaCha20", UNSUPPORTED, "no SSH algorithms", sshd="Ciphers chacha20-poly1305@openssh.com"
    ),
)
