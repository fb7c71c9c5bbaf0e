"""Backups on one host by root in a debug pod and by two SSH users, and the CronJob of init."""

from contextlib import closing

import pytest

from etcdtui.openshift import debug_pod
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.debug_pod import DebugPod
from etcdtui.remote.kubernetes.own_pods import delete_stale_pods
from tests.rig.driving import kill_at, kubectl, list_debug_pods, run_as_root, run_etcdtui, wait_until
from tests.rig.layout import IMAGE, NODES, PLAN
from tests.support import cronjob_objects
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

NODE = NODES[1]
BACKUP = ("backup", "--host", NODE.name)
JOBS = "/var/tmp/etcdtui"


def list_snapshots(node):
    return list(node.local_path("/home/core/backup").glob("snapshot_*.db"))


def create_jobs_directory(owner):
    run_as_root(NODE, f"rm -rf {JOBS}; install -d -m 700 -o {owner} {JOBS}")


@pytest.mark.parametrize(
    ("owner", "transports"),
    [
        ("core", ("api", "ssh", "second", "api")),
        ("root", ("ssh",)),
        ("core", ("second",)),
    ],
)
def test_backups_over_every_transport_share_an_existing_jobs_directory(owner, transports, tmp_path):
    create_jobs_directory(owner)
    for transport in transports:
        run_etcdtui(transport, *BACKUP)
    assert len(list(tmp_path.glob("**/snapshot_*.db"))) == len(transports)
    assert list_debug_pods() == []


def test_backup_is_refused_when_an_unprivileged_user_owns_the_jobs_directory():
    create_jobs_directory("unprivileged")
    before = list_snapshots(NODE)
    for transport in ("api", "ssh"):
        assert JOBS in run_etcdtui(transport, *BACKUP, code=2)
    assert list_snapshots(NODE) == before
    run_as_root(NODE, f"rmdir {JOBS}")


def test_cleanup_of_debug_pods_after_a_killed_backup_spares_the_pod_in_use():
    kill_at("bring", "api", *BACKUP)
    with closing(ApiClient(str(PLAN.kubeconfig))) as api:
        api.load()
        pod = DebugPod(NODE.name, NODE.name, JOBS, lambda: api)
        runner = pod.ensure_runner()
        assert delete_stale_pods(api) == [NODE.name]
        assert runner.run(("true",), timeout=WAIT_TIMEOUT).ok
        pod.remove()
    assert list_debug_pods() == []


def test_backup_succeeds_when_the_default_namespace_restricts_pods_to_worker_nodes():
    annotation = "scheduler.alpha.kubernetes.io/node-selector"
    kubectl("annotate", "namespace", "default", f"{annotation}=role=worker")
    try:
        run_etcdtui("api", *BACKUP)
    finally:
        kubectl("annotate", "namespace", "default", f"{annotation}-")


def test_cronjob_prunes_old_snapshots_and_pods_even_when_it_runs_on_different_nodes(tmp_path, monkeypatch):
    """Run the CronJob's command with its account and configuration, but locally, with a directory store."""
    kubectl.apply(*cronjob_objects.load_core_objects())
    kubectl("delete", "cronjob", "-n", "etcdtui", "backup")
    wait_until(lambda: kubectl("get", "serviceaccount", "-n", "etcdtui", "default", check=False))
    stale_pod = debug_pod.build_manifest(NODE.name, IMAGE, JOBS, "1000@backup-killed 1 0", "left")
    stale_pod["metadata"]["namespace"] = "etcdtui"
    stale_pod["spec"]["containers"][0]["command"] = ["true"]
    kubectl.apply(stale_pod)
    wait_until(lambda: list_debug_pods()[0]["status"]["phase"] == "Succeeded")
    monkeypatch.setenv("KUBECONFIG", str(kubectl.log_in("etcdtui", "backup", tmp_path / "kubeconfig")))
    store, config = tmp_path / "store", tmp_path / "clusters.toml"
    store.mkdir()
    text = cronjob_objects.read_job_config().partition('kind = "s3"')[0]
    config.write_text(f'{text}kind = "directory"\nname = "store"\npath = "{store}"\n')
    args = [
        config if arg.startswith("/etc/") else arg
        for arg in cronjob_objects.read_job_pod_spec()["containers"][0]["args"]
    ]
    for node in NODES:
        run_as_root(node, "rm -rf /home/core/backup")
    for night, node in enumerate((NODE, NODES[2], NODE, NODE)):
        for name in ("XDG_STATE_HOME", "XDG_DATA_HOME"):
            monkeypatch.setenv(name, str(tmp_path / str(night)))
        run_etcdtui(None, *args, "--host", node.name)
    assert [len(list_snapshots(node)) for node in NODES] == [0, 2, 1]
    assert len(list(store.glob("**/snapshot_*.db"))) == 4
    assert list_debug_pods() == []
