"""Grouping copies from several locations into backups, and finding verified backups and pending uploads."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from etcdtui.model.backups.file_names import (
    format_backup_directory_name,
    format_manifest_name,
    make_safe_name,
)
from etcdtui.model.backups.grouping import group_copies_into_backups
from etcdtui.model.backups.host_files import group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup, find_pending_uploads
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.backups.listed_copies import (
    ARCHIVE_BYTES,
    FOREIGN_MEMBERS,
    NEXUS,
    NODE1_LOCATION,
    NODE2_LOCATION,
    PASSED_CHECKS,
    SNAPSHOT_BYTES,
    STAMP,
    TAKEN_AT,
    make_copy,
    make_forced_copy,
    make_local_copy,
    make_manifest,
    make_view_with_copies,
    stamp_after_days,
)
from tests.support.clusters.views import make_api_reading, make_healthy_view, make_host_view, make_member


def test_backup_names_contain_only_characters_safe_for_stores_and_filesystems():
    assert format_backup_directory_name(STAMP, "core@[fd00::1]:22") == f"{STAMP}-core__fd00__1__22"
    assert make_safe_name("prod/../x y") == "prod_.._x_y"
    assert format_manifest_name(make_copy(LOCAL_MACHINE).file_set) == f"snapshot_{STAMP}.manifest.json"


def test_copies_with_the_same_digest_form_a_single_backup_that_lists_all_their_locations():
    (backup,) = group_copies_into_backups(
        [
            make_copy(NEXUS, make_manifest()),
            make_copy(LOCAL_MACHINE, make_manifest()),
            make_copy(NODE1_LOCATION, make_manifest()),
        ]
    )
    assert backup.location_labels == ("masternode1", "local", "nexus")
    assert backup.is_verified and backup.is_off_cluster and backup.is_complete
    assert (backup.taken_at, backup.size, backup.revision) == (
        TAKEN_AT.timestamp(),
        SNAPSHOT_BYTES + ARCHIVE_BYTES,
        900,
    )


def test_copies_with_a_different_digest_timestamp_or_dirty_suffix_are_separate_backups():
    later = "2026-09-22_020000"
    backups = group_copies_into_backups(
        [
            make_copy(LOCAL_MACHINE, make_manifest()),
            make_copy(NEXUS, make_manifest(digest="c")),
            make_copy(LOCAL_MACHINE, make_manifest(later), stamp=later),
            make_copy(LOCAL_MACHINE, suffix="__POSSIBLY_DIRTY__"),
        ]
    )
    assert len(backups) == 4
    assert backups[0].stamp == later, "the newest is first"
    assert [candidate.dirty for candidate in backups].count(True) == 1


def test_host_copy_without_a_manifest_uses_the_manifest_of_an_identical_copy():
    (backup,) = group_copies_into_backups(
        [make_copy(NODE1_LOCATION), make_copy(LOCAL_MACHINE, make_manifest())]
    )
    copy = backup.find_copy(NODE1_LOCATION)
    assert copy is not None and copy.is_verified
    apart = group_copies_into_backups(
        [
            make_copy(NODE1_LOCATION, sizes=(SNAPSHOT_BYTES + 512, ARCHIVE_BYTES)),
            make_copy(LOCAL_MACHINE, make_manifest()),
        ]
    )
    assert [candidate.is_verified for candidate in apart].count(True) == 1


def test_store_copy_without_a_manifest_is_grouped_but_not_verified():
    (backup,) = group_copies_into_backups([make_copy(NEXUS), make_copy(LOCAL_MACHINE, make_manifest())])
    copy = backup.find_copy(NEXUS)
    assert copy is not None and not copy.is_verified


def test_manifest_verifies_a_host_copy_only_on_the_host_that_it_names():
    (backup,) = group_copies_into_backups(
        [make_copy(NODE2_LOCATION), make_copy(NODE1_LOCATION), make_copy(LOCAL_MACHINE, make_manifest())]
    )
    assert [(item.location.label, item.is_verified) for item in backup.copies] == [
        ("masternode1", True),
        ("masternode2", False),
        ("local", True),
    ]
    second_manifest = make_manifest(digest="c", member="masternode2", host="core@masternode2")
    backups = group_copies_into_backups(
        [
            make_copy(NODE2_LOCATION),
            make_copy(NODE1_LOCATION),
            make_copy(LOCAL_MACHINE, make_manifest()),
            make_copy(NEXUS, second_manifest),
        ]
    )
    assert sorted(candidate.location_labels for candidate in backups) == [
        ("masternode1", "local"),
        ("masternode2", "nexus"),
    ]
    assert all(candidate.is_verified for candidate in backups)


def test_copy_on_a_host_that_no_manifest_names_stays_unverified():
    (backup,) = group_copies_into_backups(
        [make_copy(NODE2_LOCATION), make_copy(LOCAL_MACHINE, make_manifest())]
    )
    assert [(item.location.label, item.is_verified) for item in backup.copies] == [
        ("masternode2", False),
        ("local", True),
    ]


def test_incomplete_copy_is_not_grouped_with_other_copies():
    backups = group_copies_into_backups(
        [
            make_copy(NODE1_LOCATION, sizes=(SNAPSHOT_BYTES,)),
            make_copy(NODE2_LOCATION, sizes=(SNAPSHOT_BYTES,)),
            make_copy(LOCAL_MACHINE, make_manifest()),
        ]
    )
    assert sorted((candidate.location_labels, candidate.is_complete) for candidate in backups) == [
        (("local",), True),
        (("masternode1",), False),
        (("masternode2",), False),
    ]


def test_copy_is_verified_only_if_it_matches_a_manifest_whose_checks_passed():
    assert make_copy(LOCAL_MACHINE, make_manifest()).is_verified
    assert not make_copy(
        LOCAL_MACHINE, make_manifest(), sizes=(SNAPSHOT_BYTES + 512, ARCHIVE_BYTES)
    ).is_verified
    assert not make_copy(LOCAL_MACHINE, make_manifest("2026-09-22_020000")).is_verified
    assert not make_copy(LOCAL_MACHINE, make_manifest(resources=None)).is_verified
    assert not make_copy(LOCAL_MACHINE, make_manifest(), manifest_error="It is not JSON.").is_verified
    failed = make_manifest(checks=(Check("digest", CheckOutcome.FAILED, "It does not hold."),))
    assert (
        not make_copy(LOCAL_MACHINE, failed).is_verified and make_copy(LOCAL_MACHINE, failed).matches_manifest
    )


def test_encrypted_copy_matches_its_manifest_allowing_for_encryption_overhead():
    def encrypted_size(size: int) -> int:
        return 200 + 16 + size + 16 * -(-size // 65536)

    encrypted_copy = make_copy(
        NEXUS,
        make_manifest(),
        sizes=(encrypted_size(SNAPSHOT_BYTES), encrypted_size(ARCHIVE_BYTES)),
        encrypted=True,
    )
    assert (
        encrypted_copy.is_verified
        and encrypted_copy.get_stored_name(encrypted_copy.file_set.files[0]) == f"snapshot_{STAMP}.db.age"
    )
    assert not make_copy(
        NEXUS,
        make_manifest(),
        sizes=(encrypted_size(SNAPSHOT_BYTES) - 512, encrypted_size(ARCHIVE_BYTES)),
        encrypted=True,
    ).is_verified
    (backup,) = group_copies_into_backups(
        [encrypted_copy, make_copy(LOCAL_MACHINE, make_manifest()), make_copy(NODE1_LOCATION)]
    )
    assert (
        backup.location_labels == ("masternode1", "local", "nexus")
        and backup.size == SNAPSHOT_BYTES + ARCHIVE_BYTES
    )
    without_manifest = replace(encrypted_copy, manifest=None)
    assert (
        len(group_copies_into_backups([without_manifest, make_copy(LOCAL_MACHINE, make_manifest())])) == 2
    ), "its size alone tells nothing"


def test_timestamp_is_read_as_utc_by_default_and_an_invalid_timestamp_gives_no_time():
    (backup,) = group_copies_into_backups([make_copy(NODE1_LOCATION)])
    assert backup.taken_at == datetime(2026, 9, 21, 2, 0, tzinfo=UTC).timestamp()
    (odd,) = group_copies_into_backups([make_copy(NODE1_LOCATION, stamp="2026-19-41_020000")])
    assert odd.taken_at is None


RENAMED = tuple(replace(m, name=f"masternode{n}") for n, m in enumerate(FOREIGN_MEMBERS, 1))


@pytest.mark.parametrize(
    ("backup_manifest", "name", "members", "foreign"),
    [
        (make_manifest(), "prod", (make_member(1),), False),
        (make_manifest(), "called otherwise", (make_member(1),), False),
        (make_manifest(), "prod", (), False),
        (make_manifest(), "test", (), None),
        (make_manifest(), "test", RENAMED, True),
        (make_manifest(), "prod", RENAMED, None),
        (make_manifest(), "prod", FOREIGN_MEMBERS, None),
        (make_manifest(), "test", (replace(make_member(1), id=1, peer_urls=(), listed=False),), False),
        (None, "prod", (make_member(1),), None),
    ],
)
def test_backup_of_another_cluster_is_recognized_by_cluster_name_and_members(
    backup_manifest, name, members, foreign
):
    (backup,) = group_copies_into_backups([make_copy(LOCAL_MACHINE, backup_manifest)])
    assert backup.is_foreign_to(RunningCluster(name, members)) is foreign


def test_backup_of_unconfirmed_origin_belongs_to_this_cluster_only_if_a_member_matches():
    checks = (*PASSED_CHECKS, Check("identity", CheckOutcome.NOT_APPLICABLE, "Nobody can tell."))
    (backup,) = group_copies_into_backups([make_copy(LOCAL_MACHINE, make_manifest(checks=checks))])
    assert backup.is_verified and backup.is_foreign_to(RunningCluster("prod", ())) is None
    assert backup.is_foreign_to(RunningCluster("prod", (make_member(1),))) is False


def test_different_openshift_id_means_another_cluster_but_the_same_id_alone_proves_nothing():
    (backup,) = group_copies_into_backups([make_copy(LOCAL_MACHINE, make_manifest(openshift_id="8c1f"))])
    assert backup.is_foreign_to(RunningCluster("prod", (make_member(1),), ClusterVersion("77aa"))) is True
    assert backup.is_foreign_to(RunningCluster("prod", (make_member(1),), ClusterVersion("8c1f"))) is False
    assert backup.is_foreign_to(RunningCluster("prod", FOREIGN_MEMBERS, ClusterVersion("8c1f"))) is None
    view = make_view_with_copies(make_copy(LOCAL_MACHINE, make_manifest(openshift_id="8c1f")))
    assert find_latest_verified_backup(view) is not None
    assert find_latest_verified_backup(replace(view, api=make_api_reading(cluster_id="77aa"))) is None


def test_latest_verified_backup_is_never_an_unverified_backup_or_that_of_another_cluster():
    newer, newest = "2026-09-22_020000", "2026-09-23_020000"
    foreign = make_manifest(newer, cluster="test", members=FOREIGN_MEMBERS)
    view = make_view_with_copies(
        make_copy(LOCAL_MACHINE, make_manifest()),
        make_copy(LOCAL_MACHINE, foreign, stamp=newer),
        make_copy(NODE1_LOCATION, stamp=newest),
    )
    last = find_latest_verified_backup(view)
    assert last is not None and last.stamp == STAMP
    assert find_latest_verified_backup(make_healthy_view()) is None


def test_host_backup_and_local_copy_of_a_different_size_are_listed_separately():
    view = make_view_with_copies(make_copy(LOCAL_MACHINE, make_manifest()))
    view_with_host = make_view_with_copies(
        make_copy(LOCAL_MACHINE, make_manifest()), hosts=(make_host_view(2),)
    )
    assert len(view.known_backups) == 1
    assert {candidate.location_labels for candidate in view_with_host.known_backups} == {
        ("local",),
        ("masternode2",),
    }, "of another size"


def test_host_copy_is_no_longer_verified_after_its_files_change():
    facts = make_host_view(2).facts.value
    assert facts is not None
    (on_host,) = group_files_into_sets(facts.backups)
    snapshot, resources = on_host.files
    backup_manifest = make_manifest(
        snapshot=ManifestFile(snapshot.name, snapshot.size, "a" * 64),
        resources=ManifestFile(resources.name, resources.size, "b" * 64),
    )
    copy = BackupCopy(NODE2_LOCATION, on_host, backup_manifest)
    assert [
        candidate.is_verified
        for candidate in make_view_with_copies(copy, hosts=(make_host_view(2),)).known_backups
    ] == [True]
    older = replace(on_host, files=(replace(snapshot, modified=0.0), resources))
    assert [
        candidate.is_verified
        for candidate in make_view_with_copies(
            replace(copy, file_set=older), hosts=(make_host_view(2),)
        ).known_backups
    ] == [False]


def make_store_copy(number: int) -> BackupCopy:
    return make_copy(NEXUS, make_manifest(stamp_after_days(number)), stamp=stamp_after_days(number))


def list_pending_stamps(view: ClusterView) -> list[str]:
    return [backup.stamp for backup, store in find_pending_uploads(view, ("nexus",)) if store == "nexus"]


def test_newest_local_backup_and_those_newer_than_the_stores_latest_are_uploaded_if_missing():
    assert list_pending_stamps(
        make_view_with_copies(make_local_copy(1), make_local_copy(2), make_local_copy(3))
    ) == [stamp_after_days(3), stamp_after_days(2), stamp_after_days(1)]
    assert list_pending_stamps(
        make_view_with_copies(make_local_copy(1), make_local_copy(2), make_local_copy(3), make_store_copy(2))
    ) == [stamp_after_days(3)]
    assert (
        list_pending_stamps(make_view_with_copies(make_local_copy(1), make_local_copy(2), make_store_copy(2)))
        == []
    )
    assert list_pending_stamps(
        make_view_with_copies(make_local_copy(1), make_local_copy(2), make_store_copy(5))
    ) == [stamp_after_days(2)]


def test_upload_without_its_manifest_is_still_pending():
    interrupted = make_copy(NEXUS, stamp=stamp_after_days(1))
    assert list_pending_stamps(make_view_with_copies(make_local_copy(1), interrupted)) == [
        stamp_after_days(1)
    ]
    assert (
        list_pending_stamps(
            make_view_with_copies(make_local_copy(1), replace(interrupted, manifest_error="It is not JSON."))
        )
        == []
    )


def test_no_upload_is_pending_if_the_backup_is_unverified_or_another_clusters_or_the_store_is_down():
    foreign = make_copy(
        LOCAL_MACHINE,
        make_manifest(stamp_after_days(4), cluster="test", members=FOREIGN_MEMBERS),
        stamp=stamp_after_days(4),
    )
    assert (
        list_pending_stamps(
            make_view_with_copies(foreign, make_copy(LOCAL_MACHINE, stamp=stamp_after_days(5)))
        )
        == []
    )
    assert (
        list_pending_stamps(
            make_view_with_copies(make_local_copy(1), problem=SourceFailure(Fault.REFUSED, "nexus: refused."))
        )
        == []
    )
    assert find_pending_uploads(make_view_with_copies(make_local_copy(1)), ("unheard of",)) == ()


def test_copies_are_grouped_once_per_listing_not_on_every_screen_redraw(monkeypatch):
    joins = 0
    real = group_copies_into_backups

    def count_and_group(copies: Sequence[BackupCopy]) -> object:
        nonlocal joins
        joins += 1
        return real(copies)

    monkeypatch.setattr("etcdtui.model.cluster.view.group_copies_into_backups", count_and_group)
    first = make_view_with_copies(
        *(make_local_copy(n) for n in range(10)),
        *(make_store_copy(n) for n in range(10)),
        hosts=(make_host_view(2),),
    )
    frames = [replace(first, now=first.now + n) for n in range(50)]
    assert all(frame.known_backups is first.known_backups for frame in frames)
    assert joins == 1
    changed = replace(first, locations=first.locations[:1])
    assert changed.known_backups != first.known_backups and joins == 2


def test_backup_is_matched_to_the_cluster_by_address_when_members_are_inferred_from_hosts():
    inferred = replace(make_member(1), id=1, name="", peer_urls=(), listed=False)
    view = replace(
        make_view_with_copies(make_local_copy(0)), members=Reading(MemberList(0, (inferred,)), None)
    )
    assert find_latest_verified_backup(view) is not None


def test_dirty_backup_is_never_the_latest_verified_and_blocks_no_clean_upload():
    view = make_view_with_copies(make_forced_copy(LOCAL_MACHINE, 0), make_local_copy(-1))
    assert [candidate.is_verified for candidate in view.known_backups] == [True, True]
    last = find_latest_verified_backup(view)
    assert last is not None and last.stamp == stamp_after_days(-1)
    assert find_latest_verified_backup(make_view_with_copies(make_forced_copy(LOCAL_MACHINE, 0))) is None
    assert list_pending_stamps(
        make_view_with_copies(
            make_local_copy(-1), make_forced_copy(LOCAL_MACHINE, 0), make_forced_copy(NEXUS, 0)
        )
    ) == [stamp_after_days(-1)]
    assert list_pending_stamps(
        make_view_with_copies(make_local_copy(-1), make_store_copy(-1), make_forced_copy(LOCAL_MACHINE, 0))
    ) == [stamp_after_days(0)]


def test_this_machine_is_shown_as_local_and_stored_as_here():
    assert (LOCAL_MACHINE.label, LOCAL_MACHINE.name) == ("local", "here")
    assert Location(LocationKind.STORE, "local").label == "store:local"
