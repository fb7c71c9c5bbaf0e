"""Grouping copies from several locations into backups, and finding verified backups and pending uploads."""

from __future__ import annotations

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
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.backup_inventory import find_latest_verified_backup, find_pending_uploads
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.support.backups.places import (
    ELSEWHERE,
    GOOD,
    M1,
    M2,
    NEXUS,
    SIZE,
    STAMP,
    TAR,
    WHEN,
    days,
    forced,
    here,
    manifest,
    placed,
    view_of,
)
from tests.views import api, healthy, host, member


def test_names_hold_nothing_that_a_store_or_a_file_system_refuses() -> None:
    assert format_backup_directory_name(STAMP, "core@[fd00::1]:22") == f"{STAMP}-core__fd00__1__22"
    assert make_safe_name("prod/../x y") == "prod_.._x_y"
    assert format_manifest_name(placed(LOCAL_MACHINE).file_set) == f"snapshot_{STAMP}.manifest.json"


def test_copies_with_the_same_digest_are_one_backup_named_from_the_cluster_outwards() -> None:
    (backup,) = group_copies_into_backups(
        [placed(NEXUS, manifest()), placed(LOCAL_MACHINE, manifest()), placed(M1, manifest())]
    )
    assert backup.location_labels == ("masternode1", "here", "nexus")
    assert backup.is_verified and backup.is_off_cluster and backup.is_complete
    assert (backup.taken_at, backup.size, backup.revision) == (WHEN.timestamp(), SIZE + TAR, 900)


def test_another_digest_another_stamp_or_the_mark_makes_another_backup() -> None:
    later = "2026-09-22_020000"
    found = group_copies_into_backups(
        [
            placed(LOCAL_MACHINE, manifest()),
            placed(NEXUS, manifest(digest="c")),
            placed(LOCAL_MACHINE, manifest(later), stamp=later),
            placed(LOCAL_MACHINE, mark="__POSSIBLY_DIRTY__"),
        ]
    )
    assert len(found) == 4
    assert found[0].stamp == later, "the newest is first"
    assert [b.dirty for b in found].count(True) == 1


def test_a_hosts_copy_without_a_manifest_adopts_that_of_an_equal_copy() -> None:
    (backup,) = group_copies_into_backups([placed(M1), placed(LOCAL_MACHINE, manifest())])
    copy = backup.find_copy(M1)
    assert copy is not None and copy.is_verified
    apart = group_copies_into_backups(
        [placed(M1, sizes=(SIZE + 512, TAR)), placed(LOCAL_MACHINE, manifest())]
    )
    assert [b.is_verified for b in apart].count(True) == 1


def test_a_store_without_a_manifest_is_shown_with_its_backup_but_not_believed() -> None:
    (backup,) = group_copies_into_backups([placed(NEXUS), placed(LOCAL_MACHINE, manifest())])
    copy = backup.find_copy(NEXUS)
    assert copy is not None and not copy.is_verified


def test_of_two_hosts_with_files_of_one_second_and_size_only_the_named_one_adopts() -> None:
    (backup,) = group_copies_into_backups([placed(M2), placed(M1), placed(LOCAL_MACHINE, manifest())])
    assert [(c.location.label, c.is_verified) for c in backup.copies] == [
        ("masternode1", True),
        ("masternode2", False),
        ("here", True),
    ]
    of_two = manifest(digest="c", member="masternode2", host="core@masternode2")
    two = group_copies_into_backups(
        [placed(M2), placed(M1), placed(LOCAL_MACHINE, manifest()), placed(NEXUS, of_two)]
    )
    assert sorted(b.location_labels for b in two) == [("masternode1", "here"), ("masternode2", "nexus")]
    assert all(b.is_verified for b in two)


def test_a_pair_on_a_host_that_no_manifest_names_adopts_nothing() -> None:
    (backup,) = group_copies_into_backups([placed(M2), placed(LOCAL_MACHINE, manifest())])
    assert [(c.location.label, c.is_verified) for c in backup.copies] == [
        ("masternode2", False),
        ("here", True),
    ]


def test_half_of_a_backup_joins_nothing() -> None:
    found = group_copies_into_backups(
        [placed(M1, sizes=(SIZE,)), placed(M2, sizes=(SIZE,)), placed(LOCAL_MACHINE, manifest())]
    )
    assert sorted((b.location_labels, b.is_complete) for b in found) == [
        (("here",), True),
        (("masternode1",), False),
        (("masternode2",), False),
    ]


def test_a_manifest_proves_only_files_of_its_names_and_sizes() -> None:
    assert placed(LOCAL_MACHINE, manifest()).is_verified
    assert not placed(LOCAL_MACHINE, manifest(), sizes=(SIZE + 512, TAR)).is_verified
    assert not placed(LOCAL_MACHINE, manifest("2026-09-22_020000")).is_verified
    assert not placed(LOCAL_MACHINE, manifest(resources=None)).is_verified
    assert not placed(LOCAL_MACHINE, manifest(), trouble="It is not JSON.").is_verified
    failed = manifest(checks=(Check("digest", CheckOutcome.FAILED, "It does not hold."),))
    assert not placed(LOCAL_MACHINE, failed).is_verified and placed(LOCAL_MACHINE, failed).matches_manifest


def test_encrypted_files_are_larger_by_what_the_encryption_adds() -> None:
    def sealed(size: int) -> int:
        return 200 + 16 + size + 16 * -(-size // 65536)

    whole = placed(NEXUS, manifest(), sizes=(sealed(SIZE), sealed(TAR)), encrypted=True)
    assert whole.is_verified and whole.get_stored_name(whole.file_set.files[0]) == f"snapshot_{STAMP}.db.age"
    assert not placed(NEXUS, manifest(), sizes=(sealed(SIZE) - 512, sealed(TAR)), encrypted=True).is_verified
    (backup,) = group_copies_into_backups([whole, placed(LOCAL_MACHINE, manifest()), placed(M1)])
    assert backup.location_labels == ("masternode1", "here", "nexus") and backup.size == SIZE + TAR
    bare = replace(whole, manifest=None)
    assert len(group_copies_into_backups([bare, placed(LOCAL_MACHINE, manifest())])) == 2, (
        "its size alone tells nothing"
    )


def test_a_stamp_that_nothing_explains_is_utc_and_one_that_is_no_date_tells_none() -> None:
    (backup,) = group_copies_into_backups([placed(M1)])
    assert backup.taken_at == datetime(2026, 9, 21, 2, 0, tzinfo=UTC).timestamp()
    (odd,) = group_copies_into_backups([placed(M1, stamp="2026-19-41_020000")])
    assert odd.taken_at is None


RENAMED = tuple(replace(m, name=f"masternode{n}") for n, m in enumerate(ELSEWHERE, 1))


@pytest.mark.parametrize(
    ("told", "name", "members", "foreign"),
    [
        (manifest(), "prod", (member(1),), False),
        (manifest(), "called otherwise", (member(1),), False),
        (manifest(), "prod", (), False),
        (manifest(), "test", (), None),
        (manifest(), "test", RENAMED, True),
        (manifest(), "prod", RENAMED, None),
        (manifest(), "prod", ELSEWHERE, None),
        (manifest(), "test", (replace(member(1), id=1, peer_urls=(), listed=False),), False),
        (None, "prod", (member(1),), None),
    ],
)
def test_which_cluster_a_backup_is_of(
    told: Manifest | None, name: str, members: tuple[Member, ...], foreign: bool | None
) -> None:
    (backup,) = group_copies_into_backups([placed(LOCAL_MACHINE, told)])
    assert backup.is_foreign_to(RunningCluster(name, members)) is foreign


def test_one_whose_it_was_not_known_is_ours_only_by_an_id_or_an_address() -> None:
    open_ = (*GOOD, Check("identity", CheckOutcome.NOT_APPLICABLE, "Nobody can tell."))
    (backup,) = group_copies_into_backups([placed(LOCAL_MACHINE, manifest(checks=open_))])
    assert backup.is_verified and backup.is_foreign_to(RunningCluster("prod", ())) is None
    assert backup.is_foreign_to(RunningCluster("prod", (member(1),))) is False


def test_another_identity_of_openshift_decides_and_the_same_one_does_not() -> None:
    (backup,) = group_copies_into_backups([placed(LOCAL_MACHINE, manifest(openshift_id="8c1f"))])
    assert backup.is_foreign_to(RunningCluster("prod", (member(1),), ClusterVersion("77aa"))) is True
    assert backup.is_foreign_to(RunningCluster("prod", (member(1),), ClusterVersion("8c1f"))) is False
    assert backup.is_foreign_to(RunningCluster("prod", ELSEWHERE, ClusterVersion("8c1f"))) is None
    view = view_of(placed(LOCAL_MACHINE, manifest(openshift_id="8c1f")))
    assert find_latest_verified_backup(view) is not None
    assert find_latest_verified_backup(replace(view, api=api(cluster_id="77aa"))) is None


def test_the_last_proven_backup_is_of_this_cluster() -> None:
    newer, newest = "2026-09-22_020000", "2026-09-23_020000"
    foreign = manifest(newer, cluster="test", members=ELSEWHERE)
    view = view_of(
        placed(LOCAL_MACHINE, manifest()),
        placed(LOCAL_MACHINE, foreign, stamp=newer),
        placed(M1, stamp=newest),
    )
    last = find_latest_verified_backup(view)
    assert last is not None and last.stamp == STAMP
    assert find_latest_verified_backup(healthy()) is None


def test_a_backup_on_a_host_and_its_copy_elsewhere_are_one_in_the_view() -> None:
    view = view_of(placed(LOCAL_MACHINE, manifest()))
    seen = view_of(placed(LOCAL_MACHINE, manifest()), hosts=(host(2),))
    assert len(view.known_backups) == 1
    assert {b.location_labels for b in seen.known_backups} == {("here",), ("masternode2",)}, "of another size"


def test_a_manifest_on_a_host_counts_while_the_files_are_those_it_was_read_beside() -> None:
    facts = host(2).facts.value
    assert facts is not None
    (on_host,) = group_files_into_sets(facts.backups)
    snapshot, resources = on_host.files
    told = manifest(
        snapshot=ManifestFile(snapshot.name, snapshot.size, "a" * 64),
        resources=ManifestFile(resources.name, resources.size, "b" * 64),
    )
    read = BackupCopy(M2, on_host, told)
    assert [b.is_verified for b in view_of(read, hosts=(host(2),)).known_backups] == [True]
    older = replace(on_host, files=(replace(snapshot, modified=0.0), resources))
    assert [
        b.is_verified for b in view_of(replace(read, file_set=older), hosts=(host(2),)).known_backups
    ] == [False]


def there(number: int) -> BackupCopy:
    return placed(NEXUS, manifest(days(number)), stamp=days(number))


def owed_days(view: ClusterView) -> list[str]:
    return [backup.stamp for backup, store in find_pending_uploads(view, ("nexus",)) if store == "nexus"]


def test_a_store_is_owed_what_is_newer_than_its_newest_and_the_newest_here() -> None:
    assert owed_days(view_of(here(1), here(2), here(3))) == [days(3), days(2), days(1)]
    assert owed_days(view_of(here(1), here(2), here(3), there(2))) == [days(3)]
    assert owed_days(view_of(here(1), here(2), there(2))) == []
    assert owed_days(view_of(here(1), here(2), there(5))) == [days(2)]


def test_an_upload_without_its_manifest_is_still_owed() -> None:
    broken_off = placed(NEXUS, stamp=days(1))
    assert owed_days(view_of(here(1), broken_off)) == [days(1)]
    assert owed_days(view_of(here(1), replace(broken_off, manifest_error="It is not JSON."))) == []


def test_nothing_unproven_or_foreign_is_owed_and_nothing_to_a_store_that_cannot_be_listed() -> None:
    foreign = placed(LOCAL_MACHINE, manifest(days(4), cluster="test", members=ELSEWHERE), stamp=days(4))
    assert owed_days(view_of(foreign, placed(LOCAL_MACHINE, stamp=days(5)))) == []
    assert owed_days(view_of(here(1), problem=Problem(Fault.REFUSED, "nexus: refused."))) == []
    assert find_pending_uploads(view_of(here(1)), ("unheard of",)) == ()


def test_thousands_of_backups_are_joined_once_for_each_listing(monkeypatch: pytest.MonkeyPatch) -> None:
    joins = 0
    real = group_copies_into_backups

    def counting(sets: Sequence[BackupCopy]) -> object:
        nonlocal joins
        joins += 1
        return real(sets)

    monkeypatch.setattr("etcdtui.model.cluster.view.group_copies_into_backups", counting)
    first = view_of(*(here(n) for n in range(1000)), *(there(n) for n in range(1000)), hosts=(host(2),))
    frames = [replace(first, now=first.now + n) for n in range(50)]
    assert all(frame.known_backups is first.known_backups for frame in frames)
    assert joins == 1
    changed = replace(first, locations=first.locations[:1])
    assert changed.known_backups != first.known_backups and joins == 2


def test_members_supposed_from_a_host_are_known_by_their_addresses() -> None:
    supposed = replace(member(1), id=1, name="", peer_urls=(), listed=False)
    view = replace(view_of(here(0)), members=Reading(MemberList(0, (supposed,)), None))
    assert find_latest_verified_backup(view) is not None


def test_a_dirty_backup_is_never_the_last_proven_and_hides_no_clean_one_from_a_store() -> None:
    view = view_of(forced(LOCAL_MACHINE, 0), here(-1))
    assert [b.is_verified for b in view.known_backups] == [True, True]
    last = find_latest_verified_backup(view)
    assert last is not None and last.stamp == days(-1)
    assert find_latest_verified_backup(view_of(forced(LOCAL_MACHINE, 0))) is None
    assert owed_days(view_of(here(-1), forced(LOCAL_MACHINE, 0), forced(NEXUS, 0))) == [days(-1)]
    assert owed_days(view_of(here(-1), there(-1), forced(LOCAL_MACHINE, 0))) == [days(0)]
