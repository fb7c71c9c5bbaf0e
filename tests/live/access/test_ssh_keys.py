"""Keys, certificates and CAs: etcdtui treats them as OpenSSH's client does with the same ssh_config."""

import subprocess
from pathlib import Path

import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import AuthFailed, HostKeyChanged, HostKeyUnknown
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.key_files import load_private_key
from etcdtui.remote.ssh.ssh_config import read_ssh_settings
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.security_key import SecurityKeyAgent, make_security_key_file
from tests.live.ssh_servers import LONG_TIMEOUTS, SSHD, Sshd, get_user_name, make_key, stop_on_exit
from tests.support.labs.ssh_agent import add_key_to_agent, agent  # noqa: F401
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return make_key(tmp_path_factory.mktemp("authority") / "ca")


@pytest.fixture(scope="module")
def server(tmp_path_factory, authority):
    """A server that trusts user certificates and presents a host certificate."""
    directory = tmp_path_factory.mktemp("server")
    options = (f"TrustedUserCAKeys {authority}.pub", f"HostCertificate {directory}/host-cert.pub")
    with stop_on_exit(Sshd(directory, *options)) as server:
        server.stop()  # its key is there only after the first start
        sign_key(authority, server.host_key, "-h", "-n", "127.0.0.1")
        server.start()
        yield server


def sign_key(authority: Path, key: Path, *options: str) -> Path:
    argv = ["ssh-keygen", "-q", "-s", str(authority), "-I", "test", *options, f"{key}.pub"]
    subprocess.run(argv, check=True, capture_output=True)
    return Path(f"{key}-cert.pub")


class Config:
    """An ssh_config for the server. ``login`` connects with etcdtui, and ``ssh`` with OpenSSH."""

    def __init__(self, directory: Path, server: Sshd) -> None:
        self.file, self.server = directory / "config", server

    def write(self, *lines: str, known: object = None, identity: object = None) -> None:
        own = (f"UserKnownHostsFile {known or self.server.known}", "GlobalKnownHostsFile none")
        own += (
            f"IdentityFile {identity or self.server.user_key}",
            "HostName 127.0.0.1",
            f"User {get_user_name()}",
        )
        self.file.write_text("\n".join([*lines, *own, f"Port {self.server.port}"]) + "\n")
        read_ssh_settings.cache_clear()

    def ssh(self) -> bool:
        argv = ["ssh", "-F", str(self.file), "-o", "BatchMode=yes", "m1", "true"]
        return subprocess.run(argv, capture_output=True, timeout=WAIT_TIMEOUT).returncode == 0

    def login(self) -> bool:
        runner = SshRunner(
            resolve_target(ConfiguredHost("m1", "m1"), SshOptions(config=str(self.file))),
            timeouts=LONG_TIMEOUTS,
        )
        try:
            return runner.run(("true",), timeout=WAIT_TIMEOUT).ok
        finally:
            runner.close()


@pytest.fixture
def config(tmp_path, server, monkeypatch):
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    return Config(tmp_path, server)


# --- host keys --------------------------------------------------------------------------------------------


def test_host_key_is_refused_when_revoked_or_the_revocation_list_is_unreadable(
    config, server, tmp_path, authority
):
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


def test_host_key_is_refused_only_when_the_krl_lists_it(config, server, tmp_path, authority):
    for key, accepted in ((server.host_key, False), (server.user_key, True)):
        subprocess.run(["ssh-keygen", "-q", "-k", "-f", str(tmp_path / "krl"), f"{key}.pub"], check=True)
        config.write(f"RevokedHostKeys {tmp_path}/krl")
        assert config.ssh() is accepted
        if accepted:
            assert config.login()
        else:
            with pytest.raises(HostKeyChanged, match="is revoked by"):
                config.login()


def test_host_certificate_is_accepted_only_from_a_matching_unrevoked_ca(config, server, tmp_path, authority):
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
    ("options", "reason"),
    [
        (("-h", "-n", "elsewhere"), "it is for elsewhere"),
        (("-h", "-V", "20200101:20210101"), "it has expired"),
        (("-n", "127.0.0.1"), "it is a user certificate"),
    ],
)
def test_invalid_host_certificate_is_refused(tmp_path, authority, options, reason):
    directory = tmp_path / "server"
    with stop_on_exit(Sshd(directory, f"HostCertificate {directory}/host-cert.pub")) as server:
        server.stop()
        sign_key(authority, server.host_key, *options)
        server.start()
        (tmp_path / "known").write_text(f"@cert-authority * {Path(f'{authority}.pub').read_text()}")
        config = Config(tmp_path, server)
        config.write(known=tmp_path / "known")
        assert not config.ssh()
        with pytest.raises((HostKeyChanged, HostKeyUnknown), match=f"{reason}|not in known_hosts"):
            config.login()


def test_known_hosts_command_supplies_the_host_key(config, server, tmp_path):
    config.write(f'KnownHostsCommand /bin/sh -c "cat {server.known}" %H', known=tmp_path / "none")
    assert config.ssh()
    assert config.login()
    config.write("KnownHostsCommand /no/such/program", known=tmp_path / "none")
    assert not config.ssh()
    with pytest.raises(HostKeyUnknown) as caught:
        config.login()
    assert caught.value.message.startswith("KnownHostsCommand failed")


# --- user keys --------------------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", ["ed25519", "rsa", "ecdsa"])
def test_certificate_file_option_supplies_the_user_certificate(config, tmp_path, authority, kind):
    key = make_key(tmp_path / "key", kind=kind)
    sign_key(authority, key, "-n", get_user_name()).rename(tmp_path / "elsewhere.pub")
    config.write(f"CertificateFile {tmp_path}/elsewhere.pub", identity=key)
    assert config.ssh()
    assert config.login()


def test_authorized_key_logs_in_despite_its_expired_certificate(config, server, tmp_path, authority):
    key = tmp_path / "key"
    for end in ("", ".pub"):
        Path(f"{key}{end}").write_bytes(Path(f"{server.user_key}{end}").read_bytes())
    key.chmod(0o600)
    sign_key(authority, key, "-n", get_user_name(), "-V", "20200101:20210101")
    config.write(identity=key)
    assert config.ssh()
    assert config.login()


def test_certificate_on_disk_is_used_with_its_key_in_the_agent(config, agent, tmp_path, authority):  # noqa: F811
    key = make_key(tmp_path / "key")
    add_key_to_agent(agent, key)
    sign_key(authority, key, "-n", get_user_name())
    key.unlink()
    config.write(f"IdentityAgent {agent}", "IdentitiesOnly yes", identity=key)
    assert config.ssh()
    assert config.login()


@pytest.mark.parametrize("kind", ["ed25519", "rsa"])
def test_certificate_held_only_by_the_agent_logs_in(config, agent, tmp_path, authority, kind):  # noqa: F811
    key = make_key(tmp_path / "key", kind=kind)
    sign_key(authority, key, "-n", get_user_name())
    add_key_to_agent(agent, key)
    # Issuers of short-lived certificates add only the certificate, without the plain key.
    Path(f"{key}-cert.pub").unlink()
    subprocess.run(["ssh-add", "-q", "-d", str(key)], env={"SSH_AUTH_SOCK": agent}, check=True)
    config.write(f"IdentityAgent {agent}", identity=tmp_path / "none")
    assert config.ssh()
    assert config.login()


def test_login_error_names_a_certificate_whose_key_is_missing(config, tmp_path, authority):
    key = make_key(tmp_path / "key")
    sign_key(authority, key)
    stranger = make_key(tmp_path / "stranger")
    config.write(f"CertificateFile {key}-cert.pub", identity=stranger)
    assert not config.ssh()
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert "key-cert.pub has no matching key here" in caught.value.hint


@pytest.mark.parametrize("kind", ["ed25519", "rsa", "ecdsa"])
def test_private_key_in_openssl_format_logs_in(config, server, tmp_path, kind):
    key = tmp_path / "key"
    options = {"ecdsa": ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")}.get(kind, (kind,))
    subprocess.run(["openssl", "genpkey", "-quiet", "-algorithm", *options, "-out", str(key)], check=True)
    key.chmod(0o600)
    public = load_private_key(str(key))
    with (server.directory / "authorized").open("a") as authorized:
        authorized.write(f"{public.get_name()} {public.get_base64()}\n")
    config.write(identity=key)
    assert config.ssh() or kind == "ed25519"  # older OpenSSH cannot read that format
    assert config.login()


@pytest.mark.parametrize("kind", ["ed25519", "ecdsa"])
def test_login_error_mentions_fips_only_if_every_key_is_ed25519(config, tmp_path, kind):
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", "", "-f", tmp_path / "stranger"], check=True)
    config.write("IdentitiesOnly yes", identity=tmp_path / "stranger")
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert ("FIPS" in caught.value.hint) == (kind == "ed25519")


def test_security_key_in_the_agent_logs_in(config, server, tmp_path):
    with SecurityKeyAgent(tmp_path / "agent") as key_agent:
        with (server.directory / "authorized").open("a") as authorized:
            authorized.write(key_agent.public)
        (tmp_path / "id_sk.pub").write_text(key_agent.public)
        config.write(f"IdentityAgent {tmp_path}/agent", "IdentitiesOnly yes", identity=tmp_path / "id_sk")
        assert config.ssh()
        assert config.login()


def test_unplugged_security_key_does_not_block_other_keys(config, server, tmp_path):
    stub = tmp_path / "id_ed25519_sk"
    stub.write_text(make_security_key_file())
    stub.chmod(0o600)
    config.write(identity=stub)
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert f"{stub} is for a security key" in caught.value.hint
    config.write(f"IdentityFile {stub}")
    assert config.login()


def test_login_error_explains_that_the_private_key_for_a_pub_file_is_not_in_the_agent(config, server):
    config.write(identity=f"{server.user_key}.pub")
    with pytest.raises(AuthFailed) as caught:
        config.login()
    assert "is a public key, and its private key is not in the ssh-agent" in caught.value.hint


# --- proxies and jump hosts -------------------------------------------------------------------------------


def test_proxy_command_that_ends_with_a_quote_works(config, server):
    forward = f"ssh -F {config.file}.jump -W '%h:%p' jump"
    config.write(f'ProxyCommand sh -c "{forward}"')
    Path(f"{config.file}.jump").write_text(config.file.read_text().partition("\n")[2])
    assert config.ssh()
    assert config.login()


@pytest.mark.usefixtures("short_state_directory")
def test_jump_host_that_also_requires_a_password_suggests_a_login_with_ssh(config, server, tmp_path):
    with stop_on_exit(
        Sshd(tmp_path / "jump", "PasswordAuthentication yes", "AuthenticationMethods publickey,password")
    ) as jump:
        config.write("ProxyJump jump")
        own = ("HostName 127.0.0.1", f"Port {jump.port}", f"IdentityFile {jump.user_key}", "ProxyJump none")
        lines = ("Host jump", *own, f"UserKnownHostsFile {jump.known}", "Host *", config.file.read_text())
        config.file.write_text("\n".join(lines))
        with pytest.raises(AuthFailed, match="jump requires more than a key") as caught:
            config.login()
    assert "If ssh can log in" in caught.value.hint
