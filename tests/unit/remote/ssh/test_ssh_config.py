"""Resolving an SshTarget from etcdtui's configuration and ssh_config."""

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
SSH_G_OUTPUT = """user anna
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


def make_settings_reader(text):
    """Return a reader that always returns the settings in ``text``, which is output of ``ssh -G``."""
    return lambda *_: parse_settings(text)


def test_ssh_config_supplies_settings_that_are_not_configured():
    target = resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(SSH_G_OUTPUT))
    home = str(Path.home())
    assert (target.name, target.address, target.port, target.user) == ("m1", "10.0.0.1", 2222, "anna")
    assert target.identities == (f"{home}/.ssh/id_a", "/keys/10.0.0.1-anna-2222")
    assert target.identities_only
    assert target.host_key_alias == "alias1"
    assert target.known_hosts == (f"{home}/.ssh/known_hosts", "/with space/known", "/etc/ssh/ssh_known_hosts")
    assert (target.agent, target.jumps, target.proxy_command) == ("", (), "")


def test_uid_is_used_as_the_user_name_when_it_has_no_passwd_entry(monkeypatch):
    """OpenShift runs pods under an arbitrary UID that is not in /etc/passwd."""

    def raise_unknown_uid():
        raise KeyError("getpwuid(): uid not found: 1000660000")

    monkeypatch.setattr(getpass, "getuser", raise_unknown_uid)
    target = resolve_target(HOST, SshOptions(config="none"))
    assert target.user == str(os.getuid())


def test_configured_options_take_precedence_over_ssh_config():
    options = SshOptions(user="core", port=23, identity="/mine", known_hosts="/known")
    target = resolve_target(
        ConfiguredHost("m1", "192.0.2.1"), options, settings_reader=make_settings_reader(SSH_G_OUTPUT)
    )
    assert (target.address, target.port, target.user) == ("192.0.2.1", 23, "core")
    assert target.identities[0] == "/mine"
    assert target.known_hosts == ("/known",)
    own = resolve_target(
        ConfiguredHost("m1", "m1", 24, "root"), options, settings_reader=make_settings_reader(SSH_G_OUTPUT)
    )
    assert (own.port, own.user) == (24, "root")


def test_ssh_config_is_not_read_if_the_config_option_is_none():
    def refuse(*_):
        raise AssertionError("ssh_config was read")

    target = resolve_target(HOST, SshOptions(config="none"), settings_reader=refuse)
    assert (target.user, target.port, target.address) == (getpass.getuser(), 22, "m1")
    assert target.identities[0] == str(Path.home() / ".ssh/id_ed25519")
    only = resolve_target(HOST, SshOptions(config="none", identity="/key"), settings_reader=refuse)
    assert (only.identities, only.identities_only) == (("/key",), True)


def test_identity_agent_setting_selects_the_agent_socket(monkeypatch):
    monkeypatch.setenv("SSH_AUTH_SOCK", "/run/agent")
    monkeypatch.setenv("OTHER", "/run/other")
    for setting, path in (
        ("", "/run/agent"),
        ("identityagent SSH_AUTH_SOCK", "/run/agent"),
        ("identityagent $OTHER", "/run/other"),
        ("identityagent ~/agent", str(Path.home() / "agent")),
        ("identityagent none", ""),
    ):
        assert resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(setting)).agent == path


def test_jump_hosts_are_resolved_in_order_with_their_own_settings():
    files = {
        "m1": "proxyjump anna@one:2022,ssh://two,[2001:db8::1]:23\nuser core",
        "one": "user x\nport 22\nproxyjump zero\nuserknownhostsfile /one",
        "zero": "user z\nhostname 10.9.9.9",
        "two": "user t\nport 2222\nproxyjump ignored",
        "2001:db8::1": "user v",
        "ignored": "user i",
    }
    requested_names = []

    def read_settings(name, file, address, user, port):
        requested_names.append(name)
        return parse_settings(files[name])

    target = resolve_target(
        HOST, SshOptions(identity="/mine", known_hosts="/ours"), settings_reader=read_settings
    )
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


def test_tokens_in_a_proxy_command_are_expanded():
    text = "hostname 10.0.0.1\nuser core\nproxycommand nc -X %% %h %p %r"
    assert (
        resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(text)).proxy_command
        == "nc -X % 10.0.0.1 22 core"
    )
    both = text + "\nproxyjump none"
    assert resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(both)).proxy_command


@pytest.mark.parametrize(
    ("host", "text", "expected"),
    [
        (ConfiguredHost("-oProxyCommand=x", "m1"), "", "not a valid host name"),
        (ConfiguredHost("m1", "-x"), "", "not a valid host name"),
        (HOST, "port many", "port 'many'"),
        (HOST, "port 70000", "port '70000'"),
        (HOST, "proxyjump m1", "forms a loop"),
        (HOST, "proxyjump a:b", "cannot be read"),
    ],
)
def test_invalid_host_port_or_jump_setting_raises_config_error(host, text, expected):
    with pytest.raises(ConfigError, match=expected):
        resolve_target(host, SshOptions(), settings_reader=make_settings_reader(text))


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_include_and_match_are_evaluated_when_ssh_is_installed(tmp_path):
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
def test_invalid_ssh_config_raises_config_error_with_the_message_from_ssh(tmp_path):
    file = tmp_path / "config"
    file.write_text("Nonsense yes\n")
    read_ssh_settings.cache_clear()
    with pytest.raises(ConfigError, match=r"ssh rejected its configuration for m1: .*[Nn]onsense"):
        resolve_target(HOST, SshOptions(config=str(file)))


def test_defaults_are_used_with_a_note_when_ssh_is_not_installed(tmp_path, monkeypatch):
    file = tmp_path / "config"
    file.write_text("Host m1\n  HostName 10.0.0.9\n  Port 23\n")
    monkeypatch.setenv("PATH", str(tmp_path))
    target = resolve_target(HOST, SshOptions(config=str(file)))
    assert (target.address, target.port) == ("m1", 22)
    assert target.identities[0] == str(Path.home() / ".ssh/id_ed25519")
    assert target.notes == (f"The ssh program is missing, so {file} is not read.",)


def test_ssh_that_hangs_is_reported_instead_of_bypassing_its_configuration(tmp_path, monkeypatch):
    (tmp_path / "ssh").write_text("#!/bin/sh\nexec sleep 60\n")
    (tmp_path / "ssh").chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr("etcdtui.remote.ssh.ssh_config.SSH_TIMEOUT", 0.1)
    with pytest.raises(ConfigError, match="ssh -G m1 gave no answer"):
        resolve_target(HOST, SshOptions(config=str(tmp_path / "config")))


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_ipv6_zone_id_is_not_expanded_as_a_token(tmp_path):
    (tmp_path / "config").write_text("Host *\n  ProxyCommand nc %h %p\n")
    options = SshOptions(user="core", config=str(tmp_path / "config"))
    target = resolve_target(ConfiguredHost("m1", "fe80::1%eth0"), options)
    assert (target.address, target.proxy_command) == ("fe80::1%eth0", "nc fe80::1%eth0 22")


def test_tokens_in_proxy_jump_expand_to_the_destination_hosts_values():
    text = "user anna\nhostname 10.0.0.1\nproxyjump %r@gw-%p"

    def read_settings(name, *_):
        return parse_settings(text if name == "m1" else "user other")

    (hop,) = resolve_target(HOST, SshOptions(), settings_reader=read_settings).jumps
    assert (hop.user, hop.address) == ("anna", "gw-22")


def test_connection_hash_and_jump_host_tokens_are_expanded():
    text = "controlpath 1afc0d\nproxyjump one\nidentityfile /keys/%C-%j\nidentityfile /keys/%%C"

    def read_settings(name, *_):
        return parse_settings(text if name == "m1" else "user other")

    assert resolve_target(HOST, SshOptions(), settings_reader=read_settings).identities == (
        "/keys/1afc0d-one",
        "/keys/%C",
    )


def test_proxy_command_keeps_its_quotes():
    text = """proxycommand sh -c "connect '%h'" """.strip()
    assert (
        resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(text)).proxy_command
        == """sh -c "connect 'm1'\""""
    )


def test_file_paths_with_spaces_are_not_split():
    """ssh -G prints them without quotes."""
    text = "identityfile /a b/key\nuserknownhostsfile /with space/known ~/other"
    target = resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(text))
    assert target.identities == ("/a b/key",)
    assert target.known_hosts[:2] == ("/with space/known", str(Path.home() / "other"))


def test_unsupported_ssh_config_options_are_listed():
    usual = "proxyusefdpass no\npkcs11provider none\nhostbasedauthentication no\nverifyhostkeydns false"
    assert (
        resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(usual)).ignored_keywords == ()
    )
    text = "proxyusefdpass yes\nbindinterface eth1\npkcs11provider /x.so\nhostbasedauthentication yes"
    target = resolve_target(
        HOST, SshOptions(), settings_reader=make_settings_reader(f"{text}\nverifyhostkeydns true")
    )
    options = (
        "ProxyUseFdpass",
        "BindInterface",
        "PKCS11Provider",
        "HostbasedAuthentication",
        "VerifyHostKeyDNS",
    )
    assert target.ignored_keywords == options


def test_known_hosts_file_of_etcdtui_is_used_when_ssh_config_points_to_dev_null(monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", "/state")
    text = "userknownhostsfile /dev/null\nglobalknownhostsfile /etc/ssh/ssh_known_hosts"
    target = resolve_target(HOST, SshOptions(), settings_reader=make_settings_reader(text))
    assert target.known_hosts == ("/state/etcdtui/known_hosts", "/etc/ssh/ssh_known_hosts")


@pytest.mark.skipif(not shutil.which("ssh"), reason="no ssh on this machine")
def test_host_blocks_for_both_the_name_and_the_address_apply(tmp_path):
    file = tmp_path / "config"
    file.write_text(
        "Host m1\n  User named\nHost 10.0.*\n  User addressed\n  Port 2022\n  ProxyJump bastion\n"
        "Host *\n  IdentityFile /all\n"
    )
    read_ssh_settings.cache_clear()
    options = SshOptions(config=str(file))
    first, second = (resolve_target(ConfiguredHost(name, "10.0.0.1"), options) for name in ("m1", "m2"))
    assert (first.user, first.port, [hop.name for hop in first.jumps]) == ("named", 2022, ["bastion"])
    assert (second.user, second.port, second.address, second.identities) == (
        "addressed",
        2022,
        "10.0.0.1",
        ("/all",),
    )
