"""What one command has verified counts for all others, and nothing is written beside the user's files."""

import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui.cli import main
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.in_place import read_snapshot_contents
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.backups.verification import CheckOutcome
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.state_directory import verification_records
from etcdtui.monitoring.watchers.backup_watchers import _select_records, list_backup_directory
from etcdtui.procedures.backup import rehearsal
from etcdtui.procedures.backup.local_backups import ReadProgress, reverify_backup
from etcdtui.procedures.recover.plan import find_recovery_source
from etcdtui.stores.directory import DirectoryStore
from etcdtui.stores.object_pages import NoRangeRequests, ObjectPages
from tests.support.backups.local_backups import write_local_copy
from tests.support.clusters.views import NOW, make_healthy_view
from tests.support.recorded_output import RECORDED_VERSIONS

STAMP = "2026-09-20_020000"


@pytest.fixture
def snapshot(tmp_path):
    """A cron job's backup, readable by everyone, in a directory that a link leads to."""
    (tmp_path / "real").mkdir()
    (tmp_path / "link").symlink_to(tmp_path / "real")
    file_set = write_local_copy(tmp_path / "link", STAMP, RECORDED_VERSIONS[-1], verified=False).file_set
    path = Path(file_set.directory, file_set.snapshot.name)
    path.chmod(0o644)
    path.parent.chmod(0o555)
    yield path
    path.parent.chmod(0o700)


def make_view(snapshot, members=()):
    copies = list_backup_directory(LOCAL_MACHINE, snapshot.parent, NOW)
    view = make_healthy_view(locations=(LocationView(LOCAL_MACHINE, Reading(copies, NOW)),))
    return make_healthy_view(
        locations=view.locations,
        members=Reading(MemberList(0xC1, members), NOW) if members else view.members,
        copy_readings=tuple(_select_records(view, [str(snapshot.parent)])),
    )


def find_backup(snapshot):
    return next(backup for backup in make_view(snapshot).known_backups if backup.stamp == STAMP)


def describe_directory(directory):
    return {
        path: (path.read_bytes(), path.stat().st_mode, path.stat().st_mtime_ns)
        for path in directory.iterdir()
    }


def verify_by_command(snapshot):
    main.main(["verify", str(snapshot.parent.resolve())])


def verify_in_dashboard(snapshot):
    reverify_backup(find_backup(snapshot), ReadProgress())


def rehearse_without_etcd(snapshot):
    def find_no_binaries(version):
        return SimpleNamespace(version="3.0.0")

    rehearsal.rehearse_restore(snapshot, find_no_binaries, lambda *_: None, lambda: False)


VERIFIERS = (verify_by_command, verify_in_dashboard, rehearse_without_etcd)


@pytest.mark.parametrize("verify", VERIFIERS)
def test_verification_counts_for_other_commands_until_a_file_changes(snapshot, verify):
    files = describe_directory(snapshot.parent)
    assert not find_backup(snapshot).is_verified
    verify(snapshot)
    assert find_backup(snapshot).is_verified
    assert describe_directory(snapshot.parent) == files
    os.utime(snapshot, (NOW, NOW))
    assert not find_backup(snapshot).is_verified


@pytest.mark.parametrize("verify", VERIFIERS)
def test_damage_counts_for_other_commands_until_the_file_passes(snapshot, verify):
    content, status = snapshot.read_bytes(), snapshot.stat()
    snapshot.write_bytes(content[:-32] + bytes(32))
    os.utime(snapshot, ns=(status.st_atime_ns, status.st_mtime_ns))
    verify(snapshot)
    assert find_backup(snapshot).is_damaged
    snapshot.write_bytes(content)
    os.utime(snapshot, ns=(status.st_atime_ns, status.st_mtime_ns))
    verify(snapshot)
    assert find_backup(snapshot).is_verified


def test_failed_rehearsal_outlasts_a_later_verification(snapshot):
    failed = rehearsal.RehearsalResult(
        snapshot, CheckOutcome.FAILED, "etcd did not start.", verification=verify_snapshot(snapshot)
    )
    rehearsal._save_result(failed)
    verify_by_command(snapshot)
    assert find_backup(snapshot).failed_rehearsal and not find_backup(snapshot).is_verified


def test_recovery_verifies_a_backup_of_this_cluster_and_refuses_another(snapshot):
    verification = verify_snapshot(snapshot)
    view = make_view(snapshot, verification.facts.members)
    with pytest.raises(NotAllowed) as refusal:
        find_recovery_source(make_view(snapshot), STAMP)
    assert refusal.value.code is Refusal.OTHER_CLUSTER
    assert find_recovery_source(view, STAMP).sha256 == verification.sha256


def test_verification_passes_and_says_so_if_its_result_cannot_be_saved(snapshot, monkeypatch, capsys):
    monkeypatch.setattr(verification_records, "get_state_directory", lambda: snapshot)
    assert main.main(["verify", str(snapshot.parent)]) == 0
    assert "could not be saved" in capsys.readouterr().err


def test_store_is_read_in_place_only_if_it_can_send_parts(snapshot):
    class WholeObjectStore(DirectoryStore):
        def open_object_at(self, name, start):
            return super().open_object_at(name, 0)

    size, facts = snapshot.stat().st_size, verify_snapshot(snapshot).facts
    contents = read_snapshot_contents(
        ObjectPages(DirectoryStore("nas", snapshot.parent), snapshot.name, size)
    )
    assert (contents.revision, contents.members) == (facts.last_revision, facts.members)
    with pytest.raises(NoRangeRequests):
        ObjectPages(WholeObjectStore("nas", snapshot.parent), snapshot.name, size).read(4096, 16)
