"""Downloading, verifying and uploading a backup, with real files, a real shell and a directory store."""

import errno
import os
import random
import stat
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from threading import Thread

import pytest

from etcdtui.errors import CommandFailed, NotAllowed, Unreachable
from etcdtui.guidance.current_hints import use_hint_style
from etcdtui.local_files import (
    PART_SUFFIX,
    PartialFile,
    ensure_private_directory,
    lock_directory,
    write_file_atomically,
)
from etcdtui.model.backups import origin
from etcdtui.model.backups.host_files import BackupSet, ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.backups.origin import Origin, OriginVerdict
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup import manifests, upload_plan
from etcdtui.procedures.backup.decision import BackupPaths
from etcdtui.procedures.backup.downloads import download
from etcdtui.procedures.backup.downloads.download import _estimate_time_taken, verify_local_backup
from etcdtui.procedures.backup.upload_plan import UploadRequest
from etcdtui.procedures.backup.verified_copies import describe_copy_locations
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import LocalWork, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from etcdtui.stores.backup_locations import BackupLocations, ConfiguredStore
from etcdtui.stores.base import BackupStore, StoreFault
from etcdtui.stores.directory import DirectoryStore
from tests.support.backups.backup_sandbox import (
    BACKUP_FILE_NAMES,
    HOST,
    SNAPSHOT,
    STAMP,
    BackupSandbox,
    download_again,
    hash_backup_files,
    make_small_cluster_view,
    plan_download,
    react_to_step,
    record_failed_rehearsal,
)
from tests.support.backups.backup_sandbox import backed_up as backed_up  # a fixture
from tests.support.backups.backup_sandbox import sandbox as sandbox  # a fixture
from tests.support.backups.listed_copies import (
    make_forced_copy,
    make_local_copy,
    make_view_with_copies,
    stamp_after_days,
)
from tests.support.backups.sample_archive import VALID_ARCHIVE, make_resources_archive
from tests.support.backups.snapshot_files import OPENSHIFT_SNAPSHOT, SNAPSHOT_OPENSHIFT_ID, damage_randomly
from tests.support.clusters.api_facts import (
    change_facts,
)
from tests.support.procedures.fakes import FakeContext, FakeDecision, make_plan_without_history, run_procedure
from tests.support.procedures.unchecked import UncheckedProcedure
from tests.support.records import rebuild_from_record
from tests.support.tiers import parametrize_by_tier
from tests.support.waiting import WAIT_TIMEOUT


def test_backup_has_identical_files_and_a_manifest_in_every_location(sandbox):
    finished, human = sandbox.take_backup()
    assert finished.ending is Ending.DONE
    assert "is verified and stored on masternode2, on this machine and in “share”" in finished.message
    assert set(hash_backup_files(sandbox.local_copy)) == {
        *BACKUP_FILE_NAMES,
        f"snapshot_{STAMP}{MANIFEST_SUFFIX}",
    }
    assert sandbox.has_identical_copies()
    modes = {
        stat.S_IMODE(p.stat().st_mode)
        for p in (*sandbox.local_copy.iterdir(), *sandbox.host_directory.iterdir())
    }
    assert modes == {0o600}
    assert stat.S_IMODE(sandbox.local_copy.stat().st_mode) == 0o700
    _, manifest = manifests.load_manifest(sandbox.local_copy)
    assert manifest.is_good and manifest.revision > 0 and manifest.openshift_version == "4.16.3"
    assert [copy.location_name for copy in manifest.copies] == [HOST, "here", "share"]
    assert "✓ digest" in human.output


def test_corrupt_snapshot_gets_no_manifest_and_is_not_uploaded(sandbox):
    sandbox.snapshot = damage_randomly(SNAPSHOT, random.Random(7))
    finished, _ = sandbox.take_backup(UserAnswer(UserChoice.STOP))
    assert finished.ending is not Ending.DONE
    assert not list(sandbox.root.rglob(f"*{MANIFEST_SUFFIX}"))
    assert not list(sandbox.store_directory.rglob("*"))


def test_verified_backup_that_becomes_corrupt_loses_its_manifest(backed_up):
    snapshot = backed_up.local_copy / BACKUP_FILE_NAMES[0]
    content = snapshot.read_bytes()
    snapshot.write_bytes(content[:4096] + bytes([content[4096] ^ 1]) + content[4097:])
    work = verify_local_backup(
        lambda context: BackupPaths.for_backup(backed_up.backup_locations, STAMP, HOST)
    )
    step = Step(
        key="prove",
        title="Verify the files",
        explanation="Files can become corrupt on disk.",
        action=LocalWork(work),
    )
    procedure = UncheckedProcedure("test", "test-1", "prod", "Verify again", FakeDecision(), (step,), ())
    finished, human = run_procedure(
        procedure, Journal(backed_up.root / "other"), UserAnswer(UserChoice.STOP), context=backed_up.context
    )
    assert finished.ending is not Ending.DONE
    assert "no longer counts as verified. Its manifest was renamed" in human.questions[0].message
    assert not list(backed_up.local_copy.glob(f"*{MANIFEST_SUFFIX}"))


def test_snapshot_of_another_cluster_is_refused(sandbox, monkeypatch):
    monkeypatch.undo()
    finished, _ = sandbox.take_backup(UserAnswer(UserChoice.STOP))
    assert finished.ending is not Ending.DONE
    assert "IDs" in finished.message or "another cluster" in finished.message
    assert not list(sandbox.root.rglob(f"*{MANIFEST_SUFFIX}"))


class UnreachableStore(DirectoryStore):
    def stat(self, name: str) -> None:
        raise StoreFault("nexus does not answer: connection refused.", "Check that it is running.")


def test_unreachable_store_can_be_skipped_and_is_named_in_the_result(sandbox):
    sandbox.stores["nexus"] = lambda: UnreachableStore("nexus", sandbox.store_directory)
    finished, human = sandbox.take_backup(UserAnswer(UserChoice.SKIP, "it is down"))
    assert finished.ending is Ending.DONE
    assert "connection refused" in human.questions[0].message
    assert "It is NOT in “nexus”. The upload is offered again at the next start." in finished.message
    assert sandbox.has_identical_copies()


def upload_to_share(ground: BackupSandbox) -> Finished:
    """Upload the local backup to the store “share”, as offered when a store lacks it."""
    backup = next(b for b in ground.context.refresh_backup_listings(0.0).known_backups if b.is_verified)
    ground.context.backup_locations = ground.backup_locations
    procedure = upload_plan.plan_upload(ground.backup_locations, backup, ["share"], procedure_id="upload-2")
    return run_procedure(procedure, Journal(ground.root / "uploads"), context=ground.context)[0]


def test_upload_result_lists_only_copies_that_still_exist_in_full(sandbox):
    sandbox.stores["nexus"] = lambda: DirectoryStore("nexus", sandbox.root / "nexus")
    (sandbox.root / "nexus").mkdir()
    sandbox.take_backup()
    partly_removed = (sandbox.root / "nexus").rglob("snapshot_*")  # an interrupted removal
    for path in (*sandbox.host_directory.iterdir(), *partly_removed, *sandbox.store_copy.iterdir()):
        path.unlink()
    finished = upload_to_share(sandbox)
    assert finished.message == f"The backup {STAMP} is stored on this machine and in “share”: 2 copies."
    assert not list(
        (sandbox.root / "nexus").rglob(f"*{MANIFEST_SUFFIX}")
    )  # and no manifest is written back there


def test_store_copy_is_not_counted_if_the_store_is_unreachable_or_lacks_the_manifest(backed_up):
    def describe_copies() -> str:
        manifest = manifests.load_manifest(backed_up.local_copy)[1]
        return describe_copy_locations(
            backed_up.context.refresh_backup_listings(0.0), backed_up.backup_locations, manifest, ["share"]
        )

    backed_up.context.unreachable_locations = ("share",)
    # each file is checked in the store
    assert describe_copies() == "stored on masternode2, on this machine and in “share”: 3 copies."
    backed_up.stores["share"] = lambda: UnreachableStore("share", backed_up.store_directory)
    assert describe_copies() == (
        "stored on masternode2 and on this machine: 2 copies. "
        "share is not responding, so it may or may not have the backup."
    )
    backed_up.context.unreachable_locations = ()
    backed_up.stores["share"] = lambda: DirectoryStore("share", backed_up.store_directory)
    next(backed_up.store_copy.glob(f"*{MANIFEST_SUFFIX}")).unlink()
    assert (
        "stored on masternode2 and on this machine: 2 copies. share has the files but no manifest"
        in describe_copies()
    )
    for path in backed_up.store_copy.iterdir():
        path.unlink()
    assert "It is NOT in “share”. The upload is offered again at the next start." in describe_copies()


def test_upload_succeeds_on_retry_when_the_store_is_back(sandbox):
    opened: list[BackupStore] = []

    def open_nexus() -> BackupStore:
        opened.append(
            UnreachableStore("nexus", sandbox.store_directory)
            if not opened
            else DirectoryStore("nexus", sandbox.root / "nexus")
        )
        return opened[-1]

    (sandbox.root / "nexus").mkdir()
    sandbox.stores = {"nexus": open_nexus}
    finished, _ = sandbox.take_backup(UserAnswer(UserChoice.RETRY))
    assert finished.ending is Ending.DONE
    assert hash_backup_files(sandbox.local_copy) == hash_backup_files(
        sandbox.root / "nexus" / "prod" / f"{STAMP}-{HOST}"
    )


@parametrize_by_tier("step", ["bring", "prove", "store share", "manifest"], quick=[0])
def test_backup_interrupted_at_any_step_resumes_without_a_second_snapshot(sandbox, step):
    human = react_to_step(step, "running", lambda engine: engine.leave())
    first, _ = sandbox.take_backup(user=human)
    assert first.ending is Ending.STOPPED
    finished, _ = sandbox.resume()
    assert finished.ending is Ending.DONE
    assert sandbox.has_identical_copies()
    assert len(sandbox.jobs.started) == 1


def test_writing_the_manifest_to_an_unreachable_host_can_be_skipped(sandbox):
    class FailingRunner(LocalRunner):
        def run(self, argv, **more):
            if "place-manifest" in argv:
                raise Unreachable("masternode2 does not answer.")
            return super().run(argv, **more)

    sandbox.context.runners = {HOST: FailingRunner(HOST)}
    finished, human = sandbox.take_backup(UserAnswer(UserChoice.SKIP, "it rebooted"))
    assert finished.ending is Ending.DONE
    assert "masternode2 does not answer" in human.questions[0].message
    assert hash_backup_files(sandbox.local_copy) == hash_backup_files(sandbox.store_copy)


@parametrize_by_tier(
    ("cluster_options", "ending"),
    [
        (None, "open it in :backups, then press h."),
        (("--cluster", "prod"), ": etcdtui --cluster prod rehearse last"),
    ],
    quick=[0],
)
def test_backup_names_a_rehearsal_as_the_next_step_if_there_has_been_none(sandbox, cluster_options, ending):
    with use_hint_style(cluster_options):
        finished, _ = sandbox.take_backup()
    (next_step,) = finished.next_steps
    assert next_step.endswith(ending)
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")


def test_download_fails_when_the_backup_was_deleted_from_the_host(sandbox):
    human = react_to_step(
        "bring",
        "running",
        lambda engine: [(sandbox.host_directory / name).unlink() for name in BACKUP_FILE_NAMES],
        UserAnswer(UserChoice.STOP),
    )
    finished, _ = sandbox.take_backup(user=human)
    assert finished.ending is Ending.FAILED
    assert "no longer in" in finished.message


def test_download_fails_while_another_process_writes_the_same_file(sandbox):
    ensure_private_directory(sandbox.local_copy)
    with PartialFile(sandbox.local_copy / BACKUP_FILE_NAMES[0]) as other:
        other.write(b"somebody else's")
        finished, human = sandbox.take_backup(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "Another etcdtui" in human.questions[0].message


def test_skipped_upload_can_be_completed_later(sandbox):
    sandbox.stores = {"share": lambda: UnreachableStore("share", sandbox.store_directory)}
    sandbox.take_backup(UserAnswer(UserChoice.SKIP, "it is down"))
    assert not list(sandbox.store_directory.rglob("*.db"))
    sandbox.stores = {"share": lambda: DirectoryStore("share", sandbox.store_directory)}
    sandbox.context.backup_locations = sandbox.backup_locations
    files = [
        ListedFile("here", str(sandbox.local_copy), p.name, p.stat().st_size, 1.0)
        for p in sandbox.local_copy.iterdir()
    ]
    (file_set,) = group_files_into_sets(files)
    _, manifest = manifests.load_manifest(sandbox.local_copy)
    pending_backup = Backup(STAMP, False, (BackupCopy(LOCAL_MACHINE, file_set, manifest),), manifest)
    procedure = upload_plan.plan_upload(
        sandbox.backup_locations, pending_backup, ["share"], procedure_id="upload-1"
    )
    rebuilt = rebuild_from_record(procedure)
    assert [s.key for s in rebuilt.steps] == [s.key for s in procedure.steps]
    finished, _ = run_procedure(procedure, Journal(sandbox.root / "journal"), context=sandbox.context)
    assert finished.ending is Ending.DONE
    assert "stored on masternode2, on this machine and in “share”" in finished.message
    assert hash_backup_files(sandbox.local_copy) == hash_backup_files(sandbox.store_copy)


def test_existing_backup_on_a_host_is_downloaded_verified_and_uploaded(sandbox):
    sandbox.write_backup_files()
    plan = plan_download(sandbox)
    rebuilt = rebuild_from_record(plan)
    assert [(s.key, s.host) for s in rebuilt.steps] == [(s.key, s.host) for s in plan.steps]
    finished, _ = run_procedure(plan, Journal(sandbox.root / "journal"), context=sandbox.context)
    assert finished.ending is Ending.DONE
    assert sandbox.has_identical_copies()
    _, manifest = manifests.load_manifest(sandbox.local_copy)
    assert manifest.openshift_version == manifest.etcd_version == ""


def test_download_of_an_incomplete_backup_is_refused(sandbox):
    (sandbox.host_directory / BACKUP_FILE_NAMES[0]).write_bytes(SNAPSHOT)
    with pytest.raises(NotAllowed, match="is incomplete"):
        plan_download(sandbox)


def test_partial_file_from_an_interrupted_upload_is_replaced(sandbox):
    partial_file = sandbox.store_copy / BACKUP_FILE_NAMES[0]
    partial_file.parent.mkdir(parents=True)
    partial_file.write_bytes(SNAPSHOT[:1000])
    finished, human = sandbox.take_backup()
    assert finished.ending is Ending.DONE
    assert "left by an interrupted upload" in human.output
    assert hash_backup_files(sandbox.local_copy) == hash_backup_files(sandbox.store_copy)


def test_store_file_that_has_a_manifest_is_never_overwritten(sandbox):
    sandbox.store_copy.mkdir(parents=True)
    (sandbox.store_copy / BACKUP_FILE_NAMES[0]).write_bytes(b"another one")
    (sandbox.store_copy / f"snapshot_{STAMP}{MANIFEST_SUFFIX}").write_text("{}")
    finished, human = sandbox.take_backup(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "it was not overwritten" in human.questions[0].message
    assert (sandbox.store_copy / BACKUP_FILE_NAMES[0]).read_bytes() == b"another one"


class SwitchableHost(LocalRunner):
    """A host that responds until ``off`` is set."""

    off = False

    def run(self, argv, **more):
        if self.off:
            raise Unreachable("masternode2 does not answer.")
        return super().run(argv, **more)

    def stream(self, argv, **more):
        if self.off:
            raise Unreachable("masternode2 does not answer.")
        return super().stream(argv, **more)


def test_backup_completes_when_the_host_fails_after_the_download(sandbox):
    host = sandbox.context.runners[HOST] = SwitchableHost(HOST)
    skip = UserAnswer(UserChoice.SKIP, "it died")

    def switch_off(_):
        host.off, sandbox.context.unreachable_locations = True, (HOST,)

    finished, _ = sandbox.take_backup(user=react_to_step("bring", "done", switch_off, skip))
    assert finished.ending is Ending.DONE
    assert "is verified and stored on this machine and in “share”" in finished.message
    assert sandbox.has_identical_copies(sandbox.store_copy)


def test_file_modified_after_the_download_fails_verification(sandbox):
    other = make_resources_archive({"more": b"x"})
    human = react_to_step(
        "bring",
        "done",
        lambda engine: (sandbox.local_copy / BACKUP_FILE_NAMES[1]).write_bytes(other),
        UserAnswer(UserChoice.STOP),
    )
    finished, _ = sandbox.take_backup(user=human)
    assert finished.ending is Ending.FAILED
    assert "has changed since it was fetched" in finished.message
    assert not list(sandbox.root.rglob(f"*{MANIFEST_SUFFIX}"))


def test_backup_of_unknown_origin_gives_a_warning_and_is_marked_unidentified(sandbox, monkeypatch):
    monkeypatch.setattr(
        download, "identify_origin", lambda *_: OriginVerdict(Origin.UNKNOWN, "Origin unknown.")
    )
    finished, human = sandbox.take_backup()
    assert finished.ending is Ending.DONE
    messages = [event.message for event in human.events if isinstance(event, StepChanged)]
    assert any("Origin unknown. A restore will ask" in message for message in messages)
    _, manifest = manifests.load_manifest(sandbox.local_copy)
    assert manifest.is_good and not manifest.is_identified


def test_download_of_a_previous_installations_backup_fails_but_records_its_cluster_id(sandbox, monkeypatch):
    monkeypatch.setattr(download, "identify_origin", origin.identify_origin)
    sandbox.snapshot = OPENSHIFT_SNAPSHOT
    sandbox.write_backup_files()
    facts = sandbox.context.current_view.api.value
    assert facts is not None
    sandbox.context.current_view = replace(
        sandbox.context.current_view,
        api=Reading(change_facts(facts, cluster_id="8c1f"), sandbox.context.current_view.api.read_at),
    )
    finished = download_again(sandbox, UserAnswer(UserChoice.STOP))
    assert (
        finished.ending is Ending.FAILED and f"OpenShift cluster {SNAPSHOT_OPENSHIFT_ID}" in finished.message
    )
    _, manifest = manifests.load_manifest(sandbox.local_copy)
    assert (manifest.openshift_id, manifest.openshift_version) == (SNAPSHOT_OPENSHIFT_ID, "4.16.3")
    assert (manifest.cluster, manifest.cluster_id) == ("", "")


def test_new_backup_belongs_to_this_cluster_despite_a_stale_saved_cluster_id(sandbox):
    """The cluster was installed again since it was last seen, and its API is down."""
    sandbox.snapshot = OPENSHIFT_SNAPSHOT
    remembered = ClusterVersion("8c1f")
    sandbox.context.current_view = replace(
        sandbox.context.current_view, api=Reading(), stored_openshift=remembered
    )
    finished, _ = sandbox.take_backup()
    assert finished.ending is Ending.DONE, finished.message
    _, manifest = manifests.load_manifest(sandbox.local_copy)
    assert (manifest.openshift_id, manifest.cluster) == (SNAPSHOT_OPENSHIFT_ID, "prod")


def test_downloading_a_backup_again_keeps_its_manifest_details(backed_up):
    _, before = manifests.load_manifest(backed_up.local_copy)
    stored = hash_backup_files(backed_up.store_copy)
    finished = download_again(backed_up)
    assert finished.ending is Ending.DONE
    _, after = manifests.load_manifest(backed_up.local_copy)
    assert after.openshift_version == before.openshift_version == "4.16.3"
    assert {copy.location_name for copy in after.copies} == {copy.location_name for copy in before.copies}
    assert hash_backup_files(backed_up.store_copy) == stored


def test_old_backup_copied_to_a_host_is_dated_by_its_file_name(sandbox):
    old = "2023-01-01_020000"
    (sandbox.host_directory / f"snapshot_{old}.db").write_bytes(SNAPSHOT)
    (sandbox.host_directory / f"static_kuberesources_{old}.tar.gz").write_bytes(VALID_ARCHIVE)
    assert download_again(sandbox, stamp=old).ending is Ending.DONE
    _, manifest = manifests.load_manifest(sandbox.local_directory / f"{old}-{HOST}")
    assert manifest.taken_at.year == 2023


@pytest.mark.parametrize(
    ("zone", "later", "is_accurate"),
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
def test_mtime_is_the_backup_time_only_if_it_matches_the_file_name_in_some_time_zone(
    zone, later, is_accurate
):
    """The script ran ``zone`` hours ahead of UTC, and the file was written ``later`` seconds afterwards."""
    stamp = datetime(2026, 11, 24, 2, 0, 0)
    script_time = stamp.replace(tzinfo=UTC).timestamp() - zone * 3600
    file = ListedFile(HOST, "/b", f"snapshot_{STAMP}.db", 544, script_time + later)
    file_set = BackupSet(HOST, "/b", STAMP, (file,))
    estimate = _estimate_time_taken(replace(make_small_cluster_view(), hosts=()), file_set, just_taken=False)
    assert estimate < script_time + 301
    assert (estimate >= script_time) is is_accurate
    estimate = _estimate_time_taken(replace(make_small_cluster_view(), hosts=()), file_set, just_taken=True)
    assert estimate == (script_time if 0 <= later <= 300 else script_time + later)


def test_truncated_manifest_does_not_replace_the_manifest_on_the_host(tmp_path):
    path = tmp_path / f"snapshot_{STAMP}{MANIFEST_SUFFIX}"
    path.write_text("the good one")
    with pytest.raises(CommandFailed, match="does not match its checksum"):
        manifests.write_to_host(LocalRunner(HOST), (), str(path), b"half of", "0" * 64)
    assert path.read_text() == "the good one"
    assert [p.name for p in tmp_path.iterdir()] == [path.name]


def test_backup_fails_while_another_process_locks_its_directory(sandbox):
    with ExitStack() as locks:

        def lock(engine: object) -> None:
            locks.enter_context(lock_directory(sandbox.local_copy))

        finished, _ = sandbox.take_backup(
            user=react_to_step("prove", "done", lock, UserAnswer(UserChoice.STOP))
        )
    assert finished.ending is Ending.FAILED and "Another etcdtui process is working on" in finished.message


class InterferingStore(DirectoryStore):
    """A store that calls ``on_snapshot_upload`` in the middle of uploading a backup."""

    on_snapshot_upload: Callable[[], object]

    def put(self, file, name, digest, progress=None, cancelled=None):
        super().put(file, name, digest, progress, cancelled)
        if name.endswith(".db"):
            self.on_snapshot_upload()


def invalidate_local_manifest(ground: BackupSandbox) -> None:
    assert manifests.invalidate_manifest(ground.local_copy / f"snapshot_{STAMP}{MANIFEST_SUFFIX}")


@pytest.mark.parametrize("invalidate", [invalidate_local_manifest, record_failed_rehearsal])
def test_backup_invalidated_during_its_upload_stays_invalid(sandbox, invalidate):
    store = InterferingStore("share", sandbox.store_directory)
    store.on_snapshot_upload = lambda: invalidate(sandbox)
    sandbox.stores = {"share": lambda: store}
    finished, human = sandbox.take_backup(UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED
    assert "failed verification or was removed" in human.questions[0].message
    manifest_paths = list(sandbox.local_copy.glob(f"*{MANIFEST_SUFFIX}"))
    assert not any(manifests.decode_manifest(path.read_bytes(), "").is_good for path in manifest_paths)
    assert not list(sandbox.store_copy.glob(f"*{MANIFEST_SUFFIX}"))


def test_failed_rehearsal_is_remembered_when_the_backup_is_verified_again(backed_up):
    record_failed_rehearsal(backed_up)
    finished = download_again(backed_up, UserAnswer(UserChoice.STOP))
    assert finished.ending is Ending.FAILED and "a rehearsal could not restore it" in finished.message
    _, manifest = manifests.load_manifest(backed_up.local_copy)
    assert not manifest.is_good and {check.name for check in manifest.checks} >= {
        "digest",
        "identity",
        "restored",
    }


def test_manifest_update_waits_for_the_manifest_lock(backed_up):
    path, _ = manifests.load_manifest(backed_up.local_copy)
    with manifests.lock_manifest(path):
        other = Thread(target=record_failed_rehearsal, args=(backed_up,))
        other.start()
        other.join(0.2)
        assert other.is_alive() and manifests.load_manifest(backed_up.local_copy)[1].is_good
    other.join(WAIT_TIMEOUT)
    assert not manifests.load_manifest(backed_up.local_copy)[1].is_good


def test_atomic_write_leaves_the_partial_file_of_another_process_alone(tmp_path):
    theirs = tmp_path / f"x{MANIFEST_SUFFIX}.1{PART_SUFFIX}"
    theirs.write_text("half")
    write_file_atomically(tmp_path / f"x{MANIFEST_SUFFIX}", b"whole")
    assert (tmp_path / f"x{MANIFEST_SUFFIX}").read_text() == "whole" and theirs.read_text() == "half"


def test_upload_prefers_the_last_clean_backup_over_a_newer_forced_backup():
    context = FakeContext(make_view_with_copies(make_forced_copy(LOCAL_MACHINE, 0), make_local_copy(-1)))
    context.backup_locations = BackupLocations("prod", Path("/b"), (ConfiguredStore("nexus", lambda: None),))
    assert make_plan_without_history(UploadRequest(), context).decision.stamp == stamp_after_days(-1)


@pytest.mark.tier("ci")
def test_backup_goes_to_a_private_share_that_refuses_file_modes(sandbox, monkeypatch):
    def refuse_mode(*_):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    monkeypatch.setattr(os, "fchmod", refuse_mode)
    finished, _ = sandbox.take_backup()
    assert finished.ending is Ending.DONE and not finished.incomplete
