"""A file that is uploaded to a host arrives completely or not at all."""

import hashlib
import threading
from collections.abc import Sequence
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, CommandFailed, ConnectionDropped, NotAllowed
from etcdtui.local_files import TransferProgress
from etcdtui.remote import upload
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import Stream
from etcdtui.remote.upload import upload_to_host

CONTENT = bytes(range(256)) * 4096  # 1 MiB
CONTENT_SHA256 = hashlib.sha256(CONTENT).hexdigest()


@pytest.fixture
def source(tmp_path: Path) -> Path:
    path = tmp_path / "here" / "snapshot.db"
    path.parent.mkdir()
    path.write_bytes(CONTENT)
    return path


@pytest.fixture
def target(tmp_path: Path) -> Path:
    return tmp_path / "there" / "restore-1" / "snapshot.db"


def test_uploaded_file_is_identical_and_private(source, target):
    updates: list[TransferProgress] = []
    upload_to_host(LocalRunner(), source, str(target), sha256=CONTENT_SHA256, progress=updates.append)
    assert target.read_bytes() == CONTENT and [p.name for p in target.parent.iterdir()] == ["snapshot.db"]
    assert target.stat().st_mode & 0o777 == 0o600 and target.parent.stat().st_mode & 0o777 == 0o700
    assert updates[-1].done == len(CONTENT)
    upload_to_host(LocalRunner(), source, str(target), sha256=CONTENT_SHA256)  # a second time changes nothing


def test_different_file_with_the_same_name_is_not_overwritten(source, target):
    target.parent.mkdir(parents=True)
    target.write_bytes(b"another")
    with pytest.raises(NotAllowed, match="A different file already exists"):
        upload_to_host(LocalRunner(), source, str(target), sha256=CONTENT_SHA256)
    assert target.read_bytes() == b"another"


@pytest.mark.parametrize("leftover", [CONTENT[:300_000], b"something else" * 1000, CONTENT + b"more"])
def test_partial_file_from_an_earlier_attempt_is_resumed_or_discarded(source, target, leftover):
    target.parent.mkdir(parents=True)
    (target.parent / "snapshot.db.part").write_bytes(leftover)
    upload_to_host(LocalRunner(), source, str(target), sha256=CONTENT_SHA256)
    assert target.read_bytes() == CONTENT and len(list(target.parent.iterdir())) == 1


class DroppingRunner(LocalRunner):
    """Drops the connection ``drops`` times, each after ``blocks`` blocks. With ``lost``, no block arrives."""

    def __init__(self, drops: int, blocks: int = 1, *, lost: bool = False) -> None:
        super().__init__("masternode1")
        self.drops, self.blocks, self.lost = drops, blocks, lost

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        stream = super().stream(argv, timeout=timeout, bulk=bulk)
        if self.drops:
            self.drops -= 1
            send, sent = stream.send, [0]

            def send_or_drop(data: bytes, timeout: float) -> None:
                sent[0] += 1
                if sent[0] > self.blocks:
                    raise ConnectionDropped("masternode1: the connection broke.")
                if not self.lost:
                    send(data, timeout)

            stream.send = send_or_drop
        return stream


def test_upload_retries_dropped_connections_a_limited_number_of_times(source, target, monkeypatch):
    monkeypatch.setattr(upload, "RETRY_DELAYS", (0.01, 0.01, 0.01))
    monkeypatch.setattr(upload, "_EXIT_STATUS_TIMEOUT", 0.01)
    upload_to_host(DroppingRunner(2), source, str(target), sha256=CONTENT_SHA256)
    assert target.read_bytes() == CONTENT
    target.unlink()
    with pytest.raises(ConnectionDropped):
        upload_to_host(DroppingRunner(9, blocks=0), source, str(target), sha256=CONTENT_SHA256)
    assert not target.exists()


def test_upload_progress_resets_the_retry_limit(source, target, monkeypatch):
    monkeypatch.setattr(upload, "RETRY_DELAYS", (0.01,))
    monkeypatch.setattr(upload, "_EXIT_STATUS_TIMEOUT", 0.01)
    host = DroppingRunner(3)
    upload_to_host(host, source, str(target), sha256=CONTENT_SHA256)
    assert target.read_bytes() == CONTENT and host.drops == 0
    target.unlink()
    with pytest.raises(
        ConnectionDropped, match="is kept there for the next attempt"
    ):  # sent, but nothing arrives
        upload_to_host(DroppingRunner(99, lost=True), source, str(target), sha256=CONTENT_SHA256)


def test_cancelled_upload_does_not_create_the_target_file(source, target):
    stop = threading.Event()
    with pytest.raises(Cancelled, match="was stopped"):
        upload_to_host(
            LocalRunner(),
            source,
            str(target),
            sha256=CONTENT_SHA256,
            cancelled=stop,
            progress=lambda m: stop.set(),
        )
    assert not target.exists()


FILE_SIZE_LIMIT_PREFIX = ("sh", "-c", 'trap "" XFSZ; ulimit -f 600; exec "$@"', "sudo")
"""Used in place of sudo. Limits files to 300 or 600 KiB, depending on the shell's unit."""


def test_write_error_on_the_host_is_reported_and_leaves_no_file(source, target):
    with pytest.raises(CommandFailed, match=r"snapshot\.db on .* cannot be written: .*File too large"):
        upload_to_host(LocalRunner(), source, str(target), sha256=CONTENT_SHA256, sudo=FILE_SIZE_LIMIT_PREFIX)
    assert list(target.parent.iterdir()) == []
