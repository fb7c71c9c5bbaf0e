"""A backup manifest with every field filled in."""

from datetime import UTC, datetime

from etcdtui.model.backups.manifest import Manifest, ManifestFile, RecordedCopy
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.membership.members import Member

TAKEN_AT = datetime(2026, 11, 23, 2, 0, 4, tzinfo=UTC)
FULL_MANIFEST = Manifest(
    etcdtui_version="0.3.0",
    taken_at=TAKEN_AT,
    verified_at=TAKEN_AT,
    snapshot=ManifestFile("snapshot_2026-11-23_020004.db", 96468992, "a" * 64),
    resources=ManifestFile("static_kuberesources_2026-11-23_020004.tar.gz", 71680, "b" * 64),
    cluster="prod",
    members=(Member(0x6FC1E7C9DB35841D, "masternode1", ("https://m1:2380",), ("https://m1:2379",), True),),
    revision=18442107,
    live_keys=7312,
    entries=9120,
    revisions=9001,
    checks=(
        Check("digest", CheckOutcome.OK, "It holds."),
        Check("structure", CheckOutcome.OK, "Sound.", ("More.",)),
    ),
    cluster_id="ead669ce1fbfb346",
    openshift_id="8c1f",
    openshift_version="4.16.3",
    etcd_version="3.5.14",
    member="masternode1",
    host="core@masternode1",
    resource_revisions=(("etcd", 9),),
    copies=(
        RecordedCopy("nexus", "https://nexus/x.db", TAKEN_AT, "sha256"),
        RecordedCopy("minio", "prod", TAKEN_AT, "sha256", (ManifestFile("x.db.age", 96492744, "c" * 64),)),
    ),
)
