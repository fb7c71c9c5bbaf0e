"""States of a simulated cluster before, during and after a restore, for the fixture ``simulate``."""

import functools
from collections import Counter
from contextlib import contextmanager
from dataclasses import dataclass, replace

import pytest

from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import INSTALLATION, MemberData
from tests.sim.files import DATA, MANIFESTS, STATIC_PODS
from tests.sim.user import User

ALL_NODES = [NODE_1, NODE_2, NODE_3]
BACKED_UP_KEYS, LATER_KEYS = {"/wanted/before"}, {"/wanted/after"}
SLOW_LINK_SPEEDS = (800, 800)  # for ``link_speeds``; the simulated database has only 64 kB
# The steps that change a host after ``lose_quorum``
CHANGING_STEPS = [
    *(f"stop {pod} {NODE_2}" for pod in STATIC_PODS),
    f"aside {NODE_2}",
    f"stop etcd {NODE_1}",
    "safe",
    "restore",
]
# Values for ``script_failures``, by what cluster-restore.sh has done when it fails
SCRIPT_FAILURES = {
    "moved manifests": {"Waiting for container etcdctl": "Error: crictl failed"},
    "moved data": {"starting restore-etcd": "Error: failed to create restore pod yaml. Exiting!"},
    "started etcd": {"starting kube-apiserver": "kube-apiserver-pod.yaml does not exist in /b/x.tar.gz"},
}


@dataclass(frozen=True)
class Run:
    plan: Procedure
    finished: Finished
    user: User


def back_up(cluster, etcdtui):
    """The backup has BACKED_UP_KEYS, and the cluster then has LATER_KEYS."""
    cluster.put("/wanted/before")
    etcdtui.take_backup()
    cluster.put("/wanted/before", None)
    cluster.put("/wanted/after")
    cluster.changes.clear()
    cluster.started_jobs.clear()


def lose_quorum(cluster, etcdtui):
    """After a backup, masternode3 is off and masternode2 is cut off from its peers."""
    back_up(cluster, etcdtui)
    cluster.hosts[NODE_3].power_off()
    cluster.hosts[NODE_2].is_partitioned = True
    etcdtui.wait(60)


def regain_quorum(cluster):
    cluster.hosts[NODE_2].is_partitioned = False
    cluster.advance(30)
    assert cluster.voting_hosts == [NODE_1, NODE_2]


@functools.cache
def restore_after(prepare, until=None):
    """Return a preparation that runs a restore on masternode1, and leaves it once ``until`` is done."""

    def restore(cluster, etcdtui):
        prepare(cluster, etcdtui)
        plan, user = etcdtui.plan_restore(host=NODE_1), leave_after(until) if until else User()
        return Run(plan, etcdtui.run(plan, user), user)

    return restore


CONFIRMED = restore_after(lose_quorum, until="begin")  # nothing is stopped yet
BEFORE_SCRIPT = restore_after(lose_quorum, until="safe")
STOPPED = restore_after(back_up, until="safe")  # it had quorum, and the script has not run
RESTORED = restore_after(back_up)


def pick_for_ci(cases, every):
    """Put evenly spread cases of a sweep in tier "ci", and the others in tier "all"."""
    return [
        pytest.param(*case, marks=pytest.mark.tier("all" if index % every else "ci"))
        for index, case in enumerate(cases)
    ]


def leave_after(step):
    return User().leave_at(step, StepState.DONE)


def leave_before(step):
    user = User()
    return user.when(
        lambda event: isinstance(event, StepChanged) and event.step == step, lambda: user.run.leave()
    )


def plan_undo(etcdtui, restore):
    return etcdtui.plan(UndoRequest(restore.id, abandon=True))


def read_wanted_keys(state):
    return {key for key in state.keys if key.startswith("/wanted/")}


def list_host_changes(cluster):
    """Return the moves and copies, and the runs of restore scripts."""
    verbs = ("mv", "cp", "cluster-restore.sh", "quorum-restore.sh", "disable-etcd.sh")
    return [change for change in cluster.changes if change[1] in verbs]


def assert_nothing_repeated(cluster):
    counts = Counter([*list_host_changes(cluster), *cluster.started_jobs])
    assert [change for change, count in counts.items() if count > 1] == []


def assert_backup_runs_alone(cluster):
    """masternode1 starts with the backup, and masternode2 is ready to join it."""
    cluster.advance_until(lambda: cluster.state)
    assert cluster.running_origins == {NODE_1: "restore 1"}
    assert read_wanted_keys(cluster.state) == BACKED_UP_KEYS
    assert all(path in cluster.hosts[NODE_1].files for path in MANIFESTS.values())
    other = cluster.hosts[NODE_2]
    assert other.data is None and not any(path in other.files for path in MANIFESTS.values())


def assert_old_files_are_in_place(cluster):
    for host in cluster.hosts.values():
        assert host.data.state.origin == INSTALLATION and host.data.member_id == 0xA0 + host.number
        assert read_wanted_keys(host.data.state) == LATER_KEYS
        assert [host.files[path].restore for path in MANIFESTS.values()] == [None] * len(MANIFESTS)


def delete_old_data(cluster, *names):
    for files in (cluster.hosts[name].files for name in names):
        old_copies = [
            path
            for path, entry in files.items()
            if isinstance(entry, MemberData) and entry.state.origin == INSTALLATION and path != DATA
        ]
        assert old_copies
        for path in old_copies:
            files.remove(path)


@contextmanager
def expect_restore(cluster, keys):
    """Afterwards etcd has these keys, all earlier revisions are compacted, and no API server is stale."""
    entries = [entry for host in cluster.hosts.values() for entry in host.files.values()]
    highest = max(entry.state.revision for entry in entries if isinstance(entry, MemberData))
    yield
    cluster.advance_until(lambda: cluster.api.is_up)
    assert read_wanted_keys(cluster.state) == keys and cluster.state.compacted > highest
    assert len(set(cluster.running_origins.values())) == 1 and cluster.api.stale_cache_count == 0


def raise_revision(hosts, amount):
    for host in hosts:
        host.data.state = replace(host.data.state, revision=host.data.state.revision + amount)
