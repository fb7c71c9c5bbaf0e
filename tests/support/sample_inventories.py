"""Key inventories for tests, counted by the same code that reads a snapshot."""

import random
from collections.abc import Mapping, Sequence

from etcdtui.etcd.snapshot import key_inventory, space_usage
from etcdtui.etcd.snapshot.revisions import REVISION_BYTES, TOMBSTONE_BYTES
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.space.inventory import KeyInventory

DELETED = -1
TOMBSTONE_VALUE_BYTES = 40
Revisions = Mapping[str, Sequence[int]]
"""The sizes of each key's revisions, newest first. The first may be ``DELETED``."""


def make_inventory(revisions: Revisions, max_keys: int = key_inventory.MAX_LISTED_KEYS) -> KeyInventory:
    tally = key_inventory._KeyTally(max_keys)
    tally.add(
        (key.encode(), TOMBSTONE_BYTES, TOMBSTONE_VALUE_BYTES)
        if size == DELETED
        else (key.encode(), REVISION_BYTES, size)
        for key, sizes in revisions.items()
        for size in sizes
    )
    groups = space_usage._group_by_kind(tally.prefixes)
    stored = sum(group.live + group.history for group in groups)
    return KeyInventory(SpaceUsage(stored * 3 // 2, stored * 9 // 8, groups), tally.list_by_group())


def make_ci_cluster(scale: int = 1) -> dict[str, Sequence[int]]:
    """A cluster in which Helm releases pile up and one ConfigMap is rewritten. Sizes grow with ``scale``."""
    rng = random.Random(1)
    revisions: dict[str, Sequence[int]] = {}

    def add(prefix: str, names: Sequence[str], size: int, count: int = 1) -> None:
        for name in names:
            revisions[f"/kubernetes.io/{prefix}/{name}"] = [scale * rng.randint(size // 2, size)] * count

    add("secrets/ci-builds", [f"sh.helm.release.v1.app-{n % 7}.v{n}" for n in range(400)], 90_000)
    add("secrets/ci-builds", [f"builder-token-{rng.randrange(16**5):05x}" for _ in range(600)], 9000)
    add("secrets/ci-builds", ["pull-secret", "signing-key"], 4000)
    for namespace in ("shop", "ci-builds", "openshift-monitoring", "openshift-etcd", "payments"):
        add(f"secrets/{namespace}", ["tls", "database"], 6000)
        add(f"configmaps/{namespace}", ["settings", "trusted-ca", "kube-root-ca.crt"], 200_000)
        add(f"pods/{namespace}", [f"web-7d9f8-{n:05x}" for n in range(40)], 12_000, 2)
        add(f"events/{namespace}", [f"web.17a{n:04x}" for n in range(300)], 900)
        add(f"deployments/{namespace}", ["web"], 5000)
    add("configmaps/shop", ["prices"], 30_000, 240)
    add("minions", [f"masternode{n}" for n in (1, 2, 3)], 20_000, 4)
    add("audit.example.com/scanreports/shop", [f"scan-{n}" for n in range(200)], 70_000)
    return revisions
