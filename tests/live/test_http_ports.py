"""An update moves etcd's HTTP endpoint to a separate port, host by host. No member is unhealthy for that."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.sources.problems import Fault
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab

pytestmark = pytest.mark.live


def test_cluster_is_healthy_while_an_update_moves_the_http_ports(tmp_path: Path) -> None:
    with Lab(keys=50) as lab:
        lab.run_action("split-http", "masternode1")  # the first host is the query host
        lab.run_action("hide-http", "masternode2")
        with monitor_lab(lab, tmp_path) as monitor:
            code, status = monitor.run_status_command()
            assert code == 0, status
            lab.run_action("stop", "masternode2")
            observed = monitor.wait_until(
                lambda observed: (
                    observed.health.level is HealthLevel.DEGRADED and observed.member("masternode2").problem
                )
            )
            problem = observed.member("masternode2").problem
            assert problem and problem.fault is Fault.REFUSED
