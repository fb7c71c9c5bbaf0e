"""Resolving an SshTarget from etcdtui's configuration and ssh_config."""

from __future__ import annotations

import getpass
import os
import shutil
from pathlib import Path

import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import ConfigError
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.ssh_config import parse_settings, read_ssh_settings

HOST = ConfiguredHost("m1", "m1")
G = """user anna
hostname 10.0.0.1
port 2222
identitiesonly yes
identityfile ~/.ssh/id_a
identityfile /keys/%h-%r-%p
hostkeyalias alias1
userknownhostsfile ~/.ssh/known_hosts "/with space/known"
globalknownhostsfile /etc/ssh/ssh_known_hosts
identityagent none
"""


def from_g(text):
    """Return a reader that always returns the settings in ``text``, which is output of ``ssh -G``."""
    return lambda *_: parse_settings(text)


def test_ssh_config_fills_what_the_configuration_leaves_open():
    target = resolve_target(HOST, SshOptions(), settings_reader=from_g(G))
    home = str(Path.home())
    assert (target.name, target.address, target.port, target.user) == ("m1", "10.0.0.1", 2222, "anna")
    assert target.identities == (f"{home}/.ssh/id_a", "/keys/10.0.0.1-anna-2222")
    assert target.identities_only
    assert target.host_key_alias == "alias1"
    assert target.known_hosts == (
        f"{home}/.ssh/known_hosts",
        "/with space/known",
        "/etc/ssh/ssh_known_hosts",
    )
    assert (target.agent, target.jumps, target.proxy_command) == ("", (), "")


def test_who_has_no_name_on_this_machine_is_known_by_a_number(monkeypatch):
    """OpenShift runs pods under an arbitrary UID that is not in /etc/passwd."""

    def nobody():
        raise KeyError("getpwuid(): uid not found: 1000660000")

    monkeypatch.setattr(getpass, "getuser", nobody)
    target = resolve_target(HOST, SshOptions(config="none"))
    assert target.user == str(os.getuid())


def test_configuration_comes_before_ssh_config():
    options = SshOptions(user="core", port=23, identity="/mine", known_hosts="/known")
    target = resolve_target(ConfiguredHost("m1", "192.0.2.1"), options, settings_reader=from_g(G))
    assert (target.address, target.port, target.user) == ("192.0.2.1", 23, "core")
    assert target.identities[0] == "/mine"
    assert target.known_hosts == ("/known",)
    own = resolve_target(ConfiguredHost("m1", "m1", 24, "root"), options, settings_reader=from_g(G))
    assert (own.port, own.user) == (24, "root")


def test_none_reads_no_ssh_config():
    def refuse(*_):
        raise AssertionError("ssh_config was read")

    target = resolve_target(HOST, SshOptions(config="none"), settings_reader=refuse)
    assert (target.user, target.port, target.address) == (getpass.getuser(), 22, "m1")
    assert target.identities[0] == str(Path.home() / ".ssh/id_ed25519")
    only = resolve_target(HOST, SshOptions(config="none", identity="/key"), settings_reader=refuse)
    assert (only.identities, only.identities_only) == (("/key",), True)


def test_the_agent(monkeypatch):
    monkeypatch.setenv("SSH_AUTH_SOCK", "/run/agent")
    monkeypatch.setenv("OTHER", "/run/other")
    for setting, path in (
        ("", "/run/agent"),
        ("identityagent SSH_AUTH_SOCK", "/run/agent"),
        ("identityagent $OTHER", "/run/other"),
        ("identityagent ~/agent", str(Path.home() / "agent")),
        ("identityagent none", ""),
    ):
        assert resolve_target(HOST, SshOptions(), settings_reader=from_g(setting)).agent == path


def test_jumps_in_order_each_with_its_own_settings():
    files = {
        "m1": "proxyjump anna@one:2022,ssh://two,[2001:db8::1]:23\nuser core",
        "one": "user x\nport 22\nproxyjump zero\nuserknownhostsfile /one",
        "zero": "user z\nhostname 10.9.9.9",
        "two": "user t\nport 2222\nproxyjump ignored",
        "2001:db8::1": "user v",
        "ignored": "user i",
    }
    asked = []

    def ssh_g(name, file, address, user, port):
        asked.append(name)
        return parse_settings(files[name])

    target = resolve_target(HOST, SshOptions(identity="/mine", known_hosts="/ours"), settings_reader=ssh_g)
    hops = [(hop.user, hop.address, hop.port) for hop in target.jumps]
    assert hops == [
        ("z", "10.9.9.9", 22),
        ("anna", "one", 2022),
        ("t", "two", 2222),
        ("v", "2001:db8::1", 23),
    ]
    assert all(hop.jumps == () for hop in target.jumps)
    assert target.jumps[1].known_hosts[:2] == ("/ours", "/one")
    assert "/mine" not in target.jumps[1].identities


def test_a_proxy_command_with_tokens():
    text = "hostname 10.0.0.1\nuser core\nproxycommand nc -X %% %h %p %r"
    assert (
        resolve_target(HOST, SshOptions(), settings_reader=from_g(text)).proxy_command
        == "nc -X % 10.0.0.1 22 core"
    )
    both = text + "\nproxyjump none"
    assert resolve_target(HOST, SshOptions(), settings_reader=from_g(both)).proxy_command


@pytest.mark.parametrize(
    ("host", "text", "words"),
    [
        (ConfiguredHost("-oProxyCommand=x", "m1"), "", "not a valid host name"),
        (ConfiguredHost("m1", "-x"), "", "not a valid host name"),
        (HOST, "port many", "port 'many'"),
        (HOST, "port 70000", "port '70000'"),
        (HOST, "proxyjump m1", "forms a loop"),
        (HOST, "proxyjump a:b", "cannot be read"),
    ],
)
def test_what_cannot_be_is_said(host, text, words):
    with pytest.raises(ConfigError, match=words):
        resolve_target(host, SshOptions(), settings_reader=from_g(text))


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_ssh_itself_reads_the_file_with_include_and_match(tmp_path):
    (tmp_path / "more").write_text("Host m*\n  Port 2022\n")
    file = tmp_path / "config"
    file.write_text(
        f"Include {tmp_path}/more\nMatch user core\n  IdentityFile /for/core\n"
        "Match host 192.0.2.7\n  HostKeyAlias seven\n"
    )
    read_ssh_settings.cache_clear()
    target = resolve_target(ConfiguredHost("m1", "192.0.2.7", None, "core"), SshOptions(config=str(file)))
    assert (target.port, target.address, target.host_key_alias) == (2022, "192.0.2.7", "seven")
    assert "/for/core" in target.identities
    assert target.notes == ()


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_a_broken_ssh_config_is_told(tmp_path):
    file = tmp_path / "config"
    file.write_text("Nonsense yes\n")
    read_ssh_settings.cache_clear()
    with pytest.raises(ConfigError, match=r"ssh rejected its configuration for m1: .*[Nn]onsense"):
        resolve_target(HOST, SshOptions(config=str(file)))


def test_without_ssh_the_file_is_read_all_the_same(tmp_path, monkeypatch):
    file = tmp_path / "config"
    file.write_text(
        "Host m1\n  HostName 10.0.0.9\n  User anna\n  IdentityFile /a\n  IdentityFile /b\n"
        "  ProxyJump none\n  UserKnownHostsFile /x /y\n"
    )
    monkeypatch.setenv("PATH", str(tmp_path))
    read_ssh_settings.cache_clear()
    target = resolve_target(HOST, SshOptions(config=str(file)))
    assert (target.address, target.user) == ("10.0.0.9", "anna")
    assert target.identities == ("/a", "/b")
    assert target.known_hosts[:2] == ("/x", "/y")
    assert "Include" in target.notes[0]
    read_ssh_settings.cache_clear()
    with pytest.raises(ConfigError, match="no ssh_config"):
        resolve_target(HOST, SshOptions(config=str(tmp_path / "none")))
    read_ssh_settings.cache_clear()
    assert os.environ["PATH"] == str(tmp_path)


def test_without_ssh_match_exec_is_evaluated(tmp_path, monkeypatch):
    file = tmp_path / "config"
    file.write_text('Match exec "true"\n  User anna\nMatch exec "false"\n  Port 23\n')
    monkeypatch.setenv("PATH", str(tmp_path))
    read_ssh_settings.cache_clear()
    target = resolve_target(HOST, SshOptions(config=str(file)))
    assert (target.user, target.port) == ("anna", 22)
    read_ssh_settings.cache_clear()


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_the_zone_of_an_address_is_no_token(tmp_path):
    (tmp_path / "config").write_text("Host *\n  ProxyCommand nc %h %p\n")
    options = SshOptions(user="core", config=str(tmp_path / "config"))
    target = resolve_target(ConfiguredHost("m1", "fe80::1%eth0"), options)
    assert (target.address, target.proxy_command) == ("fe80::1%eth0", "nc fe80::1%eth0 22")


def test_tokens_of_a_jump_are_those_of_the_host_behind_it():
    text = "user anna\nhostname 10.0.0.1\nproxyjump %r@gw-%p"

    def ssh_g(name, *_):
        return parse_settings(text if name == "m1" else "user other")

    (hop,) = resolve_target(HOST, SshOptions(), settings_reader=ssh_g).jumps
    assert (hop.user, hop.address) == ("anna", "gw-22")


def test_tokens_that_ssh_computes_and_those_of_a_jump_host():
    text = "controlpath 1afc0d\nproxyjump one\nidentityfile /keys/%C-%j\nidentityfile /keys/%%C"

    def ssh_g(name, *_):
        return parse_settings(text if name == "m1" else "user other")

    assert resolve_target(HOST, SshOptions(), settings_reader=ssh_g).identities == (
        "/keys/1afc0d-one",
        "/keys/%C",
    )


def test_a_proxy_command_keeps_its_quotes():
    text = """proxycommand sh -c "connect '%h'" """.strip()
    assert (
        resolve_target(HOST, SshOptions(), settings_reader=from_g(text)).proxy_command
        == """sh -c "connect 'm1'\""""
    )


def test_files_with_spaces_in_their_names():
    """ssh -G prints them without quotes."""
    text = "identityfile /a b/key\nuserknownhostsfile /with space/known ~/other"
    target = resolve_target(HOST, SshOptions(), settings_reader=from_g(text))
    assert target.identities == ("/a b/key",)
    assert target.known_hosts[:2] == ("/with space/known", str(Path.home() / "other"))


def test_what_cannot_be_followed_is_named():
    usual = "proxyusefdpass no\npkcs11provider none\nhostbasedauthentication no\nverifyhostkeydns false"
    assert resolve_target(HOST, SshOptions(), settings_reader=from_g(usual)).notes == ()
    text = "proxyusefdpass yes\nbindinterface eth1\npkcs11provider /x.so\nhostbasedauthentication yes"
    target = resolve_target(HOST, SshOptions(), settings_reader=from_g(f"{text}\nverifyhostkeydns true"))
    options = (
        "ProxyUseFdpass",
        "BindInterface",
        "PKCS11Provider",
        "HostbasedAuthentication",
        "VerifyHostKeyDNS",
    )
    assert target.notes == tuple(f"{option} in ssh_config is ignored." for option in options)


def test_where_ssh_remembers_no_host_a_file_of_our_own_does(monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", "/state")
    text = "userknownhostsfile /dev/null\nglobalknownhostsfile /etc/ssh/ssh_known_hosts"
    target = resolve_target(HOST, SshOptions(), settings_reader=from_g(text))
    assert target.known_hosts == ("/state/etcdtui/known_hosts", "/etc/ssh/ssh_known_hosts")


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_lines_for_the_address_of_a_host_that_is_known_by_name(tmp_path):
    file = tmp_path / "config"
    file.write_text(
        "Host m1\n  User named\nHost 10.0.*\n  User addressed\n  Port 2022\n  ProxyJump bastion\n"
        "Host *\n  IdentityFile /all\n"
    )
    read_ssh_settings.cache_clear()
    options = SshOptions(config=str(file))
    one, two = (resolve_target(ConfiguredHost(name, "10.0.0.1"), options) for name in ("m1", "m2"))
    assert (one.user, one.port, [hop.name for hop in one.jumps]) == ("named", 2022, ["bastion"])
    assert (two.user, two.port, two.address, two.identities) == ("addressed", 2022, "10.0.0.1", ("/all",))


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_that_ssh_cannot_read_for_its_encoding(tmp_path, encoding):
    file = tmp_path / "config"
    file.write_bytes("Host m1\r\n  User anna\r\n".encode(encoding))
    read_ssh_settings.cache_clear()
    with pytest.raises(ConfigError) as told:
        resolve_target(HOST, SshOptions(config=str(file)))
    assert "byte-order mark" in told.value.hint
    file.write_bytes(b"Host m1\r\n  User anna\r\n")
    assert resolve_target(HOST, SshOptions(config=str(file))).user == "anna"
