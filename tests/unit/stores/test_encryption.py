"""Encryption with age: round trips, invalid keys, and no partial output after a failure."""

import contextlib
import hashlib
import os
import stat
import subprocess
import sys
import threading

import pytest

from etcdtui.errors import Cancelled, ConfigError, NotAllowed
from etcdtui.lab.hosts.certificates import generate_ssh_key
from etcdtui.local_files import BLOCK_BYTES, LocalFileError, PartialFile, TransferProgress
from etcdtui.stores.base import UploadItem, upload_and_verify
from etcdtui.stores.directory import DirectoryStore
from etcdtui.stores.encryption import (
    CannotDecrypt,
    decrypt_file,
    encrypt_file,
    encrypt_for_upload,
    load_recipients,
)

pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")

DATA = os.urandom(3 * BLOCK_BYTES + 5)
DATA_SHA256 = hashlib.sha256(DATA).hexdigest()
IDENTITY, OTHER_IDENTITY = pyrage.x25519.Identity.generate(), pyrage.x25519.Identity.generate()
RECIPIENT = str(IDENTITY.to_public())


@pytest.fixture
def plain_file(tmp_path):
    path = tmp_path / "snapshot.db"
    path.write_bytes(DATA)
    return path


@pytest.fixture
def identity_file(tmp_path):
    path = tmp_path / "identity"
    path.write_text(f"# created: today\n# public key: {RECIPIENT}\n{IDENTITY}\n")
    return path


def test_encrypted_file_decrypts_to_the_original(plain_file, identity_file, tmp_path):
    updates: list[TransferProgress] = []
    result = encrypt_file(
        plain_file, tmp_path / "snapshot.db.age", load_recipients("nas", [RECIPIENT]), updates.append
    )
    encrypted = tmp_path / result.name
    assert (result.size, result.sha256) == (
        encrypted.stat().st_size,
        hashlib.sha256(encrypted.read_bytes()).hexdigest(),
    )
    assert stat.S_IMODE(encrypted.stat().st_mode) == 0o600
    assert (
        encrypted.read_bytes().startswith(b"age-encryption.org/v1\n")
        and DATA[:64] not in encrypted.read_bytes()
    )
    assert updates[-1] == TransferProgress(
        "Encrypting snapshot.db", len(DATA), len(DATA), updates[-1].rate, updates[-1].seconds_left
    )
    decrypted = decrypt_file(encrypted, tmp_path / "back", identity_file)
    assert (decrypted.name, decrypted.size, decrypted.sha256) == ("back", len(DATA), DATA_SHA256)
    assert (tmp_path / "back").read_bytes() == DATA
    assert stat.S_IMODE((tmp_path / "back").stat().st_mode) == 0o600


def test_every_recipient_can_decrypt_the_file(plain_file, tmp_path):
    (tmp_path / "team").write_text(f"# the team\n\n  {OTHER_IDENTITY.to_public()}\n")
    encrypt_file(plain_file, tmp_path / "x", load_recipients("nas", [RECIPIENT], str(tmp_path / "team")))
    for number, recipient_identity in enumerate((IDENTITY, OTHER_IDENTITY)):
        (tmp_path / "who").write_text(str(recipient_identity))
        assert (
            decrypt_file(tmp_path / "x", tmp_path / f"back{number}", tmp_path / "who").sha256 == DATA_SHA256
        )


def test_ssh_key_works_as_recipient_and_identity(plain_file, tmp_path):
    key = tmp_path / "id"
    private, public = generate_ssh_key("me")
    key.write_bytes(private)
    encrypt_file(plain_file, tmp_path / "x", load_recipients("nas", [f"{public}\n"]))
    assert decrypt_file(tmp_path / "x", tmp_path / "back", key).sha256 == DATA_SHA256


@pytest.mark.parametrize("entry", ["age1xyz", "", "ssh-ed25519 AAAA", "me@example.com", "age1\x1b[2J"])
def test_invalid_recipient_raises_config_error(entry, tmp_path):
    with pytest.raises(ConfigError, match=r"^nas: age_recipients: .* is not a valid age recipient") as caught:
        load_recipients("nas", [RECIPIENT, entry])
    assert "\x1b" not in str(caught.value)
    (tmp_path / "team").write_text(f"{RECIPIENT}\nnonsense\n")
    with pytest.raises(ConfigError, match=r"^nas: .*team, line 2: 'nonsense' is not a valid age recipient"):
        load_recipients("nas", [], str(tmp_path / "team"))


def test_secret_key_given_as_a_recipient_is_not_shown_in_the_error():
    with pytest.raises(
        ConfigError, match="this is an age secret key, but a public key is expected"
    ) as caught:
        load_recipients("nas", [str(IDENTITY)])
    assert str(IDENTITY)[:20] not in str(caught.value)


def test_empty_or_missing_recipients_raise_config_error(tmp_path):
    with pytest.raises(ConfigError, match="age_recipients lists no recipients"):
        load_recipients("nas", [])
    (tmp_path / "team").write_text("# nobody\n")
    with pytest.raises(ConfigError, match="team lists no recipients"):
        load_recipients("nas", [], str(tmp_path / "team"))
    with pytest.raises(ConfigError, match=r"nas: the recipients in .*none cannot be read: No such file"):
        load_recipients("nas", [], str(tmp_path / "none"))


def test_missing_pyrage_error_names_the_extra_to_install(monkeypatch, plain_file, identity_file, tmp_path):
    recipients = load_recipients("nas", [RECIPIENT])
    monkeypatch.setitem(sys.modules, "pyrage", None)
    for call in (
        lambda: load_recipients("nas", [RECIPIENT]),
        lambda: encrypt_file(plain_file, tmp_path / "x", recipients),
        lambda: decrypt_file(plain_file, tmp_path / "x", identity_file),
    ):
        with pytest.raises(ConfigError, match=r"pyrage is not installed\. .* \[age\] extra"):
            call()


def test_wrong_invalid_or_missing_identity_cannot_decrypt(plain_file, tmp_path):
    encrypt_file(plain_file, tmp_path / "x", load_recipients("nas", [RECIPIENT]))
    (tmp_path / "other").write_text(str(OTHER_IDENTITY))
    with pytest.raises(CannotDecrypt, match=r"x is not encrypted to the identity in .*other"):
        decrypt_file(tmp_path / "x", tmp_path / "back", tmp_path / "other")
    (tmp_path / "bad").write_text(str(OTHER_IDENTITY)[:-3])
    for content in (
        str(OTHER_IDENTITY)[:-3],
        "",
        "# nothing",
        RECIPIENT,
        "-----BEGIN OPENSSH PRIVATE KEY-----\nx",
    ):
        (tmp_path / "bad").write_text(content)
        with pytest.raises(ConfigError, match="bad contains no age identity") as caught:
            decrypt_file(tmp_path / "x", tmp_path / "back", tmp_path / "bad")
        assert str(OTHER_IDENTITY)[:30] not in str(caught.value)
    with pytest.raises(ConfigError, match=r"identity file .*none cannot be read: No such file"):
        decrypt_file(tmp_path / "x", tmp_path / "back", tmp_path / "none")
    assert not list(tmp_path.glob("back*"))


@pytest.mark.parametrize("damage", ["cut", "flipped", "header", "empty"])
def test_corrupt_encrypted_file_leaves_no_output(plain_file, identity_file, tmp_path, damage):
    encrypt_file(plain_file, tmp_path / "x", load_recipients("nas", [RECIPIENT]))
    content = bytearray((tmp_path / "x").read_bytes())
    match damage:
        case "cut":
            del content[-100:]
        case "flipped":
            content[-100] ^= 1
        case "header":
            content[30] ^= 1
        case "empty":
            content.clear()
    (tmp_path / "x").write_bytes(content)
    with pytest.raises(CannotDecrypt):
        decrypt_file(tmp_path / "x", tmp_path / "back", identity_file)
    assert not list(tmp_path.glob("back*"))


def test_cancellation_or_a_full_disk_leaves_no_output(plain_file, identity_file, tmp_path, monkeypatch):
    stop, recipients = threading.Event(), load_recipients("nas", [RECIPIENT])
    with pytest.raises(Cancelled, match=r"Encrypting snapshot\.db was stopped"):
        encrypt_file(plain_file, tmp_path / "x", recipients, lambda _: stop.set(), stop)
    encrypt_file(plain_file, tmp_path / "whole", recipients)
    with pytest.raises(Cancelled, match="Decrypting whole was stopped"):
        decrypt_file(tmp_path / "whole", tmp_path / "x", identity_file, None, stop)

    def raise_disk_full(*_):
        raise LocalFileError("disk full", disk_full=True)

    monkeypatch.setattr(PartialFile, "write", raise_disk_full)
    with pytest.raises(LocalFileError, match="disk full"):
        encrypt_file(plain_file, tmp_path / "x", recipients)
    with pytest.raises(LocalFileError, match="disk full"):
        decrypt_file(tmp_path / "whole", tmp_path / "x", identity_file)
    assert not list(tmp_path.glob("x*"))


def test_encrypt_refuses_an_existing_target_or_a_missing_source(plain_file, tmp_path):
    (tmp_path / "x").write_bytes(b"mine")
    with pytest.raises(NotAllowed, match="will not be overwritten"):
        encrypt_file(plain_file, tmp_path / "x", load_recipients("nas", [RECIPIENT]))
    assert (tmp_path / "x").read_bytes() == b"mine"
    with pytest.raises(LocalFileError, match="none cannot be read"):
        encrypt_file(tmp_path / "none", tmp_path / "y", load_recipients("nas", [RECIPIENT]))


def test_upload_encrypts_the_snapshot_but_not_the_manifest(plain_file, identity_file, tmp_path):
    (tmp_path / "share").mkdir()
    store = DirectoryStore("nas", tmp_path / "share")
    manifest = tmp_path / "snapshot.manifest.json"
    manifest.write_bytes(b"{}")
    items = [
        UploadItem(plain_file, "a/snapshot.db", DATA_SHA256),
        UploadItem(manifest, "a/snapshot.manifest.json", hashlib.sha256(b"{}").hexdigest()),
    ]
    before = sorted(tmp_path.iterdir())
    with encrypt_for_upload(load_recipients("nas", [RECIPIENT]), items, tmp_path) as encrypted:
        uploaded = upload_and_verify(store, encrypted)
    assert [s.name for s in uploaded] == ["a/snapshot.db.age", "a/snapshot.manifest.json"]
    assert sorted(tmp_path.iterdir()) == before
    assert (tmp_path / "share/a/snapshot.manifest.json").read_bytes() == b"{}"
    assert (
        decrypt_file(tmp_path / "share/a/snapshot.db.age", tmp_path / "back", identity_file).sha256
        == DATA_SHA256
    )


def test_retried_upload_reuses_the_same_ciphertext(plain_file, tmp_path):
    (tmp_path / "share").mkdir()
    store, items = DirectoryStore("nas", tmp_path / "share"), [UploadItem(plain_file, "x", DATA_SHA256)]
    with (
        contextlib.suppress(ZeroDivisionError),
        encrypt_for_upload(load_recipients("nas", [RECIPIENT]), items, tmp_path) as encrypted,
    ):
        (first,) = upload_and_verify(store, encrypted)
        raise ZeroDivisionError  # the connection dropped during the upload
    with encrypt_for_upload(load_recipients("nas", [RECIPIENT]), items, tmp_path) as encrypted:
        assert upload_and_verify(store, encrypted) == (first,)
    assert not list(tmp_path.glob(".*"))


def test_changed_recipients_do_not_reuse_the_earlier_ciphertext(plain_file, tmp_path):
    paths = []
    for key in (RECIPIENT, str(OTHER_IDENTITY.to_public())):
        with (
            contextlib.suppress(ZeroDivisionError),
            encrypt_for_upload(
                load_recipients("nas", [key]), [UploadItem(plain_file, "x", DATA_SHA256)], tmp_path
            ) as encrypted,
        ):
            paths.append(encrypted[0].path)
            raise ZeroDivisionError
    assert len(set(paths)) == 2


@pytest.mark.tier("ci")
def test_memory_use_does_not_grow_with_file_size(tmp_path):
    """A file sixteen times as large needs no more memory."""
    code = """
import resource, sys
from pathlib import Path
from etcdtui.stores.encryption import decrypt_file, encrypt_file, load_recipients
directory, peaks = Path(sys.argv[1]), []
for name in ("small", "large"):
    encrypt_file(directory / name, directory / f"{name}.age", load_recipients("nas", [sys.argv[2]]))
    decrypt_file(directory / f"{name}.age", directory / f"{name}.back", directory / "identity")
    peaks.append(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss)
print(peaks[1] - peaks[0])
"""
    (tmp_path / "identity").write_text(str(IDENTITY))
    for name, blocks in (("small", 4), ("large", 64)):
        with (tmp_path / name).open("wb") as file:
            file.truncate(blocks * BLOCK_BYTES)
    result = subprocess.run(
        [sys.executable, "-c", code, tmp_path, RECIPIENT], check=True, capture_output=True, text=True
    )
    assert int(result.stdout) < 16 * 1024
