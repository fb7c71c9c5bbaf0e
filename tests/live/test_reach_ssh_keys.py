"""Keys, certificates and CAs: etcdtui treats them as OpenSSH's client does with the same ssh_config."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import AuthFailed, HostKeyChanged, HostKeyUnknown, Unreachable
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.keys import _load_private_key
from etcdtui.remote.ssh.ssh_config import read_ssh_settings
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.reach_sshd import PATIENT, SSHD, Sshd, make_key, me, stopping
from tests.live.security_key import SecurityKeyAgent, security_key_file
from tests.support.labs.reach_ssh import add, agent  # noqa: F401
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.skipif(not SSHD, reason="no sshd on this machine")]


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return make_key(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(scope="module")
def server(tmp_path_factory, authority):
    """A server that trusts user certificates and presents a host certificate."""
    folder = tmp_path_factory.mktemp("server")
    options = (f"TrustedUserCAKeys {authority}.pub", f"HostCertificate {folder}/host-cert.pub")
    with stopping(Sshd(folder, *options)) as server:
        server.stop()  # its key is there only after the first start
        sign(authority, server.host_key, "-h", "-n", "127.0.0.1")
        server.start()
        yield server


def sign(authority: Path, key: Path, *options: str) -> Path:
    argv = ["ssh-keygen", "-q", "-s", str(authority), "-I", "test", *options, f"{key}.pub"]
    subprocess.run(argv, check=True, capture_output=True)
    return Path(f"{key}-cert.pub")


class Config:
    """An ssh_config for the server. ``login`` connects with etcdtui, and ``ssh`` with OpenSSH."""

    def __init__(self, folder: Path, server: Sshd) -> None:
        self.file, self.server = folder / "config", server

    def write(self, *lines: str, known: object = None, identity: object = None) -> None:
        own = (f"UserKnownHostsFile {known or self.server.known}", "GlobalKnownHostsFile none")
        own += (f"IdentityFile {identity or self.server.user_key}", "HostName 127.0.0.1", f"User {me()}")
        self.file.write_text("\n".join([*lines, *own, f"Port {self.server.port}"]) + "\n")
        read_ssh_settings.cache_clear()

    def ssh(self) -> bool:
        argv = ["ssh", "-F", str(self.file), "-o", "BatchMode=yes", "m1", "true"]
        return subprocess.run(argv, capture_output=True, timeout=GIVE_UP).returncode == 0

    def login(self) -> bool:
        runner = SshRunner(
            resolve_target(ConfiguredHost("m1", "m1"), SshOptions(config=str(self.file))), timeouts=PATIENT
        )
        try:
            return runner.run(("true",), timeout=GIVE_UP).ok
        finally:
            runner.close()


@pytest.fixture
def config(tmp_path, server, monkeypatch):
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    return Config(tmp_path, server)


# --- host keys --------------------------------------------------------------------------------------------


def test_a_host_key_in_a_list_of_revoked_ones(config, server, tmp_path, authority):
    revoked = tmp_path / "revoked"
    for text in (f"# stolen\n\n{Path(f'{server.host_key}.pub').read_text()}", "no key at all\n"):
        revoked.write_text(text)
        config.write(f"RevokedHostKeys {revoked}")
        assert not config.ssh()
        with pytest.raises(HostKeyChanged, match="revoked"):
            config.login()
    revoked.write_text(Path(f"{server.user_key}.pub").read_text())
    assert config.ssh()
    assert config.login()
    revoked.unlink()
    assert not config.ssh()
    with pytest.raises(HostKeyChanged, match="cannot be read"):
        config.login()


def test_a_host_key_in_a_krl(config, server, tmp_path, authority):
    for key, good in ((server.host_key, False), (server.user_key, True)):
        subprocess.run(["ssh-keygen", "-q", "-k", "-f", str(tmp_path / "krl"), f"{key}.pub"], check=True)
        config.write(f"RevokedHostKeys {tmp_path}/krl")
        assert config.ssh() is good
        if good:
            assert config.login()
        else:
            with pytest.raises(HostKeyChanged, match="is revoked by"):
                config.login()


def test_a_host_known_by_its_authority(config, server, tmp_path, authority):
    known = tmp_path / "known"
    public = Path(f"{authority}.pub").read_text()
    known.write_text(f"@cert-authority [127.0.0.*]:{server.port} {public}")
    config.write(known=known)
    assert config.ssh()
    assert config.login()
    known.write_text(f"@cert-authority elsewhere {public}")
    assert not config.ssh()
    with pytest.raises(HostKeyUnknown):
        config.login()
    known.write_text(f"@cert-authority * {public}@revoked * {public}")
    assert not config.ssh()
    with pytest.raises(HostKeyChanged, match="revoked"):
        config.login()


@pytest.mark.parametrize(
    ("options", "why"),
    [
        (("-h", "-n", "elsewhere"), "it is for elsewhere"),
        (("-h", "-V", "20200101:20210101"), "it has expired"),
        (("-n", "127.0.0.1"), "it is a user certificate"),
    ],
)
def test_a_certificate_that_does_not_vouch_for_the_host(tmp_path, authority, options, why):
    folder = tmp_path / "server"
    with stopping(Sshd(folder, f"HostCertificate {folder}/host-cert.pub")) as server:
        server.stop()
        sign(authority, server.host_key, *options)
        server.start()
        (tmp_path / "known").write_text(f"@cert-authority * {Path(f'{authority}.pub').read_text()}")
        config = Config(tmp_path, server)
        config.write(known=tmp_path / "known")
        assert not config.ssh()
        with pytest.raises((HostKeyChanged, HostKeyUnknown), match=f"{why}|not in known_hosts"):
            config.login()


def test_a_host_known_by_a_command(config, server, tmp_path):
    config.write(f'KnownHostsCommand /bin/sh -c "cat {server.known}" %H', known=tmp_path / "none")
    assert config.ssh()
    assert config.login()
    config.write("KnownHostsCommand /no/such/program", known=tmp_path / "none")
    assert not config.ssh()
    with pytest.raises(HostKeyUnknown) as caught:
        config.login()
    assert "KnownHostsCommand failed" in caught.value.hint


# --- user keys --------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", ["ed25519", "rsa", "ecdsa"])
def test_a_certificate_kept_elsewhere(config, tmp_path, authority, kind):
    key = make_key(tmp_path / "key", kind=kind)
    sign(authority, key, "-n", me()).rename(tmp_path / "elsewhere.pub")
    config.write(f"CertificateFile {tmp_path}/elsewhere.pub", identity=key)
    assert config.ssh()
    assert config.login()


def test_an_expired_certificate_beside_a_key_that_is_authorised(config, server, tmp_path, authority):
    key = tmp_path / "key"
    for end in ("", ".pub"):
        Path(f"{key}{end}").write_bytes(Path(f"{server.user_key}{end}").read_bytes())
    key.chmod(0o600)
    sign(authority, key, "-n", me(), "-V", "20200101:20210101")
    config.write(identity=key)
    assert config.ssh()
    assert config.login()


def test_a_certificate_beside_a_key_that_the_agent_holds(config, agent, tmp_path, authority):  # noqa: F811
    key = make_key(tmp_path / "key")
    add(agent, key)
    sign(authority, key, "-n", me())
    key.unlink()
    config.write(f"IdentityAgent {agent}", "IdentitiesOnly yes", identity=key)
    assert config.ssh()
    assert config.login()


@pytest.mark.parametrize("kind", ["ed25519", "rsa"])
def test_a_certificate_that_the_agent_alone_holds(config, agent, tmp_path, authority, kind):  # noqa: F811
    key = make_key(tmp_path / "key", kind=kind)
    sign(authority, key, "-n", me())
    add(agent, key)
    # Issuers of short-lived certificates add only the certificate, without the plain key.
    Path(f"{key}-cert.pub").unlink()
    subprocess.run(["ssh-add", "-q", "-d", str(key)], env={"SSH_AUTH_SOCK": agent}, check=True)
    config.write(f"IdentityAgent {agent}", identity=tmp_path / "none")
    assert config.ssh()
    assert config.login()


def test_a_certificate_without_its_key_is_named(config, tmp_path, authority):
    key = make_key(tmp_path / "key")
    sign(authority, key)
    stranger = make_key(tmp_path / "stranger")
    config.write(f"CertificateFile {key}-cert.pub", identity=stranger)
    assert not config.ssh()
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert "key-cert.pub has no matching key here" in caught.value.hint


@pytest.mark.parametrize("kind", ["ed25519", "rsa", "ecdsa"])
def test_a_key_as_openssl_writes_it(config, server, tmp_path, kind):
    key = tmp_path / "key"
    options = {"ecdsa": ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")}.get(kind, (kind,))
    subprocess.run(["openssl", "genpkey", "-quiet", "-algorithm", *options, "-out", str(key)], check=True)
    key.chmod(0o600)
    public = _load_private_key(str(key))
    with (server.directory / "authorized").open("a") as authorized:
        authorized.write(f"{public.get_name()} {public.get_base64()}\n")
    config.write(identity=key)
    assert config.ssh() or kind == "ed25519"  # older OpenSSH cannot read that format
    assert config.login()


def test_a_security_key_in_the_agent(config, server, tmp_path):
    with SecurityKeyAgent(tmp_path / "agent") as held:
        with (server.directory / "authorized").open("a") as authorized:
            authorized.write(held.public)
        (tmp_path / "id_sk.pub").write_text(held.public)
        config.write(f"IdentityAgent {tmp_path}/agent", "IdentitiesOnly yes", identity=tmp_path / "id_sk")
        assert config.ssh()
        assert config.login()


def test_a_security_key_that_is_not_plugged_in_stops_no_other(config, server, tmp_path):
    stub = tmp_path / "id_ed25519_sk"
    stub.write_text(security_key_file())
    stub.chmod(0o600)
    config.write(identity=stub)
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert f"run ssh-add {stub}" in caught.value.hint
    config.write(f"IdentityFile {stub}")
    assert config.login()


def test_a_public_key_without_an_agent_is_named(config, server):
    config.write(identity=f"{server.user_key}.pub")
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert "is a public key, and its private key is not in the ssh-agent" in caught.value.hint


# --- proxies and jump hosts -------------------------------------------------------------------------------


def test_a_proxy_command_that_ends_with_a_quote(config, server):
    forward = f"ssh -F {config.file}.jump -W '%h:%p' jump"
    config.write(f'ProxyCommand sh -c "{forward}"')
    Path(f"{config.file}.jump").write_text(config.file.read_text().partition("\n")[2])
    assert config.ssh()
    assert config.login()


def test_a_jump_host_that_wants_more_than_a_key(config, server, tmp_path):
    with stopping(
        Sshd(tmp_path / "jump", "PasswordAuthentication yes", "AuthenticationMethods publickey,password")
    ) as jump:
        config.write("ProxyJump jump")
        own = ("HostName 127.0.0.1", f"Port {jump.port}", f"IdentityFile {jump.user_key}", "ProxyJump none")
        lines = ("Host jump", *own, f"UserKnownHostsFile {jump.known}", "Host *", config.file.read_text())
        config.file.write_text("\n".join(lines))
        with pytest.raises(AuthFailed, match="jump requires more than a key") as caught:
            config.login()
    assert "ProxyCommand ssh -W %h:%p jump" in caught.value.hint


def test_what_a_proxy_command_said_stands_in_the_error(config):
    config.write("ProxyCommand sh -c 'echo no session for you >&2; exit 3'")
    with pytest.raises(Unreachable, match="ProxyCommand to m1 failed to connect: no session for you"):
        config.login()
