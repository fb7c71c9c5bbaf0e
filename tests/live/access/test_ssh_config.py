"""ssh_config and known_hosts: etcdtui logs in exactly where OpenSSH's client does."""

import os
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import AuthFailed, HostKeyChanged, HostKeyUnknown
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.keywords import KEYWORDS, list_ignored_keywords
from etcdtui.remote.ssh.ssh_config import read_ssh_settings
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.ssh_servers import LONG_TIMEOUTS, SSHD, Sshd, get_user_name, make_key, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with stop_on_exit(Sshd(tmp_path_factory.mktemp("server"))) as server:
        yield server


@pytest.fixture(scope="module")
def other_key(tmp_path_factory):
    return make_key(tmp_path_factory.mktemp("other") / "key").with_suffix(".pub").read_text()


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    """An empty home directory, because the user's own keys might be accepted too."""
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    read_ssh_settings.cache_clear()


def try_both_clients(file: Path, host: str = "m1") -> tuple[bool, bool]:
    """Return whether ``ssh`` and etcdtui can log in with this ssh_config."""
    argv = ["ssh", "-F", str(file), "-o", "BatchMode=yes", host, "true"]
    openssh_ok = subprocess.run(argv, capture_output=True, timeout=WAIT_TIMEOUT).returncode == 0
    runner = SshRunner(
        resolve_target(ConfiguredHost(host, host), SshOptions(config=str(file))), timeouts=LONG_TIMEOUTS
    )
    try:
        return openssh_ok, runner.run(("true",), timeout=WAIT_TIMEOUT).ok
    except AuthFailed, HostKeyUnknown, HostKeyChanged:
        return openssh_ok, False
    finally:
        runner.close()


def format_host_config(server: Sshd, *extra_lines: str) -> str:
    """Return the extra lines, followed by the lines that point to the server."""
    return (
        "\n".join([*extra_lines, "HostName 127.0.0.1", f"Port {server.port}", f"User {get_user_name()}"])
        + "\n"
    )


NO_GLOBAL_KNOWN_HOSTS = "GlobalKnownHostsFile none"
KNOWN_HOSTS_CASES = [
    ("[127.0.0.1]:{port}", "", True),
    ("127.0.0.1", "", True),
    ("[127.0.0.1]:1", "", False),
    ("[127.0.0.*]:*", "", True),
    ("*,![127.0.0.1]:{port}", "", True),  # then it is looked for without its port
    ("!127.0.0.1,127.0.0.*", "", False),
    ("m1", "", False),
    ("m1,[127.0.0.1]:{port}", "", True),
    ("cluster", "cluster", True),
    ("cluster", "Cluster", True),
    ("[cluster]:{port}", "cluster", False),
    ("[127.0.0.1]:{port}", "cluster", False),
]


@pytest.mark.parametrize(
    ("names", "alias", "accepted", "hashed"),
    [(*case, False) for case in KNOWN_HOSTS_CASES]
    + [(*case, True) for case in KNOWN_HOSTS_CASES if "*" not in case[0]],  # patterns cannot be hashed
)
def test_known_hosts_names_and_aliases_match_as_in_openssh(server, tmp_path, names, alias, accepted, hashed):
    key = (server.directory / "host.pub").read_text()
    known = tmp_path / "known"
    known.write_text(f"{names.format(port=server.port)} {key}")
    if hashed:
        subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(known)], check=True, capture_output=True)
    lines = [f"HostKeyAlias {alias}"] if alias else []
    lines += [NO_GLOBAL_KNOWN_HOSTS, f"UserKnownHostsFile {known}", f"IdentityFile {server.user_key}"]
    (tmp_path / "config").write_text(format_host_config(server, *lines))
    assert try_both_clients(tmp_path / "config") == (accepted, accepted)


@pytest.mark.parametrize(
    ("valid_name", "invalid_name", "accepted"),
    [("127.0.0.1", "[127.0.0.1]:{port}", False), ("[127.0.0.1]:{port}", "127.0.0.1", True)],
)
def test_known_hosts_entry_with_a_port_wins_over_the_entry_without(
    server, tmp_path, other_key, valid_name, invalid_name, accepted
):
    key = (server.directory / "host.pub").read_text()
    lines = [
        f"{valid_name.format(port=server.port)} {key}",
        f"{invalid_name.format(port=server.port)} {other_key}",
    ]
    (tmp_path / "known").write_text("".join(lines))
    options = (
        NO_GLOBAL_KNOWN_HOSTS,
        f"UserKnownHostsFile {tmp_path / 'known'}",
        f"IdentityFile {server.user_key}",
    )
    (tmp_path / "config").write_text(format_host_config(server, *options))
    assert try_both_clients(tmp_path / "config") == (accepted, accepted)


@pytest.mark.parametrize(
    "match",
    [
        "Match originalhost m1",
        "Match host 127.0.0.1",
        "Match host m1",
        "Match host m2",
        "Match user nobody",
        'Match exec "test %n = m1"',
        'Match exec "test %h = m1"',
        "Match all",
        "Match final host 127.0.0.1",
        "Match !originalhost m1",
        "Host m? !m2",
        "Include conf.d/*.conf",
    ],
)
def test_match_host_and_include_select_the_key_as_in_openssh(server, tmp_path, match):
    key = f"  IdentityFile {server.user_key}\n"
    if match.startswith("Include"):
        (tmp_path / "conf.d").mkdir()
        (tmp_path / "conf.d" / "1.conf").write_text("Host m2\n  User nobody\n")
        (tmp_path / "conf.d" / "2.conf").write_text(f"Host m1\n{key}")
        match, key = f"Include {tmp_path}/conf.d/*.conf", ""
    known = (NO_GLOBAL_KNOWN_HOSTS, f"UserKnownHostsFile {server.known}", "IdentitiesOnly yes")
    (tmp_path / "config").write_text(f"{format_host_config(server, *known)}{match}\n{key}")
    openssh_ok, etcdtui_ok = try_both_clients(tmp_path / "config")
    assert etcdtui_ok is openssh_ok


TOKENS = {
    "%h": "127.0.0.1",
    "%n": "m1",
    "%k": "m1",
    "%p": "{port}",
    "%r-%u": f"{get_user_name()}-{get_user_name()}",
    "%l": socket.gethostname(),
    "%L": socket.gethostname().partition(".")[0],
    "%i": str(os.getuid()),
    "${{NAME}}": "key",
    "my key": "my key",
}


@pytest.mark.parametrize("written", TOKENS)
@pytest.mark.parametrize("option", ["IdentityFile", "UserKnownHostsFile"])
def test_tokens_in_file_names_are_expanded_as_in_openssh(server, tmp_path, monkeypatch, written, option):
    monkeypatch.setenv("NAME", "key")
    file = tmp_path / TOKENS[written].format(port=server.port)
    files = {"IdentityFile": server.user_key, "UserKnownHostsFile": server.known}
    shutil.copy(files[option], file)
    files[option] = f"{tmp_path}/{written.format()}"
    lines = [f'{name} "{value}"' for name, value in files.items()]
    (tmp_path / "config").write_text(
        format_host_config(server, NO_GLOBAL_KNOWN_HOSTS, "IdentitiesOnly yes", *lines)
    )
    assert try_both_clients(tmp_path / "config") == (True, True)


def test_chain_of_jump_hosts_is_followed_as_in_openssh(server, tmp_path):
    """The first jump host's own ProxyJump is used; that of the second is ignored."""
    directories = [tmp_path / name for name in ("outer", "first", "second")]
    with (
        stop_on_exit(Sshd(directories[0])) as outer,
        stop_on_exit(Sshd(directories[1])) as first,
        stop_on_exit(Sshd(directories[2])) as second,
    ):
        hosts = {"outer": (outer, ""), "first": (first, "outer"), "second": (second, "nowhere")}
        hosts["m1"] = (server, f"{get_user_name()}@first,second")
        lines = [f"{NO_GLOBAL_KNOWN_HOSTS}\nHost nowhere\n  HostName 127.0.0.1\n  Port 1\n"]
        for name, (sshd, jump) in hosts.items():
            lines += [f"Host {name}\n  ProxyJump {jump or 'none'}\n  IdentityFile {sshd.user_key}\n"]
            lines += [format_host_config(sshd, f"  UserKnownHostsFile {sshd.known}")]
        (tmp_path / "config").write_text("".join(lines))
        assert try_both_clients(tmp_path / "config") == (True, True)
        assert [sshd.logins() for sshd in (outer, first, second)] == [2, 2, 2]


def test_every_keyword_that_ssh_prints_is_classified_and_no_default_is_reported():
    settings = read_ssh_settings("m1", "/dev/null", "m1", None, None)
    assert set(settings) <= {keyword.lower() for keyword in KEYWORDS}
    assert list_ignored_keywords(settings) == ()
