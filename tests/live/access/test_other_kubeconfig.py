"""The hosts of one lab with the kubeconfig of another, whose nodes have the same names."""

from contextlib import closing, contextmanager
from dataclasses import replace

import pytest

from etcdtui.config import clusters
from etcdtui.errors import ClusterMismatch
from etcdtui.model.findings.codes import FindingCode
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.state_directory.saved_inventory import get_inventory_path, load_inventory
from etcdtui.openshift.api_objects import ETCD_PATH
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab

pytestmark = pytest.mark.live


@contextmanager
def monitor_with_login(lab, other, state):
    config, other_config = (clusters.load_config(each.config).get_cluster(None) for each in (lab, other))
    config = replace(config, kubeconfig=other_config.kubeconfig, hosts=config.hosts[:1], discover=True)
    with closing(Cluster(config, state)) as cluster:
        cluster.start()
        yield LabMonitor(lab, cluster, state)


def has_mismatch(observed):
    return any(finding.code is FindingCode.API_OTHER_CLUSTER for finding in observed.findings)


def get_etcd_id(members):
    return members.cluster_id if members else 0


def test_other_kubeconfig_is_recognized_after_late_ssh_and_while_etcd_is_down(tmp_path):
    with Lab(keys=10) as lab, Lab(keys=10) as other:
        with monitor_lab(lab, tmp_path / "own") as monitor:
            own = monitor.cluster.view()
        own_id = get_etcd_id(own.members.value)

        lab.run_action("stop-ssh", "masternode1")
        with monitor_with_login(lab, other, tmp_path / "late") as monitor:
            assert get_etcd_id(monitor.wait_until_healthy().view.members.value) != own_id
            lab.run_action("start-ssh", "masternode1")
            monitor.cluster.refresh()
            path = get_inventory_path(monitor.state, monitor.cluster.config.inventory_name)
            view = monitor.wait_until(
                lambda observed: (
                    has_mismatch(observed)
                    and get_etcd_id(observed.view.members.value) == own_id
                    and get_etcd_id(load_inventory(path).members) == own_id
                )
            ).view
            assert (view.openshift, view.api.value) == (own.openshift, None)
            assert load_inventory(path).openshift_id == own.openshift.cluster_id
            assert [host.name for host in view.hosts if host.link.read_at] == ["masternode1"]

        for host in own.hosts:
            lab.run_action("stop", host.name)
        with monitor_with_login(lab, other, tmp_path / "down") as monitor:
            assert monitor.wait_until(has_mismatch).view.openshift == own.openshift
            with pytest.raises(ClusterMismatch):
                monitor.cluster.get_api_client().patch(ETCD_PATH, {"spec": {"logLevel": "Debug"}})
