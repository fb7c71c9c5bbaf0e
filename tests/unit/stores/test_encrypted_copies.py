"""Encrypted copies: corrupt files are never encrypted, intact objects are never replaced, and the manifest
matches the store.
"""

import contextlib
import hashlib
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.local_files import CancelEvent, TransferCallback
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import BackupCopy, Location, LocationKind
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.stores.base import StoreFull, UploadItem
from etcdtui.stores.directory import DirectoryStore
from etcdtui.stores.encryption import decrypt_file, encrypt_for_upload, load_recipients
from tests.support.backups.backup_sandbox import BACKUP_FILE_NAMES, BackupSandbox, hash_backup_files
from tests.support.backups.backup_sandbox import sandbox as sandbox  # a fixture
from tests.support.backups.encrypted_sandbox import IDENTITY, PUBLIC_KEY, EncryptedSandbox
from tests.support.backups.listed_copies import make_manifest
from tests.support.tiers import parametrize_by_tier

DATA = b"a database" * 40_000


@pytest.fixture
def item(tmp_path: Path) -> UploadItem:
    path = tmp_path / "snapshot.db"
    path.write_bytes(DATA)
    return UploadItem(path, "a/snapshot.db", hashlib.sha256(DATA).hexdigest())


def interrupt_upload(item: UploadItem) -> Path:
    """Interrupt an upload and return the encrypted file that it leaves behind."""
    with (
        contextlib.suppress(ZeroDivisionError),
        encrypt_for_upload(load_recipients("nas", [PUBLIC_KEY]), [item], item.path.parent) as encrypted,
    ):
        raise ZeroDivisionError
    return encrypted[0].path


def encrypt_and_decrypt(item: UploadItem) -> bytes:
    """Encrypt the item for upload and return what the result decrypts to."""
    (directory := item.path.parent / "opened").mkdir()
    (directory / "identity").write_text(str(IDENTITY))
    with encrypt_for_upload(load_recipients("nas", [PUBLIC_KEY]), [item], item.path.parent) as (encrypted,):
        assert hashlib.sha256(encrypted.path.read_bytes()).hexdigest() == encrypted.sha256
        decrypt_file(encrypted.path, directory / "back", directory / "identity")
    return (directory / "back").read_bytes()


def list_leftovers(item: UploadItem) -> list[Path]:
    return list(item.path.parent.glob(".*"))


@pytest.mark.parametrize("has_leftover", [False, True])
def test_file_corrupted_after_verification_is_not_encrypted(item, has_leftover):
    if has_leftover:
        interrupt_upload(item)
    item.path.write_bytes(DATA[:-1] + b"?")
    with (
        pytest.raises(NotAllowed, match="has changed since it was verified: its SHA-256 does not match"),
        encrypt_for_upload(load_recipients("nas", [PUBLIC_KEY]), [item], item.path.parent),
    ):
        pytest.fail("the file was encrypted")
    assert has_leftover or not list_leftovers(item)


@pytest.mark.parametrize("damage", [lambda b: b[:-100], lambda b: b[:-1] + bytes([b[-1] ^ 1]), lambda b: b""])
def test_file_is_encrypted_again_if_the_ciphertext_of_an_interrupted_upload_is_corrupt(item, damage):
    path = interrupt_upload(item)
    path.write_bytes(damage(path.read_bytes()))
    assert encrypt_and_decrypt(item) == DATA
    assert not list_leftovers(item)


def test_ciphertext_left_under_its_temporary_name_is_encrypted_again(item):
    path = interrupt_upload(item)
    path.rename(path.with_name(path.name.rpartition("-")[0] + ".age"))
    assert encrypt_and_decrypt(item) == DATA
    assert not list_leftovers(item)


class FullStore(DirectoryStore):
    def put(
        self,
        file: Path,
        name: str,
        digest: str,
        progress: TransferCallback | None = None,
        cancelled: CancelEvent | None = None,
    ) -> None:
        raise StoreFull("share is full.", "Free some space.")


@pytest.fixture
def uploaded(sandbox: BackupSandbox) -> EncryptedSandbox:
    return EncryptedSandbox.with_backup(sandbox.root)


def test_store_gets_only_encrypted_files_and_a_manifest_that_lists_them(uploaded):
    assert set(uploaded.store_copy.iterdir()) == {*uploaded.encrypted_files, uploaded.store_manifest_path}
    assert uploaded.manifests_match_store() and not list(uploaded.local_copy.glob(".*.age"))
    (uploaded.root / "identity").write_text(str(IDENTITY))
    decrypted = decrypt_file(uploaded.encrypted_files[0], uploaded.root / "back", uploaded.root / "identity")
    assert decrypted.sha256 == manifests.load_manifest(uploaded.local_copy)[1].snapshot.sha256


@pytest.mark.parametrize("without_local_copy", [False, True])
def test_second_download_keeps_encrypted_objects_even_if_the_store_is_full(uploaded, without_local_copy):
    before = hash_backup_files(uploaded.store_copy)
    if without_local_copy:
        uploaded.delete_local_copy()
    assert uploaded.repeat_download(FullStore).ending is Ending.DONE
    assert hash_backup_files(uploaded.store_copy) == before and uploaded.manifests_match_store()


def test_objects_uploaded_before_their_manifest_are_not_sent_again(uploaded):
    before = hash_backup_files(uploaded.store_copy)
    uploaded.store_manifest_path.unlink()
    assert uploaded.repeat_download().ending is Ending.DONE
    after = hash_backup_files(uploaded.store_copy)
    assert {k: v for k, v in after.items() if k.endswith(".age")} == {
        k: v for k, v in before.items() if k.endswith(".age")
    }
    assert uploaded.manifests_match_store()


@parametrize_by_tier("damaged", [0, 1], quick=[0])
@parametrize_by_tier("damage", [lambda b: b[:-1], lambda b: b[:-1] + bytes([b[-1] ^ 1]), None], quick=[1])
@pytest.mark.parametrize("without_local_copy", [False, True])
def test_only_the_corrupt_object_is_uploaded_again_and_the_manifest_is_updated(
    uploaded, damaged, damage, without_local_copy
):
    before = hash_backup_files(uploaded.store_copy)
    path, other = uploaded.encrypted_files[damaged], uploaded.encrypted_files[1 - damaged]
    if damage is None:
        path.unlink()
    else:
        path.write_bytes(damage(path.read_bytes()))
    if without_local_copy:
        uploaded.delete_local_copy()
    assert uploaded.repeat_download().ending is Ending.DONE
    assert hash_backup_files(uploaded.store_copy)[other.name] == before[other.name]
    assert uploaded.manifests_match_store()
    (uploaded.root / "identity").write_text(str(IDENTITY))
    decrypted = decrypt_file(path, uploaded.root / "back", uploaded.root / "identity")
    assert decrypted.sha256 == hash_backup_files(uploaded.local_copy)[BACKUP_FILE_NAMES[damaged]]


@pytest.mark.parametrize("content", [b"{}", manifests.encode_manifest(make_manifest())])
def test_objects_are_never_overwritten_if_the_store_has_a_different_manifest_for_them(sandbox, content):
    (sandbox.root / "sealed").mkdir()
    environment = EncryptedSandbox(sandbox.root / "sealed")
    environment.store_copy.mkdir(parents=True)
    for path in (*environment.encrypted_files, environment.store_manifest_path):
        path.write_bytes(content if path == environment.store_manifest_path else b"another one")
    before = hash_backup_files(environment.store_copy)
    finished, human = environment.take_backup(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED and "it was not overwritten" in human.questions[0].message
    assert hash_backup_files(environment.store_copy) == before


def test_plain_copy_and_its_manifest_are_kept_after_encryption_is_enabled(sandbox):
    sandbox.take_backup()
    before = hash_backup_files(sandbox.store_copy)
    environment = EncryptedSandbox.__new__(EncryptedSandbox)
    environment.__dict__.update(sandbox.__dict__)
    assert environment.repeat_download().ending is Ending.DONE
    after = hash_backup_files(sandbox.store_copy)
    assert {name: after.get(name) for name in before} == before
    assert len(after) == len(before) + 2


@pytest.mark.parametrize(
    "damage", [lambda b: b[:-100], lambda b: b + bytes(100), lambda b: b + bytes(60_000), None]
)
@pytest.mark.parametrize("damaged", [0, 1])
def test_encrypted_copy_is_verified_only_if_its_sizes_match_the_manifest(uploaded, damaged, damage):
    if damage is not None:
        path = uploaded.encrypted_files[damaged]
        path.write_bytes(damage(path.read_bytes()))
    stored_manifest = manifests.decode_manifest(uploaded.store_manifest_path.read_bytes(), "there")
    files = [
        ListedFile("share", "", p.name.removesuffix(".age"), p.stat().st_size, 1.0)
        for p in uploaded.encrypted_files
    ]
    (file_set,) = group_files_into_sets(files)
    copy = BackupCopy(Location(LocationKind.STORE, "share"), file_set, stored_manifest, encrypted=True)
    assert copy.is_complete and copy.is_verified == (damage is None)
    without_sizes = replace(stored_manifest, copies=())  # a manifest that does not record the sizes
    assert damage is not None or replace(copy, manifest=without_sizes).is_verified
