"""Downloads from real store servers that cut the connection, stall or send wrong data."""

import hashlib
import os
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, ConnectionDropped, NotAllowed, NotFound, TimedOut
from etcdtui.local_files import BLOCK_BYTES, TransferProgress
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.stores.base import BackupStore, DigestMismatch
from etcdtui.stores.directory import DirectoryStore
from etcdtui.stores.download import download_from_store
from etcdtui.stores.nexus import NexusStore
from tests.live.store_servers import LOGIN, NGINX, FakeNexus, make_certificate, serve_nexus, serve_nginx
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]
DATA = os.urandom(3 * BLOCK_BYTES + 77)
SHA256 = hashlib.sha256(DATA).hexdigest()
NAME = "prod/a/snapshot.db"


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_certificate(tmp_path_factory.mktemp("tls"))


@pytest.fixture
def nexus(certificate: Path, request: pytest.FixtureRequest) -> Iterator[tuple[NexusStore, type[FakeNexus]]]:
    """The parameter is the store's stall timeout."""
    seconds = getattr(request, "param", WAIT_TIMEOUT)
    with serve_nexus(certificate) as (url, handler):
        handler.objects[NAME] = DATA
        yield (
            NexusStore("nexus", url, login=LOGIN, ca=str(certificate / "crt"), stall_timeout=seconds),
            handler,
        )


def download(
    store: BackupStore,
    target: Path,
    on_progress: Callable[[TransferProgress], None] | None = None,
    **options: object,
) -> ManifestFile:
    retry_delays = (0.05, 0.05)
    return download_from_store(
        store,
        NAME,
        target,
        size=len(DATA),
        sha256=SHA256,
        progress=on_progress,
        retry_delays=retry_delays,
        **options,
    )  # type: ignore[arg-type]


class CancelAfterTwoBlocks(threading.Event):
    """A cancel event that is set after two blocks."""

    calls = 0

    def is_set(self) -> bool:
        self.calls += 1
        return self.calls > 2


def get_part_path(target: Path) -> Path:
    return target.with_name(f"{target.name}.part")


def test_download_resumes_at_its_offset_after_the_connection_is_cut(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults |= {"ranges": True, "cut": 2 * BLOCK_BYTES + 5}
    reports: list[TransferProgress] = []
    downloaded = download(store, tmp_path / "x", reports.append)
    assert (downloaded.sha256, (tmp_path / "x").read_bytes()) == (SHA256, DATA)
    assert (tmp_path / "x").stat().st_mode & 0o777 == 0o600
    assert handler.faults["range headers"] == [None, f"bytes={2 * BLOCK_BYTES + 5}-"]
    assert any("Trying again" in report.note for report in reports)
    assert not get_part_path(tmp_path / "x").exists()


def test_download_restarts_with_a_note_when_the_store_ignores_ranges(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    get_part_path(tmp_path / "x").write_bytes(DATA[:BLOCK_BYTES])
    reports: list[TransferProgress] = []
    assert download(store, tmp_path / "x", reports.append).sha256 == SHA256
    assert any("starting again from the beginning" in report.note for report in reports)
    assert handler.faults["range headers"] == [f"bytes={BLOCK_BYTES}-"]


@pytest.mark.parametrize("nexus", [4.0], indirect=True)
def test_stalled_download_times_out_and_keeps_the_partial_file(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults |= {"ranges": True, "cut": BLOCK_BYTES, "hang": True}
    with pytest.raises(TimedOut, match="does not answer") as stalled:
        download_from_store(store, NAME, tmp_path / "x", size=len(DATA), sha256=SHA256, retry_delays=())
    assert "are kept in" in stalled.value.hint and "local copy" not in stalled.value.hint
    partial_content = get_part_path(tmp_path / "x").read_bytes()
    assert partial_content and DATA.startswith(partial_content)
    del handler.faults["hang"]
    assert download(store, tmp_path / "x").sha256 == SHA256


def test_download_with_a_wrong_digest_is_rejected_and_deleted(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults["garble"] = True
    with pytest.raises(DigestMismatch, match="differs from what was verified: its SHA-256 is"):
        download(store, tmp_path / "x")
    assert list(tmp_path.iterdir()) == []


def test_partial_file_of_another_object_is_discarded_and_downloaded_again(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults["ranges"] = True
    get_part_path(tmp_path / "x").write_bytes(b"?" * 2 * BLOCK_BYTES)
    assert download(store, tmp_path / "x").sha256 == SHA256
    assert handler.faults["range headers"] == [f"bytes={2 * BLOCK_BYTES}-", None]


def test_download_does_not_start_when_the_object_is_resized_or_missing(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.objects[NAME] = DATA + b"more"
    with pytest.raises(DigestMismatch, match=f"has {len(DATA) + 4} bytes instead of"):
        download(store, tmp_path / "x")
    del handler.objects[NAME]
    with pytest.raises(NotFound, match=r"no longer has prod/a/snapshot\.db"):
        download(store, tmp_path / "x")
    assert "range headers" not in handler.faults and list(tmp_path.iterdir()) == []


def test_existing_local_file_is_reused_if_identical_and_never_overwritten(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    (tmp_path / "x").write_bytes(DATA)
    assert download(store, tmp_path / "x").sha256 == SHA256
    (tmp_path / "x").write_bytes(b"mine")
    with pytest.raises(NotAllowed, match="already exists and will not be overwritten"):
        download(store, tmp_path / "x")
    assert (tmp_path / "x").read_bytes() == b"mine" and "range headers" not in handler.faults


def test_cancelled_download_keeps_the_partial_file_and_can_resume(
    nexus: tuple[NexusStore, type[FakeNexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults["ranges"] = True
    with pytest.raises(Cancelled, match="was stopped"):
        download(store, tmp_path / "x", cancelled=CancelAfterTwoBlocks())
    partial_content = get_part_path(tmp_path / "x").read_bytes()
    assert 0 < len(partial_content) < len(DATA) and DATA.startswith(partial_content)
    assert download(store, tmp_path / "x").sha256 == SHA256


@pytest.mark.skipif(not NGINX, reason="no nginx on this machine: apt-get install nginx-light")
def test_download_from_nginx_resumes_with_a_range_request(tmp_path: Path, certificate: Path) -> None:
    with serve_nginx(tmp_path, certificate) as (directory, url):
        remote_path = directory / "data/repository/etcd" / NAME
        remote_path.parent.mkdir(parents=True)
        remote_path.write_bytes(DATA)
        (local_directory := tmp_path / "here").mkdir()
        get_part_path(local_directory / "x").write_bytes(DATA[: BLOCK_BYTES + 3])
        store = NexusStore("nginx", url, login=LOGIN, ca=str(certificate / "crt"))
        assert download(store, local_directory / "x").sha256 == SHA256
        poll_until(lambda: f'" 206 {len(DATA) - BLOCK_BYTES - 3} ' in (directory / "access.log").read_text())


def test_directory_download_resumes_and_fails_if_the_source_is_truncated(tmp_path: Path) -> None:
    (local_directory := tmp_path / "here").mkdir()
    (remote_path := tmp_path / "there" / "prod" / "a").mkdir(parents=True)
    (remote_path / "snapshot.db").write_bytes(DATA)
    store = DirectoryStore("nas", tmp_path / "there")
    get_part_path(local_directory / "x").write_bytes(DATA[:BLOCK_BYTES])
    assert download(store, local_directory / "x").sha256 == SHA256

    class TruncatingStore(DirectoryStore):
        """A store whose file is truncated after its size was read."""

        def stat(self, name: str):  # type: ignore[no-untyped-def]
            info = super().stat(name)
            os.truncate(remote_path / "snapshot.db", 2 * BLOCK_BYTES)
            return info

    with pytest.raises(ConnectionDropped, match=r"stopped sending prod/a/snapshot\.db after 2"):
        download_from_store(
            TruncatingStore("nas", tmp_path / "there"),
            NAME,
            local_directory / "y",
            size=len(DATA),
            sha256=SHA256,
            retry_delays=(),
        )
    assert get_part_path(local_directory / "y").stat().st_size == 2 * BLOCK_BYTES
