"""Fetching a backup from a store: it counts only after it was compared, decrypted and verified."""

import errno
import os
import shutil
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.local_files import PartialFile
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.listing import build_backup_copies, is_manifest, parse_manifest
from etcdtui.model.backups.locations import LOCAL_MACHINE, Location, LocationKind, LocationView
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.downloads import fetch_plan
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.directory import DirectoryStore
from tests.support.backups.backup_sandbox import (
    BACKUP_FILE_NAMES,
    STAMP,
    BackupSandbox,
    hash_backup_files,
    make_small_cluster_view,
    record_failed_rehearsal,
)
from tests.support.backups.backup_sandbox import sandbox as sandbox  # a fixture
from tests.support.clusters.views import NOW
from tests.support.procedures.fakes import CrashingJournal, FakeUser, Killed, run_procedure
from tests.support.tiers import parametrize_by_tier

SHARE = Location(LocationKind.STORE, "share")
MANIFEST_NAME = f"snapshot_{STAMP}{MANIFEST_SUFFIX}"


def make_view_without_hosts(ground: BackupSandbox) -> ClusterView:
    """Return a view without hosts that lists only the local backups and those in the store."""
    views = []
    for location, root in {LOCAL_MACHINE: ground.local_directory, SHARE: ground.store_directory}.items():
        paths = {}
        for path in filter(Path.is_file, sorted(root.rglob("*"))):
            directory = path.parent.relative_to(root) if location == SHARE else path.parent
            paths[ListedFile(location.name, str(directory), path.name, path.stat().st_size, 1.0)] = path
        readings = {
            f: parse_manifest(path.read_bytes(), f.name) for f, path in paths.items() if is_manifest(f)
        }
        views.append(
            LocationView(location, Reading(build_backup_copies(location, paths, readings, NOW), NOW))
        )
    return replace(make_small_cluster_view(), locations=tuple(views), hosts=())


def delete_all_but_the_store_copy(sandbox: BackupSandbox) -> BackupSandbox:
    shutil.rmtree(sandbox.local_copy)
    for path in sandbox.host_directory.iterdir():
        path.unlink()
    return sandbox


@pytest.fixture
def store_only(sandbox: BackupSandbox) -> BackupSandbox:
    return delete_all_but_the_store_copy(BackupSandbox.with_backup(sandbox.root))


def run_fetch(
    ground: BackupSandbox, *answers: UserAnswer, identity: Path | None = None, journal: Journal | None = None
) -> tuple[Finished, FakeUser]:
    view = make_view_without_hosts(ground)
    backup = fetch_plan.find_backup_by_stamp(view, STAMP)
    ground.context.backup_locations = ground.backup_locations
    procedure = fetch_plan.plan_fetch(
        view, ground.backup_locations, backup, procedure_id="fetch-1", identity=identity
    )
    return run_procedure(
        procedure, journal or Journal(ground.root / "fetches"), *answers, context=ground.context
    )


def resume_fetch(ground: BackupSandbox, *answers: UserAnswer) -> tuple[Finished, FakeUser]:
    journal = Journal(ground.root / "fetches")
    ground.context.backup_locations = ground.backup_locations
    return run_procedure(
        rebuild_for_resume(journal.list_runs("prod")[0]), journal, *answers, context=ground.context
    )


def has_verified_local_copy(ground: BackupSandbox) -> bool:
    return any(
        (copy := b.find_copy(LOCAL_MACHINE)) and copy.is_verified
        for b in make_view_without_hosts(ground).known_backups
    )


def test_fetched_backup_is_identical_private_and_verified(store_only):
    before = hash_backup_files(store_only.store_copy)
    finished, human = run_fetch(store_only)
    assert finished.ending is Ending.DONE and "is good" in finished.message
    after = hash_backup_files(store_only.local_copy)
    assert {name: after[name] for name in BACKUP_FILE_NAMES} == {
        name: before[name] for name in BACKUP_FILE_NAMES
    }
    assert hash_backup_files(store_only.store_copy) == before
    assert stat.S_IMODE(store_only.local_copy.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in store_only.local_copy.iterdir()} == {0o600}
    _, manifest = manifests.load_manifest(store_only.local_copy)
    assert manifest.is_good and manifest.copies[-1].location_name == "here" and "✓ arrival" in human.output
    assert {check.name for check in manifest.checks} >= {"digest", "structure", "identity", "arrival"}
    assert has_verified_local_copy(store_only)


def test_fetching_again_does_not_clear_a_failed_rehearsal(store_only):
    run_fetch(store_only)
    record_failed_rehearsal(store_only)
    assert not has_verified_local_copy(store_only)
    finished, _ = run_fetch(
        store_only, UserAnswer(UserChoice.STOP), journal=Journal(store_only.root / "again")
    )
    assert finished.ending is Ending.FAILED and "a rehearsal could not restore it" in finished.message
    assert not has_verified_local_copy(store_only)


def test_fetch_is_refused_for_a_backup_that_is_local_unknown_or_in_no_store(store_only):
    run_fetch(store_only)
    with pytest.raises(NotAllowed, match="is already on this machine and verified"):
        run_fetch(store_only)
    with pytest.raises(NotAllowed, match="No backup called 2026-01-01_000000 was found"):
        fetch_plan.find_backup_by_stamp(make_view_without_hosts(store_only), "2026-01-01_000000")
    (backup,) = make_view_without_hosts(store_only).known_backups
    only_here = replace(backup, copies=tuple(c for c in backup.copies if c.location != SHARE))
    lost = replace(only_here, copies=tuple(replace(c, manifest=None) for c in only_here.copies))
    with pytest.raises(NotAllowed, match=r"is not in a store or on a host\. Known locations: local"):
        fetch_plan.plan_fetch(
            make_view_without_hosts(store_only), store_only.backup_locations, lost, procedure_id="fetch-2"
        )


@pytest.mark.parametrize("number", [0, 1])
@pytest.mark.parametrize("damage", [lambda b: b[:-1] + bytes([b[-1] ^ 1]), lambda b: bytes(len(b))])
def test_backup_corrupted_in_the_store_fails_verification(store_only, number, damage):
    path = store_only.store_copy / BACKUP_FILE_NAMES[number]
    path.write_bytes(damage(path.read_bytes()))
    finished, human = run_fetch(store_only, UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "differs from what was verified" in human.questions[0].message
    assert (
        not has_verified_local_copy(store_only)
        and not (store_only.local_copy / BACKUP_FILE_NAMES[number]).exists()
    )


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (lambda g: (g.store_copy / BACKUP_FILE_NAMES[1]).unlink(), "one of its two files is missing"),
        (
            lambda g: os.truncate(g.store_copy / BACKUP_FILE_NAMES[1], 5),
            "its files do not match its manifest",
        ),
    ],
)
def test_incomplete_store_copy_is_refused(store_only, change, expected):
    change(store_only)
    with pytest.raises(NotAllowed, match=expected):
        run_fetch(store_only)


def test_download_cut_off_by_the_store_resumes_at_the_same_offset(store_only):
    class TruncatingStore(DirectoryStore):
        cut = True

        @contextmanager
        def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
            with super().open_object_at(name, start) as (actual_start, blocks):
                offsets.append((name.rpartition("/")[2], actual_start))
                yield (
                    actual_start,
                    (block[:9000] if self.cut and name.endswith(".db") else block for block in blocks),
                )

    offsets: list[tuple[str, int]] = []
    store_only.stores["share"] = lambda: TruncatingStore("share", store_only.store_directory)
    patch = pytest.MonkeyPatch()
    patch.setattr("etcdtui.stores.download.RETRY_DELAYS", ())
    patch.setattr(
        fetch_plan.fetch_steps.download_from_store,
        "__kwdefaults__",
        {**fetch_plan.fetch_steps.download_from_store.__kwdefaults__, "retry_delays": ()},
    )
    try:
        finished, human = run_fetch(store_only, UserAnswer(UserChoice.STOP))
    finally:
        patch.undo()
    assert finished.ending is not Ending.DONE
    assert "stopped sending prod/" in human.questions[0].message
    assert (
        store_only.local_copy / f"{BACKUP_FILE_NAMES[0]}.part"
    ).stat().st_size == 9000 and not has_verified_local_copy(store_only)
    TruncatingStore.cut = False
    finished, _ = resume_fetch(store_only, UserAnswer(UserChoice.RETRY))
    assert finished.ending is Ending.DONE and has_verified_local_copy(store_only)
    assert offsets[-1] == (BACKUP_FILE_NAMES[0], 9000)


def test_full_local_disk_is_reported_and_the_fetch_can_be_resumed(store_only, monkeypatch):
    real_write = os.write
    free_bytes = [30_000]

    def write(fd: int, data: bytes) -> int:
        if ".db.part" not in os.readlink(f"/proc/self/fd/{fd}"):
            return real_write(fd, data)
        if not free_bytes[0]:
            raise OSError(errno.ENOSPC, "No space left on device")
        written = real_write(fd, bytes(data)[: free_bytes[0]])
        free_bytes[0] -= written
        return written

    monkeypatch.setattr(os, "write", write)
    finished, human = run_fetch(store_only, UserAnswer(UserChoice.STOP))
    message = human.questions[0].message
    assert finished.ending is not Ending.DONE
    assert (
        "No space left on device" in message
        and str(store_only.local_copy) in message
        and "local copy" not in message
    )
    monkeypatch.undo()
    assert (store_only.local_copy / f"{BACKUP_FILE_NAMES[0]}.part").stat().st_size == 30_000
    assert resume_fetch(store_only)[0].ending is Ending.DONE and has_verified_local_copy(store_only)


@parametrize_by_tier("how", ["before", "after"], quick=[1])
@pytest.mark.parametrize("cut", range(2, 9))
def test_fetch_killed_at_any_journal_write_can_be_completed(store_only, cut, how):
    try:
        run_fetch(store_only, journal=CrashingJournal(store_only.root / "fetches", cut, how))
    except Killed:
        assert not has_verified_local_copy(store_only) or (store_only.local_copy / MANIFEST_NAME).exists()
        if Journal(store_only.root / "fetches").list_runs("prod"):
            assert resume_fetch(store_only)[0].ending is Ending.DONE
    if not has_verified_local_copy(store_only):
        assert run_fetch(store_only)[0].ending is Ending.DONE
    assert has_verified_local_copy(store_only)


@pytest.mark.parametrize("has_fetched_manifest", [True, False])
def test_leftover_part_files_hard_linked_to_complete_files_are_removed(store_only, has_fetched_manifest):
    run_fetch(store_only)
    for name in BACKUP_FILE_NAMES:
        os.link(store_only.local_copy / name, store_only.local_copy / f"{name}.part")
    if not has_fetched_manifest:
        (store_only.local_copy / fetch_plan.fetch_steps.FETCHED_MANIFEST_FILE).unlink()
    assert not has_verified_local_copy(store_only)
    finished, _ = run_fetch(store_only, journal=Journal(store_only.root / "again"))
    assert finished.ending is Ending.DONE and has_verified_local_copy(store_only)
    assert not list(store_only.local_copy.glob("*.part"))


def test_fetch_stops_while_another_process_is_writing_the_file(store_only):
    store_only.local_copy.mkdir(mode=0o700)
    with PartialFile(store_only.local_copy / BACKUP_FILE_NAMES[0]) as partial_file:
        partial_file.write(b"half")
        _, human = run_fetch(store_only, UserAnswer(UserChoice.STOP))
        assert "Another etcdtui process is writing" in human.questions[0].message
    assert not has_verified_local_copy(store_only)


def test_prune_removes_the_leftovers_of_an_abandoned_fetch(store_only):
    from etcdtui.procedures.backup.prune_steps import remove_backup_copy

    store_only.local_copy.mkdir(mode=0o700)
    for name in (
        f"{BACKUP_FILE_NAMES[0]}.part",
        fetch_plan.fetch_steps.FETCHED_MANIFEST_FILE,
        f".{BACKUP_FILE_NAMES[0]}.age",
    ):
        (store_only.local_copy / name).write_bytes(b"half")
    (copy,) = (
        c
        for b in make_view_without_hosts(store_only).known_backups
        for c in b.copies
        if c.location == LOCAL_MACHINE
    )
    remove_backup_copy(store_only.context, copy)
    assert not store_only.local_copy.exists()


class TestEncrypted:
    """Fetching a backup that the store holds encrypted with age."""

    @pytest.fixture
    def encrypted_store(self, sandbox: BackupSandbox) -> BackupSandbox:
        pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")
        from tests.support.backups.encrypted_sandbox import IDENTITY, EncryptedSandbox

        environment = delete_all_but_the_store_copy(EncryptedSandbox.with_backup(sandbox.root))
        (environment.root / "mine").write_text(f"# mine\n{IDENTITY}\n")
        (environment.root / "other").write_text(str(pyrage.x25519.Identity.generate()))
        return environment

    def test_backup_is_decrypted_without_copying_the_private_key_anywhere(self, encrypted_store):
        key = encrypted_store.root / "mine"
        finished, human = run_fetch(encrypted_store, identity=key)
        assert finished.ending is Ending.DONE and has_verified_local_copy(encrypted_store)
        assert any(", decrypted" in str(event) for event in human.events)
        names = {path.name for path in encrypted_store.local_copy.iterdir()}
        assert names == {*BACKUP_FILE_NAMES, MANIFEST_NAME, fetch_plan.fetch_steps.FETCHED_MANIFEST_FILE}
        secret = key.read_text().split()[-1].encode()
        for path in encrypted_store.root.rglob("*"):
            assert path == key or not path.is_file() or secret not in path.read_bytes(), path

    def test_configured_decryption_key_is_used_by_default(self, encrypted_store):
        class WithConfiguredIdentity(type(encrypted_store)):
            @property
            def backup_locations(self) -> BackupLocations:
                locations = super().backup_locations
                identity_file = self.root / "mine"
                return replace(
                    locations, stores=tuple(replace(s, identity=identity_file) for s in locations.stores)
                )

        encrypted_store.__class__ = WithConfiguredIdentity
        assert run_fetch(encrypted_store)[0].ending is Ending.DONE and has_verified_local_copy(
            encrypted_store
        )

    def test_encrypted_backup_is_not_downloaded_without_a_decryption_key(self, encrypted_store):
        with pytest.raises(NotAllowed, match="encrypted with age, and no identity is set") as refused:
            run_fetch(encrypted_store)
        assert "age_identity" in refused.value.hint and not encrypted_store.local_copy.exists()

    @pytest.mark.parametrize(
        ("identity", "expected"),
        [
            ("nosuch", "nosuch cannot be read: No such file or directory"),
            ("other", "is not encrypted to the identity in"),
        ],
    )
    def test_missing_or_wrong_decryption_key_is_reported_and_the_fetch_can_be_resumed(
        self, encrypted_store, identity, expected
    ):
        finished, human = run_fetch(
            encrypted_store, UserAnswer(UserChoice.STOP), identity=encrypted_store.root / identity
        )
        assert finished.ending is not Ending.DONE and expected in human.questions[0].message
        assert (
            not has_verified_local_copy(encrypted_store)
            and not (encrypted_store.local_copy / BACKUP_FILE_NAMES[0]).exists()
        )
        # The error comes before the large file is downloaded.
        assert not (encrypted_store.local_copy / f".{BACKUP_FILE_NAMES[0]}.age").exists()
        (encrypted_store.root / identity).write_text((encrypted_store.root / "mine").read_text())
        assert resume_fetch(encrypted_store)[0].ending is Ending.DONE and has_verified_local_copy(
            encrypted_store
        )

    @pytest.mark.parametrize("damage", [lambda b: b[:-9] + bytes(9), lambda b: b[:-1]])
    def test_corrupt_encrypted_file_leaves_no_decrypted_snapshot(self, encrypted_store, damage):
        view = make_view_without_hosts(encrypted_store)
        path = encrypted_store.store_copy / f"{BACKUP_FILE_NAMES[0]}.age"
        path.write_bytes(damage(path.read_bytes()))
        backup = fetch_plan.find_backup_by_stamp(view, STAMP)
        encrypted_store.context.backup_locations = encrypted_store.backup_locations
        procedure = fetch_plan.plan_fetch(
            view,
            encrypted_store.backup_locations,
            backup,
            procedure_id="fetch-1",
            identity=encrypted_store.root / "mine",
        )
        finished, _ = run_procedure(
            procedure,
            Journal(encrypted_store.root / "fetches"),
            UserAnswer(UserChoice.STOP),
            context=encrypted_store.context,
        )
        assert finished.ending is not Ending.DONE and not has_verified_local_copy(encrypted_store)
        assert not (encrypted_store.local_copy / BACKUP_FILE_NAMES[0]).exists()

    def test_encrypted_files_already_downloaded_are_not_fetched_again(self, encrypted_store):
        encrypted_store.local_copy.mkdir(mode=0o700)
        for name in BACKUP_FILE_NAMES:
            (encrypted_store.local_copy / f".{name}.age").write_bytes(
                (encrypted_store.store_copy / f"{name}.age").read_bytes()
            )

        class ManifestOnlyStore(DirectoryStore):
            @contextmanager
            def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
                assert name.endswith(MANIFEST_SUFFIX), f"{name} is fetched again"
                with super().open_object_at(name, start) as opened:
                    yield opened

        encrypted_store.open_store = ManifestOnlyStore
        assert run_fetch(encrypted_store, identity=encrypted_store.root / "mine")[0].ending is Ending.DONE
        assert has_verified_local_copy(encrypted_store)
