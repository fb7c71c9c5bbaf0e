"""Fetching a backup from a store: it counts only after it was compared, decrypted and verified."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Callable, Iterator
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
from etcdtui.procedures.backup import fetch_plan, manifests
from etcdtui.procedures.engine.events import Finished, UserAnswer
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.stores.backup_locations import BackupLocations
from etcdtui.stores.directory import DirectoryStore
from tests.procedures import CutJournal, Human, Killed, run
from tests.support.backups.copies import NAMES, STAMP, Ground, digests, rehearsed, view
from tests.support.backups.copies import ground as ground  # a fixture
from tests.views import NOW

SHARE = Location(LocationKind.STORE, "share")
MANIFEST = f"snapshot_{STAMP}{MANIFEST_SUFFIX}"


def seen(ground: Ground, *places: Location) -> ClusterView:
    """Return a view without hosts that lists only the local backups and those in the store."""
    found = {LOCAL_MACHINE: ground.here, SHARE: ground.store}
    views = []
    for place, root in found.items():
        files = [
            ListedFile(place.name, _named(place, root, path), path.name, path.stat().st_size, 1.0)
            for path in sorted(root.rglob("*"))
            if path.is_file()
        ]
        read = {
            f: parse_manifest((root / _below(place, root, f)).read_bytes(), f.name)
            for f in files
            if is_manifest(f)
        }
        views.append(LocationView(place, Reading(build_backup_copies(place, files, read, NOW), NOW)))
    return replace(view(), locations=tuple(views), hosts=())


def _named(place: Location, root: Path, path: Path) -> str:
    return path.parent.relative_to(root).as_posix() if place == SHARE else str(path.parent)


def _below(place: Location, root: Path, file: ListedFile) -> Path:
    return Path(file.directory) / file.name


@pytest.fixture
def stored(ground: Ground) -> Ground:
    """A backup whose only remaining copy is in the store."""
    assert ground.take()[0].ending is Ending.DONE
    for folder in (ground.kept, ground.host):
        for path in folder.iterdir():
            path.unlink()
    ground.kept.rmdir()
    return ground


def bring(
    ground: Ground, *answers: UserAnswer, identity: Path | None = None, journal: Journal | None = None
) -> tuple[Finished, Human]:
    view = seen(ground)
    found = fetch_plan.find_backup_by_stamp(view, STAMP)
    ground.context.backup_locations = ground.backup_locations
    made = fetch_plan.plan_fetch(
        view, ground.backup_locations, found, procedure_id="fetch-1", identity=identity
    )
    return run(made, journal or Journal(ground.root / "fetches"), *answers, context=ground.context)


def go_on(ground: Ground, *answers: UserAnswer) -> tuple[Finished, Human]:
    journal = Journal(ground.root / "fetches")
    ground.context.backup_locations = ground.backup_locations
    return run(rebuild_for_resume(journal.list_runs("prod")[0]), journal, *answers, context=ground.context)


def proven(ground: Ground) -> bool:
    return any((copy := b.find_copy(LOCAL_MACHINE)) and copy.is_verified for b in seen(ground).known_backups)


def test_it_comes_back_as_it_was_and_is_proven_again(stored: Ground) -> None:
    before = digests(stored.stored)
    finished, human = bring(stored)
    assert finished.ending is Ending.DONE and "is good" in finished.message
    after = digests(stored.kept)
    assert {name: after[name] for name in NAMES} == {name: before[name] for name in NAMES}
    assert digests(stored.stored) == before
    assert stat.S_IMODE(stored.kept.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in stored.kept.iterdir()} == {0o600}
    _, manifest = manifests.load_manifest(stored.kept)
    assert manifest.is_good and manifest.copies[-1].location_name == "here" and "✓ arrival" in human.output
    assert {check.name for check in manifest.checks} >= {"digest", "structure", "identity", "arrival"}
    assert proven(stored)


def test_what_a_rehearsal_refuted_here_is_not_made_good_by_fetching_it_again(stored: Ground) -> None:
    bring(stored)
    rehearsed(stored)
    assert not proven(stored)
    finished, _ = bring(stored, UserAnswer(UserChoice.STOP), journal=Journal(stored.root / "again"))
    assert finished.ending is Ending.FAILED and "a rehearsal could not restore it" in finished.message
    assert not proven(stored)


def test_what_is_here_already_is_not_fetched_and_what_is_nowhere_cannot_be(stored: Ground) -> None:
    bring(stored)
    with pytest.raises(NotAllowed, match="is already on this machine and verified"):
        bring(stored)
    with pytest.raises(NotAllowed, match="No backup is called 2026-01-01_000000"):
        fetch_plan.find_backup_by_stamp(seen(stored), "2026-01-01_000000")
    (backup,) = seen(stored).known_backups
    only_here = replace(backup, copies=tuple(c for c in backup.copies if c.location != SHARE))
    lost = replace(only_here, copies=tuple(replace(c, manifest=None) for c in only_here.copies))
    with pytest.raises(NotAllowed, match=r"is not in a store\. Known locations: here"):
        fetch_plan.plan_fetch(seen(stored), stored.backup_locations, lost, procedure_id="fetch-2")


@pytest.mark.parametrize("number", [0, 1])
@pytest.mark.parametrize("damage", [lambda b: b[:-1] + bytes([b[-1] ^ 1]), lambda b: bytes(len(b))])
def test_what_was_damaged_in_the_store_never_counts_here(
    stored: Ground, number: int, damage: Callable[[bytes], bytes]
) -> None:
    path = stored.stored / NAMES[number]
    path.write_bytes(damage(path.read_bytes()))
    finished, human = bring(stored, UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "differs from what was verified" in human.questions[0].message
    assert not proven(stored) and not (stored.kept / NAMES[number]).exists()


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (lambda g: (g.stored / MANIFEST).unlink(), "it has no manifest"),
        (lambda g: (g.stored / MANIFEST).write_text("{}"), "The manifest is not valid"),
        (lambda g: (g.stored / NAMES[1]).unlink(), "one of its two files is missing"),
        (lambda g: os.truncate(g.stored / NAMES[1], 5), "its files do not match its manifest"),
    ],
)
def test_a_copy_that_cannot_be_relied_on_is_refused(
    stored: Ground, change: Callable[[Ground], object], says: str
) -> None:
    change(stored)
    with pytest.raises(NotAllowed, match=says):
        bring(stored)


def test_a_store_that_closes_early_is_gone_on_with_after_a_resume(stored: Ground) -> None:
    class Cut(DirectoryStore):
        cut = True

        @contextmanager
        def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
            with super().open_object_at(name, start) as (really, blocks):
                begun.append((name.rpartition("/")[2], really))
                yield (
                    really,
                    (block[:9000] if self.cut and name.endswith(".db") else block for block in blocks),
                )

    begun: list[tuple[str, int]] = []
    stored.stores["share"] = lambda: Cut("share", stored.store)
    fetching = pytest.MonkeyPatch()
    fetching.setattr("etcdtui.stores.download.RETRY_DELAYS", ())
    fetching.setattr(
        fetch_plan.fetch_steps.download_from_store,
        "__kwdefaults__",
        {**fetch_plan.fetch_steps.download_from_store.__kwdefaults__, "retry_delays": ()},
    )
    try:
        finished, human = bring(stored, UserAnswer(UserChoice.STOP))
    finally:
        fetching.undo()
    assert finished.ending is not Ending.DONE
    assert "stopped sending prod/" in human.questions[0].message
    assert (stored.kept / f"{NAMES[0]}.part").stat().st_size == 9000 and not proven(stored)
    Cut.cut = False
    finished, _ = go_on(stored, UserAnswer(UserChoice.RETRY))
    assert finished.ending is Ending.DONE and proven(stored)
    assert begun[-1] == (NAMES[0], 9000)


def test_a_full_disk_here_is_told_as_one_here_and_is_gone_on_with(
    stored: Ground, monkeypatch: pytest.MonkeyPatch
) -> None:
    real = os.write
    room = [30_000]

    def write(fd: int, data: bytes) -> int:
        if ".db.part" not in os.readlink(f"/proc/self/fd/{fd}"):
            return real(fd, data)
        if not room[0]:
            raise OSError(errno.ENOSPC, "No space left on device")
        done = real(fd, bytes(data)[: room[0]])
        room[0] -= done
        return done

    monkeypatch.setattr(os, "write", write)
    finished, human = bring(stored, UserAnswer(UserChoice.STOP))
    said = human.questions[0].message
    assert finished.ending is not Ending.DONE
    assert "No space left on device" in said and str(stored.kept) in said and "local copy" not in said
    monkeypatch.undo()
    assert (stored.kept / f"{NAMES[0]}.part").stat().st_size == 30_000
    assert go_on(stored)[0].ending is Ending.DONE and proven(stored)


@pytest.mark.parametrize("how", ["before", "after"])
@pytest.mark.parametrize("cut", range(2, 9))
def test_killed_anywhere_it_ends_whole(stored: Ground, cut: int, how: str) -> None:
    try:
        bring(stored, journal=CutJournal(stored.root / "fetches", cut, how))
    except Killed:
        assert not proven(stored) or (stored.kept / MANIFEST).exists()
        if Journal(stored.root / "fetches").list_runs("prod"):
            assert go_on(stored)[0].ending is Ending.DONE
    if not proven(stored):
        assert bring(stored)[0].ending is Ending.DONE
    assert proven(stored)


@pytest.mark.parametrize("noted", [True, False])
def test_killed_just_when_a_file_got_its_name_it_is_no_half_written_one(stored: Ground, noted: bool) -> None:
    bring(stored)
    for name in NAMES:
        os.link(stored.kept / name, stored.kept / f"{name}.part")
    if not noted:
        (stored.kept / fetch_plan.fetch_steps.FETCHED_MANIFEST_FILE).unlink()
    assert not proven(stored)
    finished, _ = bring(stored, journal=Journal(stored.root / "again"))
    assert finished.ending is Ending.DONE and proven(stored)
    assert not list(stored.kept.glob("*.part"))


def test_what_another_etcdtui_is_fetching_is_left_to_it(stored: Ground) -> None:
    stored.kept.mkdir(mode=0o700)
    with PartialFile(stored.kept / NAMES[0]) as landing:
        landing.write(b"half")
        _, human = bring(stored, UserAnswer(UserChoice.STOP))
        assert "Another etcdtui process is writing" in human.questions[0].message
    assert not proven(stored)


def test_prune_takes_away_what_a_fetch_that_was_given_up_has_left(stored: Ground) -> None:
    from etcdtui.procedures.backup.prune_steps import remove_backup_copy

    stored.kept.mkdir(mode=0o700)
    for name in (f"{NAMES[0]}.part", fetch_plan.fetch_steps.FETCHED_MANIFEST_FILE, f".{NAMES[0]}.age"):
        (stored.kept / name).write_bytes(b"half")
    (placed,) = (c for b in seen(stored).known_backups for c in b.copies if c.location == LOCAL_MACHINE)
    remove_backup_copy(stored.context, placed)  # type: ignore[arg-type]
    assert not stored.kept.exists()


class TestEncrypted:
    """Fetching a backup that the store holds encrypted with age."""

    @pytest.fixture
    def sealed(self, ground: Ground) -> Ground:
        pyrage = pytest.importorskip("pyrage", reason="pyrage is not installed")
        from tests.support.backups.sealed_copies import IDENTITY, Sealed

        (ground.root / "sealed").mkdir()
        made = Sealed(ground.root / "sealed")
        assert made.take()[0].ending is Ending.DONE
        for folder in (made.kept, made.host):
            for path in folder.iterdir():
                path.unlink()
        made.kept.rmdir()
        (made.root / "mine").write_text(f"# mine\n{IDENTITY}\n")
        (made.root / "other").write_text(str(pyrage.x25519.Identity.generate()))
        return made

    def test_it_is_opened_and_the_identity_stays_where_it_is(self, sealed: Ground) -> None:
        key = sealed.root / "mine"
        finished, human = bring(sealed, identity=key)
        assert finished.ending is Ending.DONE and proven(sealed)
        assert any(", decrypted" in str(event) for event in human.events)
        names = {path.name for path in sealed.kept.iterdir()}
        assert names == {*NAMES, MANIFEST, fetch_plan.fetch_steps.FETCHED_MANIFEST_FILE}
        secret = key.read_text().split()[-1].encode()
        for path in sealed.root.rglob("*"):
            assert path == key or not path.is_file() or secret not in path.read_bytes(), path

    def test_the_configured_identity_is_taken_where_none_is_named(self, sealed: Ground) -> None:
        class Known(type(sealed)):  # type: ignore[misc]
            @property
            def backup_locations(self) -> BackupLocations:
                found = super().backup_locations
                mine = self.root / "mine"
                return replace(found, stores=tuple(replace(s, identity=mine) for s in found.stores))

        sealed.__class__ = Known
        assert bring(sealed)[0].ending is Ending.DONE and proven(sealed)

    def test_without_an_identity_it_is_refused_before_anything_is_fetched(self, sealed: Ground) -> None:
        with pytest.raises(NotAllowed, match="encrypted with age, and no identity is set") as refused:
            bring(sealed)
        assert "age_identity" in refused.value.hint and not sealed.kept.exists()

    @pytest.mark.parametrize(
        ("identity", "says"),
        [
            ("nosuch", "nosuch cannot be read: No such file or directory"),
            ("other", "is not encrypted to the identity in"),
        ],
    )
    def test_a_missing_or_wrong_identity_is_told_and_another_one_goes_on(
        self, sealed: Ground, identity: str, says: str
    ) -> None:
        finished, human = bring(sealed, UserAnswer(UserChoice.STOP), identity=sealed.root / identity)
        assert finished.ending is not Ending.DONE and says in human.questions[0].message
        assert not proven(sealed) and not (sealed.kept / NAMES[0]).exists()
        # The error comes before the large file is downloaded.
        assert not (sealed.kept / f".{NAMES[0]}.age").exists()
        (sealed.root / identity).write_text((sealed.root / "mine").read_text())
        assert go_on(sealed)[0].ending is Ending.DONE and proven(sealed)

    @pytest.mark.parametrize("damage", [lambda b: b[:-9] + bytes(9), lambda b: b[:-1]])
    def test_a_damaged_one_is_never_opened_to_something_that_counts(
        self, sealed: Ground, damage: Callable[[bytes], bytes]
    ) -> None:
        view = seen(sealed)
        path = sealed.stored / f"{NAMES[0]}.age"
        path.write_bytes(damage(path.read_bytes()))
        found = fetch_plan.find_backup_by_stamp(view, STAMP)
        sealed.context.backup_locations = sealed.backup_locations
        made = fetch_plan.plan_fetch(
            view, sealed.backup_locations, found, procedure_id="fetch-1", identity=sealed.root / "mine"
        )
        finished, _ = run(
            made, Journal(sealed.root / "fetches"), UserAnswer(UserChoice.STOP), context=sealed.context
        )
        assert finished.ending is not Ending.DONE and not proven(sealed)
        assert not (sealed.kept / NAMES[0]).exists()

    def test_what_was_brought_encrypted_is_not_fetched_again(self, sealed: Ground) -> None:
        sealed.kept.mkdir(mode=0o700)
        for name in NAMES:
            (sealed.kept / f".{name}.age").write_bytes((sealed.stored / f"{name}.age").read_bytes())

        class Mute(DirectoryStore):
            @contextmanager
            def open_object_at(self, name: str, start: int) -> Iterator[tuple[int, Iterator[bytes]]]:
                assert name.endswith(MANIFEST_SUFFIX), f"{name} is fetched again"
                with super().open_object_at(name, start) as found:
                    yield found

        sealed.opened = Mute  # type: ignore[attr-defined]
        assert bring(sealed, identity=sealed.root / "mine")[0].ending is Ending.DONE
        assert proven(sealed)
