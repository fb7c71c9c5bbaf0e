"""Backups restored into a temporary etcd: good ones match their verification, and bad ones are refused."""

from __future__ import annotations

import contextlib
import json
import os
import random
import signal
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.child_processes import processes
from etcdtui.child_processes.etcd_binaries import EtcdBinaries
from etcdtui.child_processes.processes import find_processes_with_variable, make_python_environment
from etcdtui.errors import Cancelled, ConfigError
from etcdtui.local_files import LocalFileError
from etcdtui.model.backups.verification import CheckOutcome
from etcdtui.procedures.backup import manifests, rehearsal
from etcdtui.procedures.backup.rehearsal import RehearsalResult, rehearse_restore
from etcdtui.remote import scratch_etcd
from tests.data.record import found_binaries
from tests.shelved import placed
from tests.snapshotfiles import RAISED, REAL, database, mutated, resealed, written
from tests.waiting import GIVE_UP, until

pytestmark = pytest.mark.live
FOUND = found_binaries()
ROOT = Path(__file__).parents[2]
STAMP = "2026-11-23_020004"
VALUE = b"00000003"  # a value in the recorded snapshots


def binaries(version: str) -> EtcdBinaries:
    folder = FOUND[version]
    tool = folder / "etcdutl"
    return EtcdBinaries(folder / "etcd", folder / "etcdctl", tool if tool.exists() else None, version)


NEWEST = next((version for version in reversed(sorted(FOUND)) if version in REAL), "")


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The temporary directory of rehearsals. Its path is short enough for a socket name."""
    import tempfile

    made = Path(tempfile.mkdtemp(prefix="rh-", dir="/tmp"))
    monkeypatch.setattr(tempfile, "tempdir", str(made))
    monkeypatch.setenv("TMPDIR", str(made))
    yield made  # type: ignore[misc]
    left = sorted(made.iterdir())
    made.rmdir() if not left else None
    assert left == []


def tried(path: Path, using: EtcdBinaries | None = None) -> RehearsalResult:
    def find() -> EtcdBinaries:
        return using or binaries(NEWEST)

    return rehearse_restore(path, find, lambda *_: None, lambda: False)


@pytest.mark.parametrize("version", [version for version in FOUND if version in REAL])
def test_a_good_one_is_what_was_proven(version: str, tmp_path: Path) -> None:
    done = tried(written(tmp_path, REAL[version]), binaries(version))
    assert done.outcome is CheckOutcome.OK, done.message
    assert f"Restored with etcd {version}, it matches the backup: revision 9, 74 live keys" in done.message
    assert [check.name for check in done.checks] == ["etcd's hash", "revision", "keys", "objects"]
    assert all(check.ok for check in done.checks) and done.manifest_note == ""


@pytest.mark.parametrize("version", [version for version in FOUND if version in REAL])
def test_a_database_copy_is_restored_without_a_digest(version: str, tmp_path: Path) -> None:
    done = tried(written(tmp_path, database(REAL[version], 40, 41, 8), "db"), binaries(version))
    assert done.outcome is CheckOutcome.OK, done.message
    assert "--skip-hash-check" in done.hint


@pytest.mark.skipif(not NEWEST.startswith("3.5"), reason="no etcd 3.5 here")
def test_one_with_a_raised_revision_is_what_was_proven(tmp_path: Path) -> None:
    done = tried(written(tmp_path, RAISED))
    assert done.outcome is CheckOutcome.OK, done.message
    assert "revision 1,000,000,007, 4 live keys" in done.message


@pytest.mark.parametrize(
    "damage",
    [
        lambda good: good[:9000] + bytes([good[9000] ^ 1]) + good[9001:],
        lambda good: good[:-32],
        lambda good: good[: len(good) // 2],
        lambda good: good[:8192] + bytes(4096) + good[12288:],
        lambda good: good + b"more",
        lambda good: b"",
    ],
)
def test_a_bad_one_is_refused_before_anything_is_started(
    damage: Callable[[bytes], bytes], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scratch_etcd.ScratchEtcd, "__enter__", lambda self: pytest.fail("etcd was started"))
    done = tried(written(tmp_path, damage(REAL[NEWEST])))
    assert done.outcome is CheckOutcome.FAILED and "was not restored" in done.message


def test_bad_ones_at_random(tmp_path: Path) -> None:
    """With a recomputed digest, etcd must be able to restore whatever passes the verification."""
    pick = random.Random(5)
    for _ in range(40):
        damaged = mutated(REAL[NEWEST], pick)
        if damaged != REAL[NEWEST]:
            assert tried(written(tmp_path, damaged)).outcome is CheckOutcome.FAILED
    sealed = [tried(written(tmp_path, resealed(mutated(REAL[NEWEST], pick)))).outcome for _ in range(4)]
    assert CheckOutcome.NOT_APPLICABLE not in sealed


def swapped(folder: Path, snapshot: Path) -> EtcdBinaries:
    """Return binaries whose etcdutl restores ``snapshot`` instead of the requested file."""
    real = binaries(NEWEST)
    script = folder / "etcdutl"
    script.write_text(
        f'#!/bin/sh\nif [ "$2" = restore ]; then shift 3; set -- snapshot restore {snapshot} "$@"; fi\n'
        f'exec {real.etcdutl or real.etcdctl} "$@"\n'
    )
    script.chmod(0o755)
    return replace(real, etcdutl=script)


def test_what_is_restored_to_something_else_is_found_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rehearsal, "SAMPLED_KEYS", 1000)  # one value is changed: it must be among them
    other = resealed(REAL[NEWEST].replace(VALUE, bytes(len(VALUE))))
    assert other != REAL[NEWEST]
    (tmp_path / "other").mkdir()
    using = swapped(tmp_path, written(tmp_path / "other", other))
    backup = placed(tmp_path, STAMP, NEWEST)
    assert backup.file_set.snapshot is not None
    done = tried(Path(backup.file_set.directory) / backup.file_set.snapshot.name, using)
    assert done.outcome is CheckOutcome.FAILED and "it does NOT match the backup" in done.message
    _, manifest = manifests.load_manifest(Path(backup.file_set.directory))
    assert not manifest.is_good  # nobody relies on it any more


def test_the_result_goes_into_the_manifest_once(tmp_path: Path) -> None:
    backup = placed(tmp_path, STAMP, NEWEST)
    assert backup.file_set.snapshot is not None and backup.manifest is not None
    path = Path(backup.file_set.directory) / backup.file_set.snapshot.name
    before = path.read_bytes()
    for _ in range(2):
        done = tried(path)
        assert done.outcome is CheckOutcome.OK and "saved in snapshot_" in done.manifest_note
    _, manifest = manifests.load_manifest(Path(backup.file_set.directory))
    (check,) = [check for check in manifest.checks if check.name == "restored"]
    assert check.ok and f"etcd {NEWEST}" in check.details and check.details[0].startswith("rehearsed 20")
    assert manifest.is_good and len(manifest.checks) == len(backup.manifest.checks) + 1
    assert path.read_bytes() == before


def test_another_file_than_its_manifest_names_is_not_restored(tmp_path: Path) -> None:
    backup = placed(tmp_path, STAMP, NEWEST)
    assert backup.file_set.snapshot is not None
    path = Path(backup.file_set.directory) / backup.file_set.snapshot.name
    path.write_bytes(REAL[next(version for version in REAL if version != NEWEST)])
    done = tried(path)
    assert (
        done.outcome is CheckOutcome.FAILED
        and "differs from that of the file that was verified" in done.message
    )
    assert not manifests.load_manifest(path.parent)[1].is_good


def saying(folder: Path, words: str) -> EtcdBinaries:
    """Return binaries whose etcd only runs these shell commands."""
    script = folder / "etcd"
    script.write_text(f"#!/bin/sh\n{words}\n")
    script.chmod(0o755)
    return replace(binaries(NEWEST), etcd=script)


@pytest.mark.parametrize(
    ("words", "outcome", "says"),
    [
        (
            'echo \'{"level":"panic","msg":"failed to recover v3 backend","error":"bad"}\' >&2; exit 2',
            CheckOutcome.FAILED,
            "The restored etcd exited with code 2: failed to recover v3 backend: bad.",
        ),
        ("echo 'write: no space left on device' >&2; exit 1", CheckOutcome.NOT_APPLICABLE, "no space left"),
        ("kill -9 $$", CheckOutcome.NOT_APPLICABLE, "was killed by SIGKILL"),
    ],
)
def test_an_etcd_that_dies_is_told_with_its_last_words(
    words: str, outcome: CheckOutcome, says: str, tmp_path: Path
) -> None:
    done = tried(written(tmp_path, REAL[NEWEST]), saying(tmp_path, words))
    assert done.outcome is outcome and says in done.message


def test_what_could_not_be_tried_says_why_and_is_no_verdict(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    backup = placed(tmp_path, STAMP, NEWEST)
    assert backup.file_set.snapshot is not None and backup.manifest is not None
    path = Path(backup.file_set.directory) / backup.file_set.snapshot.name

    def none() -> EtcdBinaries:
        raise ConfigError("This machine has no etcd.", "Install one.")

    done = rehearse_restore(path, none, lambda *_: None, lambda: False)
    assert done.outcome is CheckOutcome.NOT_APPLICABLE and "has no etcd" in done.message and done.hint
    done = tried(path, replace(binaries(NEWEST), version="3.3.27"))
    assert done.outcome is CheckOutcome.NOT_APPLICABLE and "too old to restore" in done.message

    def full(folder: Path, count: int, hint: str) -> None:
        raise LocalFileError("/tmp has 1M free, and 160M are needed.", hint, disk_full=True)

    monkeypatch.setattr(scratch_etcd, "require_free_space", full)
    done = tried(path)
    assert done.outcome is CheckOutcome.NOT_APPLICABLE and "TMPDIR" in done.hint
    assert manifests.load_manifest(path.parent)[1] == backup.manifest
    assert tried(tmp_path / "nosuch.db").outcome is CheckOutcome.NOT_APPLICABLE


def test_nobody_else_gets_in_and_no_port_is_opened(tmp_path: Path) -> None:
    with scratch_etcd.ScratchEtcd(binaries(NEWEST), lambda: False) as etcd:
        etcd.restore(written(tmp_path, REAL[NEWEST]))
        etcd.start()
        assert etcd.directory.stat().st_mode & 0o777 == 0o700
        assert etcd._etcd is not None
        inodes = set()
        for fd in Path(f"/proc/{etcd._etcd.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):  # closed since it was listed
                found = os.readlink(fd)
                if found.startswith("socket:["):
                    inodes.add(found[8:-1])
        assert inodes  # it listens on Unix sockets
        for table in ("tcp", "tcp6", "udp", "udp6"):
            lines = Path(f"/proc/net/{table}").read_text().splitlines()[1:]
            assert not [line for line in lines if line.split()[9] in inodes], table
        assert etcd.read_revision() == 9


def test_stopped_in_the_middle_nothing_is_left(tmp_path: Path) -> None:
    asked: list[str] = []
    with pytest.raises(Cancelled, match="was stopped"):
        rehearse_restore(
            written(tmp_path, REAL[NEWEST]),
            lambda: binaries(NEWEST),
            lambda what, *_: asked.append(what),
            lambda: any(what.startswith("starting") for what in asked),
        )


def etcdtui(*words: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, "-m", "etcdtui", "rehearse", *words, "--etcd-dir", str(FOUND[NEWEST])],
        cwd=ROOT,
        env=make_python_environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_however_the_program_ends_its_etcd_is_gone(number: int, tmp_path: Path, folder: Path) -> None:
    process = etcdtui(str(written(tmp_path, REAL[NEWEST])))
    assert process.stdout is not None
    line = next(line for line in process.stdout if "restoring" in line or "starting" in line)
    assert line
    os.kill(process.pid, number)
    process.communicate(timeout=GIVE_UP)
    assert process.returncode == (130 if number == signal.SIGINT else -signal.SIGKILL)
    until_nothing_is_left(folder)


UNTOLD = """
import os, signal, sys
from etcdtui.child_processes.reaper import Reaper
pids = []
def register(self, pid):
    pids.append(pid)
    if len(pids) == 2:  # the first child only inspects the snapshot; the second restores it
        os.kill(os.getpid(), signal.SIGKILL)
Reaper.register_process_tree = register
from etcdtui.cli.main import main
sys.exit(main(sys.argv[1:]))
"""


def test_killed_before_anybody_was_told_of_its_child_nothing_is_left(tmp_path: Path, folder: Path) -> None:
    """A snapshot holds every secret: no data of it may stay behind."""
    real, slow = binaries(NEWEST), tmp_path / "slow"
    assert real.etcdutl is not None
    slow.mkdir()
    for program in (real.etcd, real.etcdctl):
        (slow / program.name).symlink_to(program)
    # The restore is delayed until the directory would have been removed.
    (slow / "etcdutl").write_text(f'#!/bin/sh\n[ "$2" != restore ] || sleep 2\nexec {real.etcdutl} "$@"\n')
    (slow / "etcdutl").chmod(0o755)
    words = ["rehearse", "--etcd-dir", str(slow), str(written(tmp_path, REAL[NEWEST]))]
    done = subprocess.run([sys.executable, "-c", UNTOLD, *words], timeout=GIVE_UP)
    assert done.returncode == -signal.SIGKILL
    until_nothing_is_left(folder)


UNMARKED = """
import os, signal, subprocess, sys
from etcdtui.child_processes.processes import MARKER_VARIABLE
from etcdtui.cli.main import main
class Starved(subprocess.Popen):
    def __init__(self, args, **options):
        if "restore" not in args:
            return super().__init__(args, **options)
        mark = options["env"].pop(MARKER_VARIABLE)
        late = ["sh", "-c", 'sleep 2; cd /; exec env "$@"', "sh", f"{MARKER_VARIABLE}={mark}", *args]
        super().__init__(late, **options)
        os.kill(os.getpid(), signal.SIGKILL)
subprocess.Popen = Starved
sys.exit(main(sys.argv[1:]))
"""


def test_killed_before_its_child_shows_the_mark_nothing_is_left(tmp_path: Path, folder: Path) -> None:
    """The marker only appears with exec, which a busy machine delays."""
    words = ["rehearse", "--etcd-dir", str(FOUND[NEWEST]), str(written(tmp_path, REAL[NEWEST]))]
    done = subprocess.run([sys.executable, "-c", UNMARKED, *words], timeout=GIVE_UP)
    assert done.returncode == -signal.SIGKILL
    until_nothing_is_left(folder)


def until_nothing_is_left(folder: Path) -> None:
    """Wait for every process to end, including the reaper, and check that the directory is empty."""
    until(lambda: not alive(folder) and not find_processes_with_variable(f"TMPDIR={folder}"))
    assert not list(folder.iterdir())


def alive(folder: Path) -> list[str]:
    """List the processes whose data directory is in that directory."""
    if processes._HAS_PROCFS:  # a bare Debian has no ps
        lines = [os.fsdecode(words).replace("\0", " ") for _, words in processes._read_proc_files("cmdline")]
    else:
        lines = processes._run_ps("-axww", "-o", "args=").splitlines()
    return [line for line in lines if f"--data-dir {folder}" in line]


def test_the_command_its_exit_codes_and_metrics(tmp_path: Path) -> None:
    good, bad, metrics = (tmp_path / name for name in ("good", "bad", "metrics.prom"))
    for each, content in ((good, REAL[NEWEST]), (bad, REAL[NEWEST][:-32])):
        each.mkdir()
        written(each, content, f"snapshot_{STAMP}.db")
    process = etcdtui(str(good), "--json", "--metrics-file", str(metrics))
    out, err = process.communicate(timeout=GIVE_UP)
    (told,) = json.loads(out)["rehearsals"]
    assert process.returncode == 0, err
    assert told["restored"] is True and told["etcd"] == NEWEST and len(told["checks"]) == 4
    labels = f'cluster="",snapshot="snapshot_{STAMP}.db"'  # there is no manifest
    assert f"etcdtui_rehearsal_success{{{labels}}} 1" in metrics.read_text()
    process = etcdtui(str(bad))
    out, err = process.communicate(timeout=GIVE_UP)
    assert process.returncode == 1 and "NOT good" in out
    process = etcdtui(str(tmp_path / "nosuch"))
    assert "is not a file" in process.communicate(timeout=GIVE_UP)[1] and process.returncode == 64
