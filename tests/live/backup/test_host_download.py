"""Downloads from a real sshd: dropped connections, cancels, changed files, full disks and concurrent runs."""

import contextlib
import hashlib
import os
import random
import signal
import stat
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, CommandFailed, ConnectionDropped, NotAllowed, UnexpectedOutput
from etcdtui.local_files import BLOCK_BYTES, LocalFileError, TransferProgress
from etcdtui.remote.command_wrapping import START_MARKER
from etcdtui.remote.host_download import FetchedHostFile, HostFileSpec, download_from_host
from etcdtui.remote.local import LocalRunner
from tests.live.ssh_servers import SSHD, Sshd, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = [
    pytest.mark.live,
    pytest.mark.tier("ci"),
    pytest.mark.skipif(not SSHD, reason="no sshd on this machine"),
]

SIZE = 24 * BLOCK_BYTES + 12345


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with stop_on_exit(Sshd(tmp_path_factory.mktemp("sshd"))) as server:
        yield server


@pytest.fixture
def runner(server):
    runner = server.runner()
    yield runner
    runner.close()


@pytest.fixture(scope="module")
def content():
    return random.Random(7).randbytes(SIZE)  # no piece ends with the start of a marker


@pytest.fixture
def source(tmp_path, content):
    path = tmp_path / "host" / "snapshot_2026-11-23_020000.db"
    path.parent.mkdir()
    path.write_bytes(content)
    return path


@pytest.fixture
def target(tmp_path, source):
    return tmp_path / "here" / source.name


def fetch_file(runner, source, target, *, size, digest=None, **options):
    """Download a single file under its own name."""
    assert Path(source).name == target.name
    (fetched,) = download_from_host(
        runner, [HostFileSpec(str(source), size, digest)], target.parent, **options
    )
    return fetched


def get_mode(path):
    return stat.S_IMODE(path.stat().st_mode)


@pytest.fixture(autouse=True)
def report_every_block(monkeypatch):
    """Faults are made at a reported size. On a fast machine the next report would be the last."""
    monkeypatch.setattr("etcdtui.local_files._PROGRESS_INTERVAL", 0.0)


def test_downloaded_file_is_identical_private_and_reports_progress(runner, source, target, content):
    reports: list[TransferProgress] = []
    fetched = fetch_file(runner, str(source), target, size=SIZE, progress=reports.append)
    assert fetched == FetchedHostFile(target, SIZE, hashlib.sha256(content).hexdigest())
    assert target.read_bytes() == content
    assert (get_mode(target), get_mode(target.parent)) == (0o600, 0o700)
    assert os.listdir(target.parent) == [target.name]
    assert reports[-1].done == reports[-1].total == SIZE
    assert [m.done for m in reports] == sorted(m.done for m in reports)


def test_empty_and_single_byte_files_are_downloaded(runner, tmp_path):
    for count in (0, 1):
        path = tmp_path / f"file{count}"
        path.write_bytes(b"x" * count)
        assert fetch_file(runner, str(path), tmp_path / "here" / path.name, size=count).size == count
        assert (tmp_path / "here" / path.name).stat().st_size == count


STALLING_SUDO_SCRIPT = """#!/bin/sh
# Stalls the first transfer after {at} bytes.
case "$*" in *send-file*) ;; *) exec "$@";; esac
if [ -e {flag} ]; then exec "$@"; fi
: >{flag}
"$@" | head -c {at}
exec sleep 60
"""


@pytest.mark.parametrize("share", [0.1, 0.5, 0.99])
def test_download_resumes_at_the_last_block_after_the_connection_drops(
    server, runner, source, target, content, share, tmp_path
):
    offset = int(SIZE * share)
    sudo = tmp_path / "sudo"
    sudo.write_text(STALLING_SUDO_SCRIPT.format(at=offset + len(START_MARKER), flag=tmp_path / "flag"))
    sudo.chmod(0o755)
    reports: list[TransferProgress] = []

    def on_progress(report: TransferProgress) -> None:
        reports.append(report)
        if report.done == offset and not report.note:
            server.signal(signal.SIGKILL, *server.sessions())

    logins = server.logins()
    fetch_file(runner, str(source), target, size=SIZE, sudo=(str(sudo),), progress=on_progress)
    assert target.read_bytes() == content
    assert server.logins() >= logins + 2  # one before, one after
    dropped = next(i for i, report in enumerate(reports) if report.note)
    assert reports[dropped].done == offset and "Trying again in 0.5 s" in reports[dropped].note
    assert (
        reports[dropped + 1].done == offset // BLOCK_BYTES * BLOCK_BYTES
    )  # not from zero, not more than a block again


def test_download_gives_up_on_an_unreachable_host_and_resumes_later(tmp_path, source, target, content):
    with stop_on_exit(Sshd(tmp_path / "mortal")) as server:
        runner = server.runner()
        half = SIZE // 2

        def on_progress(report: TransferProgress) -> None:
            if report.done >= half and server.process and not report.note:
                server.stop()

        with pytest.raises(
            ConnectionDropped, match=r"could not be fetched from master1: no data arrived for"
        ) as failed:
            fetch_file(runner, str(source), target, size=SIZE, progress=on_progress, retry_timeout=1.0)
        assert "the next attempt resumes from there" in failed.value.hint
        kept_bytes = target.with_name(target.name + ".part").stat().st_size
        assert (
            kept_bytes >= half // BLOCK_BYTES * BLOCK_BYTES and not target.exists()
        )  # each attempt begins at a whole block
        server.start()
        runner.reconnect()
        reports: list[TransferProgress] = []
        fetch_file(runner, str(source), target, size=SIZE, progress=reports.append)
        assert reports[0].done >= kept_bytes // BLOCK_BYTES * BLOCK_BYTES
        assert target.read_bytes() == content
        runner.close()


def test_cancelled_download_keeps_the_partial_file_and_can_resume(runner, source, target, content):
    stop = threading.Event()

    def on_progress(report: TransferProgress) -> None:
        if report.done > 8 * BLOCK_BYTES:
            stop.set()

    with pytest.raises(Cancelled, match="was stopped") as stopped:
        fetch_file(runner, str(source), target, size=SIZE, progress=on_progress, cancelled=stop)
    part = target.with_name(target.name + ".part")
    assert str(part) in stopped.value.hint
    assert 8 * BLOCK_BYTES < part.stat().st_size <= SIZE and not target.exists()
    assert get_mode(part) == 0o600
    fetch_file(runner, str(source), target, size=SIZE)
    assert target.read_bytes() == content


def test_partial_file_with_other_content_is_discarded(runner, source, target, content):
    target.parent.mkdir(mode=0o700)
    target.with_name(target.name + ".part").write_bytes(b"something else" * BLOCK_BYTES)
    fetch_file(runner, str(source), target, size=SIZE)
    assert target.read_bytes() == content


def test_download_fails_when_the_source_is_modified_meanwhile(runner, source, target):
    def same_size(report: TransferProgress) -> None:
        if report.done > 4 * BLOCK_BYTES and source.stat().st_size == SIZE:
            with source.open("r+b") as file:
                file.write(b"changed")

    with pytest.raises(NotAllowed, match="changed while it was being fetched"):
        fetch_file(runner, str(source), target, size=SIZE, progress=same_size)
    assert os.listdir(target.parent) == []


def test_download_fails_when_the_source_grows_or_shrinks(runner, source, target):
    with pytest.raises(NotAllowed, match=r"changed size from 23M to 24M"):
        fetch_file(runner, str(source), target, size=23 * BLOCK_BYTES)

    def shrink(report: TransferProgress) -> None:
        os.truncate(source, BLOCK_BYTES)

    with pytest.raises(NotAllowed, match=r"changed size from 24M to 1\.0M|changed while"):
        fetch_file(runner, str(source), target, size=SIZE, progress=shrink)
    assert not target.exists()


def test_download_with_a_wrong_digest_is_rejected_and_deleted(runner, source, target):
    with pytest.raises(UnexpectedOutput, match="was corrupted in transit"):
        fetch_file(runner, str(source), target, size=SIZE, digest="0" * 64)
    assert os.listdir(target.parent) == []


def test_existing_local_file_is_reused_if_identical_and_never_overwritten(runner, source, target, content):
    target.parent.mkdir(mode=0o700)
    target.write_bytes(b"mine")
    with pytest.raises(NotAllowed, match="already exists and will not be overwritten"):
        fetch_file(runner, str(source), target, size=SIZE)
    assert target.read_bytes() == b"mine"
    target.write_bytes(content)
    before = target.stat()
    assert fetch_file(runner, str(source), target, size=SIZE).path == target
    assert target.stat().st_ino == before.st_ino


def test_target_directory_that_others_can_read_is_refused(runner, source, tmp_path):
    tmp_path.joinpath("open").mkdir(mode=0o755)
    with pytest.raises(NotAllowed, match=r"accessible to others \(mode 755\)"):
        fetch_file(runner, str(source), tmp_path / "open" / source.name, size=SIZE)


def test_download_of_a_missing_file_fails_with_no_such_file(runner, target):
    with pytest.raises(CommandFailed, match=r"/no/such on master1 cannot be read: .*No such file"):
        download_from_host(runner, [HostFileSpec("/no/such", 5)], target.parent)


def test_second_download_of_a_file_is_refused_while_the_first_is_running(server, source, target, content):
    runners = [server.runner(), server.runner()]
    inside, proceed = threading.Event(), threading.Event()

    def first(report: TransferProgress) -> None:
        inside.set()
        assert proceed.wait(WAIT_TIMEOUT)

    thread = threading.Thread(
        target=fetch_file, args=(runners[0], source, target), kwargs={"size": SIZE, "progress": first}
    )
    thread.start()
    try:
        assert inside.wait(WAIT_TIMEOUT)
        with pytest.raises(NotAllowed, match="Another etcdtui process is writing"):
            fetch_file(runners[1], str(source), target, size=SIZE)
    finally:
        proceed.set()
        thread.join()
        for runner in runners:
            runner.close()
    assert target.read_bytes() == content


@pytest.fixture
def small_disk(tmp_path):
    """A disk of 12 MiB."""
    directory = tmp_path / "small"
    directory.mkdir()
    if subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=12m,mode=700", "tmpfs", directory], capture_output=True
    ).returncode:
        pytest.skip("no disk can be mounted here")
    yield directory
    subprocess.run(["umount", "-l", directory], check=True)


def test_download_is_refused_up_front_when_disk_space_is_short(runner, source, small_disk):
    with pytest.raises(LocalFileError, match=r"has 12M free, but 24M is needed"):
        fetch_file(runner, str(source), small_disk / source.name, size=SIZE)
    assert os.listdir(small_disk) == []


def test_download_that_fills_the_disk_resumes_once_space_is_added(
    runner, source, small_disk, content, monkeypatch
):
    monkeypatch.setattr("etcdtui.remote.host_download.require_free_space", lambda directory, count: None)
    target = small_disk / source.name
    with pytest.raises(LocalFileError, match="No space left on device") as full:
        fetch_file(runner, str(source), target, size=SIZE)
    assert "are kept in" in full.value.hint and full.value.disk_full
    subprocess.run(["mount", "-o", "remount,size=40m", small_disk], check=True)
    reports: list[TransferProgress] = []
    fetch_file(runner, str(source), target, size=SIZE, progress=reports.append)
    assert reports[0].done >= 10 * BLOCK_BYTES
    assert target.read_bytes() == content


# --- sets -------------------------------------------------------------------------------------------------


@pytest.fixture
def pair(source, content):
    tar = source.with_name("static_kuberesources_2026-11-23_020000.tar.gz")
    tar.write_bytes(content[: 3 * BLOCK_BYTES + 7])
    return [HostFileSpec(str(source), SIZE), HostFileSpec(str(tar), 3 * BLOCK_BYTES + 7)]


def test_files_downloaded_together_get_their_final_names_only_when_all_have_arrived(
    runner, pair, tmp_path, monkeypatch
):
    directory = tmp_path / "sets"
    os.rename(pair[1].path, pair[1].path + ".away")
    with pytest.raises(CommandFailed, match="No such file"):
        download_from_host(runner, pair, directory)
    assert os.listdir(directory) == [pair[0].name + ".part"]
    os.rename(pair[1].path + ".away", pair[1].path)
    reports: list[TransferProgress] = []
    fetched = download_from_host(runner, pair, directory, progress=reports.append)
    assert reports[0].done >= 24 * BLOCK_BYTES  # the first file was already complete
    assert sorted(os.listdir(directory)) == sorted(s.name for s in pair)
    assert all(get_mode(directory / name) == 0o600 for name in os.listdir(directory))
    assert [f.path.name for f in fetched] == [s.name for s in pair]
    assert download_from_host(runner, pair, directory) == fetched


KILL_SCRIPT = """
import os, signal, sys
from pathlib import Path
from etcdtui import local_files
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.host_download import HostFileSpec, download_from_host
name, when, directory, *paths = sys.argv[1:]
original, count = getattr(local_files.PartialFile, name), 0
def once(self, *args):
    global count
    count += 1
    if count == int(when):
        os.kill(os.getpid(), signal.SIGKILL)
    return original(self, *args)
setattr(local_files.PartialFile, name, once)
sources = [HostFileSpec(p, os.path.getsize(p)) for p in paths]
download_from_host(LocalRunner(), sources, Path(directory))
"""


@pytest.mark.parametrize(
    ("name", "when"),
    [
        ("write", 9),
        ("sync", 1),
        ("sync", 2),
        ("commit", 1),
        ("commit", 2),
        ("_unlink_part", 1),
        ("_unlink_part", 2),
    ],
)
def test_download_killed_in_any_phase_completes_on_the_next_attempt(pair, tmp_path, content, name, when):
    directory = tmp_path / "sets"
    paths = [s.path for s in pair]
    result = subprocess.run(
        [sys.executable, "-c", KILL_SCRIPT, name, str(when), str(directory), *paths],
        cwd=Path(__file__).parents[3],
    )
    assert result.returncode == -signal.SIGKILL
    with contextlib.closing(LocalRunner()) as runner:
        download_from_host(runner, pair, directory)
    assert sorted(os.listdir(directory)) == sorted(s.name for s in pair)
    assert (directory / pair[0].name).read_bytes() == content


def test_file_size_limit_raises_a_local_error_and_keeps_the_partial_file(source, target):
    """The limit is set in a separate process."""
    code = (
        "import resource, sys\nfrom pathlib import Path\nfrom etcdtui.remote.local import LocalRunner\n"
        "from etcdtui.remote.host_download import HostFileSpec, download_from_host\n"
        f"resource.setrlimit(resource.RLIMIT_FSIZE, ({8 * BLOCK_BYTES},) * 2)\n"
        "files = [HostFileSpec(sys.argv[1], int(sys.argv[3]))]\n"
        "try:\n    download_from_host(LocalRunner(), files, Path(sys.argv[2]).parent)\n"
        "except Exception as exc:\n    print(type(exc).__name__, exc)\n"
    )
    result = subprocess.run(
        [sys.executable, "-c", code, str(source), str(target), str(SIZE)],
        capture_output=True,
        text=True,
        cwd=Path(__file__).parents[3],
    )
    assert result.stdout.startswith("LocalFileError") and "File too large" in result.stdout, (
        result.stdout + result.stderr
    )
    assert target.with_name(target.name + ".part").stat().st_size == 8 * BLOCK_BYTES
