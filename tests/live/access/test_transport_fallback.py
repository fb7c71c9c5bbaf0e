"""A host whose SSH goes away is reached through the API, and over SSH again when that is back."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.lab.api import audit
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live

HOST = "masternode2"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=300) as running:
        yield running


@pytest.fixture(autouse=True)
def wait_for_ssh(monkeypatch):
    """On a busy machine the API would be tried beside a slow login."""
    monkeypatch.setattr("etcdtui.monitoring.hosts.host_transport.SSH_HEAD_START_SECONDS", WAIT_TIMEOUT)


def test_backup_and_probes_over_ssh_send_only_read_requests_to_the_api(lab: Lab, tmp_path: Path) -> None:
    """No object is written, and no command is run in a pod."""
    results: list[Finished] = []

    def on_event(event: Event) -> None:
        if isinstance(event, Finished):
            results.append(event)

    with monitor_lab(lab, tmp_path) as monitor:
        monitor.cluster.probe_member(monitor.observe().member(HOST).member.id, lambda probe: None)
        monitor.cluster.run_etcdctl_health()
        operations = Operations(monitor.cluster, tmp_path)
        operations.run(operations.plan(BackupRequest(HOST), monitor.wait_until_healthy().view), on_event)
        poll_until(lambda: results)
        operations.close()
    assert results[0].ending is Ending.DONE, results[0].message
    events = [json.loads(line) for line in audit.get_audit_log_path(lab.directory).read_text().splitlines()]
    assert any(event["requestURI"].startswith("/api/v1/nodes") for event in events)
    reads = [event for event in events if event["verb"] in ("get", "list")]
    assert reads == events
    assert not [event for event in reads if event.get("objectRef", {}).get("subresource") == "exec"]


def test_host_falls_back_to_the_api_and_returns_to_ssh(lab: Lab, tmp_path: Path) -> None:
    with monitor_lab(lab, tmp_path) as monitor:
        observed = monitor.wait_until_healthy()
        assert {host.access_method for host in observed.view.hosts} == {AccessMethod.SSH}
        assert not [record for record in monitor.cluster.command_log() if record.command.startswith("oc ")]
        lab.run_action("stop-ssh", HOST)
        monitor.wait_until(
            lambda observed: any(
                h.name == HOST and h.access_method is AccessMethod.API for h in observed.view.hosts
            )
        )
        monitor.wait_until_healthy()
        monitor.wait_for_row_updates({"masternode1", "masternode2", "masternode3"})
        lab.run_action("start-ssh", HOST)
        monitor.cluster.refresh()
        monitor.wait_until(
            lambda observed: any(
                h.name == HOST and h.access_method is AccessMethod.SSH for h in observed.view.hosts
            )
        )
        monitor.wait_until_healthy()
