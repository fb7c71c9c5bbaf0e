"""A host whose SSH goes away is reached through the API, and over SSH again when that is back."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.lab.api import audit
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event, Finished
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.labs import Lab
from tests.live.watched import watched
from tests.waiting import GIVE_UP, until

pytestmark = [pytest.mark.live, pytest.mark.long]

HOST = "masternode2"


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=300) as running:
        yield running


@pytest.fixture(autouse=True)
def wait_for_ssh(monkeypatch):
    """On a busy machine the API would be tried beside a slow login."""
    monkeypatch.setattr("etcdtui.monitoring.hosts.host_transport.SSH_HEAD_START_SECONDS", GIVE_UP)


def test_with_ssh_nothing_is_made_on_the_cluster(lab: Lab, tmp_path: Path) -> None:
    """No object is written, and no command is run in a pod."""
    ended: list[Finished] = []

    def heard(event: Event) -> None:
        if isinstance(event, Finished):
            ended.append(event)

    with watched(lab, tmp_path) as watch:
        watch.cluster.probe_member(watch.look().member(HOST).member.id, lambda probe: None)
        watch.cluster.run_etcdctl_health()
        operations = Operations(watch.cluster, tmp_path)
        operations.run(operations.plan(BackupRequest(HOST), watch.look().view), heard)
        until(lambda: ended)
        operations.close()
    assert ended[0].ending is Ending.DONE, ended[0].message
    events = [json.loads(line) for line in audit.get_audit_log_path(lab.directory).read_text().splitlines()]
    assert any(event["requestURI"].startswith("/api/v1/nodes") for event in events)
    reads = [event for event in events if event["verb"] in ("get", "list")]
    assert reads == events
    assert not [event for event in reads if event.get("objectRef", {}).get("subresource") == "exec"]


def test_the_way_to_a_host_changes_and_comes_back(lab: Lab, tmp_path: Path) -> None:
    with watched(lab, tmp_path) as watch:
        seen = watch.look()
        assert {host.access_method for host in seen.view.hosts} == {AccessMethod.SSH}
        assert not [one for one in watch.cluster.command_log() if one.command.startswith("oc ")]
        lab.run_action("stop-ssh", HOST)
        watch.until(
            lambda seen: any(h.name == HOST and h.access_method is AccessMethod.API for h in seen.view.hosts)
        )
        watch.healthy()
        watch.rows_go_on({"masternode1", "masternode2", "masternode3"})
        lab.run_action("start-ssh", HOST)
        watch.cluster.refresh()
        watch.until(
            lambda seen: any(h.name == HOST and h.access_method is AccessMethod.SSH for h in seen.view.hosts)
        )
        watch.healthy()
