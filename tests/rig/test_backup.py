"""Backups on one host by root in a debug pod and by two SSH users, and the manual's CronJob."""

from contextlib import closing

import pytest

from etcdtui.openshift import debug_pod
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.debug_pod import DebugPod
from etcdtui.remote.kubernetes.own_pods import delete_stale_pods
from tests import manual_objects
from tests.rig.driving import etcdtui, kill_at, kubectl, list_debug_pods, sudo, wait
from tests.rig.layout import IMAGE, NODES, PLAN
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

NODE = NODES[1]
BACKUP = ("backup", "--host", NODE.name)
JOBS = "/var/tmp/etcdtui"


def list_snapshots(node):
    return list(node.local_path("/home/core/backup").glob("snapshot_*.db"))


def leave_folder(owner):
    sudo(NODE, f"rm -rf {JOBS}; install -d -m 700 -o {owner} {JOBS}")


@pytest.mark.parametrize(
    ("owner", "ways"), [("core", ("api", "ssh", "second", "api")), ("root", ("ssh",)), ("core", ("second",))]
)
def test_backups_by_all_ways_share_the_folder_of_an_earlier_release(owner, ways, tmp_path):
    leave_folder(owner)
    for way in ways:
        etcdtui(way, *BACKUP)
    assert len(list(tmp_path.glob("**/snapshot_*.db"))) == len(ways)
    assert list_debug_pods() == []


def test_backup_is_refused_in_a_folder_of_an_unprivileged_user():
    leave_folder("unprivileged")
    before = list_snapshots(NODE)
    for way in ("api", "ssh"):
        assert JOBS in etcdtui(way, *BACKUP, code=2)
    assert list_snapshots(NODE) == before
    sudo(NODE, f"rmdir {JOBS}")


def test_backup_killed_through_the_api_resumes_and_leaves_no_pod(tmp_path):
    kill_at("bring", "api", *BACKUP)
    etcdtui("api", "resume", "--yes")
    assert len(list(tmp_path.glob("**/snapshot_*.db"))) == 1
    assert list_debug_pods() == []


def test_sweep_after_a_killed_run_spares_the_pod_in_use():
    kill_at("bring", "api", *BACKUP)
    with closing(ApiClient(str(PLAN.kubeconfig))) as api:
        api.load()
        pod = DebugPod(NODE.name, NODE.name, JOBS, lambda: api)
        runner = pod.ensure_runner()
        assert delete_stale_pods(api) == [NODE.name]
        assert runner.run(("true",), timeout=GIVE_UP).ok
        pod.remove()
    assert list_debug_pods() == []


def test_backup_avoids_a_namespace_that_selects_other_nodes():
    annotation = "scheduler.alpha.kubernetes.io/node-selector"
    kubectl("annotate", "namespace", "default", f"{annotation}=role=worker")
    try:
        etcdtui("api", *BACKUP)
    finally:
        kubectl("annotate", "namespace", "default", f"{annotation}-")


def test_cronjob_on_changing_nodes_leaves_neither_snapshots_nor_pods_piling_up(tmp_path, monkeypatch):
    """Run the CronJob's command with its account and configuration, but locally, with a directory store."""
    kubectl.apply(*manual_objects.objects())
    kubectl("delete", "cronjob", "-n", "etcdtui", "backup")
    wait(lambda: kubectl("get", "serviceaccount", "-n", "etcdtui", "default", check=False))
    left = debug_pod.build_manifest(NODE.name, IMAGE, JOBS, "1000@backup-killed 1 0", "left")
    left["metadata"]["namespace"] = "etcdtui"
    left["spec"]["containers"][0]["command"] = ["true"]
    kubectl.apply(left)
    wait(lambda: list_debug_pods()[0]["status"]["phase"] == "Succeeded")
    monkeypatch.setenv("KUBECONFIG", str(kubectl.log_in("etcdtui", "backup", tmp_path / "kubeconfig")))
    store, config = tmp_path / "store", tmp_path / "clusters.toml"
    store.mkdir()
    text = manual_objects.configuration().partition('kind = "s3"')[0]
    config.write_text(f'{text}kind = "directory"\nname = "store"\npath = "{store}"\n')
    words = [
        config if word.startswith("/etc/") else word for word in manual_objects.job()["containers"][0]["args"]
    ]
    for node in NODES:
        sudo(node, "rm -rf /home/core/backup")
    for night, node in enumerate((NODE, NODES[2], NODE, NODE)):
        for name in ("XDG_STATE_HOME", "XDG_DATA_HOME"):
            monkeypatch.setenv(name, str(tmp_path / str(night)))
        etcdtui(None, *words, "--host", node.name)
    assert [len(list_snapshots(node)) for node in NODES] == [0, 2, 1]
    assert len(list(store.glob("**/snapshot_*.db"))) == 4
    assert list_debug_pods() == []
