"""The procedures that only the screen runs, with their questions answered."""

from contextlib import contextmanager
from functools import partial

import pytest

from etcdtui.config import clusters
from etcdtui.lab.paths import DATABASE
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.guiding import Guided, replaced
from tests.live.watched import Watched
from tests.rig.driving import CONFIG, FIND_ETCD, WAYS, etcdctl, etcdtui, kubectl, list_debug_pods, sudo, wait
from tests.rig.layout import NODES

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

NODE = NODES[1]


@contextmanager
def watch_rig(way, state):
    cluster = Cluster(clusters.load(CONFIG).cluster(way), state)
    cluster.start()
    try:
        watch = Watched(None, cluster, state)
        watch.healthy()
        yield watch
    finally:
        cluster.shut_hosts()
        cluster.close()


def read_member_ids():
    rows = (line.split(", ") for line in etcdctl("member", "list").splitlines())
    return {row[2]: row[0] for row in rows}


@pytest.mark.parametrize("way", WAYS)
def test_member_with_damaged_data_is_removed_and_joins_with_a_new_id(way, tmp_path):
    before = read_member_ids()
    with watch_rig(way, tmp_path) as watch:
        sudo(NODE, f"rm {DATABASE}; head -c 1M /dev/urandom >{DATABASE}; kill -KILL $({FIND_ETCD})")
        watch.until(lambda seen: (pod := seen.member(NODE.name).pod) and pod.restarts > 1 and pod.waiting)
        # Unlike OpenShift's, this pod has no readiness probe.
        replaced(watch, tmp_path, name=NODE.name, flickers=True)
    after = read_member_ids()
    assert [name for name in before if before[name] != after[name]] == [NODE.name]
    assert list_debug_pods() == []


def test_restore_makes_the_api_serve_the_objects_of_the_backup(tmp_path):
    kubectl("create", "configmap", "in-backup")
    etcdtui("api", "backup")
    kubectl("delete", "configmap", "in-backup")
    kubectl("create", "configmap", "after-backup")

    def redeploy():  # the stand-in does not begin by itself, and is asked only after 5 minutes
        patch = '{"spec": {"forceRedeploymentReason": "restored"}}'
        wait(lambda: kubectl("patch", "etcd", "cluster", "--type=merge", "-p", patch, check=False))

    with watch_rig("ssh", tmp_path) as watch:
        operations = Operations(watch.cluster, tmp_path)
        plan = operations.plan(RestoreRequest(operations.look_for_restore()))
        deeds = {("redeploy etcd", StepState.RUNNING): redeploy}
        guided = Guided(watch, plan, Journal(tmp_path / "journal"), deeds)
        assert guided.run().ending is Ending.DONE, guided.told
    for node in NODES:
        names = wait(partial(kubectl, f"--server=https://{node.address}:6443", "get", "cm", check=False))
        assert "in-backup" in names and "after-backup" not in names
    assert len(read_member_ids()) == 3
