"""Downloads from real store servers that cut the connection, stall or send wrong data."""

from __future__ import annotations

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
from tests.live.storing import LOGIN, NGINX, Nexus, make_certificate, nexus_serving, nginx_serving
from tests.waiting import until

pytestmark = pytest.mark.live
DATA = os.urandom(3 * BLOCK_BYTES + 77)
SUM = hashlib.sha256(DATA).hexdigest()
NAME = "prod/a/snapshot.db"


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_certificate(tmp_path_factory.mktemp("tls"))


@pytest.fixture
def nexus(certificate: Path) -> Iterator[tuple[NexusStore, type[Nexus]]]:
    with nexus_serving(certificate) as (url, handler):
        handler.objects[NAME] = DATA
        yield NexusStore("nexus", url, login=LOGIN, ca=str(certificate / "crt"), stall_timeout=1.5), handler


def bring(
    store: BackupStore, target: Path, told: Callable[[TransferProgress], None] | None = None, **more: object
) -> ManifestFile:
    pauses = (0.05, 0.05)
    return download_from_store(
        store, NAME, target, size=len(DATA), sha256=SUM, progress=told, retry_delays=pauses, **more
    )  # type: ignore[arg-type]


class Later(threading.Event):
    """A cancel event that is set after two blocks."""

    asked = 0

    def is_set(self) -> bool:
        self.asked += 1
        return self.asked > 2


def part_of(target: Path) -> Path:
    return target.with_name(f"{target.name}.part")


def test_a_connection_that_ends_early_is_gone_on_with(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults |= {"ranges": True, "cut": 2 * BLOCK_BYTES + 5}
    told: list[TransferProgress] = []
    made = bring(store, tmp_path / "x", told.append)
    assert (made.sha256, (tmp_path / "x").read_bytes()) == (SUM, DATA)
    assert (tmp_path / "x").stat().st_mode & 0o777 == 0o600
    assert handler.faults["range headers"] == [None, f"bytes={2 * BLOCK_BYTES + 5}-"]
    assert any("Trying again" in moved.note for moved in told)
    assert not part_of(tmp_path / "x").exists()


def test_a_store_that_cannot_begin_in_the_middle_begins_again_and_says_so(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    part_of(tmp_path / "x").write_bytes(DATA[:BLOCK_BYTES])
    told: list[TransferProgress] = []
    assert bring(store, tmp_path / "x", told.append).sha256 == SUM
    assert any("starting again from the beginning" in moved.note for moved in told)
    assert handler.faults["range headers"] == [f"bytes={BLOCK_BYTES}-"]


def test_a_store_that_stalls_keeps_nobody_waiting(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults |= {"ranges": True, "cut": BLOCK_BYTES, "hang": True}
    with pytest.raises(TimedOut, match="does not answer") as stalled:
        download_from_store(store, NAME, tmp_path / "x", size=len(DATA), sha256=SUM, retry_delays=())
    assert "are kept in" in stalled.value.hint and "local copy" not in stalled.value.hint
    kept = part_of(tmp_path / "x").read_bytes()
    assert kept and DATA.startswith(kept)
    del handler.faults["hang"]
    assert bring(store, tmp_path / "x").sha256 == SUM


def test_a_store_that_sends_something_else_and_tells_its_digest_is_found_out(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults["garble"] = True
    with pytest.raises(DigestMismatch, match="differs from what was verified: its SHA-256 is"):
        bring(store, tmp_path / "x")
    assert list(tmp_path.iterdir()) == []


def test_what_an_earlier_attempt_left_of_another_object_is_thrown_away(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults["ranges"] = True
    part_of(tmp_path / "x").write_bytes(b"?" * 2 * BLOCK_BYTES)
    assert bring(store, tmp_path / "x").sha256 == SUM
    assert handler.faults["range headers"] == [f"bytes={2 * BLOCK_BYTES}-", None]


def test_an_object_of_another_size_is_not_begun(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.objects[NAME] = DATA + b"more"
    with pytest.raises(DigestMismatch, match=f"has {len(DATA) + 4} bytes instead of"):
        bring(store, tmp_path / "x")
    del handler.objects[NAME]
    with pytest.raises(NotFound, match=r"no longer has prod/a/snapshot\.db"):
        bring(store, tmp_path / "x")
    assert "range headers" not in handler.faults and list(tmp_path.iterdir()) == []


def test_what_is_here_already_stays_and_another_file_is_never_overwritten(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    (tmp_path / "x").write_bytes(DATA)
    assert bring(store, tmp_path / "x").sha256 == SUM
    (tmp_path / "x").write_bytes(b"mine")
    with pytest.raises(NotAllowed, match="already exists and will not be overwritten"):
        bring(store, tmp_path / "x")
    assert (tmp_path / "x").read_bytes() == b"mine" and "range headers" not in handler.faults


def test_cancelled_in_the_middle_it_keeps_what_came(
    nexus: tuple[NexusStore, type[Nexus]], tmp_path: Path
) -> None:
    store, handler = nexus
    handler.faults["ranges"] = True
    with pytest.raises(Cancelled, match="was stopped"):
        bring(store, tmp_path / "x", cancelled=Later())
    kept = part_of(tmp_path / "x").read_bytes()
    assert 0 < len(kept) < len(DATA) and DATA.startswith(kept)
    assert bring(store, tmp_path / "x").sha256 == SUM


@pytest.mark.skipif(not NGINX, reason="no nginx on this machine: apt-get install nginx-light")
def test_nginx_goes_on_in_the_middle(tmp_path: Path, certificate: Path) -> None:
    with nginx_serving(tmp_path, certificate) as (folder, url):
        there = folder / "data/repository/etcd" / NAME
        there.parent.mkdir(parents=True)
        there.write_bytes(DATA)
        (here := tmp_path / "here").mkdir()
        part_of(here / "x").write_bytes(DATA[: BLOCK_BYTES + 3])
        store = NexusStore("nginx", url, login=LOGIN, ca=str(certificate / "crt"))
        assert bring(store, here / "x").sha256 == SUM
        until(lambda: f'" 206 {len(DATA) - BLOCK_BYTES - 3} ' in (folder / "access.log").read_text())


def test_a_folder_goes_on_in_the_middle_and_is_dropped_when_it_was_cut(tmp_path: Path) -> None:
    (here := tmp_path / "here").mkdir()
    (there := tmp_path / "there" / "prod" / "a").mkdir(parents=True)
    (there / "snapshot.db").write_bytes(DATA)
    store = DirectoryStore("nas", tmp_path / "there")
    part_of(here / "x").write_bytes(DATA[:BLOCK_BYTES])
    assert bring(store, here / "x").sha256 == SUM

    class Cut(DirectoryStore):
        """A store whose file is truncated after its size was read."""

        def stat(self, name: str):  # type: ignore[no-untyped-def]
            found = super().stat(name)
            os.truncate(there / "snapshot.db", 2 * BLOCK_BYTES)
            return found

    with pytest.raises(ConnectionDropped, match=r"stopped sending prod/a/snapshot\.db after 2"):
        download_from_store(
            Cut("nas", tmp_path / "there"), NAME, here / "y", size=len(DATA), sha256=SUM, retry_delays=()
        )
    assert part_of(here / "y").stat().st_size == 2 * BLOCK_BYTES
