"""Downloading from a host (this machine or a scripted fake), and writing local files safely."""

import hashlib
import os
import shutil
import subprocess
import threading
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
from etcdtui.stores import pipeline
from tests.support.backups.local_backups import make_reproducible_resources_archive
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS, write_snapshot_file


class ScriptedHost:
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
def local_runner():
    runner = LocalRunner("master1")
    yield runner
    runner.close()


@pytest.mark.parametrize("shell", ["dash", "bash", "busybox"])
@pytest.mark.parametrize("name", ["_STAT_SCRIPT", "_SHA256_SCRIPT", "_SEND_SCRIPT"])
def test_download_scripts_are_valid_in_every_shell(shell, name):
    program = shutil.which(shell)
    if not program:
        pytest.skip(f"no {shell} on this machine")
    args = [program, "sh"] if shell == "busybox" else [program]
    script = getattr(host_download, name).encode()
    result = subprocess.run([*args, "-n"], input=script, capture_output=True)
    assert (result.returncode, result.stderr) == (0, b"")


@pytest.mark.parametrize("tools", [("openssl",), ("sha256sum",), ("shasum",), ()])
def test_host_digest_uses_any_available_sha256_tool(tools, tmp_path, local_runner, monkeypatch):
    file = tmp_path / "file with 'odd' name"
    file.write_bytes(b"etcd")
    (tmp_path / "bin").mkdir()
    for tool in ("sh", "env", "perl", *tools):
        if not (program := shutil.which(tool)):
            pytest.skip(f"no {tool} on this machine")
        (tmp_path / "bin" / tool).symlink_to(program)
    sudo = ("env", f"PATH={tmp_path / 'bin'}")
    if tools:
        assert compute_digest_on_host(local_runner, sudo, str(file)) == hashlib.sha256(b"etcd").hexdigest()
    else:
        with pytest.raises(EtcdTuiError, match=r"cannot be read: .*shasum.*not found"):
            compute_digest_on_host(local_runner, sudo, str(file))


@pytest.mark.parametrize("tool", ["openssl", "sha256sum", "shasum"])
def test_backup_is_verified_on_the_host_with_any_available_sha256_tool(tool, tmp_path, local_runner):
    """A program that is missing must not look like damage."""
    write_snapshot_file(tmp_path, REAL_SNAPSHOTS["3.5.1"], "snapshot_2026-09-21_020000.db")
    (tmp_path / "static_kuberesources_2026-09-21_020000.tar.gz").write_bytes(
        make_reproducible_resources_archive()
    )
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
        if not (program := shutil.which(name)):
            pytest.skip(f"no {name} on this machine")
        (tmp_path / "bin" / name).symlink_to(program)
    sudo = ("env", f"PATH={tmp_path / 'bin'}")
    (file_set,) = verify_on_host.list_backup_directory(local_runner, sudo, str(tmp_path)).backups
    assert verify_on_host.verify_files(local_runner, sudo, file_set).checksum_matches is True


def download_file(runner, source, target, *, size, digest=None, **more):
    """Download a single file under its own name."""
    (downloaded,) = download_from_host(
        runner, [HostFileSpec(str(source), size, digest)], target.parent, **more
    )
    return downloaded


@pytest.mark.parametrize("name", ["snapshot.db", "resources.tar.gz"])
@pytest.mark.parametrize("has_trailer", [True, False])
def test_snapshot_is_hashed_on_the_host_only_if_it_has_no_valid_sha256_trailer(
    name, has_trailer, tmp_path, local_runner, monkeypatch
):
    digest_calls = []
    monkeypatch.setattr(
        host_download,
        "compute_digest_on_host",
        lambda *args: digest_calls.append(args) or compute_digest_on_host(*args),
    )
    content = os.urandom(3 * BLOCK_BYTES)
    content += hashlib.sha256(content).digest() if has_trailer else bytes(32)
    (tmp_path / name).write_bytes(content)
    downloaded = download_file(
        local_runner, str(tmp_path / name), tmp_path / "here" / name, size=len(content)
    )
    assert downloaded.sha256 == hashlib.sha256(content).hexdigest()
    assert len(digest_calls) == (name.endswith(".db") and not has_trailer)


def test_download_raises_sudo_refused_when_sudo_needs_a_password(tmp_path):
    host = ScriptedHost((1, b"", b"sudo: a password is required\n"))
    with pytest.raises(
        SudoRefused, match=r"sudo on master1 refused the command: sudo: a password is required"
    ):
        download_file(host, "/b/x", tmp_path / "here" / "x", size=5, sudo=("sudo", "-n"))


@pytest.fixture
def clock(monkeypatch):
    """Makes the delays between retries pass at once."""
    delays = []
    clock = SimpleNamespace(monotonic=lambda: sum(delays), sleep=delays.append)
    monkeypatch.setattr(pipeline, "time", clock)
    return clock


def test_download_gives_up_after_the_retry_timeout(tmp_path, clock):
    updates: list[TransferProgress] = []
    host = ScriptedHost(*[ConnectionRefused("master1 refuses the connection.")] * 9)
    with pytest.raises(
        ConnectionDropped, match=r"x could not be fetched from master1: .* refuses the connection"
    ):
        download_file(
            host,
            "/b/x",
            tmp_path / "here" / "x",
            size=5,
            retry_timeout=0.4,
            progress=updates.append,
            clock=clock.monotonic,
        )
    assert updates[0].note == "master1 refuses the connection. Trying again in 0.5 s."


def test_local_hashing_time_does_not_count_toward_the_retry_timeout(tmp_path, monkeypatch, clock):
    """Hashing a large file takes minutes. A dropped connection after that is still the first failure."""
    target, digest = tmp_path / "here" / "x", hashlib.sha256(b"whole").hexdigest()
    ensure_private_directory(target.parent)
    target.write_bytes(b"whole")
    monkeypatch.setattr(pipeline, "compute_sha256", lambda *_: clock.sleep(0.5) or digest)
    host = ScriptedHost(ConnectionRefused("no."), (0, digest.encode(), b""))
    assert (
        download_file(host, "/b/x", target, size=5, retry_timeout=0.4, clock=clock.monotonic).sha256 == digest
    )


def test_stall_after_a_snapshots_last_byte_uses_the_short_timeout(tmp_path, monkeypatch):
    """A snapshot contains its own digest, so there is no slow hashing on the host to wait for."""
    monkeypatch.setattr(host_download, "_STALL_TIMEOUT", 0.1)
    monkeypatch.setattr(host_download, "_DIGEST_TIMEOUT", 0.9)
    remaining = [b"whole"]

    def receive(timeout):
        if remaining:
            return remaining.pop()
        raise TimedOut("master1 sent no data.")

    host = ScriptedHost((0, b"5 version\n", b""))
    host.stream = lambda *_, **__: SimpleNamespace(receive=receive, close=lambda: None)
    with pytest.raises(ConnectionDropped, match=r"sent nothing for 0\.1 s"):
        download_file(host, "/b/snapshot.db", tmp_path / "here" / "snapshot.db", size=5, retry_timeout=0)


def test_cancelling_interrupts_the_wait_between_retries(tmp_path):
    stop = threading.Event()
    host = ScriptedHost(*[ConnectionRefused("no.")] * 9)
    with pytest.raises(Cancelled, match="was stopped"):
        download_file(
            host, "/b/x", tmp_path / "here" / "x", size=5, cancelled=stop, progress=lambda _: stop.set()
        )


def test_dd_statistics_are_not_reported_as_an_error():
    noise = b"3+1 records in\n3+1 records out\n3 bytes (3 B) copied, 1 s, 3 B/s\netcdtui-sha256 ab -\n"
    assert host_download._find_error_line(noise) == ""
    assert host_download._find_error_line(b"dd: error reading 'x': Input/output error\n" + noise).endswith(
        "output error"
    )


def test_progress_meter_reports_rate_and_time_left(monkeypatch):
    clock = iter([0.0, 0.05, 1.0, 2.0, 3.0])
    monkeypatch.setattr("etcdtui.local_files.time.monotonic", lambda: next(clock) + 100)
    updates: list[TransferProgress] = []
    meter = ProgressMeter("x", 400, updates.append)
    for byte_count in (0, 50, 100, 200):
        meter.update(byte_count)
    assert [m.done for m in updates] == [0, 100, 200]  # the second came too soon
    assert (updates[-1].rate, updates[-1].seconds_left) == (100.0, 2.0)
    meter.update(200, "waiting")
    assert updates[-1].rate is None and updates[-1].note == "waiting"


def test_committing_a_partial_file_never_overwrites_an_existing_file(tmp_path):
    target = tmp_path / "x"
    with PartialFile(target) as partial_file:
        partial_file.write(b"new")
        target.write_bytes(b"old")
        with pytest.raises(EtcdTuiError, match="will not be overwritten"):
            partial_file.commit()
    assert target.read_bytes() == b"old"
    assert (tmp_path / "x.part").read_bytes() == b"new"


def test_discarding_a_partial_file_does_not_delete_that_of_the_next_writer(tmp_path, monkeypatch):
    """Another etcdtui may begin as soon as the name is free."""
    target, unlink, next_writers = tmp_path / "x", os.unlink, []

    def unlink_and_start_writer(path):
        unlink(path)
        if not next_writers:
            next_writers.append(PartialFile(target))
            next_writers[0].write(b"whole")

    first = PartialFile(target)
    first.write(b"wrong")
    monkeypatch.setattr(os, "unlink", unlink_and_start_writer)
    first.discard()
    next_writers[0].commit()
    assert target.read_bytes() == b"whole"


def test_leftover_part_file_is_removed_only_if_hard_linked_to_the_target(tmp_path):
    for name in ("x", "y", "y.part", "z.part"):
        (tmp_path / name).write_bytes(b"new")
    os.link(tmp_path / "x", tmp_path / "x.part")
    assert (
        is_fully_written(tmp_path / "x")
        and is_fully_written(tmp_path / "y")
        and not is_fully_written(tmp_path / "z")
    )
    assert sorted(os.listdir(tmp_path)) == ["x", "y", "y.part", "z.part"]


def test_partial_file_is_committed_by_renaming_if_hard_links_are_unsupported(tmp_path, monkeypatch):
    def no_link(*_):
        raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(os, "link", no_link)
    with PartialFile(tmp_path / "x") as partial_file:
        partial_file.write(b"new")
        partial_file.commit()
    assert os.listdir(tmp_path) == ["x"]
    with (
        PartialFile(tmp_path / "x") as partial_file,
        pytest.raises(EtcdTuiError, match="will not be overwritten"),
    ):
        partial_file.commit()


def test_symlink_at_the_partial_file_path_is_not_followed(tmp_path):
    (tmp_path / "x.part").symlink_to(tmp_path / "elsewhere")
    with pytest.raises(LocalFileError, match=r"x\.part cannot be written"):
        PartialFile(tmp_path / "x")
    assert not (tmp_path / "elsewhere").exists()


def test_directory_is_created_with_private_permissions(tmp_path):
    ensure_private_directory(tmp_path / "a" / "b")
    assert (tmp_path / "a" / "b").stat().st_mode & 0o777 == 0o700
    (tmp_path / "file").touch()
    with pytest.raises(LocalFileError, match="cannot be created"):
        ensure_private_directory(tmp_path / "file" / "b")
