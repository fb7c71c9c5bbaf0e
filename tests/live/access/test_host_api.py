"""The API through the hosts' own oc, for a user whose login is absent, expired or cut off."""

from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.errors import NotAllowed
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring import Cluster
from etcdtui.openshift.api_objects import ETCD_PATH
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.live.ssh_only import list_writers

pytestmark = pytest.mark.live


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with Lab(keys=300, pace=0.2) as running:
        yield running


def open_without_login(lab: Lab, state: Path, **changes) -> Cluster:
    config = replace(clusters.load_config(lab.config).get_cluster(None), kubeconfig=None, **changes)
    cluster = Cluster(config, state / "etcdtui")
    cluster.start()
    return cluster


@pytest.mark.tier("ci")
def test_hosts_stand_in_only_while_the_login_fails_and_stay_read_only(lab, tmp_path):
    with monitor_lab(lab, tmp_path) as monitor:
        monitor.cluster.start_diagnosing()
        lab.run_action("expire-token")
        view = monitor.wait_until_healthy(lambda observed: bool(observed.view.api_route.host)).view
        assert view.api_route.login_problem.fault is Fault.LOGIN
        lab.run_action("log-in")
        monitor.wait_until(lambda observed: not observed.view.api_route.host)

        lab.run_action("balancer-down")
        observed = monitor.wait_until(
            lambda observed: any(finding.cause is Cause.API_LOAD_BALANCER for finding in observed.findings)
        )
        assert observed.view.api_route.host and observed.view.api_gap is None
        lab.run_action("balancer-up")
        monitor.wait_until(lambda observed: not observed.view.api_route.host)

    with closing(open_without_login(lab, tmp_path, read_only=True)) as cluster:
        assert cluster.get_api_client().get(ETCD_PATH)["kind"] == "Etcd"
        with pytest.raises(NotAllowed):
            cluster.get_api_client().patch(ETCD_PATH, {"spec": {"logLevel": "Debug"}})
    assert not list_writers(lab)
