"""A store is searched for a job's backups, and that never harms the listing of etcdtui's own."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.cli.backup.backups_text import format_backup_table
from etcdtui.errors import Forbidden
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import LOCAL_MACHINE, LocationView
from etcdtui.model.cluster.storage.backup_inventory import list_own_backups
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.needed_copies import find_needed_copies
from etcdtui.stores import cluster_listing
from etcdtui.stores.base import StoreFault
from etcdtui.stores.cluster_listing import ClusterLister
from etcdtui.stores.directory import DirectoryStore
from tests.support.backups.listed_copies import (
    FOREIGN_MEMBERS,
    NEXUS,
    make_copy,
    make_local_copy,
    make_manifest,
    make_view_with_copies,
    stamp_after_days,
)
from tests.support.clusters.views import NOW, make_healthy_view

STAMP = "2026-09-21_020000"
SNAPSHOT, MANIFEST = f"snapshot_{STAMP}.db", f"snapshot_{STAMP}.manifest.json"
OWN = {f"prod/{STAMP}-m1/{name}" for name in (SNAPSHOT, MANIFEST)}


@pytest.fixture
def store(tmp_path):
    write_files(tmp_path / "share", *OWN)
    return DirectoryStore("nas", tmp_path / "share")


def write_files(top, *names):
    for name in names:
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(b"data")


def search(store, lister=None):
    listing = (lister or ClusterLister("prod")).list_files(store, "nas")
    return {f"{file.directory}/{file.name}" for file in listing.files}, listing.search_gap


def deny_directory(monkeypatch, name):
    def scan(path, scandir=os.scandir):
        if Path(path).name == name:
            raise PermissionError(13, "Permission denied", str(path))
        return scandir(path)

    monkeypatch.setattr(os, "scandir", scan)


@pytest.mark.parametrize(
    "directory", [".", "night-1", "2026/09/21", "etcd März/2026-09-21T02:00", f"prod/{STAMP}-m1 (copy)"]
)
def test_backup_of_a_job_can_be_read_anywhere_and_has_no_manifest(store, tmp_path, directory):
    write_files(tmp_path / "share" / directory, SNAPSHOT, MANIFEST)
    assert search(store) == ({*OWN, f"{directory}/{SNAPSHOT}"}, "")
    with store.open_object(f"{directory}/{SNAPSHOT}") as blocks:
        assert list(blocks) == [b"data"]


@pytest.mark.parametrize("cluster", ["test", "prod2", "team/prod"])
def test_uploads_of_another_cluster_are_named_and_hide_no_backup_of_a_job(store, tmp_path, cluster):
    uploads = (f"{STAMP}-m1/{MANIFEST}", f"{STAMP}-m1/{SNAPSHOT}", f"{STAMP}-m2/{SNAPSHOT}")
    write_files(tmp_path / "share" / cluster, *uploads, f"night/{SNAPSHOT}")
    names, gap = search(store)
    assert names == {*OWN, f"{cluster}/night/{SNAPSHOT}"} and gap.endswith(f"skipped: {cluster}.")


def test_own_directory_may_be_a_link(store, tmp_path):
    (tmp_path / "share/prod").rename(tmp_path / "elsewhere")
    (tmp_path / "share/prod").symlink_to(tmp_path / "elsewhere")
    assert search(store) == (OWN, "")


def test_unreadable_directory_is_named_and_only_the_own_one_is_an_error(store, tmp_path, monkeypatch):
    write_files(tmp_path / "share", f"night/{SNAPSHOT}")
    deny_directory(monkeypatch, "night")
    names, gap = search(store)
    assert names == OWN and gap.startswith("night ")
    deny_directory(monkeypatch, f"{STAMP}-m1")
    with pytest.raises(StoreFault):
        search(store)


def test_large_store_is_searched_once_and_still_lists_the_own_backups(store, tmp_path, monkeypatch):
    lister = ClusterLister("prod")
    write_files(tmp_path / "share", SNAPSHOT)
    with monkeypatch.context() as patch:
        patch.setattr(cluster_listing, "MAX_SEARCHED_FILES", 2)
        names, gap = search(store, lister)
    assert names == OWN and "Only the directory prod" in gap
    assert search(store, lister)[0] == OWN


def test_login_that_may_list_only_the_own_directory_still_works(store, monkeypatch):
    def list_own(under="", list_objects=store.list, **_):
        if not under:
            raise Forbidden("403")
        return list_objects(under)

    monkeypatch.setattr(store, "list", list_own)
    names, gap = search(store)
    assert names == OWN and "Only the directory prod" in gap


@pytest.mark.parametrize(("gap", "expected"), [("", "Searched “nexus”"), ("Only prod.", "Only prod.")])
def test_empty_listing_says_where_the_store_was_searched(gap, expected):
    view = make_healthy_view(hosts=(), locations=(LocationView(NEXUS, Reading((), NOW), gap),))
    assert expected in next(format_backup_table(view))


def make_read_copy(day, **changes):
    return make_copy(NEXUS, make_manifest(stamp_after_days(day), **changes), stamp=stamp_after_days(day))


@pytest.mark.parametrize(
    ("others", "counts"),
    [
        ((), False),
        ((make_local_copy(1),), False),
        ((make_read_copy(1),), True),
        ((make_read_copy(1), make_read_copy(2, cluster="test", members=FOREIGN_MEMBERS)), False),
    ],
    ids=["only backup", "job unknown", "job of this cluster", "shared store"],
)
def test_unread_backup_of_a_job_displaces_no_other_unless_the_store_is_this_clusters(others, counts):
    view = make_view_with_copies(make_copy(NEXUS, stamp=stamp_after_days(3)), *others)
    assert any(backup.stamp == stamp_after_days(3) for backup in list_own_backups(view)) is counts
    assert any("may be another cluster's" in line for line in format_backup_table(view)) is not counts


def move(copy, directory):
    return replace(copy, file_set=replace(copy.file_set, directory=directory))


@pytest.mark.parametrize(
    ("read", "unread", "counts"),
    [
        ("nightly", "nightly", True),
        ("nightly/2026-09-22", "nightly/2026-09-24", True),
        ("nightly", "staging", False),
        ("etcd/ocp1", "etcd/ocp2", False),
        ("2026/09/22/live", "2026/09/24/staging", False),
    ],
)
def test_read_backup_vouches_only_for_the_directory_of_its_job(read, unread, counts):
    newest = move(make_copy(NEXUS, stamp=stamp_after_days(3)), unread)
    view = make_view_with_copies(newest, move(make_read_copy(1), read))
    assert (list_own_backups(view)[0].stamp == stamp_after_days(3)) is counts


def test_backup_is_missing_if_the_only_one_may_be_another_clusters():
    findings = assess_cluster(make_view_with_copies(make_copy(NEXUS))).findings
    (finding,) = (finding for finding in findings if finding.key == "backup")
    assert finding.code is FindingCode.BACKUP_MISSING and f"verify {STAMP}" in finding.evidence_text


def test_unread_backup_of_a_job_never_stands_in_for_the_newest_one_elsewhere():
    ours = make_copy(LOCAL_MACHINE, stamp=stamp_after_days(2))
    view = make_view_with_copies(make_copy(NEXUS, stamp=stamp_after_days(3)), ours, make_read_copy(1))
    assert [needed.copy for needed in find_needed_copies(view, [ours])] == [ours]
