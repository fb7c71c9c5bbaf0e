"""Monitoring adds no line to etcd's log. The kubelet keeps little of that log, and users need it."""

from pathlib import Path

import pytest

from tests.live.lab_monitor import ObservedState, monitor_lab
from tests.live.labs import Lab
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS

pytestmark = pytest.mark.live
MIN_POLLS = 5


@pytest.mark.parametrize("version", VERSIONS)
def test_monitoring_writes_nothing_to_the_etcd_log(version: str, tmp_path: Path) -> None:
    with Lab(etcd_dir=ETCD_DIRECTORIES[version], keys=50) as lab, monitor_lab(lab, tmp_path) as monitor:
        read_times: dict[str, set[float | None]] = {}

        def has_enough_polls(observed: ObservedState) -> bool:
            for endpoint in observed.view.endpoints:
                read_times.setdefault(endpoint.url, set()).add(endpoint.reads.read_at)
            return len(read_times) == 3 and all(len(times) > MIN_POLLS for times in read_times.values())

        monitor.wait_until(has_enough_polls)
        logs = [log.read_text() for log in lab.directory.glob("nodes/*/var/log/pods/*/etcd/*.log")]
        assert len(logs) == 3 and all(logs)
        gateway_lines = [line for log in logs for line in log.splitlines() if "gateway" in line]
        assert gateway_lines == [], f"{len(gateway_lines)} lines, the first: {gateway_lines[0]}"
