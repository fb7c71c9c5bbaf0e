"""An update moves etcd's HTTP endpoint to a separate port, host by host. No member is unhealthy for that."""

from pathlib import Path

import pytest

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import EndpointTransport
from etcdtui.model.sources.failures import Fault
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab

pytestmark = pytest.mark.live


def wait_until_refused(monitor, name):
    """While etcd shuts down, its HTTP port may still answer with an error."""

    def is_refused(observed):
        problem = observed.member(name).problem
        return observed.health.level is HealthLevel.DEGRADED and problem and problem.fault is Fault.REFUSED

    monitor.wait_until(is_refused)


def test_cluster_is_healthy_while_an_update_moves_the_http_ports(tmp_path: Path) -> None:
    with Lab(keys=50) as lab:
        lab.run_action("split-http", "masternode1")  # the first host is the query host
        lab.run_action("hide-http", "masternode2")
        with monitor_lab(lab, tmp_path) as monitor:
            code, status = monitor.run_status_command()
            assert code == 0, status
            lab.run_action("stop", "masternode2")
            wait_until_refused(monitor, "masternode2")


def test_members_behind_a_firewall_have_latencies_metrics_and_a_snapshot(tmp_path: Path) -> None:
    names = ("masternode1", "masternode2", "masternode3")
    with Lab(keys=50) as lab:
        for name in names:
            lab.run_action("close-http", name)
        with monitor_lab(lab, tmp_path) as monitor:
            observed = monitor.wait_until(
                lambda observed: (
                    observed.health.level is HealthLevel.HEALTHY
                    and all(
                        endpoint.transport is EndpointTransport.PIPE
                        and endpoint.reads.value
                        and endpoint.metrics.value
                        for endpoint in observed.view.endpoints
                    )
                )
            )
            others = [name for name in names if name != observed.view.query_host]
            assert [observed.member(name).endpoint.gateway_host for name in others] == others
            assert monitor.cluster.measure_space(lambda *_: None, lambda: False).groups
            code, status = monitor.run_status_command()
            assert code == 0, status
            lab.run_action("stop", others[0])
            wait_until_refused(monitor, others[0])
