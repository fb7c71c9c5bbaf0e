"""Which directories of static pod revisions the lab's pruner keeps."""

import pytest

from etcdtui.lab import paths
from etcdtui.lab.operators.pruner import prune_revisions
from etcdtui.lab.operators.rollout import RolloutStatus


@pytest.mark.parametrize(("current", "kept"), [(7, "345678"), (1, "1345678")])
def test_pruner_keeps_five_revisions_up_to_each_one_in_use_and_all_later_ones(tmp_path, current, kept):
    node = paths.LabNode("m1", tmp_path, 2379, 2380, 9978, 22)
    resources = node.local_path(paths.RESOURCES_DIR)
    for revision in range(1, 9):
        (resources / f"etcd-pod-{revision}").mkdir(parents=True)
    prune_revisions(node, "etcd-pod", RolloutStatus(7, {"m1": current}, None, {}))
    assert sorted(path.name for path in resources.iterdir()) == [f"etcd-pod-{number}" for number in kept]
