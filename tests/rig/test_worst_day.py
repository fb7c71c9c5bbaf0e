"""All of etcd's data is lost, the workstation is new, and the only backup is in S3."""

import json
import shutil

import pytest

from etcdtui.config import clusters
from etcdtui.procedures.restore.plan import RestoreRequest
from tests.live.seaweedfs import needs_seaweedfs, run_seaweedfs
from tests.rig import nodes
from tests.rig.administrator import log_in
from tests.rig.driving import boot_nodes, kubectl, run_as_root, run_etcdtui, wait_until
from tests.rig.layout import NODES, PLAN
from tests.rig.orders import read_keys, read_keys_of_three_members, write_key
from tests.support.aws import isolate_aws_environment
from tests.support.waiting import poll_until

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig"), needs_seaweedfs]

# All that the user knows: the SSH key, the addresses of the nodes, and the store's settings.
CONFIG = """
[clusters.prod]
ssh = {{user = "core", identity = "{key}", known_hosts = "{known_hosts}"}}
hosts = [{hosts}]
stores = [{{kind = "s3", name = "s3", bucket = "etcd", endpoint = "{endpoint}", plain = true}}]
"""


@pytest.fixture
def endpoint(tmp_path_factory, monkeypatch):
    boto3 = pytest.importorskip("boto3")
    isolate_aws_environment(monkeypatch)
    with run_seaweedfs(tmp_path_factory.mktemp("weed")) as endpoint:
        client = boto3.Session().client("s3", endpoint_url=endpoint)
        client.create_bucket(Bucket="etcd")
        poll_until(lambda: can_store_objects(client), interval=1)
        yield endpoint


def can_store_objects(client):
    try:
        return client.put_object(Bucket="etcd", Key="probe", Body=b"x")
    except client.exceptions.ClientError:
        return False


def move_to_workstation(home, monkeypatch, endpoint, known_hosts):
    """Return the path of its configuration."""
    home.mkdir()
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(name, str(home))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    path = home / "clusters.toml"
    hosts = ", ".join(f'{{name = "{node.name}", address = "{node.address}"}}' for node in NODES)
    path.write_text(
        CONFIG.format(key=PLAN.operator_key, known_hosts=known_hosts, hosts=hosts, endpoint=endpoint)
    )
    return path


def lose_all_data():
    for node in NODES:
        run_as_root(node, "rm -rf /home/core/backup /home/core/assets/backup")
    nodes.cut_power()
    for node in NODES:
        shutil.rmtree(node.local_path("/var/lib/etcd/member"))
        node.local_path("/var/lib/etcd/revision.json").unlink(missing_ok=True)
    boot_nodes()


def is_restore_advised(config):
    """Until every etcd has tried to start and failed, the advice is to wait or to diagnose."""
    status = json.loads(run_etcdtui(None, "status", "--json", "--config", config, code=2))
    action = status["next_steps"][0]["action"]
    assert action in ("wait", "diagnose", "restore")
    return action == "restore"


def test_backup_in_s3_is_restored_from_a_new_workstation_after_all_data_is_lost(
    endpoint, tmp_path, monkeypatch
):
    kubectl("create", "configmap", "before-the-backup")
    wait_until(write_key)
    backed_up = read_keys(NODES[0])
    old_config = move_to_workstation(tmp_path / "old", monkeypatch, endpoint, PLAN.known_hosts)
    run_etcdtui(None, "backup", "--config", old_config)
    wait_until(write_key)
    lose_all_data()

    home = tmp_path / "new"
    config = move_to_workstation(home, monkeypatch, endpoint, home / "known_hosts")
    with log_in(clusters.load_config(config).get_cluster(None), home / "dashboard") as user:
        wait_until(lambda: is_restore_advised(config))
        user.run(RestoreRequest(user.operations.survey_for_restore()))
    assert read_keys_of_three_members() == backed_up
    assert kubectl.get("configmap", "before-the-backup")
