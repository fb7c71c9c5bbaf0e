"""DirectoryStore, and the upload logic that all stores share."""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
import threading
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, ConfigError, NotAllowed, NotFound
from etcdtui.local_files import BLOCK_BYTES, LocalFileError, TransferProgress
from etcdtui.stores import base, directory
from etcdtui.stores.base import (
    DigestMismatch,
    StoreFault,
    StoreFull,
    UploadedFile,
    UploadItem,
    check_object_name,
    compute_object_digest,
    read_secret_variable,
    upload_and_verify,
)
from etcdtui.stores.directory import DirectoryStore

DATA = os.urandom(3 * BLOCK_BYTES + 5)
SUM = hashlib.sha256(DATA).hexdigest()


@pytest.fixture
def local(tmp_path):
    path = tmp_path / "local.db"
    path.write_bytes(DATA)
    return path


@pytest.fixture
def folder(tmp_path):
    path = tmp_path / "share"
    path.mkdir()
    return path


@pytest.fixture
def store(folder):
    return DirectoryStore("nas", folder)


def test_a_file_is_shelved_and_found_again(store, folder, local):
    told: list[TransferProgress] = []
    items = [UploadItem(local, "prod/a/snapshot.db", SUM)]
    assert upload_and_verify(store, items, told.append) == (
        UploadedFile("prod/a/snapshot.db", len(DATA), SUM, "read back"),
    )
    path = folder / "prod/a/snapshot.db"
    assert path.read_bytes() == DATA
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert stat.S_IMODE((folder / "prod").stat().st_mode) == 0o700
    assert [(s.name, s.size) for s in store.list()] == [("prod/a/snapshot.db", len(DATA))]
    assert told[-1].done == len(DATA)
    assert upload_and_verify(store, items)[0].sha256 == SUM  # again, and nothing is sent
    store.delete("prod/a/snapshot.db")
    store.delete("prod/a/snapshot.db")
    assert store.stat("prod/a/snapshot.db") is None and store.list() == []


def test_nothing_is_overwritten(store, folder, local):
    (folder / "x").write_bytes(DATA[::-1])
    with pytest.raises(
        NotAllowed, match="nas already has a different object called x; it was not overwritten"
    ):
        upload_and_verify(store, [UploadItem(local, "x", SUM)])
    with pytest.raises(NotAllowed, match="not overwritten"):
        store.put(local, "x", SUM)
    assert (folder / "x").read_bytes() == DATA[::-1]


def test_a_local_file_that_rotted_is_not_sent(store, local):
    with pytest.raises(NotAllowed, match="has changed since it was verified"):
        upload_and_verify(store, [UploadItem(local, "x", "0" * 64)])
    with pytest.raises(DigestMismatch, match="differs from what was verified"):
        store.put(local, "x", "0" * 64)
    assert store.list() == []


def test_a_share_that_is_not_mounted(tmp_path, local, folder):
    away = DirectoryStore("nas", tmp_path / "away")
    for call in (away.list, lambda: away.stat("x"), lambda: away.put(local, "x", SUM)):
        with pytest.raises(StoreFault, match="nas is unavailable: there is no directory"):
            call()
    assert not (tmp_path / "away").exists()
    with pytest.raises(StoreFault, match="nothing is mounted at"):
        DirectoryStore("nas", folder, mount_point=folder).list()


def test_only_what_is_mounted_where_it_should_be_counts(tmp_path, folder, monkeypatch):
    monkeypatch.setattr(Path, "is_mount", lambda self: self in (Path("/"), tmp_path))
    assert DirectoryStore("nas", folder, mount_point=tmp_path).list() == []
    (tmp_path / "link").symlink_to(tmp_path)
    assert DirectoryStore("nas", tmp_path / "link" / folder.name, mount_point=tmp_path).list() == []
    for point in (folder, folder.parent.parent, Path("/"), tmp_path / "none"):
        with pytest.raises(StoreFault, match="nothing is mounted at") as said:
            DirectoryStore("nas", folder, mount_point=point).list()
        assert "set that directory" in said.value.hint
    with pytest.raises(StoreFault, match="is not under the mount point"):
        DirectoryStore("nas", Path("/"), mount_point=tmp_path).list()


def test_a_full_share(store, local, monkeypatch):
    def full(*_):
        raise LocalFileError("/share has 1M free, and 3M are needed.", disk_full=True)

    monkeypatch.setattr(directory, "require_free_space", full)
    with pytest.raises(
        StoreFull, match=r"nas: /share has 1M free, and 3M are needed\. The local copy is kept"
    ):
        upload_and_verify(store, [UploadItem(local, "x", SUM)])


@pytest.mark.parametrize("there", [(), ("prod",), ("prod", "prod/a")])
def test_what_fails_leaves_no_empty_folder_that_was_made_for_it(store, folder, local, monkeypatch, there):
    def full(*_):
        raise LocalFileError("/share has 1M free, and 3M are needed.", disk_full=True)

    for each in there:
        (folder / each).mkdir()
    with monkeypatch.context() as patch, pytest.raises(StoreFull):
        patch.setattr(directory, "require_free_space", full)
        store.put(local, "prod/a/x", SUM)
    stop = threading.Event()
    with pytest.raises(Cancelled):
        store.put(local, "prod/a/x", SUM, lambda _: stop.set(), stop)
    assert [path.relative_to(folder).as_posix() for path in sorted(folder.rglob("*"))] == [*there]


def test_a_folder_in_which_something_lies_by_now_stays(store, folder, local, monkeypatch):
    def full(there, _):
        (there / "theirs").touch()
        raise LocalFileError("/share has 1M free, and 3M are needed.", disk_full=True)

    monkeypatch.setattr(directory, "require_free_space", full)
    with pytest.raises(StoreFull, match="1M free"):
        store.put(local, "prod/a/x", SUM)
    assert os.listdir(folder / "prod" / "a") == ["theirs"]


def test_a_folder_that_cannot_be_made_leaves_none_above_it(store, folder, local, monkeypatch):
    mkdir = Path.mkdir

    def refused(self, mode=0o777, parents=False, exist_ok=False):
        if self.name == "a":
            raise PermissionError(13, "Permission denied", str(self))
        mkdir(self, mode, parents, exist_ok)

    monkeypatch.setattr(Path, "mkdir", refused)
    with pytest.raises(StoreFault, match=r"prod/a/x cannot be written: Permission denied"):
        store.put(local, "prod/a/x", SUM)
    assert os.listdir(folder) == []


def test_a_cancel_leaves_nothing(store, folder, local):
    stop = threading.Event()
    with pytest.raises(Cancelled, match="The upload of x to nas was stopped"):
        store.put(local, "x", SUM, lambda _: stop.set(), stop)
    assert os.listdir(folder) == []


def test_what_a_crash_left_is_written_anew_and_not_listed(store, folder, local):
    (folder / "x.part").write_bytes(b"old" * 5 * BLOCK_BYTES)
    assert store.list() == []
    upload_and_verify(store, [UploadItem(local, "x", SUM)])
    assert os.listdir(folder) == ["x"]


def test_what_was_never_named_by_us_is_not_listed(store, folder):
    for name in ("prod/a/x", "prod/a (copy)/x", "prod/a/x (1)", "prod/ä/x", ".snapshot/x"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(b"1")
    assert [stored.name for stored in store.list()] == ["prod/a/x"]


def test_what_is_deleted_leaves_nothing_of_itself_after_a_crash(store, folder, local):
    store.put(local, "x", SUM)
    os.link(folder / "x", folder / "x.part")
    store.delete("x")
    assert os.listdir(folder) == []


class Liar(DirectoryStore):
    """A store that alters the data it was sent."""

    def put(self, file, name, digest, progress=None, cancelled=None):
        super().put(file, name, digest, progress, cancelled)
        path = self._get_object_path(name)
        path.write_bytes(self.keep(path.read_bytes()))


@pytest.mark.parametrize(
    ("keep", "says"),
    [
        (lambda b: b[:-1], "bytes in nas"),
        (lambda b: b[:-1] + bytes([b[-1] ^ 1]), r"is not the same in nas.*read back"),
    ],
)
def test_a_store_that_keeps_something_else(folder, local, keep, says):
    store = Liar("nas", folder)
    store.keep = keep
    with pytest.raises(DigestMismatch, match=says) as said:
        upload_and_verify(store, [UploadItem(local, "x", SUM)])
    assert store.list() == [] and said.value.hint.startswith("It was deleted from the store. The local copy")


def test_what_is_wrong_and_cannot_be_taken_away_is_named(folder, local, monkeypatch):
    store = Liar("nas", folder)
    store.keep = lambda b: b[:-1]

    def delete(name):
        raise StoreFault(f"nas: {name} cannot be deleted: Permission denied.")

    monkeypatch.setattr(store, "delete", delete)
    with pytest.raises(DigestMismatch, match="bytes in nas") as said:
        upload_and_verify(store, [UploadItem(local, "prod/x", SUM)])
    assert said.value.hint == (
        "The corrupt object prod/x is still there (nas: prod/x cannot be deleted: Permission denied). "
        "Delete it. The local copy is kept. If this happens again, do not rely on nas."
    )


def test_a_store_that_forgets(folder, local, monkeypatch):
    store = DirectoryStore("nas", folder)
    monkeypatch.setattr(store, "put", lambda *_: None)
    with pytest.raises(StoreFault, match="accepted x, but the object is not there"):
        upload_and_verify(store, [UploadItem(local, "x", SUM)])


def test_what_another_keeps_beside_ours_need_not_be_readable(store, folder, local, monkeypatch):
    store.put(local, "prod/a/x", SUM)
    (folder / "lost+found").mkdir()
    scandir = os.scandir

    def denied(path):
        if Path(path).name == "lost+found":
            raise PermissionError(13, "Permission denied", str(path))
        return scandir(path)

    monkeypatch.setattr(os, "scandir", denied)
    assert [s.name for s in store.list("prod")] == ["prod/a/x"]
    assert store.list("pro") == []
    with pytest.raises(StoreFault, match=r"cannot be listed: Permission denied \(.*/share/lost\+found\)"):
        store.list()


def test_reading_what_is_not_there(store):
    with pytest.raises(NotFound, match="nas has no x"), store.open_object("x"):
        pass


def test_reading_back_can_be_stopped(store, local):
    store.put(local, "x", SUM)
    stop = threading.Event()
    stop.set()
    with pytest.raises(Cancelled):
        compute_object_digest(store, "x", len(DATA), cancelled=stop)


@pytest.mark.parametrize("name", ["", "/x", "../x", "a/../x", "a//b", "a/.b", "a b", "-x", "x\n", "a/", "ä"])
def test_names_that_no_store_takes(name, store, local):
    with pytest.raises(ConfigError, match="is not a valid object name"):
        check_object_name(name)
    with pytest.raises(ConfigError):
        store.put(local, name, SUM)


def test_links_are_not_followed(store, folder, local, tmp_path):
    (tmp_path / "secret").write_bytes(b"secret")
    (folder / "x").symlink_to(tmp_path / "secret")
    assert store.list() == []
    with pytest.raises(StoreFault, match="x cannot be read"), store.open_object("x"):
        pass
    with contextlib.suppress(NotAllowed, DigestMismatch):
        upload_and_verify(store, [UploadItem(local, "x", SUM)])
    assert (tmp_path / "secret").read_bytes() == b"secret"


def test_a_secret_that_is_not_set():
    assert read_secret_variable({}, None, "nexus") is None
    assert read_secret_variable({"P": "x"}, "P", "nexus") == "x"
    with pytest.raises(ConfigError, match="variable P, which nexus logs in with, is not set"):
        read_secret_variable({}, "P", "nexus")


def test_a_folder_that_is_none_for_backups_is_not_listed_to_its_end(tmp_path, monkeypatch):
    monkeypatch.setattr(base, "MAX_LISTED_FILES", 5)
    for number in range(4):
        (tmp_path / f"f{number}").mkdir()
        for name in ("a", "b"):
            (tmp_path / f"f{number}" / name).write_text("x")
    with pytest.raises(StoreFault, match="more than 5 files"):
        DirectoryStore("nas", tmp_path).list()
