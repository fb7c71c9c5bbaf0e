"""The simulated pruner, which deletes the directories of old static pod revisions. It ignores manifests.

Source: library-go, ``revisionsToKeep``, as in cluster-etcd-operator's release-4.10 and 5.0.
"""

import shutil

from etcdtui.lab import paths
from etcdtui.lab.operators.rollout import RolloutStatus
from etcdtui.lab.paths import LabNode

KEPT_REVISIONS = 5


def prune_revisions(node: LabNode, pod: str, status: RolloutStatus) -> None:
    """Keep five revisions up to each one in the operator's status, and those above the latest."""
    in_use = {status.latest, *status.current.values()}
    in_use.update(failure.revision for failure in status.failures.values())
    if status.target:
        in_use.add(status.target[1])
    kept = {revision - age for revision in in_use for age in range(KEPT_REVISIONS)}
    for directory in node.local_path(paths.RESOURCES_DIR).glob(f"{pod}-*"):
        number = directory.name.removeprefix(f"{pod}-")
        if number.isdigit() and int(number) < status.latest and int(number) not in kept:
            shutil.rmtree(directory, ignore_errors=True)
