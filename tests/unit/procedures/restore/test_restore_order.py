"""The orders of a restore's steps that its safety depends on."""

from fnmatch import filter as match_keys
from itertools import pairwise

import pytest

from tests.support.restore.builders import (
    list_step_keys,
    make_backup_copy,
    make_move_back_plan,
    make_restore_plan,
    make_restore_survey,
    make_survivors,
)
from tests.support.restore.etcd_only_release import make_etcd_only_plan
from tests.support.restore.quorum_builders import make_quorum_plan, make_quorum_survey

EVERY_RESTORE = {
    "nothing stops before the hosts are checked and the user agrees": ("check", "begin", "stop *"),
    "no installer starts a stopped etcd again": ("no rollout", "stop *"),
    "the pods' files are saved while their manifests name them": ("resources", "stop *"),
    "a started kubelet finds no old manifest": ("stop *", "start kubelets"),
    "no data is moved while it is open": ("stop *", "stopped", "aside *"),
    "no data is copied while it is open": ("stopped", "safe"),
    "the old data is safe before the script": ("aside *", "safe", "restore"),
    "the revision is above all that clients saw": ("caches", "raise", "restore"),
    "the script copies the pod with its label reset": ("label", "restore"),
    "etcd runs before anything waits for the API": ("restore", "start restore pod", "etcd", "api"),
    "former nodes cannot hold up the nodes": ("api", "former nodes", "nodes"),
    "a node needs its client certificate to be Ready": ("approve client", "nodes", "approve serving"),
    "the guard is off only for the members to join": ("guard off", "redeploy etcd", "members", "guard on"),
    "the result is checked on the whole cluster": ("guard on", "whole", "write"),
    "the verdict on clients follows the test of a watch": ("past", "watchers"),
}
FROM_BACKUP = {
    "the backup is verified and on the host before the stop": ("prove", "deliver", "begin"),
    "the current state is backed up or given up before the stop": ("fresh", "without", "begin"),
    "the keys are compared before others join": ("etcd", "keys", "redeploy etcd"),
    "the new backup is of a healthy cluster, and verified": (
        "whole",
        "take",
        "verify",
        "bring",
        "prove anew",
    ),
    "only a verified backup gets a manifest": ("prove anew", "manifest", "report"),
}
ALL_PODS = {
    "the caches are read while the API servers run": ("caches", "stop *"),
    "the other pods roll out on a whole etcd": ("guard on", "redeploy kube*", "redeployed kube*"),
}
ETCD_ONLY = {
    "the caches are read once nothing is written": ("stop *", "caches"),
    "no hanging API server holds up etcd": ("restore", "end api servers", "start restore pod"),
    "a full database takes writes before the API is needed": ("etcd", "nospace", "api"),
    "the operator has settled before the result": ("guard on", "stable", "whole"),
}
QUORUM_SCRIPT = {
    "the script's pod is replaced": ("etcd", "usual pod", "end restore pod", "start usual pod", "usual etcd"),
    "nobody joins a pod that drops members": ("usual etcd", "guard off"),
}
MOVE_BACK = {
    "no data is moved before the user agrees and all has stopped": ("begin", "stop *", "stopped", "aside *"),
    "no etcd starts before all old data is back": ("aside *", "data *", "manifest *", "start pods", "quorum"),
}


def make_all_pods_plan():
    survivors = make_survivors(900, 900, 900, running=frozenset({3}))
    return make_restore_plan(make_restore_survey(make_backup_copy(), surviving=survivors))


@pytest.mark.parametrize(
    ("make_plan", "orders"),
    [
        (make_all_pods_plan, EVERY_RESTORE | FROM_BACKUP | ALL_PODS),
        (make_etcd_only_plan, EVERY_RESTORE | FROM_BACKUP | ETCD_ONLY),
        (
            lambda: make_quorum_plan(make_quorum_survey(900, 950, 900)),
            EVERY_RESTORE | ETCD_ONLY | QUORUM_SCRIPT,
        ),
        (lambda: make_move_back_plan(make_all_pods_plan().decision), MOVE_BACK),
    ],
    ids=["all pods", "etcd only", "quorum script", "move back"],
)
def test_steps_keep_every_order_that_safety_needs(make_plan, orders):
    keys = list_step_keys(make_plan())
    for rule, patterns in orders.items():
        positions = [[keys.index(key) for key in match_keys(keys, pattern)] for pattern in patterns]
        assert all(positions), f"a step is missing: {rule}"
        assert all(max(first) < min(then) for first, then in pairwise(positions)), rule
