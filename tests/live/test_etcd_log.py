"""Monitoring adds no line to etcd's log. The kubelet keeps little of that log, and users need it."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.live.labs import Lab
from tests.live.versions import FOUND, VERSIONS
from tests.live.watched import Seen, watched

pytestmark = pytest.mark.live
LOOKS = 5


@pytest.mark.long
@pytest.mark.parametrize("version", VERSIONS)
def test_watching_writes_nothing_into_etcds_log(version: str, tmp_path: Path) -> None:
    with Lab(etcd_dir=FOUND[version], keys=50) as lab, watched(lab, tmp_path) as watch:
        looked: dict[str, set[float | None]] = {}

        def often(seen: Seen) -> bool:
            for endpoint in seen.view.endpoints:
                looked.setdefault(endpoint.url, set()).add(endpoint.reads.read_at)
            return len(looked) == 3 and all(len(times) > LOOKS for times in looked.values())

        watch.until(often)
        logs = [log.read_text() for log in lab.directory.glob("nodes/*/var/log/pods/*/etcd/*.log")]
        assert len(logs) == 3 and all(logs)
        noted = [line for log in logs for line in log.splitlines() if "gateway" in line]
        assert noted == [], f"{len(noted)} lines, the first: {noted[0]}"
