"""Which cluster a backup was taken from, and what that means for pruning it."""

from __future__ import annotations

from dataclasses import replace
from itertools import product

import pytest

from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.origin import Origin, RunningCluster, identify_origin
from etcdtui.model.backups.verification import IDENTITY_CHECK, Check, CheckOutcome, SnapshotFacts
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import Member
from etcdtui.procedures.backup.prune_steps import _determine_origin
from tests.shelved import TAKEN

THEN = Member(1, "m1", ("https://10.0.0.1:2380",), ("https://10.0.0.1:2379",))
RESTORED = replace(THEN, id=7)
MOVED = Member(7, "m1", ("https://10.0.0.9:2380",))
# Not from a member list, so its ID is a placeholder
SILENT = Member(1, "", client_urls=THEN.client_urls, listed=False)
SILENT_ELSEWHERE = replace(SILENT, client_urls=("https://10.0.0.9:2379",))
FACTS = SnapshotFacts(1, 1, 1, 4096, members=(THEN,), removed=(3,), openshift=ClusterVersion("a"))
MANIFEST = Manifest(
    "1", TAKEN, TAKEN, ManifestFile("s", 1, ""), None, "prod", (THEN,), 1, 1, 1, 1, (), "c1", openshift_id="a"
)
UNCONFIRMED = replace(MANIFEST, checks=(Check(IDENTITY_CHECK, CheckOutcome.FAILED, ""),))


@pytest.mark.parametrize(
    ("members", "origin"),
    [
        ((THEN,), Origin.THIS),
        ((THEN, Member(2, "m2")), Origin.THIS),
        ((Member(3, "removed since"),), Origin.THIS),
        ((SILENT,), Origin.THIS),
        ((RESTORED,), Origin.BEFORE_RESTORE),
        ((MOVED,), Origin.OTHER),
        ((Member(2, "m2"),), Origin.OTHER),
        ((SILENT_ELSEWHERE,), Origin.UNKNOWN),
        ((), Origin.UNKNOWN),
    ],
)
def test_a_snapshot_is_identified_by_its_members(members: tuple[Member, ...], origin: Origin) -> None:
    assert identify_origin(FACTS, RunningCluster("prod", members)).origin is origin
    assert identify_origin(FACTS, RunningCluster("prod", members, ClusterVersion("b"))).origin is Origin.OTHER


@pytest.mark.parametrize(
    ("manifest", "cluster", "origin"),
    [
        (MANIFEST, RunningCluster("prod", (THEN,), etcd_id="c1"), Origin.THIS),
        (MANIFEST, RunningCluster("prod", (THEN,), etcd_id="c2"), Origin.BEFORE_RESTORE),
        (MANIFEST, RunningCluster("prod", (RESTORED,), etcd_id="c2"), Origin.BEFORE_RESTORE),
        (MANIFEST, RunningCluster("prod", (RESTORED,), etcd_id="c1"), Origin.THIS),  # replaced in place
        (MANIFEST, RunningCluster("prod", (MOVED,), etcd_id="c1"), Origin.THIS),  # replaced by new machines
        (UNCONFIRMED, RunningCluster("prod", (MOVED,), etcd_id="c1"), Origin.UNKNOWN),
        (MANIFEST, RunningCluster("prod", (MOVED,), etcd_id="c2"), Origin.UNKNOWN),
        (MANIFEST, RunningCluster("test", (MOVED,), etcd_id="c2"), Origin.OTHER),
        (MANIFEST, RunningCluster("prod", (THEN,), ClusterVersion("b"), "c1"), Origin.OTHER),
        (MANIFEST, RunningCluster("prod"), Origin.THIS),
        (UNCONFIRMED, RunningCluster("prod"), Origin.UNKNOWN),
        (replace(MANIFEST, cluster=""), RunningCluster("prod", (THEN,)), Origin.UNKNOWN),
        (None, RunningCluster("prod", (THEN,)), Origin.UNKNOWN),
    ],
)
def test_a_manifest_adds_the_name_and_etcds_id(
    manifest: Manifest | None, cluster: RunningCluster, origin: Origin
) -> None:
    assert identify_origin(manifest, cluster).origin is origin


def test_a_backup_from_before_a_restore_may_be_restored() -> None:
    found = identify_origin(MANIFEST, RunningCluster("prod", (RESTORED,), etcd_id="c2"))
    assert found.is_foreign is False and found.check.ok


def test_retention_counts_a_backup_only_with_the_same_known_etcd_id() -> None:
    members = ((), (THEN,), (RESTORED,), (MOVED,), (SILENT,))
    counted = set()
    for then, now, name, live in product(("", "c1"), ("", "c1", "c2"), ("prod", "test"), members):
        copy = BackupCopy(LOCAL_MACHINE, BackupSet("", "", "", ()), replace(MANIFEST, cluster_id=then))
        if _determine_origin(copy, RunningCluster(name, live, etcd_id=now)) is Origin.THIS:
            counted.add((then, now))
    assert counted == {("c1", "c1")}
