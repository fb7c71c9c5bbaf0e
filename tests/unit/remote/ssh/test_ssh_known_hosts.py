"""Parsing known_hosts files and checking host keys against them."""

import base64
import hashlib
import hmac
import os

import paramiko
import pytest

from etcdtui.errors import ConfigError, HostKeyChanged, HostKeyUnknown
from etcdtui.procedures.doctor.hosts import explain_ssh_error
from etcdtui.remote.ssh import known_hosts
from etcdtui.remote.ssh.config import SshTarget
from etcdtui.remote.ssh.host_key import HostKeyCheck
from etcdtui.remote.ssh.known_hosts import KnownHostsEntry, KnownHostsUnreadable

ED25519, RSA = "ssh-ed25519", "ssh-rsa"


def to_base64(blob: bytes) -> str:
    return base64.b64encode(blob).decode()


def hash_host_name(name: str) -> str:
    salt = b"01234567890123456789"
    digest = hmac.new(salt, name.encode(), hashlib.sha1).digest()
    return f"|1|{to_base64(salt)}|{to_base64(digest)}"


@pytest.fixture
def write_known_hosts(tmp_path):
    def write(*lines: str) -> str:
        path = tmp_path / "known_hosts"
        path.write_text("\n".join(lines) + "\n")
        return str(path)

    return write


@pytest.mark.parametrize(
    ("names", "name", "matches"),
    [
        ("m1", "m1", True),
        ("M1", "m1", True),
        ("m1", "M1", True),
        ("m1,10.0.0.1", "10.0.0.1", True),
        ("m1", "m10", False),
        ("m?", "m1", True),
        ("*.example", "m1.example", True),
        ("*.example,!m1.example", "m1.example", False),
        ("[10.0.0.*]:2222", "[10.0.0.7]:2222", True),
        ("[10.0.0.*]:2222", "10.0.0.7", False),
        ("m1", "[m1]:2222", False),
        (hash_host_name("m1"), "m1", True),
        (hash_host_name("[m1]:22022"), "[m1]:22022", True),
        (hash_host_name("m1"), "m2", False),
        ("|1|broken", "m1", False),
        ("|1|%%|%%", "m1", False),
    ],
)
def test_entry_matches_plain_wildcard_and_hashed_host_names(names, name, matches):
    assert KnownHostsEntry("f", 1, names, ED25519, b"k").matches_host(name) is matches


def test_known_host_key_is_accepted(write_known_hosts):
    known = known_hosts.read_known_hosts(
        [
            write_known_hosts(
                "", "# note", f"m1 {ED25519} {to_base64(b'one')} comment", f"m1 {RSA} {to_base64(b'r')}"
            )
        ]
    )
    known.check_host_key("m1", 22, ED25519, b"one")
    known.check_host_key("m1", 22, RSA, b"r")
    assert known.list_key_types("m1", 22) == (ED25519, RSA)
    # OpenSSH accepts an entry without a port for any port.
    known.check_host_key("m1", 2222, ED25519, b"one")
    assert known.list_key_types("m1", 2222) == (ED25519, RSA)


def test_entry_with_a_port_takes_precedence_over_an_entry_without(write_known_hosts):
    known = known_hosts.read_known_hosts(
        [write_known_hosts(f"m1 {ED25519} {to_base64(b'one')}", f"[m1]:2222 {ED25519} {to_base64(b'two')}")]
    )
    known.check_host_key("m1", 2222, ED25519, b"two")
    with pytest.raises(HostKeyChanged, match=r"\[m1\]:2222 presented a different SSH host key"):
        known.check_host_key("m1", 2222, ED25519, b"one")


def test_unknown_host_error_carries_the_fingerprint_and_the_line_to_add(write_known_hosts):
    known = known_hosts.read_known_hosts([write_known_hosts(f"m1 {ED25519} {to_base64(b'one')}")])
    with pytest.raises(HostKeyUnknown) as caught:
        known.check_host_key("m2", 22022, ED25519, b"two")
    error = caught.value
    assert error.line == f"[m2]:22022 {ED25519} {to_base64(b'two')}"
    assert error.fingerprint == known_hosts.format_fingerprint(b"two")
    assert not error.fingerprint.endswith("=")
    with pytest.raises(HostKeyUnknown):
        known.check_host_key("m1", 2222, ED25519, b"another")


def test_changed_key_error_names_the_file_and_line(write_known_hosts):
    path = write_known_hosts("# first", f"m1 {ED25519} {to_base64(b'one')}")
    known = known_hosts.read_known_hosts([path])
    with pytest.raises(HostKeyChanged, match=rf"{path}, line 2") as caught:
        known.check_host_key("m1", 22, ED25519, b"other")
    assert f"ssh-keygen -R 'm1' -f {path}" in caught.value.hint
    with pytest.raises(HostKeyChanged, match="instead of ssh-ed25519"):
        known.check_host_key("m1", 22, RSA, b"r")


def test_host_key_alias_replaces_the_host_name_in_the_lookup(write_known_hosts):
    known = known_hosts.read_known_hosts([write_known_hosts(f"cluster {ED25519} {to_base64(b'one')}")])
    known.check_host_key("10.0.0.1", 2222, ED25519, b"one", alias="cluster")
    with pytest.raises(HostKeyUnknown) as caught:
        known.check_host_key("10.0.0.1", 2222, ED25519, b"one", alias="other")
    assert caught.value.line.startswith("other ")


def test_revoked_key_is_refused_even_if_known(write_known_hosts):
    known = known_hosts.read_known_hosts(
        [write_known_hosts(f"m1 {ED25519} {to_base64(b'one')}", f"@revoked * {ED25519} {to_base64(b'one')}")]
    )
    with pytest.raises(HostKeyChanged, match="revoked"):
        known.check_host_key("m1", 22, ED25519, b"one")


def test_malformed_lines_are_skipped_with_a_note(write_known_hosts):
    path = write_known_hosts(
        f"@other * {ED25519} {to_base64(b'ca')}",
        "m1 nonsense",
        f"m1 {ED25519} %%%",
        f"m1 {ED25519} {to_base64(b'k')}",
    )
    known = known_hosts.read_known_hosts([path, "/nonexistent/known_hosts"])
    assert [e.line for e in known.entries] == [4]
    assert len(known.notes) == 3
    assert f"{path}, line 1 has the unknown marker @other" in known.notes[0]


def test_trusting_a_key_appends_a_line_and_keeps_existing_entries(tmp_path):
    unknown = HostKeyUnknown("m1", 22, ED25519, "SHA256:x", f"m1 {ED25519} {to_base64(b'one')}")
    path = tmp_path / "ssh" / "known_hosts"
    known_hosts.trust_host_key(unknown, path)
    assert path.read_text() == unknown.line + "\n"
    path.write_text("m0 without-newline")
    known_hosts.trust_host_key(unknown, path)
    assert path.read_text() == f"m0 without-newline\n{unknown.line}\n"
    known_hosts.read_known_hosts([str(path)]).check_host_key("m1", 22, ED25519, b"one")


def test_trusting_a_key_in_an_unwritable_file_shows_the_line_to_add(tmp_path):
    (tmp_path / "file").write_text("")
    unknown = HostKeyUnknown("m1", 22, ED25519, "SHA256:x", "m1 the-line")
    with pytest.raises(ConfigError, match="the-line"):
        known_hosts.trust_host_key(unknown, tmp_path / "file" / "known_hosts")


@pytest.mark.skipif(os.getuid() == 0, reason="root may read everything")
def test_unreadable_file_is_skipped_with_a_note(write_known_hosts):
    path = write_known_hosts("x")
    os.chmod(path, 0)
    assert "cannot be read" in known_hosts.read_known_hosts([path]).unread[0].message


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_windows_encodings_are_read_but_utf16_is_not_appended_to(tmp_path, encoding):
    path = tmp_path / "known_hosts"
    content = f"\r\n# ours\r\nM1 {ED25519} {to_base64(b'one')}\r\n".encode(encoding)
    path.write_bytes(content if encoding != "utf-16-le" else b"\xff\xfe" + content)
    known_hosts.read_known_hosts([str(path)]).check_host_key("m1", 22, ED25519, b"one")
    if encoding.startswith("utf-16"):
        with pytest.raises(ConfigError, match="saved as UTF-16"):
            known_hosts.trust_host_key(HostKeyUnknown("m2", 22, ED25519, "SHA256:x", "m2 line"), path)


def test_non_utf8_comment_does_not_invalidate_the_entry(tmp_path):
    path = tmp_path / "known_hosts"
    path.write_bytes(f"m1 {ED25519} {to_base64(b'one')} J\xfcrgen\n".encode("latin-1"))
    known_hosts.read_known_hosts([str(path)]).check_host_key("m1", 22, ED25519, b"one")


def test_oversized_file_is_skipped_with_a_note(tmp_path, monkeypatch):
    monkeypatch.setattr(known_hosts, "MAX_FILE_BYTES", 100)
    (tmp_path / "known_hosts").write_bytes(b"#" * 101)
    assert "cannot be read" in known_hosts.read_known_hosts([str(tmp_path / "known_hosts")]).unread[0].message


@pytest.mark.parametrize("revocation", ["{key}", "not-a-key"])
def test_known_key_is_refused_if_the_revocation_list_has_it_or_is_invalid(
    write_known_hosts, tmp_path, revocation
):
    key, revoked = paramiko.ECDSAKey.generate(), tmp_path / "revoked"
    key_line = f"{key.get_name()} {key.get_base64()}"
    known = write_known_hosts(f"m1 {key_line}")
    check = HostKeyCheck(SshTarget("m1", "m1", known_hosts=(known,), revoked_host_keys=str(revoked)))
    revoked.write_text(f"{ED25519} {to_base64(b'another key')}")
    check(key)
    revoked.write_text(revocation.format(key=key_line))
    with pytest.raises(HostKeyChanged):
        check(key)


@pytest.mark.parametrize(
    ("spoil", "reason", "can_trust"),
    [
        (lambda path: path.write_bytes(b"#" * (2**20 + 1)), "it is larger than 1 MiB", False),
        (lambda path: path.mkdir(), "Is a directory", False),
        (lambda path: path.symlink_to(path), "Too many levels of symbolic links", False),
        (lambda path: path.symlink_to("gone"), "it is a link to a file that does not exist", True),
        (lambda path: path.write_bytes(b"\x1f\x8b\x08 gzip"), "none of its lines is a host key", True),
    ],
)
def test_key_that_is_not_found_names_the_unreadable_file_first(
    spoil, reason, can_trust, tmp_path, monkeypatch
):
    monkeypatch.setattr(known_hosts, "MAX_FILE_BYTES", 2**20)
    spoil(path := tmp_path / "known")
    with pytest.raises(KnownHostsUnreadable) as caught:
        HostKeyCheck(SshTarget("m1", "m1", known_hosts=(str(path),)))(paramiko.ECDSAKey.generate())
    sentence = f"{path} cannot be read: {reason}."
    assert caught.value.message.startswith(sentence) and caught.value.can_trust is can_trust
    result = explain_ssh_error(caught.value)
    assert result.details == (sentence,) and not result.commands


def test_second_file_that_is_unreadable_prevents_neither_login_nor_trust(write_known_hosts, tmp_path):
    key, other_key = paramiko.ECDSAKey.generate(), paramiko.ECDSAKey.generate()
    files = (write_known_hosts(f"m1 {key.get_name()} {key.get_base64()}"), str(tmp_path))
    HostKeyCheck(SshTarget("m1", "m1", known_hosts=files))(key)
    with pytest.raises(HostKeyChanged) as changed:
        HostKeyCheck(SshTarget("m1", "m1", known_hosts=files))(other_key)
    assert changed.value.message.startswith(f"{tmp_path} cannot be read")
    with pytest.raises(KnownHostsUnreadable) as caught:
        HostKeyCheck(SshTarget("m2", "m2", known_hosts=files))(other_key)
    assert caught.value.can_trust


def test_failing_known_hosts_command_is_named_first():
    target = SshTarget(
        "m1", "m1", known_hosts=(), known_hosts_command=("sh", "-c", "echo no LDAP >&2; exit 1")
    )
    with pytest.raises(KnownHostsUnreadable) as caught:
        HostKeyCheck(target)(paramiko.ECDSAKey.generate())
    assert caught.value.reason == "KnownHostsCommand failed: no LDAP."
