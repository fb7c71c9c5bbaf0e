"""Downloading, verifying and uploading a backup, with real files, a real shell and a directory store."""

from __future__ import annotations

import stat
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from etcdtui.errors import Unreachable
from etcdtui.local_files import PART_SUFFIX
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.decision import BackupPaths
from etcdtui.procedures.backup.download import _estimate_time_taken, verify_local_backup
from etcdtui.procedures.backup.verified_copies import describe_copy_locations
from etcdtui.procedures.engine.events import Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.base import BackupStore, StoreFault
from etcdtui.stores.directory import DirectoryStore
from tests.procedures import Decision, FakeWorld, Human, run
from tests.snapshotfiles import FORMER, OPENSHIFT, mutated
from tests.support.backups.copies import (
    HOST,
    NAMES,
    SNAPSHOT,
    STAMP,
    Ground,
    bring_again,
    digests,
    rehearsed,
    view,
)
from tests.support.backups.copies import ground as ground  # a fixture
from tests.support.backups.resources import GOOD, packed
from tests.support.records import rebuild_from_record
from tests.waiting import GIVE_UP


def test_two_files_and_a_manifest_in_every_place_and_all_the_same(ground: Ground) -> None:
    finished, human = ground.take()
    assert finished.ending is Ending.DONE
    assert "is verified and stored on masternode2, here and in “share”" in finished.message
    assert set(digests(ground.kept)) == {*NAMES, f"snapshot_{STAMP}{MANIFEST_SUFFIX}"}
    assert digests(ground.kept) == digests(ground.stored) == digests(ground.host)
    modes = {stat.S_IMODE(p.stat().st_mode) for p in (*ground.kept.iterdir(), *ground.host.iterdir())}
    assert modes == {0o600}
    assert stat.S_IMODE(ground.kept.stat().st_mode) == 0o700
    _, manifest = manifests.load_manifest(ground.kept)
    assert manifest.is_good and manifest.revision > 0 and manifest.openshift_version == "4.16.3"
    assert [copy.location_name for copy in manifest.copies] == [HOST, "here", "share"]
    assert "✓ digest" in human.output


def test_a_damaged_snapshot_is_never_called_proven(ground: Ground) -> None:
    import random

    ground.snapshot = mutated(SNAPSHOT, random.Random(7))
    finished, _ = ground.take(UserAnswer(UserChoice.STOP))
    assert finished.ending is not Ending.DONE
    assert not list(ground.root.rglob(f"*{MANIFEST_SUFFIX}"))
    assert not list(ground.store.rglob("*"))


def test_what_was_proven_once_and_is_damaged_now_no_longer_counts(ground: Ground) -> None:
    ground.take()
    snapshot = ground.kept / NAMES[0]
    content = snapshot.read_bytes()
    snapshot.write_bytes(content[:4096] + bytes([content[4096] ^ 1]) + content[4097:])
    work = verify_local_backup(lambda context: BackupPaths.for_backup(ground.backup_locations, STAMP, HOST))
    step = Step(
        key="prove",
        title="Verify the files",
        explanation="Files can become corrupt on disk.",
        action=LocalWork(work),
    )
    again = Procedure("test", "test-1", "prod", "Verify again", Decision(), (step,), ())
    finished, human = run(
        again, Journal(ground.root / "other"), UserAnswer(UserChoice.STOP), context=ground.context
    )
    assert finished.ending is not Ending.DONE
    assert "no longer counts as verified. Its manifest was renamed" in human.questions[0].message
    assert not list(ground.kept.glob(f"*{MANIFEST_SUFFIX}"))


def test_a_snapshot_of_another_cluster_is_refused(ground: Ground, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    finished, _ = ground.take(UserAnswer(UserChoice.STOP))
    assert finished.ending is not Ending.DONE
    assert "IDs" in finished.message or "another cluster" in finished.message
    assert not list(ground.root.rglob(f"*{MANIFEST_SUFFIX}"))


class Down(DirectoryStore):
    def stat(self, name: str) -> None:
        raise StoreFault("nexus does not answer: connection refused.", "Check that it is running.")


def test_a_store_that_is_down_is_passed_over_and_the_verdict_says_so(ground: Ground) -> None:
    ground.stores["nexus"] = lambda: Down("nexus", ground.store)
    finished, human = ground.take(UserAnswer(UserChoice.SKIP, "it is down"))
    assert finished.ending is Ending.DONE
    assert "connection refused" in human.questions[0].message
    assert "It is NOT in “nexus”. The upload is offered again at the next start." in finished.message
    assert digests(ground.kept) == digests(ground.stored) == digests(ground.host)


def upload_to_share(ground: Ground) -> Finished:
    """Upload the local backup to the store “share”, as offered when a store lacks it."""
    from etcdtui.procedures.backup import upload_plan

    pair = next(b for b in ground.context.refresh_backup_listings(0.0).known_backups if b.is_verified)
    ground.context.backup_locations = ground.backup_locations
    made = upload_plan.plan_upload(ground.backup_locations, pair, ["share"], procedure_id="upload-2")
    return run(made, Journal(ground.root / "uploads"), context=ground.context)[0]


def test_only_copies_that_are_still_there_and_count_are_named(ground: Ground) -> None:
    ground.stores["nexus"] = lambda: DirectoryStore("nexus", ground.root / "nexus")
    (ground.root / "nexus").mkdir()
    ground.take()
    half = (ground.root / "nexus").rglob("snapshot_*")  # an interrupted removal
    for path in (*ground.host.iterdir(), *half, *ground.stored.iterdir()):
        path.unlink()
    finished = upload_to_share(ground)
    assert finished.message == f"The backup {STAMP} is stored here and in “share”: 2 copies."
    assert not list(
        (ground.root / "nexus").rglob(f"*{MANIFEST_SUFFIX}")
    )  # and no manifest is written back there


def test_what_is_not_known_to_be_there_is_not_named(ground: Ground) -> None:
    def said() -> str:
        manifest = manifests.load_manifest(ground.kept)[1]
        return describe_copy_locations(
            ground.context.refresh_backup_listings(0.0), ground.backup_locations, manifest, ["share"]
        )

    ground.take()
    ground.context.silent = ("share",)
    # each file is checked in the store
    assert said() == "stored on masternode2, here and in “share”: 3 copies."
    ground.stores["share"] = lambda: Down("share", ground.store)
    assert said() == (
        "stored on masternode2 and here: 2 copies. "
        "share is not responding, so it may or may not have the backup."
    )
    ground.context.silent = ()
    ground.stores["share"] = lambda: DirectoryStore("share", ground.store)
    next(ground.stored.glob(f"*{MANIFEST_SUFFIX}")).unlink()
    assert "stored on masternode2 and here: 2 copies. share has the files but no manifest" in said()
    for path in ground.stored.iterdir():
        path.unlink()
    assert "It is NOT in “share”. The upload is offered again at the next start." in said()


def test_a_store_that_comes_back(ground: Ground) -> None:
    opened: list[BackupStore] = []

    def nexus() -> BackupStore:
        opened.append(
            Down("nexus", ground.store) if not opened else DirectoryStore("nexus", ground.root / "nexus")
        )
        return opened[-1]

    (ground.root / "nexus").mkdir()
    ground.stores = {"nexus": nexus}
    finished, _ = ground.take(UserAnswer(UserChoice.RETRY))
    assert finished.ending is Ending.DONE
    assert digests(ground.kept) == digests(ground.root / "nexus" / "prod" / f"{STAMP}-{HOST}")


@pytest.mark.parametrize("step", ["bring", "prove", "store share", "manifest"])
def test_left_in_the_middle_and_resumed(ground: Ground, step: str) -> None:
    human = Human()

    def begins(event: object) -> bool:
        return getattr(event, "step", "") == step and str(getattr(event, "state", "")) == "running"

    human.on.append((begins, lambda engine: engine.leave()))
    first, _ = ground.take(human=human)
    assert first.ending is Ending.STOPPED
    finished, _ = ground.resume()
    assert finished.ending is Ending.DONE
    assert digests(ground.kept) == digests(ground.stored) == digests(ground.host)
    assert len(ground.jobs.begun) == 1


def test_the_host_is_gone_when_the_manifest_is_put_beside_its_copy(ground: Ground) -> None:
    class Gone(LocalRunner):
        def run(self, argv, **more):  # type: ignore[no-untyped-def]
            if "place-manifest" in argv:
                raise Unreachable("masternode2 does not answer.")
            return super().run(argv, **more)

    ground.context.runners = {HOST: Gone(HOST)}  # type: ignore[dict-item]
    finished, human = ground.take(UserAnswer(UserChoice.SKIP, "it rebooted"))
    assert finished.ending is Ending.DONE
    assert "masternode2 does not answer" in human.questions[0].message
    assert digests(ground.kept) == digests(ground.stored)


def test_the_backup_vanished_from_the_host_before_it_came_here(ground: Ground) -> None:
    human = Human(UserAnswer(UserChoice.STOP))

    def begins(event: object) -> bool:
        return getattr(event, "step", "") == "bring" and str(getattr(event, "state", "")) == "running"

    human.on.append((begins, lambda engine: [(ground.host / name).unlink() for name in NAMES]))
    finished, _ = ground.take(human=human)
    assert finished.ending is Ending.FAILED
    assert "no longer in" in finished.message


def test_two_at_once_do_not_mix(ground: Ground) -> None:
    from etcdtui.local_files import PartialFile, ensure_private_directory

    ensure_private_directory(ground.kept)
    with PartialFile(ground.kept / NAMES[0]) as other:
        other.write(b"somebody else's")
        finished, human = ground.take(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "Another etcdtui" in human.questions[0].message


def test_an_owed_upload_is_made_up_for(ground: Ground) -> None:
    from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
    from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy
    from etcdtui.procedures.backup import upload_plan

    ground.stores = {"share": lambda: Down("share", ground.store)}
    ground.take(UserAnswer(UserChoice.SKIP, "it is down"))
    assert not list(ground.store.rglob("*.db"))
    ground.stores = {"share": lambda: DirectoryStore("share", ground.store)}
    ground.context.backup_locations = ground.backup_locations
    found = [
        ListedFile("here", str(ground.kept), p.name, p.stat().st_size, 1.0) for p in ground.kept.iterdir()
    ]
    (pair,) = group_files_into_sets(found)
    _, told = manifests.load_manifest(ground.kept)
    owed = Backup(STAMP, False, (BackupCopy(LOCAL_MACHINE, pair, told),), told)
    made = upload_plan.plan_upload(ground.backup_locations, owed, ["share"], procedure_id="upload-1")
    again = rebuild_from_record(made)
    assert [s.key for s in again.steps] == [s.key for s in made.steps]
    finished, _ = run(made, Journal(ground.root / "journal"), context=ground.context)
    assert finished.ending is Ending.DONE
    assert "stored on masternode2, here and in “share”" in finished.message
    assert digests(ground.kept) == digests(ground.stored)


def test_encrypted_for_the_way_out_and_opened_again(ground: Ground, monkeypatch: pytest.MonkeyPatch) -> None:
    pyrage = pytest.importorskip("pyrage")
    from etcdtui.stores.directory import DirectorySettings
    from etcdtui.stores.encryption import decrypt_file
    from etcdtui.stores.factory import Encryption, StoreConfig, _make_encryptor

    identity = pyrage.x25519.Identity.generate()
    wanted = Encryption((str(identity.to_public()),))
    sealing = _make_encryptor(StoreConfig("share", DirectorySettings(ground.store), encryption=wanted))
    shelf = ConfiguredStore("share", lambda: DirectoryStore("share", ground.store), encrypt=sealing)
    made = ground.plan()
    ground.context.backup_locations = replace(ground.backup_locations, stores=(shelf,))
    finished, _ = run(made, Journal(ground.root / "journal"), context=ground.context, jobs=ground.jobs)
    assert finished.ending is Ending.DONE
    assert set(digests(ground.stored)) == {
        f"{NAMES[0]}.age",
        f"{NAMES[1]}.age",
        f"snapshot_{STAMP}{MANIFEST_SUFFIX}",
    }
    assert not list(ground.kept.glob(".*.age"))
    _, manifest = manifests.load_manifest(ground.kept)
    (copy,) = (copy for copy in manifest.copies if copy.location_name == "share")
    sealed = {name: digest for name, digest in digests(ground.stored).items() if name.endswith(".age")}
    assert {file.name: file.sha256 for file in copy.encrypted} == sealed
    key = ground.root / "identity"
    key.write_text(str(identity))
    opened = decrypt_file(ground.stored / f"{NAMES[0]}.age", ground.root / "opened.db", key)
    assert opened.sha256 == manifest.snapshot.sha256


def test_a_backup_of_another_day_is_brought_off_and_proven(ground: Ground) -> None:
    from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
    from etcdtui.procedures.backup import download_plan

    ground.write()
    found = [ListedFile(HOST, str(ground.host), p.name, p.stat().st_size, 1.0) for p in ground.host.iterdir()]
    (pair,) = group_files_into_sets(found)
    plan = download_plan.plan_download(
        view(), lambda _: ground.layout, ground.backup_locations, pair, procedure_id="bring-1"
    )
    again = rebuild_from_record(plan)
    assert [(s.key, s.host) for s in again.steps] == [(s.key, s.host) for s in plan.steps]
    ground.context.backup_locations = ground.backup_locations
    finished, _ = run(plan, Journal(ground.root / "journal"), context=ground.context)
    assert finished.ending is Ending.DONE
    assert digests(ground.kept) == digests(ground.stored) == digests(ground.host)
    _, manifest = manifests.load_manifest(ground.kept)
    assert manifest.openshift_version == manifest.etcd_version == ""


def test_half_a_backup_is_not_brought_off(ground: Ground) -> None:
    from etcdtui.errors import NotAllowed
    from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
    from etcdtui.procedures.backup import download_plan

    (half,) = group_files_into_sets([ListedFile(HOST, str(ground.host), NAMES[0], 512 + 32, 1.0)])
    with pytest.raises(NotAllowed, match="is incomplete"):
        download_plan.plan_download(
            view(), lambda _: ground.layout, ground.backup_locations, half, procedure_id="bring-2"
        )


def test_what_an_upload_that_broke_off_left_gives_way(ground: Ground) -> None:
    torn = ground.stored / NAMES[0]
    torn.parent.mkdir(parents=True)
    torn.write_bytes(SNAPSHOT[:1000])
    finished, human = ground.take()
    assert finished.ending is Ending.DONE
    assert "left by an interrupted upload" in human.output
    assert digests(ground.kept) == digests(ground.stored)


def test_what_belongs_to_a_whole_backup_never_gives_way(ground: Ground) -> None:
    ground.stored.mkdir(parents=True)
    (ground.stored / NAMES[0]).write_bytes(b"another one")
    (ground.stored / f"snapshot_{STAMP}{MANIFEST_SUFFIX}").write_text("{}")
    finished, human = ground.take(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "it was not overwritten" in human.questions[0].message
    assert (ground.stored / NAMES[0]).read_bytes() == b"another one"


class Host(LocalRunner):
    """A host that responds until ``off`` is set."""

    off = False

    def run(self, argv, **more):  # type: ignore[no-untyped-def]
        if self.off:
            raise Unreachable("masternode2 does not answer.")
        return super().run(argv, **more)

    def stream(self, argv, **more):  # type: ignore[no-untyped-def]
        if self.off:
            raise Unreachable("masternode2 does not answer.")
        return super().stream(argv, **more)


def test_a_host_that_dies_once_the_files_are_here_is_no_longer_needed(ground: Ground) -> None:
    dying, human = Host(HOST), Human(UserAnswer(UserChoice.SKIP, "it died"))
    ground.context.runners = {HOST: dying}  # type: ignore[dict-item]

    def arrived(event: object) -> bool:
        return getattr(event, "step", "") == "bring" and str(getattr(event, "state", "")) == "done"

    human.on.append((arrived, lambda engine: setattr(dying, "off", True)))
    ground.context.silent = (HOST,)
    finished, _ = ground.take(human=human)
    assert finished.ending is Ending.DONE
    assert "is verified and stored here and in “share”" in finished.message
    assert digests(ground.kept) == digests(ground.stored)


def test_a_file_that_changed_here_after_it_came_is_not_proven(ground: Ground) -> None:
    human = Human(UserAnswer(UserChoice.STOP))

    def arrived(event: object) -> bool:
        return getattr(event, "step", "") == "bring" and str(getattr(event, "state", "")) == "done"

    other = packed({"more": b"x"})
    human.on.append((arrived, lambda engine: (ground.kept / NAMES[1]).write_bytes(other)))
    finished, _ = ground.take(human=human)
    assert finished.ending is Ending.FAILED
    assert "has changed since it was fetched" in finished.message
    assert not list(ground.root.rglob(f"*{MANIFEST_SUFFIX}"))


def test_whose_it_is_cannot_be_told_then_that_is_minded_and_recorded(
    ground: Ground, monkeypatch: pytest.MonkeyPatch
) -> None:
    from etcdtui.model.backups.origin import Origin, OriginVerdict
    from etcdtui.procedures.backup import download

    monkeypatch.setattr(
        download, "identify_origin", lambda *_: OriginVerdict(Origin.UNKNOWN, "Origin unknown.")
    )
    finished, human = ground.take()
    assert finished.ending is Ending.DONE
    said = [event.message for event in human.events if isinstance(event, StepChanged)]
    assert any("Origin unknown. A restore will ask" in sentence for sentence in said)
    _, manifest = manifests.load_manifest(ground.kept)
    assert manifest.is_good and not manifest.is_identified


def test_one_of_the_former_installation_is_brought_and_its_manifest_says_so(
    ground: Ground, monkeypatch: pytest.MonkeyPatch
) -> None:
    from etcdtui.model.backups import origin
    from etcdtui.procedures.backup import download

    monkeypatch.setattr(download, "identify_origin", origin.identify_origin)
    ground.snapshot = OPENSHIFT
    ground.write()
    facts = ground.context.shown.api.value
    assert facts is not None
    ground.context.shown = replace(
        ground.context.shown, api=Reading(replace(facts, cluster_id="8c1f"), ground.context.shown.api.read_at)
    )
    finished = bring_again(ground, UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED and f"OpenShift cluster {FORMER}" in finished.message
    _, manifest = manifests.load_manifest(ground.kept)
    assert (manifest.openshift_id, manifest.openshift_version) == (FORMER, "4.16.3")
    assert (manifest.cluster, manifest.cluster_id) == ("", "")


def test_one_that_was_just_taken_is_ours_whatever_id_was_remembered(ground: Ground) -> None:
    """The cluster was installed again since it was last seen, and its API is down."""
    ground.snapshot = OPENSHIFT
    remembered = ClusterVersion("8c1f")
    ground.context.shown = replace(ground.context.shown, api=Reading(), stored_openshift=remembered)
    finished, _ = ground.take()
    assert finished.ending is Ending.DONE, finished.message
    _, manifest = manifests.load_manifest(ground.kept)
    assert (manifest.openshift_id, manifest.cluster) == (FORMER, "prod")


def test_brought_again_it_forgets_nothing_of_what_was_known(ground: Ground) -> None:
    ground.take()
    _, before = manifests.load_manifest(ground.kept)
    stored = digests(ground.stored)
    finished = bring_again(ground)
    assert finished.ending is Ending.DONE
    _, after = manifests.load_manifest(ground.kept)
    assert after.openshift_version == before.openshift_version == "4.16.3"
    assert {copy.location_name for copy in after.copies} == {copy.location_name for copy in before.copies}
    assert digests(ground.stored) == stored


def test_an_old_backup_that_was_copied_to_the_host_is_as_old_as_its_name_says(ground: Ground) -> None:
    old = "2023-01-01_020000"
    (ground.host / f"snapshot_{old}.db").write_bytes(SNAPSHOT)
    (ground.host / f"static_kuberesources_{old}.tar.gz").write_bytes(GOOD)
    assert bring_again(ground, stamp=old).ending is Ending.DONE
    _, manifest = manifests.load_manifest(ground.here / f"{old}-{HOST}")
    assert manifest.taken_at.year == 2023


@pytest.mark.parametrize(
    ("zone", "later", "right"),
    [
        (0, 4, True),
        (0, 290, True),
        (2, 20, True),
        (-5, 20, True),
        (14, 4, True),
        (-12, 4, True),
        (5.75, 30, True),
        (0, 1500, True),  # copied later: the stamp gives the time
        (0, 25 * 3600, True),
        (0, 10 * 3600 + 1700, True),
        (0, 400 * 86400, True),
        # Copied later, from an unknown zone: the estimate may be too old, never too new.
        (-5, 8 * 3600 + 1700, False),
    ],
)
def test_the_time_of_a_file_is_when_it_was_taken_only_where_a_time_zone_explains_it(
    zone: float, later: float, right: bool
) -> None:
    """The script ran ``zone`` hours ahead of UTC, and the file was written ``later`` seconds afterwards."""
    stamp = datetime(2026, 11, 24, 2, 0, 0)
    ran = stamp.replace(tzinfo=UTC).timestamp() - zone * 3600
    file = ListedFile(HOST, "/b", f"snapshot_{STAMP}.db", 544, ran + later)
    made = BackupSet(HOST, "/b", STAMP, (file,))
    found = _estimate_time_taken(replace(view(), hosts=()), made, just_taken=False)
    assert found < ran + 301
    assert (found >= ran) is right
    assert _estimate_time_taken(replace(view(), hosts=()), made, just_taken=True) == ran + later


def test_a_manifest_that_does_not_arrive_whole_replaces_nothing(tmp_path: Path) -> None:
    from etcdtui.errors import CommandFailed

    path = tmp_path / f"snapshot_{STAMP}{MANIFEST_SUFFIX}"
    path.write_text("the good one")
    with pytest.raises(CommandFailed, match="does not match its checksum"):
        manifests.write_to_host(LocalRunner(HOST), (), str(path), b"half of", "0" * 64)
    assert path.read_text() == "the good one"
    assert [p.name for p in tmp_path.iterdir()] == [path.name]


def test_one_at_a_time_on_a_backup(ground: Ground) -> None:
    from etcdtui.local_files import lock_directory

    human = Human(UserAnswer(UserChoice.STOP))

    def proven(event: object) -> bool:
        return getattr(event, "step", "") == "prove" and str(getattr(event, "state", "")) == "done"

    context = []

    def lock(engine: object) -> None:
        held = lock_directory(ground.kept)
        held.__enter__()
        context.append(held)

    human.on.append((proven, lock))
    finished, _ = ground.take(human=human)
    for held in context:
        held.__exit__(None, None, None)
    assert finished.ending is Ending.FAILED and "Another etcdtui process is working on" in finished.message


class Meanwhile(DirectoryStore):
    """A store that calls ``on_snapshot_upload`` in the middle of uploading a backup."""

    what: Callable[[], object]

    def put(self, file, name, digest, progress=None, cancelled=None):  # type: ignore[no-untyped-def]
        super().put(file, name, digest, progress, cancelled)
        if name.endswith(".db"):
            self.what()


def put_aside(ground: Ground) -> None:
    assert manifests.invalidate_manifest(ground.kept / f"snapshot_{STAMP}{MANIFEST_SUFFIX}")


@pytest.mark.parametrize("refute", [put_aside, rehearsed])
def test_what_is_refuted_while_it_is_sent_stays_refuted(
    ground: Ground, refute: Callable[[Ground], None]
) -> None:
    store = Meanwhile("share", ground.store)
    store.what = lambda: refute(ground)
    ground.stores = {"share": lambda: store}
    finished, human = ground.take(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "failed verification or was removed" in human.questions[0].message
    found = list(ground.kept.glob(f"*{MANIFEST_SUFFIX}"))
    assert not any(manifests.decode_manifest(path.read_bytes(), "").is_good for path in found)
    assert not list(ground.stored.glob(f"*{MANIFEST_SUFFIX}"))


def test_a_rehearsal_that_failed_is_not_forgotten_when_the_same_bytes_are_proven_again(
    ground: Ground,
) -> None:
    ground.take()
    rehearsed(ground)
    finished = bring_again(ground, UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED and "a rehearsal could not restore it" in finished.message
    _, told = manifests.load_manifest(ground.kept)
    assert not told.is_good and {check.name for check in told.checks} >= {"digest", "identity", "restored"}


def test_who_changes_a_manifest_waits_for_who_is_at_it(ground: Ground) -> None:
    from threading import Thread

    ground.take()
    path, _ = manifests.load_manifest(ground.kept)
    with manifests.lock_manifest(path):
        other = Thread(target=rehearsed, args=(ground,))
        other.start()
        other.join(0.2)
        assert other.is_alive() and manifests.load_manifest(ground.kept)[1].is_good
    other.join(GIVE_UP)
    assert not manifests.load_manifest(ground.kept)[1].is_good


def test_nobody_takes_the_half_written_file_of_another_process(tmp_path: Path) -> None:
    from etcdtui.local_files import write_file_atomically

    theirs = tmp_path / f"x{MANIFEST_SUFFIX}.1{PART_SUFFIX}"
    theirs.write_text("half")
    write_file_atomically(tmp_path / f"x{MANIFEST_SUFFIX}", b"whole")
    assert (tmp_path / f"x{MANIFEST_SUFFIX}").read_text() == "whole" and theirs.read_text() == "half"


def test_a_forced_backup_is_not_uploaded_before_the_last_clean_one() -> None:
    from etcdtui.procedures.backup.upload_plan import UploadRequest
    from tests.procedures import plan_of
    from tests.support.backups.places import days, forced, here, view_of

    context = FakeWorld(view_of(forced(LOCAL_MACHINE, 0), here(-1)))
    context.backup_locations = BackupLocations("prod", Path("/b"), (ConfiguredStore("nexus", lambda: None),))  # type: ignore[arg-type,return-value]
    assert plan_of(UploadRequest(), context).decision.stamp == days(-1)
