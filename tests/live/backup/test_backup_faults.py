"""Faults during a backup on a lab with real SSH. An incomplete backup is never reported as done."""

import hashlib
import json
import os
import resource
import secrets
import signal
import subprocess
import threading
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.local_files import BLOCK_BYTES, PART_SUFFIX
from etcdtui.model.backups.locations import LocationKind
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup
from etcdtui.procedures.backup import backup_plan, manifests, upload_plan, verify_on_host
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event, Progress
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_run_summary
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.command_wrapping import END_MARKER
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.nexus import NexusStore
from tests.live.backup_lab import HOST, ROOT, STORE, BackupLab, BackupRun, compute_digests, match_step_state
from tests.live.labs import Lab
from tests.live.store_servers import LOGIN, make_certificate, serve_nexus
from tests.support.waiting import PROCEDURE_TIMEOUT, WAIT_TIMEOUT

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def backup_lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BackupLab]:
    with Lab(keys=8000) as lab:
        backup_lab = BackupLab(lab, tmp_path_factory.mktemp("ground"))
        try:
            yield backup_lab
        finally:
            backup_lab.cluster.close()


@pytest.fixture(scope="module")
def first_stamp(backup_lab: BackupLab) -> str:
    """The time stamp of a backup that is verified and stored in all locations."""
    backup_run = backup_lab.make_run()
    finished = backup_run()
    assert finished.ending is Ending.DONE, finished.message
    backup_lab.assert_identical_copies(backup_run.stamp)
    return backup_run.stamp


@pytest.fixture
def stall_file(backup_lab: BackupLab, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The file with the offset at which transfers stall. Progress is reported after each block."""
    monkeypatch.setattr("etcdtui.local_files._PROGRESS_INTERVAL", 0.0)
    yield backup_lab.directory / "drop"
    (backup_lab.directory / "drop").unlink(missing_ok=True)


def _has_stalled(event: Event, stall_file: Path) -> bool:
    """The last bytes are held back if they might begin the marker that ends a command's output."""
    if not isinstance(event, Progress) or event.step != "bring" or not event.total:
        return False
    return (event.measured_bytes or 0) > int(stall_file.read_text()) - len(END_MARKER)


def test_download_resumes_after_ssh_drops_at_10_50_and_99_percent(
    backup_lab: BackupLab, stall_file: Path
) -> None:
    backup_run = backup_lab.make_run()
    shares = [0.1, 0.5, 0.99]
    drops: list[tuple[int, int]] = []  # bytes received, size of the file

    def is_stalled(event: Event) -> bool:
        return _has_stalled(event, stall_file)

    def drop_connection() -> None:
        event = next(e for e in reversed(backup_run.events) if isinstance(e, Progress) and e.total)
        assert event.measured_bytes is not None and event.total is not None
        drops.append((event.measured_bytes, event.total))
        if len(drops) < 3:
            stall_file.write_text(str(_compute_offset(event.total, shares[len(drops)])))
            backup_run.triggers.append((is_stalled, drop_connection))
        else:
            stall_file.unlink()
        backup_lab.lab.run_action("stop-ssh", HOST)
        backup_lab.lab.run_action("start-ssh", HOST)

    def set_first_stall() -> None:
        snapshot = max(backup_lab.host_directory.glob("snapshot_*.db"), key=lambda path: path.name)
        stall_file.write_text(str(_compute_offset(snapshot.stat().st_size, shares[0])))

    backup_run.triggers += [
        (match_step_state("bring", StepState.RUNNING), set_first_stall),
        (is_stalled, drop_connection),
    ]
    finished = backup_run()
    assert finished.ending is Ending.DONE, (finished.message, drops)
    assert len(drops) == 3
    progress_events = [
        e
        for e in backup_run.events
        if isinstance(e, Progress) and e.step == "bring" and e.total == drops[0][1]
    ]
    byte_counts = [e.measured_bytes or 0 for e in progress_events]
    for received, _ in drops:
        after = byte_counts[byte_counts.index(received) :]
        assert min(after) >= received // BLOCK_BYTES * BLOCK_BYTES, "the download restarted"
    assert any("Trying again in" in e.awaiting for e in progress_events)
    backup_lab.assert_identical_copies(backup_run.stamp)


def _compute_offset(total: int, share: float) -> int:
    return int(total * share)


def test_backup_fails_when_the_snapshot_changes_during_the_download(
    backup_lab: BackupLab, first_stamp: str, stall_file: Path
) -> None:
    backup_run = backup_lab.make_run()
    before = find_latest_verified_backup(backup_lab.cluster.refresh_backup_listings(WAIT_TIMEOUT))

    def change() -> None:
        with (backup_lab.host_directory / f"snapshot_{backup_run.stamp}.db").open("r+b") as file:
            file.seek(9000)
            file.write(b"changed under us")
        stall_file.unlink()
        backup_lab.lab.run_action("stop-ssh", HOST)
        backup_lab.lab.run_action("start-ssh", HOST)

    backup_run.triggers += [
        (match_step_state("bring", StepState.RUNNING), lambda: stall_file.write_text(str(5 * BLOCK_BYTES))),
        (lambda event: _has_stalled(event, stall_file), change),
    ]
    finished = backup_run()
    assert finished.ending is Ending.FAILED
    assert "changed while it was being fetched" in finished.message
    known = [
        b
        for b in backup_lab.cluster.refresh_backup_listings(WAIT_TIMEOUT).known_backups
        if b.stamp == backup_run.stamp
    ]
    assert known and not any(b.is_verified for b in known)
    assert not list(backup_lab.get_local_copy_directory(backup_run.stamp).glob("*.db"))
    assert not list(backup_lab.host_directory.glob(f"*{backup_run.stamp}{MANIFEST_SUFFIX}"))
    assert not list((backup_lab.store / "lab").glob(f"{backup_run.stamp}*"))
    after = find_latest_verified_backup(backup_lab.cluster.view())
    assert before is not None and after is not None and after.stamp == before.stamp


def test_backup_is_refused_when_the_disk_of_the_host_is_full(backup_lab: BackupLab) -> None:
    plan = backup_lab.plan_backup()
    backup_lab.lab.run_action("fill-disk", HOST)
    try:
        finished = backup_lab.make_run(plan)()
        assert finished.ending is Ending.REFUSED and f"{HOST} has only 0B free" in finished.message
        with pytest.raises(NotAllowed, match=f"{HOST} has only 0B free"):
            backup_lab.operations.plan(BackupRequest(HOST))
    finally:
        backup_lab.lab.run_action("free-disk", HOST)
        backup_lab.cluster.refresh_view(WAIT_TIMEOUT)


def test_backup_fails_and_cleans_up_when_the_host_runs_out_of_space(
    backup_lab: BackupLab, first_stamp: str
) -> None:
    before = sorted(backup_lab.host_directory.glob("*"))
    full = backup_lab.directory / "full"
    full.touch()
    finished = backup_lab.make_run()()
    full.unlink()
    assert finished.ending is Ending.FAILED
    assert "The file is too large for" in finished.message and f"on {HOST}:" in finished.message, (
        finished.message
    )
    assert sorted(backup_lab.host_directory.glob("*")) == before


def test_backup_that_hits_a_local_size_limit_can_be_resumed(backup_lab: BackupLab) -> None:
    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (6 * BLOCK_BYTES, 6 * BLOCK_BYTES))

    result = backup_lab.run_etcdtui("backup", "--host", HOST, "--yes", preexec_fn=limit)
    assert result.returncode == 2, result.stdout + result.stderr
    assert "File too large" in result.stdout and "Raise the limit on file size (ulimit -f)" in result.stdout
    run = backup_lab.journal.list_runs("lab")[0]
    assert f"etcdtui --config {backup_lab.config} resume {run.id}" in result.stderr
    part = next(backup_lab.local_directory.rglob(f"*.db{PART_SUFFIX}"))
    stamp = part.name[len("snapshot_") : -len(f".db{PART_SUFFIX}")]
    assert part.stat().st_size == 6 * BLOCK_BYTES and not backup_lab.find_backup(stamp).is_verified
    again = backup_lab.run_etcdtui("resume", run.id, "--yes")
    assert again.returncode == 0, again.stdout + again.stderr
    assert (
        "failed " in again.stdout.splitlines()[1]
        and "at “Copy to this machine”" in again.stdout.splitlines()[1]
    )
    backup_lab.assert_identical_copies(stamp)
    with pytest.raises(NotAllowed, match=r"has ended \(done\): "):
        backup_lab.operations.get_interruption(run.id)


def test_failed_upload_keeps_the_local_copy_and_a_later_upload_succeeds(
    backup_lab: BackupLab, first_stamp: str, tmp_path: Path
) -> None:
    certificate = make_certificate(tmp_path)
    with serve_nexus(certificate) as (url, handler):
        ca = str(certificate / "crt")

        def open_store() -> NexusStore:
            return NexusStore("nexus", url, login=LOGIN, ca=ca, stall_timeout=1.0)

        locations = backup_lab.cluster.backup_locations
        stamp = max(
            path.name
            for path in backup_lab.local_directory.iterdir()
            if list(path.glob(f"*{MANIFEST_SUFFIX}"))
        )[:17]
        files = compute_digests(backup_lab.get_local_copy_directory(stamp), stamp)
        _, manifest = manifests.load_manifest(backup_lab.get_local_copy_directory(stamp))
        handler.size = manifest.snapshot.size
        backup_lab.cluster.backup_locations = replace(
            locations, stores=(*locations.stores, ConfiguredStore("nexus", open_store))
        )
        try:
            failures = {}
            for fault in ({"stall": True}, {"close": True}, {"lie": True}, {"status": 507}, {"status": 413}):
                handler.faults.clear()
                handler.faults.update(fault)
                backup_run = _make_upload_run(backup_lab, stamp)
                backup_run.choice_on_failure = UserChoice.SKIP
                finished = backup_run()
                failures[str(next(iter(fault.items())))] = backup_run.failure_messages[0]
                assert finished.ending is Ending.DONE and "It is NOT in “nexus”." in finished.message
                assert compute_digests(backup_lab.get_local_copy_directory(stamp), stamp) == files
                if "lie" in fault:
                    assert not handler.objects
            handler.faults.clear()
            handler.objects.clear()
            backup_run = _make_upload_run(backup_lab, stamp)
            finished = backup_run()
            assert finished.ending is Ending.DONE and "and in “nexus”" in finished.message, finished.message
            names = {name.rpartition("/")[2]: data for name, data in handler.objects.items()}
            store_digests = {name: hashlib.sha256(data).hexdigest() for name, data in names.items()}
            assert (
                store_digests == compute_digests(backup_lab.get_local_copy_directory(stamp), stamp)
                and len(store_digests) == 3
            )
        finally:
            backup_lab.cluster.backup_locations = locations
    assert (
        "stopped accepting data" in failures["('stall', True)"]
        or "does not answer" in failures["('stall', True)"]
    )
    assert "closed the connection early" in failures["('close', True)"]
    assert "is not the same in nexus" in failures["('lie', True)"]
    assert "answers 507" in failures["('status', 507)"] and "answers 413" in failures["('status', 413)"]


def _make_upload_run(backup_lab: BackupLab, stamp: str) -> BackupRun:
    plan = upload_plan.plan_upload(
        backup_lab.cluster.backup_locations,
        backup_lab.find_backup(stamp),
        ["nexus"],
        procedure_id=f"upload-{secrets.token_hex(4)}",
    )
    return backup_lab.make_run(plan)


def test_concurrent_backups_from_the_same_machine_do_not_mix_their_files(backup_lab: BackupLab) -> None:
    """The second is refused, unless the first has ended by then."""
    args = backup_lab.build_argv("backup", "--host", HOST, "--yes")
    popen_options: dict[str, Any] = {
        "stdout": subprocess.PIPE,
        "stderr": subprocess.PIPE,
        "text": True,
        "cwd": ROOT,
    }
    processes = [subprocess.Popen(args, env=backup_lab.environment, **popen_options) for _ in range(2)]
    outputs = [process.communicate(timeout=PROCEDURE_TIMEOUT) for process in processes]
    codes = sorted(process.returncode for process in processes)
    assert codes in ([0, 0], [0, 2]), outputs
    if codes == [0, 2]:
        (out,) = [out for process, (out, _) in zip(processes, outputs, strict=True) if process.returncode]
        assert "is already running" in out, out
    _assert_verified_copies_match_manifests(backup_lab)


def test_concurrent_backups_from_two_machines_do_not_mix_their_files(
    backup_lab: BackupLab, tmp_path: Path
) -> None:
    """Each run has its own journal, so neither knows of the other."""
    view = backup_lab.monitor.wait_until_healthy().view
    get_layout, locations = backup_lab.cluster.get_layout, backup_lab.cluster.backup_locations
    runs = [
        BackupRun(
            backup_lab,
            backup_plan.plan_backup(
                view, get_layout, locations, procedure_id=f"backup-{secrets.token_hex(4)}", now=0, host=HOST
            ),
            journal=journal,
        )
        for journal in (backup_lab.journal, Journal(tmp_path))
    ]
    results: list[Finished] = []
    threads = [
        threading.Thread(target=lambda backup_run=backup_run: results.append(backup_run()))
        for backup_run in runs
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(120)
    assert len(results) == 2 and all(finished.message for finished in results)
    assert {finished.ending for finished in results} <= set(Ending) - {Ending.CANCELLED}
    _assert_verified_copies_match_manifests(backup_lab)


def _assert_verified_copies_match_manifests(backup_lab: BackupLab) -> None:
    view = backup_lab.cluster.refresh_backup_listings(WAIT_TIMEOUT)
    verified = [copy for b in view.known_backups for copy in b.copies if copy.is_verified]
    assert verified
    for copy in verified:
        assert copy.manifest is not None and copy.manifest.resources is not None
        in_store = copy.location.kind is LocationKind.STORE
        directory = backup_lab.store / copy.file_set.directory if in_store else Path(copy.file_set.directory)
        for file in (copy.manifest.snapshot, copy.manifest.resources):
            if (directory / file.name).exists():  # the listing may predate a prune
                assert hashlib.sha256((directory / file.name).read_bytes()).hexdigest() == file.sha256


KILL_SCRIPT = """
import importlib, os, signal
class Kill:
    def __init__(self, where, when, after):
        module, _, name = where.partition(":")
        self.holder = importlib.import_module(module)
        *path, name = name.split(".")
        for part in path: self.holder = getattr(self.holder, part)
        original, calls = getattr(self.holder, name), iter(range(1, 10**6))
        def killed(*args, **options):
            if not after and next(calls) == when: os.kill(os.getpid(), signal.SIGKILL)
            result = original(*args, **options)  # a call that raises is not counted
            if after and next(calls) == when: os.kill(os.getpid(), signal.SIGKILL)
            return result
        setattr(self.holder, name, killed)
Kill({where!r}, {when}, {after})
"""

# The step to kill, the function that it calls, the number of the call, and whether to kill after it.
KILL_POINTS = [
    ("take", "etcdtui.remote.background_jobs:start_job", 1, False),
    ("take", "etcdtui.remote.background_jobs:start_job", 1, True),
    ("verify", "etcdtui.procedures.backup.verify_on_host:verify_files", 1, False),
    ("bring", "etcdtui.local_files:PartialFile.write", 5, True),
    ("bring", "etcdtui.local_files:PartialFile.commit", 2, False),
    ("prove", "etcdtui.procedures.backup.manifests:write_manifest", 1, False),
    (f"store {STORE}", "etcdtui.local_files:PartialFile.commit", 1, True),
    ("manifest", "etcdtui.procedures.backup.manifests:write_to_host", 1, True),
    ("thin", "pathlib:Path.unlink", 1, True),
    ("verdict", "etcdtui.procedures.backup.backup_plan:check_take_down_any", 1, False),
]


def test_backup_killed_at_every_step_resumes_and_takes_a_single_snapshot(
    backup_lab: BackupLab, first_stamp: str
) -> None:
    args: tuple[str, ...] = ("backup", "--host", HOST, "--yes", "--json")
    before, stamp = {path.name for path in backup_lab.host_directory.glob("snapshot_*.db")}, ""
    for number, (step, function, call_number, after) in enumerate(KILL_POINTS):
        result = backup_lab.run_etcdtui(
            *args, child=KILL_SCRIPT.format(where=function, when=call_number, after=after)
        )
        assert result.returncode == -signal.SIGKILL, (step, result.stdout, result.stderr)
        run = backup_lab.journal.list_runs("lab")[0]
        assert run.is_resumable and run.last_step is not None and run.last_step.key == step
        assert "  interrupted  " in format_run_summary(run)
        (interruption,) = backup_lab.operations.list_interrupted_runs()
        assert interruption.id == run.id
        assert f"at “{run.last_step.title}”" in interruption.message
        if step == "take":
            has_started = "never started" not in interruption.current_state
            assert interruption.current_state.startswith("Its command") and has_started is after, (
                interruption.current_state
            )
        else:
            started_message = (
                f"“{run.last_step.title}” had started. Its result is checked before the run continues."
            )
            assert interruption.current_state == started_message or interruption.current_state.startswith(
                "Last known state: "
            ), interruption.current_state
            stamp = stamp or _read_stamp(run)
            keys = [planned.key for planned in run.steps]
            verified = {copy.location.name for copy in _list_copies(backup_lab, stamp) if copy.is_verified}
            expected = {"here"} if keys.index(step) > keys.index("prove") else set()
            # The host's copy counts as verified once a manifest is beside it or on this machine.
            expected |= {STORE} if step in {"thin", "verdict"} else set()
            assert verified - {HOST} == expected, (step, verified)
            assert HOST not in verified or expected
        if number == 0:
            refused = backup_lab.run_etcdtui("backup", "--host", "nobody", "--json")
            assert refused.returncode == 64 and "There is no host nobody" in refused.stderr
            line, command = refused.stderr.splitlines()[:2]
            assert "was interrupted" in line and f"at “{run.last_step.title}”" in line
            assert f"etcdtui --config {backup_lab.config} resume {run.id}" in command
        args = ("resume", "--yes", "--json")
        for old in (backup_lab.local_directory).glob("*/*"):
            if stamp and stamp not in old.name:
                os.utime(old, (old.stat().st_atime, old.stat().st_mtime - 600))
    result = backup_lab.run_etcdtui(*args)
    assert result.returncode == 0, result.stdout + result.stderr
    last = json.loads(result.stdout.splitlines()[-1])
    assert (last["event"], last["ending"]) == ("finished", "done")
    run = backup_lab.journal.list_runs("lab")[0]
    assert run.ending is Ending.DONE
    taken = {path.name for path in backup_lab.host_directory.glob("snapshot_*.db")} - before
    assert taken == {f"snapshot_{stamp}.db"}, "it was taken more than once"
    backup_lab.assert_identical_copies(stamp)
    assert [path.name for path in backup_lab.local_directory.iterdir() if list(path.glob("*"))] == [
        f"{stamp}-{HOST}"
    ]
    nothing = backup_lab.run_etcdtui("resume")
    assert (nothing.returncode, nothing.stdout) == (0, "Cluster: lab\nNothing on lab was interrupted.\n")


def _read_stamp(run: Any) -> str:
    output = next(e.get_text("stdout") for e in run.entries if e.kind == "ended")
    return verify_on_host.parse_stamps(output)[0]


def _list_copies(backup_lab: BackupLab, stamp: str) -> list[Any]:
    view = backup_lab.cluster.refresh_backup_listings(WAIT_TIMEOUT)
    return [copy for backup in view.known_backups if backup.stamp == stamp for copy in backup.copies]
