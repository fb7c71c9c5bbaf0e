"""Which cluster a backup was taken from, and what that means for pruning it."""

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
from tests.support.backups.local_backups import TAKEN_AT

ORIGINAL = Member(1, "m1", ("https://10.0.0.1:2380",), ("https://10.0.0.1:2379",))
RESTORED = replace(ORIGINAL, id=7)
MOVED = Member(7, "m1", ("https://10.0.0.9:2380",))
# Not from a member list, so its ID is a placeholder
INFERRED = Member(1, "", client_urls=ORIGINAL.client_urls, listed=False)
INFERRED_ELSEWHERE = replace(INFERRED, client_urls=("https://10.0.0.9:2379",))
FACTS = SnapshotFacts(1, 1, 1, 4096, members=(ORIGINAL,), removed=(3,), openshift=ClusterVersion("a"))
MANIFEST = Manifest(
    "1",
    TAKEN_AT,
    TAKEN_AT,
    ManifestFile("s", 1, ""),
    None,
    "prod",
    (ORIGINAL,),
    1,
    1,
    1,
    1,
    (),
    "c1",
    openshift_id="a",
)
UNCONFIRMED = replace(MANIFEST, checks=(Check(IDENTITY_CHECK, CheckOutcome.FAILED, ""),))


@pytest.mark.parametrize(
    ("members", "origin"),
    [
        ((ORIGINAL,), Origin.THIS),
        ((ORIGINAL, Member(2, "m2")), Origin.THIS),
        ((Member(3, "removed since"),), Origin.THIS),
        ((INFERRED,), Origin.THIS),
        ((RESTORED,), Origin.BEFORE_RESTORE),
        ((MOVED,), Origin.OTHER),
        ((Member(2, "m2"),), Origin.OTHER),
        ((INFERRED_ELSEWHERE,), Origin.UNKNOWN),
        ((), Origin.UNKNOWN),
    ],
)
def test_origin_of_a_snapshot_is_identified_by_its_members(members, origin):
    assert identify_origin(FACTS, RunningCluster("prod", members)).origin is origin
    assert identify_origin(FACTS, RunningCluster("prod", members, ClusterVersion("b"))).origin is Origin.OTHER


@pytest.mark.parametrize(
    ("manifest", "cluster", "origin"),
    [
        (MANIFEST, RunningCluster("prod", (ORIGINAL,), etcd_id="c1"), Origin.THIS),
        (MANIFEST, RunningCluster("prod", (ORIGINAL,), etcd_id="c2"), Origin.BEFORE_RESTORE),
        (MANIFEST, RunningCluster("prod", (RESTORED,), etcd_id="c2"), Origin.BEFORE_RESTORE),
        (MANIFEST, RunningCluster("prod", (RESTORED,), etcd_id="c1"), Origin.THIS),  # replaced in place
        (MANIFEST, RunningCluster("prod", (MOVED,), etcd_id="c1"), Origin.THIS),  # replaced by new machines
        (UNCONFIRMED, RunningCluster("prod", (MOVED,), etcd_id="c1"), Origin.UNKNOWN),
        (MANIFEST, RunningCluster("prod", (MOVED,), etcd_id="c2"), Origin.UNKNOWN),
        (MANIFEST, RunningCluster("test", (MOVED,), etcd_id="c2"), Origin.OTHER),
        (MANIFEST, RunningCluster("prod", (ORIGINAL,), ClusterVersion("b"), "c1"), Origin.OTHER),
        (MANIFEST, RunningCluster("prod"), Origin.THIS),
        (UNCONFIRMED, RunningCluster("prod"), Origin.UNKNOWN),
        (replace(MANIFEST, cluster=""), RunningCluster("prod", (ORIGINAL,)), Origin.UNKNOWN),
        (None, RunningCluster("prod", (ORIGINAL,)), Origin.UNKNOWN),
    ],
)
def test_source_cluster_of_a_manifest_is_also_identified_by_cluster_name_and_etcd_cluster_id(
    manifest, cluster, origin
):
    assert identify_origin(manifest, cluster).origin is origin


def test_backup_from_before_a_restore_still_belongs_to_this_cluster():
    verdict = identify_origin(MANIFEST, RunningCluster("prod", (RESTORED,), etcd_id="c2"))
    assert verdict.is_foreign is False and verdict.check.ok


def test_retention_counts_a_backup_only_if_its_etcd_id_is_known_and_matches():
    members = ((), (ORIGINAL,), (RESTORED,), (MOVED,), (INFERRED,))
    counted = set()
    for backup_id, running_id, name, live in product(("", "c1"), ("", "c1", "c2"), ("prod", "test"), members):
        copy = BackupCopy(LOCAL_MACHINE, BackupSet("", "", "", ()), replace(MANIFEST, cluster_id=backup_id))
        if _determine_origin(copy, RunningCluster(name, live, etcd_id=running_id)) is Origin.THIS:
            counted.add((backup_id, running_id))
    assert counted == {("c1", "c1")}


def test_member_with_the_same_name_and_a_new_id_is_called_replaced():
    backup = replace(FACTS, members=(ORIGINAL, Member(2, "m2")))
    verdict = identify_origin(backup, RunningCluster(members=(ORIGINAL, Member(9, "m2"))))
    assert verdict.evidence == "Taken from this cluster: same IDs (m1), m2 replaced since."


def test_member_without_a_name_in_a_snapshot_is_described_by_its_address():
    assert ORIGINAL.stored_label == "m1"
    assert replace(ORIGINAL, name="").stored_label == "the member at https://10.0.0.1:2380"


def test_snapshot_without_client_urls_matches_a_list_that_has_only_those():
    stored = replace(FACTS, members=(Member(9, "m1", ("https://10.0.0.9:2380",)),))
    assert identify_origin(stored, RunningCluster(members=(INFERRED_ELSEWHERE,))).is_foreign is False
    assert identify_origin(stored, RunningCluster(members=(INFERRED,))).is_foreign is None
