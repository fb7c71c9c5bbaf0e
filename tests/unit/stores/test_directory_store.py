"""DirectoryStore, and the upload logic that all stores share."""

import contextlib
import errno
import hashlib
import os
import shlex
import stat
import subprocess
import threading
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, ConfigError, NotAllowed, NotFound
from etcdtui.local_files import BLOCK_BYTES, LocalFileError, TransferProgress
from etcdtui.stores import base, directory, mounts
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
from etcdtui.stores.directory import DirectorySettings, DirectoryStore

DATA = os.urandom(3 * BLOCK_BYTES + 5)
DATA_SHA256 = hashlib.sha256(DATA).hexdigest()


@pytest.fixture
def local_file(tmp_path):
    path = tmp_path / "local.db"
    path.write_bytes(DATA)
    return path


@pytest.fixture
def store_dir(tmp_path):
    path = tmp_path / "share"
    path.mkdir()
    return path


@pytest.fixture
def store(store_dir):
    return DirectoryStore("nas", store_dir)


def test_uploaded_file_can_be_listed_and_deleted(store, store_dir, local_file):
    updates: list[TransferProgress] = []
    items = [UploadItem(local_file, "prod/a/snapshot.db", DATA_SHA256)]
    assert upload_and_verify(store, items, updates.append) == (
        UploadedFile("prod/a/snapshot.db", len(DATA), DATA_SHA256, "read back"),
    )
    path = store_dir / "prod/a/snapshot.db"
    assert path.read_bytes() == DATA
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert stat.S_IMODE((store_dir / "prod").stat().st_mode) == 0o700
    assert [(s.name, s.size) for s in store.list()] == [("prod/a/snapshot.db", len(DATA))]
    assert updates[-1].done == len(DATA)
    assert upload_and_verify(store, items)[0].sha256 == DATA_SHA256  # again, and nothing is sent
    store.delete("prod/a/snapshot.db")
    store.delete("prod/a/snapshot.db")
    assert store.stat("prod/a/snapshot.db") is None and store.list() == []


def test_existing_object_is_never_overwritten(store, store_dir, local_file):
    (store_dir / "x").write_bytes(DATA[::-1])
    with pytest.raises(
        NotAllowed, match="nas already has a different object called x; it was not overwritten"
    ):
        upload_and_verify(store, [UploadItem(local_file, "x", DATA_SHA256)])
    with pytest.raises(NotAllowed, match="not overwritten"):
        store.put(local_file, "x", DATA_SHA256)
    assert (store_dir / "x").read_bytes() == DATA[::-1]


def test_local_file_with_a_wrong_digest_is_not_uploaded(store, local_file):
    with pytest.raises(NotAllowed, match="has changed since it was verified"):
        upload_and_verify(store, [UploadItem(local_file, "x", "0" * 64)])
    with pytest.raises(DigestMismatch, match="differs from what was verified"):
        store.put(local_file, "x", "0" * 64)
    assert store.list() == []


def test_unmounted_share_raises_store_fault(tmp_path, local_file, store_dir):
    away = DirectoryStore("nas", tmp_path / "away")
    for call in (away.list, lambda: away.stat("x"), lambda: away.put(local_file, "x", DATA_SHA256)):
        with pytest.raises(StoreFault, match="nas is unavailable: there is no directory"):
            call()
    assert not (tmp_path / "away").exists()
    with pytest.raises(StoreFault, match="nothing is mounted at"):
        DirectoryStore("nas", store_dir, mount_point=store_dir).list()


@pytest.mark.parametrize(
    ("file", "text"),
    [("fstab", "# shares\nnas:/etcd {escaped} nfs noauto 0 0\n"), ("nas.mount", "[Mount]\nWhere={path}\n")],
)
def test_share_that_the_system_has_configured_must_be_mounted(tmp_path, monkeypatch, file, text):
    share = tmp_path / "my nas"
    (share / "etcd").mkdir(parents=True)
    (tmp_path / "link").symlink_to(share / "etcd")
    escaped = str(share).replace(" ", r"\040")
    (tmp_path / file).write_text(text.format(path=share, escaped=escaped))
    monkeypatch.setattr(mounts, "FSTAB", tmp_path / "fstab")
    monkeypatch.setattr(mounts, "UNIT_DIRECTORY", tmp_path)
    monkeypatch.setattr(mounts, "MOUNT_TABLE", tmp_path / "mounts")
    stores = [DirectoryStore("nas", path) for path in (share, share / "etcd", tmp_path / "link")]
    for store in stores:
        with pytest.raises(StoreFault, match="nothing is mounted at"):
            store.list("prod")
    assert DirectoryStore("disk", tmp_path).list("prod") == []
    (tmp_path / "mounts").write_text(f"nas:/etcd {escaped} nfs4 rw 0 0\n")
    assert [store.list("prod") for store in stores] == [[], [], []]


def test_share_that_was_mounted_by_hand_is_missed_until_its_record_is_removed(
    tmp_path, store_dir, monkeypatch
):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))

    def list_store():
        return DirectorySettings(store_dir).open("nas", {}).list()

    with monkeypatch.context() as patch:
        patch.setattr(os.path, "ismount", lambda path: path in (store_dir, Path("/")))
        assert list_store() == []
    with pytest.raises(StoreFault, match="nothing is mounted at") as caught:
        list_store()
    subprocess.run(shlex.split(caught.value.hint[caught.value.hint.index("rmdir") :]), check=True)
    assert list_store() == []


def test_store_must_be_on_the_configured_mount_point(tmp_path, store_dir, monkeypatch):
    monkeypatch.setattr(Path, "is_mount", lambda self: self in (Path("/"), tmp_path))
    assert DirectoryStore("nas", store_dir, mount_point=tmp_path).list() == []
    (tmp_path / "link").symlink_to(tmp_path)
    assert DirectoryStore("nas", tmp_path / "link" / store_dir.name, mount_point=tmp_path).list() == []
    for point in (store_dir, store_dir.parent.parent, Path("/"), tmp_path / "none"):
        with pytest.raises(StoreFault, match="nothing is mounted at") as caught:
            DirectoryStore("nas", store_dir, mount_point=point).list()
        assert "set that directory" in caught.value.hint
    with pytest.raises(StoreFault, match="is not under the mount point"):
        DirectoryStore("nas", Path("/"), mount_point=tmp_path).list()


def test_full_share_raises_store_full(store, local_file, monkeypatch):
    def raise_disk_full(*_):
        raise LocalFileError("/share has 1M free, and 3M are needed.", "Free up space.", disk_full=True)

    monkeypatch.setattr(directory, "require_free_space", raise_disk_full)
    with pytest.raises(StoreFull, match=r"nas: /share has 1M free, and 3M are needed\. Free up"):
        upload_and_verify(store, [UploadItem(local_file, "x", DATA_SHA256)])


@pytest.mark.parametrize("existing", [(), ("prod",), ("prod", "prod/a")])
def test_failed_upload_removes_the_empty_directories_it_created(
    store, store_dir, local_file, monkeypatch, existing
):
    def raise_disk_full(*_):
        raise LocalFileError("/share has 1M free, and 3M are needed.", "Free up space.", disk_full=True)

    for name in existing:
        (store_dir / name).mkdir()
    with monkeypatch.context() as patch, pytest.raises(StoreFull):
        patch.setattr(directory, "require_free_space", raise_disk_full)
        store.put(local_file, "prod/a/x", DATA_SHA256)
    stop = threading.Event()
    with pytest.raises(Cancelled):
        store.put(local_file, "prod/a/x", DATA_SHA256, lambda _: stop.set(), stop)
    assert [path.relative_to(store_dir).as_posix() for path in sorted(store_dir.rglob("*"))] == [*existing]


def test_failed_upload_keeps_a_directory_that_another_writer_has_used(
    store, store_dir, local_file, monkeypatch
):
    def raise_disk_full(target_dir, _):
        (target_dir / "theirs").touch()
        raise LocalFileError("/share has 1M free, and 3M are needed.", "Free up space.", disk_full=True)

    monkeypatch.setattr(directory, "require_free_space", raise_disk_full)
    with pytest.raises(StoreFull, match="1M free"):
        store.put(local_file, "prod/a/x", DATA_SHA256)
    assert os.listdir(store_dir / "prod" / "a") == ["theirs"]


def test_failed_mkdir_removes_the_parent_directories_it_created(store, store_dir, local_file, monkeypatch):
    mkdir = Path.mkdir

    def refused(self, mode=0o777, parents=False, exist_ok=False):
        if self.name == "a":
            raise PermissionError(13, "Permission denied", str(self))
        mkdir(self, mode, parents, exist_ok)

    monkeypatch.setattr(Path, "mkdir", refused)
    with pytest.raises(StoreFault, match=r"prod/a/x cannot be written: Permission denied"):
        store.put(local_file, "prod/a/x", DATA_SHA256)
    assert os.listdir(store_dir) == []


def test_cancelled_upload_leaves_no_files(store, store_dir, local_file):
    stop = threading.Event()
    with pytest.raises(Cancelled, match="The upload of x to nas was stopped"):
        store.put(local_file, "x", DATA_SHA256, lambda _: stop.set(), stop)
    assert os.listdir(store_dir) == []


def test_partial_file_from_a_crash_is_not_listed_and_is_overwritten(store, store_dir, local_file):
    (store_dir / "x.part").write_bytes(b"old" * 5 * BLOCK_BYTES)
    assert store.list() == []
    upload_and_verify(store, [UploadItem(local_file, "x", DATA_SHA256)])
    assert os.listdir(store_dir) == ["x"]


def test_hidden_files_and_unprintable_names_are_not_listed(store, store_dir):
    for name in ("prod/a/x", "prod/a/.x", "prod/\x1b/x", ".snapshot/x", "#recycle/x"):
        (store_dir / name).parent.mkdir(parents=True, exist_ok=True)
        (store_dir / name).write_bytes(b"1")
    assert [stored.name for stored in store.list()] == ["prod/a/x"]


def test_delete_also_removes_a_leftover_part_file(store, store_dir, local_file):
    store.put(local_file, "x", DATA_SHA256)
    os.link(store_dir / "x", store_dir / "x.part")
    store.delete("x")
    assert os.listdir(store_dir) == []


class CorruptingStore(DirectoryStore):
    """A store that alters the data it was sent."""

    def put(self, file, name, digest, progress=None, cancelled=None):
        super().put(file, name, digest, progress, cancelled)
        path = self._get_object_path(name)
        path.write_bytes(self.keep(path.read_bytes()))


@pytest.mark.parametrize(
    ("keep", "expected"),
    [
        (lambda b: b[:-1], "bytes in nas"),
        (lambda b: b[:-1] + bytes([b[-1] ^ 1]), r"is not the same in nas.*read back"),
    ],
)
def test_object_corrupted_by_the_store_is_detected_and_deleted(store_dir, local_file, keep, expected):
    store = CorruptingStore("nas", store_dir)
    store.keep = keep
    with pytest.raises(DigestMismatch, match=expected) as caught:
        upload_and_verify(store, [UploadItem(local_file, "x", DATA_SHA256)])
    assert store.list() == [] and caught.value.hint.startswith(
        "It was deleted from the store. Upload it again"
    )


def test_corrupt_object_that_cannot_be_deleted_is_named_in_the_hint(store_dir, local_file, monkeypatch):
    store = CorruptingStore("nas", store_dir)
    store.keep = lambda b: b[:-1]

    def delete(name):
        raise StoreFault(f"nas: {name} cannot be deleted: Permission denied.")

    monkeypatch.setattr(store, "delete", delete)
    with pytest.raises(DigestMismatch, match="bytes in nas") as caught:
        upload_and_verify(store, [UploadItem(local_file, "prod/x", DATA_SHA256)])
    assert caught.value.hint == (
        "The corrupt object prod/x is still there (nas: prod/x cannot be deleted: Permission denied). "
        "Delete it. Upload it again. If this happens again, do not rely on nas."
    )


def test_object_missing_after_its_upload_raises_store_fault(store_dir, local_file, monkeypatch):
    store = DirectoryStore("nas", store_dir)
    monkeypatch.setattr(store, "put", lambda *_: None)
    with pytest.raises(StoreFault, match="accepted x, but the object is not there"):
        upload_and_verify(store, [UploadItem(local_file, "x", DATA_SHA256)])


def test_listing_a_prefix_ignores_unreadable_sibling_directories(store, store_dir, local_file, monkeypatch):
    store.put(local_file, "prod/a/x", DATA_SHA256)
    (store_dir / "private").mkdir()
    scandir = os.scandir

    def denied(path):
        if Path(path).name == "private":
            raise PermissionError(13, "Permission denied", str(path))
        return scandir(path)

    monkeypatch.setattr(os, "scandir", denied)
    assert [s.name for s in store.list("prod")] == ["prod/a/x"]
    assert store.list("pro") == []
    with pytest.raises(StoreFault, match=r"cannot be listed: Permission denied \(.*/share/private\)"):
        store.list()


def test_opening_a_missing_object_raises_not_found(store):
    with pytest.raises(NotFound, match="nas has no x"), store.open_object("x"):
        pass


def test_computing_an_object_digest_can_be_cancelled(store, local_file):
    store.put(local_file, "x", DATA_SHA256)
    stop = threading.Event()
    stop.set()
    with pytest.raises(Cancelled):
        compute_object_digest(store, "x", len(DATA), cancelled=stop)


@pytest.mark.parametrize("name", ["", "/x", "../x", "a/../x", "a//b", "a/.b", "a b", "-x", "x\n", "a/", "ä"])
def test_invalid_object_name_is_refused(name, store, local_file):
    with pytest.raises(ConfigError, match="is not a valid object name"):
        check_object_name(name)
    with pytest.raises(ConfigError):
        store.put(local_file, name, DATA_SHA256)


def test_symlinks_are_not_followed(store, store_dir, local_file, tmp_path):
    (tmp_path / "secret").write_bytes(b"secret")
    (store_dir / "x").symlink_to(tmp_path / "secret")
    assert store.list() == []
    with pytest.raises(StoreFault, match="x cannot be read"), store.open_object("x"):
        pass
    with contextlib.suppress(NotAllowed, DigestMismatch):
        upload_and_verify(store, [UploadItem(local_file, "x", DATA_SHA256)])
    assert (tmp_path / "secret").read_bytes() == b"secret"


def test_unset_secret_variable_raises_config_error():
    assert read_secret_variable({}, None, "nexus") is None
    assert read_secret_variable({"P": "x"}, "P", "nexus") == "x"
    with pytest.raises(ConfigError, match="variable P, which nexus logs in with, is not set"):
        read_secret_variable({}, "P", "nexus")


def test_listing_stops_at_the_file_limit(tmp_path, monkeypatch):
    monkeypatch.setattr(base, "MAX_LISTED_FILES", 5)
    for number in range(4):
        (tmp_path / f"f{number}").mkdir()
        for name in ("a", "b"):
            (tmp_path / f"f{number}" / name).write_text("x")
    with pytest.raises(StoreFault, match="more than 5 files"):
        DirectoryStore("nas", tmp_path).list()


def fail_call(monkeypatch, call, error_number):
    def fail(*_, **__):
        raise OSError(error_number, os.strerror(error_number))

    monkeypatch.setattr(os, call, fail)


@pytest.mark.parametrize("error_number", [errno.EOPNOTSUPP, errno.ENOSYS, errno.EINVAL])
def test_upload_succeeds_on_a_share_with_only_basic_calls(
    store, store_dir, local_file, monkeypatch, error_number
):
    for call in ("fchmod", "link", "ftruncate", "fsync"):
        fail_call(monkeypatch, call, error_number)
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((0,) * 10))
    store.put(local_file, "a/x", DATA_SHA256)
    assert (store_dir / "a/x").read_bytes() == DATA


@pytest.mark.parametrize("mode", [0o600, 0o660, 0o755])
def test_share_that_ignores_modes_is_public_if_others_can_read(store, store_dir, monkeypatch, mode):
    monkeypatch.setattr(os, "fchmod", lambda fd, _: os.chmod(fd, mode))
    assert store.is_public("a/x") == (mode == 0o755)
    assert not list(store_dir.iterdir())


@pytest.mark.parametrize("call", ["mkdir", "fchmod", "fsync"])
@pytest.mark.parametrize(
    ("error_number", "kind", "hint"),
    [
        (errno.EROFS, StoreFault, "Mount it writable"),
        (errno.ENOSPC, StoreFull, "Free up space"),
        (errno.ESTALE, StoreFault, "mount it again"),
    ],
)
def test_failed_upload_names_the_remedy_whichever_call_fails(
    store, local_file, monkeypatch, call, error_number, kind, hint
):
    fail_call(monkeypatch, call, error_number)
    with pytest.raises(kind, match=hint):
        store.put(local_file, "a/x", DATA_SHA256)
