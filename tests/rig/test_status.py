"""The status of genuine nodes, over each transport and with limited permissions."""

import json
import os
import subprocess
import sys

import pytest

from etcdtui.monitoring.api_servers import probe_watches, read_cached_revisions
from etcdtui.openshift.watches import WatchResult
from tests.rig.driving import TRANSPORTS, kubectl, monitor_rig, run_etcdtui
from tests.rig.layout import PLAN

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]


def assert_healthy(output, transport):
    status = json.loads(output)
    assert (status["source"], len(status["members"])) == ("etcd", 3)
    assert {host["reach"] for host in status["hosts"]} - {None} == {transport}


@pytest.mark.parametrize("transport", TRANSPORTS)
def test_status_of_healthy_nodes_comes_from_etcd(transport):
    output = run_etcdtui(transport, "status", "--json")
    assert_healthy(output, transport)
    states = {check["name"]: check["state"] for check in json.loads(output)["invariants"]}
    assert states["api-current"] == {"ssh": "holds", "api": "not-checked"}[transport]


def test_each_api_server_is_queried_on_its_own_host(tmp_path):
    with monitor_rig("ssh", tmp_path) as monitor:
        hosts = [host.name for host in monitor.cluster.view().hosts]
        revisions = [result.value for result in read_cached_revisions(monitor.cluster, hosts)]
        assert len(revisions) == 3 and all(revisions)
        watches = probe_watches(monitor.cluster, hosts, max(revisions) + 10**6)
        assert [result.value for result in watches] == [WatchResult.SILENT] * 3


@pytest.fixture
def busy_cores():
    loops = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(os.cpu_count())]
    yield
    for loop in loops:
        loop.kill()
        loop.wait()


@pytest.mark.slowness
def test_first_status_command_without_ssh_reports_a_healthy_cluster_under_cpu_load(
    busy_cores, tmp_path, monkeypatch
):
    for number in range(3):
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / str(number)))
        assert_healthy(run_etcdtui(None, "status", "--json", "--kubeconfig", PLAN.kubeconfig), "api")


@pytest.mark.parametrize(
    ("resources", "expected"),
    [("pods", "cluster-reader"), ("pods,nodes,etcds,clusteroperators,clusterversions", "pods/exec")],
)
def test_commands_name_the_permission_that_is_missing(resources, expected, tmp_path):
    name = f"reader-{os.urandom(3).hex()}"
    kubectl("create", "serviceaccount", name)
    kubectl("create", "clusterrole", name, "--verb=get,list", f"--resource={resources}")
    kubectl("create", "clusterrolebinding", name, f"--clusterrole={name}", f"--serviceaccount=default:{name}")
    login = kubectl.log_in("default", name, tmp_path / "kubeconfig")
    for command in ("status", "backup", "defrag"):
        assert expected in run_etcdtui(None, command, "--kubeconfig", login, code=None)
