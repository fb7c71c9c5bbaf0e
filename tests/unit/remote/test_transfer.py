"""Downloading from a host (this machine or a scripted fake), and writing local files safely."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import threading
import time
from types import SimpleNamespace

import pytest

from etcdtui.errors import (
    Cancelled,
    ConnectionDropped,
    ConnectionRefused,
    EtcdTuiError,
    SudoRefused,
    TimedOut,
)
from etcdtui.local_files import (
    BLOCK_BYTES,
    LocalFileError,
    PartialFile,
    ProgressMeter,
    TransferProgress,
    ensure_private_directory,
    is_fully_written,
)
from etcdtui.procedures.backup import verify_on_host
from etcdtui.remote import host_download
from etcdtui.remote.host_download import HostFileSpec, compute_digest_on_host, download_from_host
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.runner import CommandResult
from tests.shelved import packed
from tests.snapshotfiles import REAL, written


class Host:
    """A host that returns or raises the given responses in order. Any further command fails."""

    host = "master1"

    def __init__(self, *answers: object) -> None:
        self.answers = list(answers)

    def run(self, argv, *, timeout, stdin=b""):
        answer = self.answers.pop(0)
        if isinstance(answer, Exception):
            raise answer
        return CommandResult(tuple(argv), *answer)

    stream = run


@pytest.fixture
def local():
    runner = LocalRunner("master1")
    yield runner
    runner.close()


@pytest.mark.parametrize("shell", ["dash", "bash", "busybox"])
@pytest.mark.parametrize("name", ["_STAT_SCRIPT", "_SHA256_SCRIPT", "_SEND_SCRIPT"])
def test_every_shell_can_read_the_scripts(shell, name):
    program = shutil.which(shell)
    if not program:
        pytest.skip(f"no {shell} on this machine")
    words = [program, "sh"] if shell == "busybox" else [program]
    script = getattr(host_download, name).encode()
    done = subprocess.run([*words, "-n"], input=script, capture_output=True)
    assert (done.returncode, done.stderr) == (0, b"")


@pytest.mark.parametrize("tools", [("openssl",), ("sha256sum",), ("shasum",), ()])
def test_the_digest_is_made_with_what_the_host_has(tools, tmp_path, local, monkeypatch):
    file = tmp_path / "file with 'odd' name"
    file.write_bytes(b"etcd")
    (tmp_path / "bin").mkdir()
    for tool in ("sh", "env", "perl", *tools):
        if not (found := shutil.which(tool)):
            pytest.skip(f"no {tool} on this machine")
        (tmp_path / "bin" / tool).symlink_to(found)
    sudo = ("env", f"PATH={tmp_path / 'bin'}")
    if tools:
        assert compute_digest_on_host(local, sudo, str(file)) == hashlib.sha256(b"etcd").hexdigest()
    else:
        with pytest.raises(EtcdTuiError, match=r"cannot be read: .*shasum.*not found"):
            compute_digest_on_host(local, sudo, str(file))


@pytest.mark.parametrize("tool", ["openssl", "sha256sum", "shasum"])
def test_a_backup_is_proven_there_with_what_the_host_has(tool, tmp_path, local):
    """A program that is missing must not look like damage."""
    written(tmp_path, REAL["3.5.1"], "snapshot_2026-09-21_020000.db")
    (tmp_path / "static_kuberesources_2026-09-21_020000.tar.gz").write_bytes(packed())
    (tmp_path / "bin").mkdir()
    for name in (
        "sh",
        "env",
        "perl",
        "stat",
        "wc",
        "head",
        "tail",
        "cut",
        "od",
        "tr",
        "tar",
        "gzip",
        "grep",
        tool,
    ):
        if not (found := shutil.which(name)):
            pytest.skip(f"no {name} on this machine")
        (tmp_path / "bin" / name).symlink_to(found)
    sudo = ("env", f"PATH={tmp_path / 'bin'}")
    (pair,) = verify_on_host.list_backup_directory(local, sudo, str(tmp_path)).backups
    assert verify_on_host.verify_files(local, sudo, pair).checksum_matches is True


def fetch_one(runner, source, target, *, size, digest=None, **more):
    """Download a single file under its own name."""
    (came,) = download_from_host(runner, [HostFileSpec(str(source), size, digest)], target.parent, **more)
    return came


@pytest.mark.parametrize("name", ["snapshot.db", "resources.tar.gz"])
@pytest.mark.parametrize("sealed", [True, False])
def test_a_snapshot_that_holds_spares_the_host_a_digest(name, sealed, tmp_path, local, monkeypatch):
    asked = []
    monkeypatch.setattr(
        host_download,
        "compute_digest_on_host",
        lambda *words: asked.append(words) or compute_digest_on_host(*words),
    )
    content = os.urandom(3 * BLOCK_BYTES)
    content += hashlib.sha256(content).digest() if sealed else bytes(32)
    (tmp_path / name).write_bytes(content)
    came = fetch_one(local, str(tmp_path / name), tmp_path / "here" / name, size=len(content))
    assert came.sha256 == hashlib.sha256(content).hexdigest()
    assert len(asked) == (name.endswith(".db") and not sealed)


def test_a_password_for_sudo(tmp_path):
    host = Host((1, b"", b"sudo: a password is required\n"))
    with pytest.raises(
        SudoRefused, match=r"sudo on master1 refused the command: sudo: a password is required"
    ):
        fetch_one(host, "/b/x", tmp_path / "here" / "x", size=5, sudo=("sudo", "-n"))


def test_it_is_given_up_after_its_patience(tmp_path):
    told: list[TransferProgress] = []
    host = Host(*[ConnectionRefused("master1 refuses the connection.")] * 9)
    with pytest.raises(
        ConnectionDropped, match=r"x could not be fetched from master1: .* refuses the connection"
    ):
        fetch_one(host, "/b/x", tmp_path / "here" / "x", size=5, retry_timeout=0.4, progress=told.append)
    assert told[0].note == "master1 refuses the connection. Trying again in 0.5 s."


def test_time_spent_here_is_no_silence_of_the_host(tmp_path, monkeypatch):
    """Hashing a large file takes minutes. A dropped connection after that is still the first failure."""
    target, digest = tmp_path / "here" / "x", hashlib.sha256(b"whole").hexdigest()
    ensure_private_directory(target.parent)
    target.write_bytes(b"whole")
    monkeypatch.setattr("etcdtui.stores.pipeline.compute_sha256", lambda *_: time.sleep(0.5) or digest)
    host = Host(ConnectionRefused("no."), (0, digest.encode(), b""))
    assert fetch_one(host, "/b/x", target, size=5, retry_timeout=0.4).sha256 == digest


def test_after_the_last_byte_only_a_digest_takes_long(tmp_path, monkeypatch):
    """A snapshot contains its own digest, so there is no slow hashing on the host to wait for."""
    monkeypatch.setattr(host_download, "_STALL_TIMEOUT", 0.1)
    monkeypatch.setattr(host_download, "_DIGEST_TIMEOUT", 0.9)
    left = [b"whole"]

    def receive(timeout):
        if left:
            return left.pop()
        raise TimedOut("master1 sent no data.")

    host = Host((0, b"5 version\n", b""))
    host.stream = lambda *_, **__: SimpleNamespace(receive=receive, close=lambda: None)
    with pytest.raises(ConnectionDropped, match=r"sent nothing for 0\.1 s"):
        fetch_one(host, "/b/snapshot.db", tmp_path / "here" / "snapshot.db", size=5, retry_timeout=0)


def test_a_cancel_ends_the_waiting(tmp_path):
    stop = threading.Event()
    host = Host(*[ConnectionRefused("no.")] * 9)
    with pytest.raises(Cancelled, match="was stopped"):
        fetch_one(
            host, "/b/x", tmp_path / "here" / "x", size=5, cancelled=stop, progress=lambda _: stop.set()
        )


def test_what_dd_counts_is_no_reason():
    noise = b"3+1 records in\n3+1 records out\n3 bytes (3 B) copied, 1 s, 3 B/s\netcdtui-sha256 ab -\n"
    assert host_download._find_error_line(noise) == ""
    assert host_download._find_error_line(b"dd: error reading 'x': Input/output error\n" + noise).endswith(
        "output error"
    )


def test_the_meter_counts_rate_and_time_left(monkeypatch):
    clock = iter([0.0, 0.05, 1.0, 2.0, 3.0])
    monkeypatch.setattr("etcdtui.local_files.time.monotonic", lambda: next(clock) + 100)
    told: list[TransferProgress] = []
    meter = ProgressMeter("x", 400, told.append)
    for done in (0, 50, 100, 200):
        meter.update(done)
    assert [m.done for m in told] == [0, 100, 200]  # the second came too soon
    assert (told[-1].rate, told[-1].seconds_left) == (100.0, 2.0)
    meter.update(200, "waiting")
    assert told[-1].rate is None and told[-1].note == "waiting"


def test_landing_never_replaces(tmp_path):
    target = tmp_path / "x"
    with PartialFile(target) as landing:
        landing.write(b"new")
        target.write_bytes(b"old")
        with pytest.raises(EtcdTuiError, match="will not be overwritten"):
            landing.commit()
    assert target.read_bytes() == b"old"
    assert (tmp_path / "x.part").read_bytes() == b"new"


def test_what_is_thrown_away_is_not_the_next_ones(tmp_path, monkeypatch):
    """Another etcdtui may begin as soon as the name is free."""
    target, unlink, nexts = tmp_path / "x", os.unlink, []

    def then_another_begins(path):
        unlink(path)
        if not nexts:
            nexts.append(PartialFile(target))
            nexts[0].write(b"whole")

    first = PartialFile(target)
    first.write(b"wrong")
    monkeypatch.setattr(os, "unlink", then_another_begins)
    first.discard()
    nexts[0].commit()
    assert target.read_bytes() == b"whole"


def test_a_part_that_a_crash_left_beside_what_landed_goes_and_no_other(tmp_path):
    for name in ("x", "y", "y.part", "z.part"):
        (tmp_path / name).write_bytes(b"new")
    os.link(tmp_path / "x", tmp_path / "x.part")
    assert (
        is_fully_written(tmp_path / "x")
        and is_fully_written(tmp_path / "y")
        and not is_fully_written(tmp_path / "z")
    )
    assert sorted(os.listdir(tmp_path)) == ["x", "y", "y.part", "z.part"]


def test_where_there_are_no_links_it_is_renamed(tmp_path, monkeypatch):
    def no_link(*_):
        raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(os, "link", no_link)
    with PartialFile(tmp_path / "x") as landing:
        landing.write(b"new")
        landing.commit()
    assert os.listdir(tmp_path) == ["x"]
    with PartialFile(tmp_path / "x") as landing, pytest.raises(EtcdTuiError, match="will not be overwritten"):
        landing.commit()


def test_a_link_in_the_way_is_not_followed(tmp_path):
    (tmp_path / "x.part").symlink_to(tmp_path / "elsewhere")
    with pytest.raises(LocalFileError, match=r"x\.part cannot be written"):
        PartialFile(tmp_path / "x")
    assert not (tmp_path / "elsewhere").exists()


def test_folders_are_made_for_us_alone(tmp_path):
    ensure_private_directory(tmp_path / "a" / "b")
    assert (tmp_path / "a" / "b").stat().st_mode & 0o777 == 0o700
    (tmp_path / "file").touch()
    with pytest.raises(LocalFileError, match="cannot be created"):
        ensure_private_directory(tmp_path / "file" / "b")
