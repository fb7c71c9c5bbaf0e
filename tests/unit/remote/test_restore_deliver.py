"""A file that is uploaded to a host arrives completely or not at all."""

from __future__ import annotations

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
SHA = hashlib.sha256(CONTENT).hexdigest()


@pytest.fixture
def source(tmp_path: Path) -> Path:
    path = tmp_path / "here" / "snapshot.db"
    path.parent.mkdir()
    path.write_bytes(CONTENT)
    return path


@pytest.fixture
def target(tmp_path: Path) -> Path:
    return tmp_path / "there" / "restore-1" / "snapshot.db"


def test_it_arrives_as_it_is_for_nobody_elses_eyes(source: Path, target: Path) -> None:
    moved: list[TransferProgress] = []
    upload_to_host(LocalRunner(), source, str(target), sha256=SHA, progress=moved.append)
    assert target.read_bytes() == CONTENT and [p.name for p in target.parent.iterdir()] == ["snapshot.db"]
    assert target.stat().st_mode & 0o777 == 0o600 and target.parent.stat().st_mode & 0o777 == 0o700
    assert moved[-1].done == len(CONTENT)
    upload_to_host(LocalRunner(), source, str(target), sha256=SHA)  # a second time changes nothing


def test_another_file_of_that_name_stays(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True)
    target.write_bytes(b"another")
    with pytest.raises(NotAllowed, match="A different file already exists"):
        upload_to_host(LocalRunner(), source, str(target), sha256=SHA)
    assert target.read_bytes() == b"another"


@pytest.mark.parametrize("left", [CONTENT[:300_000], b"something else" * 1000, CONTENT + b"more"])
def test_what_an_earlier_attempt_left_is_used_or_thrown_away(source: Path, target: Path, left: bytes) -> None:
    target.parent.mkdir(parents=True)
    (target.parent / "snapshot.db.part").write_bytes(left)
    upload_to_host(LocalRunner(), source, str(target), sha256=SHA)
    assert target.read_bytes() == CONTENT and len(list(target.parent.iterdir())) == 1


class Dropping(LocalRunner):
    """Drops the connection ``drops`` times, each after ``blocks`` blocks. With ``lost``, no block arrives."""

    def __init__(self, drops: int, blocks: int = 1, *, lost: bool = False) -> None:
        super().__init__("masternode1")
        self.drops, self.blocks, self.lost = drops, blocks, lost

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        stream = super().stream(argv, timeout=timeout, bulk=bulk)
        if self.drops:
            self.drops -= 1
            send, sent = stream.send, [0]

            def breaks(data: bytes, timeout: float) -> None:
                sent[0] += 1
                if sent[0] > self.blocks:
                    raise ConnectionDropped("masternode1: the connection broke.")
                if not self.lost:
                    send(data, timeout)

            stream.send = breaks  # type: ignore[method-assign]
        return stream


def test_a_broken_connection_is_made_again(
    source: Path, target: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(upload, "RETRY_DELAYS", (0.01, 0.01, 0.01))
    monkeypatch.setattr(upload, "_EXIT_STATUS_TIMEOUT", 0.01)
    upload_to_host(Dropping(2), source, str(target), sha256=SHA)
    assert target.read_bytes() == CONTENT
    target.unlink()
    with pytest.raises(ConnectionDropped):
        upload_to_host(Dropping(9, blocks=0), source, str(target), sha256=SHA)
    assert not target.exists()


def test_whatever_arrives_renews_the_patience(
    source: Path, target: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(upload, "RETRY_DELAYS", (0.01,))
    monkeypatch.setattr(upload, "_EXIT_STATUS_TIMEOUT", 0.01)
    host = Dropping(3)
    upload_to_host(host, source, str(target), sha256=SHA)
    assert target.read_bytes() == CONTENT and host.drops == 0
    target.unlink()
    with pytest.raises(
        ConnectionDropped, match="is kept there for the next attempt"
    ):  # sent, but nothing arrives
        upload_to_host(Dropping(99, lost=True), source, str(target), sha256=SHA)


def test_cancelling_keeps_what_has_come_and_gives_it_no_name(source: Path, target: Path) -> None:
    stop = threading.Event()
    with pytest.raises(Cancelled, match="was stopped"):
        upload_to_host(
            LocalRunner(), source, str(target), sha256=SHA, cancelled=stop, progress=lambda m: stop.set()
        )
    assert not target.exists()


FULL = ("sh", "-c", 'trap "" XFSZ; ulimit -f 600; exec "$@"', "sudo")
"""Used in place of sudo. Limits files to 300 or 600 KiB, depending on the shell's unit."""


def test_a_disk_that_fills_up_is_named_and_nothing_stays_on_it(source: Path, target: Path) -> None:
    with pytest.raises(CommandFailed, match=r"snapshot\.db on .* cannot be written: .*File too large"):
        upload_to_host(LocalRunner(), source, str(target), sha256=SHA, sudo=FULL)
    assert list(target.parent.iterdir()) == []
