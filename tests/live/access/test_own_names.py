"""With --ssh, a lab and its hosts have their own names, whichever address was given."""

import json
import subprocess
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.config.selection import select_host
from etcdtui.monitoring import Cluster
from tests.live.labs import Lab
from tests.live.ssh_flag import route_ssh_to_lab
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

LAUNCHER = Path(__file__).parents[1] / "ssh_flag.py"
NODES = ["masternode1", "masternode2", "masternode3"]


@pytest.fixture
def lab(tmp_path, monkeypatch):
    for variable in ("XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    with Lab(keys=100, pace=0.2, release="newest") as lab:
        route_ssh_to_lab(lab.config, monkeypatch.setattr)
        yield lab


def read_names(lab, address):
    argv = [sys.executable, LAUNCHER, lab.config, address, "status", "--json"]
    result = subprocess.run(argv, stdout=subprocess.PIPE, timeout=3 * WAIT_TIMEOUT, check=False)
    status = json.loads(result.stdout)
    assert status["cluster"] == address
    return status["own_name"], sorted(host["name"] for host in status["hosts"])


def test_every_address_gives_the_same_names_also_during_an_outage(lab, tmp_path):
    name, hosts = read_names(lab, "door1")
    assert "door" not in name and hosts == NODES
    for node in NODES:
        lab.run_action("stop", node)
    lab.run_action("api-down")
    lab.run_action("stop-ssh", NODES[0])
    assert read_names(lab, "door1") == (name, NODES)
    config = select_host("door2", None, None, ())
    config = replace(config, ssh=replace(config.ssh, known_hosts=str(tmp_path / "known_hosts")))
    with closing(Cluster(config, tmp_path / "colleague")) as cluster:
        cluster.start()
        (key,) = poll_until(lambda: cluster.unknown_host_keys() or None, "an unknown host key")
        cluster.trust(key)
        view = cluster.wait(lambda view: len(view.hosts) == len(NODES), WAIT_TIMEOUT)
        assert (view.name, sorted(host.name for host in view.hosts)) == (name, NODES)
