"""An update moves etcd's HTTP endpoint to a separate port, host by host. No member is unhealthy for that."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.sources.problems import Fault
from tests.live.labs import Lab
from tests.live.watched import watched

pytestmark = [pytest.mark.live, pytest.mark.long]


def test_a_cluster_in_the_middle_of_such_an_update_is_healthy(tmp_path: Path) -> None:
    with Lab(keys=50) as lab:
        lab.run_action("split-http", "masternode1")  # the first host is the query host
        lab.run_action("hide-http", "masternode2")
        with watched(lab, tmp_path) as watch:
            code, told = watch.status()
            assert code == 0, told
            lab.run_action("stop", "masternode2")
            seen = watch.until(
                lambda seen: seen.health.level is HealthLevel.DEGRADED and seen.member("masternode2").problem
            )
            problem = seen.member("masternode2").problem
            assert problem and problem.fault is Fault.REFUSED
