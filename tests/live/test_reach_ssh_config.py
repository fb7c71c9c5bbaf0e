"""ssh_config and known_hosts: etcdtui logs in exactly where OpenSSH's client does."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from etcdtui.config.clusters import ConfiguredHost, SshOptions
from etcdtui.errors import AuthFailed, HostKeyChanged, HostKeyUnknown
from etcdtui.remote.ssh.config import resolve_target
from etcdtui.remote.ssh.ssh_config import read_ssh_settings
from etcdtui.remote.ssh.ssh_runner import SshRunner
from tests.live.reach_sshd import PATIENT, SSHD, Sshd, make_key, me, stopping
from tests.waiting import GIVE_UP

pytestmark = [
    pytest.mark.live,
    pytest.mark.long,
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with stopping(Sshd(tmp_path_factory.mktemp("server"))) as server:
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


def both(file: Path, host: str = "m1") -> tuple[bool, bool]:
    """Return whether ``ssh`` and etcdtui can log in with this ssh_config."""
    argv = ["ssh", "-F", str(file), "-o", "BatchMode=yes", host, "true"]
    theirs = subprocess.run(argv, capture_output=True, timeout=GIVE_UP).returncode == 0
    runner = SshRunner(
        resolve_target(ConfiguredHost(host, host), SshOptions(config=str(file))), timeouts=PATIENT
    )
    try:
        return theirs, runner.run(("true",), timeout=GIVE_UP).ok
    except (AuthFailed, HostKeyUnknown, HostKeyChanged):
        return theirs, False
    finally:
        runner.close()


def place(server: Sshd, *more: str) -> str:
    """Return the extra lines, followed by the lines that point to the server."""
    return "\n".join([*more, "HostName 127.0.0.1", f"Port {server.port}", f"User {me()}"]) + "\n"


ANY = "GlobalKnownHostsFile none"


@pytest.mark.parametrize(
    ("names", "alias", "good"),
    [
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
    ],
)
@pytest.mark.parametrize("hashed", [False, True])
def test_a_host_by_its_names_in_known_hosts(server, tmp_path, names, alias, good, hashed):
    key = (server.directory / "host.pub").read_text()
    known = tmp_path / "known"
    known.write_text(f"{names.format(port=server.port)} {key}")
    if hashed:
        if "*" in names:
            pytest.skip("patterns are not hashed")
        subprocess.run(["ssh-keygen", "-q", "-H", "-f", str(known)], check=True, capture_output=True)
    lines = [f"HostKeyAlias {alias}"] if alias else []
    lines += [ANY, f"UserKnownHostsFile {known}", f"IdentityFile {server.user_key}"]
    (tmp_path / "config").write_text(place(server, *lines))
    assert both(tmp_path / "config") == (good, good)


@pytest.mark.parametrize(
    ("right", "wrong", "good"),
    [("127.0.0.1", "[127.0.0.1]:{port}", False), ("[127.0.0.1]:{port}", "127.0.0.1", True)],
)
def test_two_keys_of_a_host_with_and_without_its_port(server, tmp_path, other_key, right, wrong, good):
    key = (server.directory / "host.pub").read_text()
    lines = [f"{right.format(port=server.port)} {key}", f"{wrong.format(port=server.port)} {other_key}"]
    (tmp_path / "known").write_text("".join(lines))
    mine = (ANY, f"UserKnownHostsFile {tmp_path / 'known'}", f"IdentityFile {server.user_key}")
    (tmp_path / "config").write_text(place(server, *mine))
    assert both(tmp_path / "config") == (good, good)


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
def test_where_a_key_is_named(server, tmp_path, match):
    key = f"  IdentityFile {server.user_key}\n"
    if match.startswith("Include"):
        (tmp_path / "conf.d").mkdir()
        (tmp_path / "conf.d" / "1.conf").write_text("Host m2\n  User nobody\n")
        (tmp_path / "conf.d" / "2.conf").write_text(f"Host m1\n{key}")
        match, key = f"Include {tmp_path}/conf.d/*.conf", ""
    known = (ANY, f"UserKnownHostsFile {server.known}", "IdentitiesOnly yes")
    (tmp_path / "config").write_text(f"{place(server, *known)}{match}\n{key}")
    theirs, ours = both(tmp_path / "config")
    assert ours is theirs


TOKENS = {
    "%h": "127.0.0.1",
    "%n": "m1",
    "%k": "m1",
    "%p": "{port}",
    "%r-%u": f"{me()}-{me()}",
    "%l": socket.gethostname(),
    "%L": socket.gethostname().partition(".")[0],
    "%i": str(os.getuid()),
    "${{NAME}}": "key",
    "my key": "my key",
}


@pytest.mark.parametrize("written", TOKENS)
@pytest.mark.parametrize("option", ["IdentityFile", "UserKnownHostsFile"])
def test_tokens_in_the_name_of_a_file(server, tmp_path, monkeypatch, written, option):
    monkeypatch.setenv("NAME", "key")
    file = tmp_path / TOKENS[written].format(port=server.port)
    files = {"IdentityFile": server.user_key, "UserKnownHostsFile": server.known}
    shutil.copy(files[option], file)
    files[option] = f"{tmp_path}/{written.format()}"
    lines = [f'{name} "{value}"' for name, value in files.items()]
    (tmp_path / "config").write_text(place(server, ANY, "IdentitiesOnly yes", *lines))
    assert both(tmp_path / "config") == (True, True)


def test_a_chain_of_jump_hosts(server, tmp_path):
    """The first jump host's own ProxyJump is used; that of the second is ignored."""
    folders = [tmp_path / name for name in ("outer", "first", "second")]
    with (
        stopping(Sshd(folders[0])) as outer,
        stopping(Sshd(folders[1])) as first,
        stopping(Sshd(folders[2])) as second,
    ):
        hosts = {"outer": (outer, ""), "first": (first, "outer"), "second": (second, "nowhere")}
        hosts["m1"] = (server, f"{me()}@first,second")
        lines = [f"{ANY}\nHost nowhere\n  HostName 127.0.0.1\n  Port 1\n"]
        for name, (sshd, jump) in hosts.items():
            lines += [f"Host {name}\n  ProxyJump {jump or 'none'}\n  IdentityFile {sshd.user_key}\n"]
            lines += [place(sshd, f"  UserKnownHostsFile {sshd.known}")]
        (tmp_path / "config").write_text("".join(lines))
        assert both(tmp_path / "config") == (True, True)
        assert [sshd.logins() for sshd in (outer, first, second)] == [2, 2, 2]
