"""A lab as a user sees it who has no kubeconfig.

--ssh cannot name a lab's hosts, because each has its own paths. So this is the lab's configuration without
its kubeconfig.
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.lab.api import audit
from etcdtui.monitoring import Cluster
from tests.live.lab_monitor import LabMonitor
from tests.live.labs import Lab


def write_ssh_only_config(lab: Lab, directory: Path, *settings: str) -> Path:
    """Return the new file. ``settings`` are further lines for the cluster."""
    lines: list[str] = []
    for line in lab.config.read_text().splitlines():
        lines += settings if line.startswith("kubeconfig") else (line,)
    path = directory / "ssh-only.toml"
    path.write_text("\n".join(lines))
    return path


@contextmanager
def monitor_over_ssh(lab: Lab, directory: Path, *settings: str) -> Iterator[LabMonitor]:
    config = clusters.load_config(write_ssh_only_config(lab, directory, *settings)).get_cluster(None)
    cluster = Cluster(config, directory / "ssh-only")
    cluster.start()
    try:
        monitor = LabMonitor(lab, cluster, directory)
        monitor.wait_until(lambda observed: sum(bool(host.facts.value) for host in observed.view.hosts) >= 3)
        yield monitor
    finally:
        cluster.close()


def list_writers(lab: Lab) -> set[str]:
    events = map(json.loads, audit.get_audit_log_path(lab.directory).read_text().splitlines())
    return {event["user"]["username"] for event in events if event["verb"] not in ("get", "list")}
