"""Encrypted copies: corrupt files are never encrypted, intact objects are never replaced, and the manifest
matches the store.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Callable, Iterator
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
from tests.support.backups.copies import NAMES, Ground, digests
from tests.support.backups.copies import ground as ground  # a fixture
from tests.support.backups.places import manifest
from tests.support.backups.sealed_copies import IDENTITY, KEY, Sealed

DATA = b"a database" * 40_000


@pytest.fixture
def item(tmp_path: Path) -> UploadItem:
    path = tmp_path / "snapshot.db"
    path.write_bytes(DATA)
    return UploadItem(path, "a/snapshot.db", hashlib.sha256(DATA).hexdigest())


def broken_off(item: UploadItem) -> Path:
    """Interrupt an upload and return the encrypted file that it leaves behind."""
    with (
        contextlib.suppress(ZeroDivisionError),
        encrypt_for_upload(load_recipients("nas", [KEY]), [item], item.path.parent) as sealed,
    ):
        raise ZeroDivisionError
    return sealed[0].path


def opened(item: UploadItem) -> bytes:
    """Encrypt the item for upload and return what the result decrypts to."""
    (folder := item.path.parent / "opened").mkdir()
    (folder / "identity").write_text(str(IDENTITY))
    with encrypt_for_upload(load_recipients("nas", [KEY]), [item], item.path.parent) as (sealed,):
        assert hashlib.sha256(sealed.path.read_bytes()).hexdigest() == sealed.sha256
        decrypt_file(sealed.path, folder / "back", folder / "identity")
    return (folder / "back").read_bytes()


def left(item: UploadItem) -> list[Path]:
    return list(item.path.parent.glob(".*"))


@pytest.mark.parametrize("earlier", [False, True])
def test_a_file_that_was_damaged_since_it_was_proven_is_not_sealed(item: UploadItem, earlier: bool) -> None:
    if earlier:
        broken_off(item)
    item.path.write_bytes(DATA[:-1] + b"?")
    with (
        pytest.raises(NotAllowed, match="has changed since it was verified: its SHA-256 does not match"),
        encrypt_for_upload(load_recipients("nas", [KEY]), [item], item.path.parent),
    ):
        pytest.fail("the file was encrypted")
    assert earlier or not left(item)


@pytest.mark.parametrize("damage", [lambda b: b[:-100], lambda b: b[:-1] + bytes([b[-1] ^ 1]), lambda b: b""])
def test_what_was_left_over_and_is_damaged_is_sealed_anew(item: UploadItem, damage) -> None:  # type: ignore[no-untyped-def]
    path = broken_off(item)
    path.write_bytes(damage(path.read_bytes()))
    assert opened(item) == DATA
    assert not left(item)


def test_what_was_not_named_yet_when_the_machine_went_down_is_sealed_anew(item: UploadItem) -> None:
    path = broken_off(item)
    path.rename(path.with_name(path.name.rpartition("-")[0] + ".age"))
    assert opened(item) == DATA
    assert not left(item)


class Full(DirectoryStore):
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
def shelved(ground: Ground) -> Iterator[Sealed]:
    (ground.root / "sealed").mkdir()
    made = Sealed(ground.root / "sealed")
    assert made.take()[0].ending is Ending.DONE and made.told()
    yield made


@pytest.mark.parametrize("elsewhere", [False, True])
def test_brought_again_what_is_encrypted_there_stays_even_when_the_store_is_full(
    shelved: Sealed, elsewhere: bool
) -> None:
    before = digests(shelved.stored)
    if elsewhere:
        shelved.forget()
    assert shelved.again(Full).ending is Ending.DONE
    assert digests(shelved.stored) == before and shelved.told()


def test_what_arrived_before_its_manifest_did_is_not_sent_again(shelved: Sealed) -> None:
    before = digests(shelved.stored)
    shelved.manifest.unlink()
    assert shelved.again().ending is Ending.DONE
    after = digests(shelved.stored)
    assert {k: v for k, v in after.items() if k.endswith(".age")} == {
        k: v for k, v in before.items() if k.endswith(".age")
    }
    assert shelved.told()


@pytest.mark.parametrize("damaged", [0, 1])
@pytest.mark.parametrize("damage", [lambda b: b[:-1], lambda b: b[:-1] + bytes([b[-1] ^ 1]), None])
@pytest.mark.parametrize("elsewhere", [False, True])
def test_only_what_is_damaged_there_is_sent_anew_and_then_told(
    shelved: Sealed, damaged: int, damage: Callable[[bytes], bytes] | None, elsewhere: bool
) -> None:
    before = digests(shelved.stored)
    path, other = shelved.sealed[damaged], shelved.sealed[1 - damaged]
    if damage is None:
        path.unlink()
    else:
        path.write_bytes(damage(path.read_bytes()))
    if elsewhere:
        shelved.forget()
    assert shelved.again().ending is Ending.DONE
    assert digests(shelved.stored)[other.name] == before[other.name]
    assert shelved.told()
    (shelved.root / "identity").write_text(str(IDENTITY))
    back = decrypt_file(path, shelved.root / "back", shelved.root / "identity")
    assert back.sha256 == digests(shelved.kept)[NAMES[damaged]]


@pytest.mark.parametrize("content", [b"{}", manifests.encode_manifest(manifest())])
def test_what_lies_beside_another_manifest_never_gives_way(ground: Ground, content: bytes) -> None:
    (ground.root / "sealed").mkdir()
    made = Sealed(ground.root / "sealed")
    made.stored.mkdir(parents=True)
    for path in (*made.sealed, made.manifest):
        path.write_bytes(content if path == made.manifest else b"another one")
    before = digests(made.stored)
    finished, human = made.take(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED and "it was not overwritten" in human.questions[0].message
    assert digests(made.stored) == before


def test_a_plain_copy_keeps_its_manifest_when_it_is_encrypted_from_now_on(ground: Ground) -> None:
    ground.take()
    before = digests(ground.stored)
    made = Sealed.__new__(Sealed)
    made.__dict__.update(ground.__dict__)
    assert made.again().ending is Ending.DONE
    after = digests(ground.stored)
    assert {name: after.get(name) for name in before} == before
    assert len(after) == len(before) + 2


@pytest.mark.parametrize(
    "damage", [lambda b: b[:-100], lambda b: b + bytes(100), lambda b: b + bytes(60_000), None]
)
@pytest.mark.parametrize("damaged", [0, 1])
def test_an_encrypted_copy_is_proven_at_the_sizes_it_was_put_there_with(
    shelved: Sealed, damaged: int, damage: Callable[[bytes], bytes] | None
) -> None:
    if damage is not None:
        path = shelved.sealed[damaged]
        path.write_bytes(damage(path.read_bytes()))
    told = manifests.decode_manifest(shelved.manifest.read_bytes(), "there")
    found = [
        ListedFile("share", "", p.name.removesuffix(".age"), p.stat().st_size, 1.0) for p in shelved.sealed
    ]
    (pair,) = group_files_into_sets(found)
    copy = BackupCopy(Location(LocationKind.STORE, "share"), pair, told, encrypted=True)
    assert copy.is_complete and copy.is_verified == (damage is None)
    whole = replace(told, copies=())  # a manifest that does not record the sizes
    assert damage is not None or replace(copy, manifest=whole).is_verified
