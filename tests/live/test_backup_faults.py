"""Faults during a backup on a lab with real SSH. An incomplete backup is never reported as done."""

from __future__ import annotations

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
from etcdtui.model.cluster.backup_inventory import find_latest_verified_backup
from etcdtui.procedures.backup import backup_plan, manifests, upload_plan, verify_on_host
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event, Finished, Progress
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.reports.run_text import format_run_summary
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.command_wrapping import END_MARKER
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.nexus import NexusStore
from tests.live.backing import HOST, ROOT, STORE, Ground, Take, at, digests
from tests.live.labs import Lab
from tests.live.storing import LOGIN, make_certificate, nexus_serving
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.long]


@pytest.fixture(scope="module")
def ground(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ground]:
    with Lab(keys=8000) as lab:
        ground = Ground(lab, tmp_path_factory.mktemp("ground"))
        try:
            yield ground
        finally:
            ground.cluster.close()


@pytest.fixture(scope="module")
def first(ground: Ground) -> str:
    """The time stamp of a backup that is verified and stored in all locations."""
    take = ground.take()
    finished = take()
    assert finished.ending is Ending.DONE, finished.message
    ground.whole(take.stamp)
    return take.stamp


@pytest.fixture
def drop(ground: Ground, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The file with the offset at which transfers stall. Progress is reported after each block."""
    monkeypatch.setattr("etcdtui.local_files._PROGRESS_INTERVAL", 0.0)
    yield ground.folder / "drop"
    (ground.folder / "drop").unlink(missing_ok=True)


def _has_stalled(event: Event, drop: Path) -> bool:
    """The last bytes are held back if they might begin the marker that ends a command's output."""
    if not isinstance(event, Progress) or event.step != "bring" or not event.total:
        return False
    return (event.measured_bytes or 0) > int(drop.read_text()) - len(END_MARKER)


def test_a_line_that_drops_at_10_50_and_99_percent(ground: Ground, drop: Path) -> None:
    take = ground.take()
    shares = [0.1, 0.5, 0.99]
    drops: list[tuple[int, int]] = []  # bytes received, size of the file

    def stands(event: Event) -> bool:
        return _has_stalled(event, drop)

    def cut() -> None:
        event = next(e for e in reversed(take.events) if isinstance(e, Progress) and e.total)
        assert event.measured_bytes is not None and event.total is not None
        drops.append((event.measured_bytes, event.total))
        if len(drops) < 3:
            drop.write_text(str(_until(event.total, shares[len(drops)])))
            take.when.append((stands, cut))
        else:
            drop.unlink()
        ground.lab.run_action("stop-ssh", HOST)
        ground.lab.run_action("start-ssh", HOST)

    def arm() -> None:
        snapshot = max(ground.on_host.glob("snapshot_*.db"), key=lambda path: path.name)
        drop.write_text(str(_until(snapshot.stat().st_size, shares[0])))

    take.when += [(at("bring", StepState.RUNNING), arm), (stands, cut)]
    finished = take()
    assert finished.ending is Ending.DONE, (finished.message, drops)
    assert len(drops) == 3
    bring = [
        e for e in take.events if isinstance(e, Progress) and e.step == "bring" and e.total == drops[0][1]
    ]
    told = [e.measured_bytes or 0 for e in bring]
    for came, _ in drops:
        after = told[told.index(came) :]
        assert min(after) >= came // BLOCK_BYTES * BLOCK_BYTES, "the download restarted"
    assert any("Trying again in" in e.awaiting for e in bring)
    ground.whole(take.stamp)


def _until(total: int, share: float) -> int:
    return int(total * share)


def test_a_snapshot_that_changes_while_it_is_fetched(ground: Ground, first: str, drop: Path) -> None:
    take = ground.take()
    before = find_latest_verified_backup(ground.cluster.refresh_backup_listings(GIVE_UP))

    def change() -> None:
        with (ground.on_host / f"snapshot_{take.stamp}.db").open("r+b") as file:
            file.seek(9000)
            file.write(b"changed under us")
        drop.unlink()
        ground.lab.run_action("stop-ssh", HOST)
        ground.lab.run_action("start-ssh", HOST)

    take.when += [
        (at("bring", StepState.RUNNING), lambda: drop.write_text(str(5 * BLOCK_BYTES))),
        (lambda event: _has_stalled(event, drop), change),
    ]
    finished = take()
    assert finished.ending is Ending.FAILED
    assert "changed while it was being fetched" in finished.message
    known = [
        b for b in ground.cluster.refresh_backup_listings(GIVE_UP).known_backups if b.stamp == take.stamp
    ]
    assert known and not any(b.is_verified for b in known)
    assert not list(ground.kept(take.stamp).glob("*.db"))
    assert not list(ground.on_host.glob(f"*{take.stamp}{MANIFEST_SUFFIX}"))
    assert not list((ground.store / "lab").glob(f"{take.stamp}*"))
    after = find_latest_verified_backup(ground.cluster.view())
    assert before is not None and after is not None and after.stamp == before.stamp


def test_a_full_disk_on_the_host(ground: Ground) -> None:
    made = ground.plan()
    ground.lab.run_action("fill-disk", HOST)
    try:
        finished = ground.take(made)()
        assert finished.ending is Ending.REFUSED and f"{HOST} has only 0B free" in finished.message
        with pytest.raises(NotAllowed, match=f"{HOST} has only 0B free"):
            ground.operations.plan(BackupRequest(HOST))
    finally:
        ground.lab.run_action("free-disk", HOST)
        ground.cluster.refresh_view(GIVE_UP)


def test_a_disk_of_the_host_that_is_full_after_a_while(ground: Ground, first: str) -> None:
    before = sorted(ground.on_host.glob("*"))
    full = ground.folder / "full"
    full.touch()
    finished = ground.take()()
    full.unlink()
    assert finished.ending is Ending.FAILED
    assert "The file is too large for" in finished.message and f"on {HOST}:" in finished.message, (
        finished.message
    )
    assert sorted(ground.on_host.glob("*")) == before


def test_a_full_disk_here_and_room_made_afterwards(ground: Ground) -> None:
    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (6 * BLOCK_BYTES, 6 * BLOCK_BYTES))

    done = ground.etcdtui("backup", "--host", HOST, "--yes", preexec_fn=limit)
    assert done.returncode == 2, done.stdout + done.stderr
    assert "File too large" in done.stdout and "Free up space and try again." in done.stdout
    run = ground.journal.list_runs("lab")[0]
    assert f"etcdtui --config {ground.config} resume {run.id}" in done.stderr
    part = next(ground.here.rglob(f"*.db{PART_SUFFIX}"))
    stamp = part.name[len("snapshot_") : -len(f".db{PART_SUFFIX}")]
    assert part.stat().st_size == 6 * BLOCK_BYTES and not ground.backup(stamp).is_verified
    again = ground.etcdtui("resume", run.id, "--yes")
    assert again.returncode == 0, again.stdout + again.stderr
    assert (
        "failed " in again.stdout.splitlines()[0]
        and "at “Copy to this machine”" in again.stdout.splitlines()[0]
    )
    ground.whole(stamp)
    with pytest.raises(NotAllowed, match=r"has ended \(done\): "):
        ground.operations.get_interruption(run.id)


def test_stores_that_fail(ground: Ground, first: str, tmp_path: Path) -> None:
    certificate = make_certificate(tmp_path)
    with nexus_serving(certificate) as (url, handler):
        ca = str(certificate / "crt")

        def opened() -> NexusStore:
            return NexusStore("nexus", url, login=LOGIN, ca=ca, stall_timeout=1.0)

        locations = ground.cluster.backup_locations
        stamp = max(path.name for path in ground.here.iterdir() if list(path.glob(f"*{MANIFEST_SUFFIX}")))[
            :17
        ]
        files = digests(ground.kept(stamp), stamp)
        _, manifest = manifests.load_manifest(ground.kept(stamp))
        handler.size = manifest.snapshot.size
        ground.cluster.backup_locations = replace(
            locations, stores=(*locations.stores, ConfiguredStore("nexus", opened))
        )
        try:
            said = {}
            for fault in ({"stall": True}, {"close": True}, {"lie": True}, {"status": 507}, {"status": 413}):
                handler.faults.clear()
                handler.faults.update(fault)
                take = _upload(ground, stamp)
                take.stuck = UserChoice.SKIP
                finished = take()
                said[str(next(iter(fault.items())))] = take.failed[0]
                assert finished.ending is Ending.DONE and "It is NOT in “nexus”." in finished.message
                assert digests(ground.kept(stamp), stamp) == files
                if "lie" in fault:
                    assert not handler.objects
            handler.faults.clear()
            handler.objects.clear()
            take = _upload(ground, stamp)
            finished = take()
            assert finished.ending is Ending.DONE and "and in “nexus”" in finished.message, finished.message
            names = {name.rpartition("/")[2]: data for name, data in handler.objects.items()}
            there = {name: hashlib.sha256(data).hexdigest() for name, data in names.items()}
            assert there == digests(ground.kept(stamp), stamp) and len(there) == 3
        finally:
            ground.cluster.backup_locations = locations
    assert "stopped accepting data" in said["('stall', True)"] or "does not answer" in said["('stall', True)"]
    assert "closed the connection early" in said["('close', True)"]
    assert "is not the same in nexus" in said["('lie', True)"]
    assert "answers 507" in said["('status', 507)"] and "answers 413" in said["('status', 413)"]


def _upload(ground: Ground, stamp: str) -> Take:
    made = upload_plan.plan_upload(
        ground.cluster.backup_locations,
        ground.backup(stamp),
        ["nexus"],
        procedure_id=f"upload-{secrets.token_hex(4)}",
    )
    return ground.take(made)


def test_two_on_one_machine(ground: Ground) -> None:
    """The second is refused, unless the first has ended by then."""
    words = ground.words("backup", "--host", HOST, "--yes")
    how: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, "cwd": ROOT}
    both = [subprocess.Popen(words, env=ground.environment, **how) for _ in range(2)]
    said = [process.communicate(timeout=120) for process in both]
    codes = sorted(process.returncode for process in both)
    assert codes in ([0, 0], [0, 2]), said
    if codes == [0, 2]:
        (out,) = [out for process, (out, _) in zip(both, said, strict=True) if process.returncode]
        assert "is already running" in out, out
    _nothing_is_mixed(ground)


def test_two_at_the_same_instant_on_one_host(ground: Ground, tmp_path: Path) -> None:
    """Each run has its own journal, so neither knows of the other."""
    view = ground.watch.healthy().view
    layout_of, locations = ground.cluster.get_layout, ground.cluster.backup_locations
    takes = [
        Take(
            ground,
            backup_plan.plan_backup(
                view, layout_of, locations, procedure_id=f"backup-{secrets.token_hex(4)}", now=0, host=HOST
            ),
            journal=journal,
        )
        for journal in (ground.journal, Journal(tmp_path))
    ]
    ended: list[Finished] = []
    threads = [threading.Thread(target=lambda take=take: ended.append(take())) for take in takes]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(120)
    assert len(ended) == 2 and all(finished.message for finished in ended)
    assert {finished.ending for finished in ended} <= set(Ending) - {Ending.CANCELLED}
    _nothing_is_mixed(ground)


def _nothing_is_mixed(ground: Ground) -> None:
    view = ground.cluster.refresh_backup_listings(GIVE_UP)
    proven = [copy for b in view.known_backups for copy in b.copies if copy.is_verified]
    assert proven
    for copy in proven:
        assert copy.manifest is not None and copy.manifest.resources is not None
        in_store = copy.location.kind is LocationKind.STORE
        folder = ground.store / copy.file_set.directory if in_store else Path(copy.file_set.directory)
        for file in (copy.manifest.snapshot, copy.manifest.resources):
            if (folder / file.name).exists():  # the listing may predate a prune
                assert hashlib.sha256((folder / file.name).read_bytes()).hexdigest() == file.sha256


KILL = """
import importlib, os, signal
class Kill:
    def __init__(self, where, when, after):
        module, _, name = where.partition(":")
        self.holder = importlib.import_module(module)
        *path, name = name.split(".")
        for part in path: self.holder = getattr(self.holder, part)
        original, calls = getattr(self.holder, name), iter(range(1, 10**6))
        def killed(*args, **options):
            is_target = next(calls) == when
            if is_target and not after: os.kill(os.getpid(), signal.SIGKILL)
            result = original(*args, **options)
            if is_target: os.kill(os.getpid(), signal.SIGKILL)
            return result
        setattr(self.holder, name, killed)
Kill({where!r}, {when}, {after})
"""

# The step to kill, the function that it calls, the number of the call, and whether to kill after it.
DEATHS = [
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


def test_killed_in_every_phase_and_started_again(ground: Ground, first: str) -> None:
    words: tuple[str, ...] = ("backup", "--host", HOST, "--yes", "--json")
    before, stamp = {path.name for path in ground.on_host.glob("snapshot_*.db")}, ""
    for number, (step, where, when, after) in enumerate(DEATHS):
        done = ground.etcdtui(*words, child=KILL.format(where=where, when=when, after=after))
        assert done.returncode == -signal.SIGKILL, (step, done.stdout, done.stderr)
        run = ground.journal.list_runs("lab")[0]
        assert run.is_resumable and run.last_step is not None and run.last_step.key == step
        assert "  interrupted  " in format_run_summary(run)
        (left,) = ground.operations.list_interrupted_runs()
        assert left.id == run.id
        assert f"at “{run.last_step.title}”" in left.message
        if step == "take":
            began = "never started" not in left.current_state
            assert left.current_state.startswith("Its command") and began is after, left.current_state
        else:
            begun = f"“{run.last_step.title}” had started. Its result is checked before the run continues."
            assert left.current_state == begun or left.current_state.startswith("Last known state: "), (
                left.current_state
            )
            stamp = stamp or _stamp(run)
            keys = [planned.key for planned in run.steps]
            proven = {copy.location.label for copy in _copies(ground, stamp) if copy.is_verified}
            wanted = {"here"} if keys.index(step) > keys.index("prove") else set()
            # The host's copy counts as verified once a manifest is beside it or on this machine.
            wanted |= {STORE} if step in {"thin", "verdict"} else set()
            assert proven - {HOST} == wanted, (step, proven)
            assert HOST not in proven or wanted
        if number == 0:
            mentioned = ground.etcdtui("backup", "--host", "nobody", "--json")
            assert mentioned.returncode == 64 and "There is no host nobody" in mentioned.stderr
            line = mentioned.stderr.splitlines()[0]
            assert left.message.partition(" ago")[0][:-4] in line
            assert f"etcdtui --config {ground.config} resume {run.id}" in line
        words = ("resume", "--yes", "--json")
        for old in (ground.here).glob("*/*"):
            if stamp and stamp not in old.name:
                os.utime(old, (old.stat().st_atime, old.stat().st_mtime - 600))
    done = ground.etcdtui(*words)
    assert done.returncode == 0, done.stdout + done.stderr
    last = json.loads(done.stdout.splitlines()[-1])
    assert (last["event"], last["ending"]) == ("finished", "done")
    run = ground.journal.list_runs("lab")[0]
    assert run.ending is Ending.DONE
    taken = {path.name for path in ground.on_host.glob("snapshot_*.db")} - before
    assert taken == {f"snapshot_{stamp}.db"}, "it was taken more than once"
    ground.whole(stamp)
    assert [path.name for path in ground.here.iterdir() if list(path.glob("*"))] == [f"{stamp}-{HOST}"]
    nothing = ground.etcdtui("resume")
    assert (nothing.returncode, nothing.stdout) == (0, "Nothing on lab was interrupted.\n")


def _stamp(run: Any) -> str:
    said = next(e.get_text("stdout") for e in run.entries if e.kind == "ended")
    return verify_on_host.parse_stamps(said)[0]


def _copies(ground: Ground, stamp: str) -> list[Any]:
    view = ground.cluster.refresh_backup_listings(GIVE_UP)
    return [copy for found in view.known_backups if found.stamp == stamp for copy in found.copies]
