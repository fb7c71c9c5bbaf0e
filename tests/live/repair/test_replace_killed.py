"""The process of a replacement is killed with SIGKILL, and the run is resumed."""

import base64
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.bare_metal.hosts import HOST_SECRETS_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.service import Operations
from tests.live.killed_runs import run_until_killed
from tests.live.lab_client import MACHINES, LabClient
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    AutoAnsweredRun,
    assert_member_replaced,
    is_reported_down,
    plan_on_fresh_data,
    read_key_revisions,
)
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    """A lab with the oldest etcd."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with (
        Lab(keys=200, pace=0.3, etcd_dir=ETCD_DIRECTORIES[VERSIONS[0]]) as lab,
        monitor_lab(lab, tmp_path / "watch") as monitor,
    ):
        yield monitor


def is_quorum_guard_off(monitor: LabMonitor) -> bool:
    return quorum_guard.is_disabled(LabClient(monitor.lab).get(ETCD_PATH))


def list_locked_hosts(monitor: LabMonitor) -> list[str]:
    hosts = []
    for host in monitor.cluster.view().hosts:
        if host.link.problem is not None:
            continue
        layout = monitor.cluster.get_layout(host.name)
        result = monitor.cluster.runner(host.name).run(
            ("test", "-e", f"{layout.resolve(layout.jobs)}/lock"), timeout=WAIT_TIMEOUT
        )
        hosts += [host.name] if result.ok else []
    return hosts


def test_bare_metal_replacement_with_a_dead_bmc_is_resumed_after_the_old_host_and_its_secrets_are_gone(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    lab, client = monitor.lab, LabClient(monitor.lab)
    before = read_key_revisions(monitor)
    target = monitor.observe().member(FAILED_NODE).member.id
    lab.run_action("bare-metal")
    lab.run_action("waiting-worker")
    lab.run_action("break-bmc", FAILED_NODE)
    lab.run_action("power-off", FAILED_NODE)
    ((new_server, details),) = yaml.safe_load(lab.run_action("new-server", FAILED_NODE)).items()
    credentials = (details["username"], details["password"])
    request = ReplaceRequest(
        target, server=ServerChoice(details["BMC address"], *credentials, details["boot MAC"])
    )
    operations, journal = Operations(monitor.cluster, tmp_path), Journal(tmp_path / "journal")
    monitor.wait_until(lambda observed: is_reported_down(monitor, target))
    plan = plan_on_fresh_data(monitor.cluster, operations, request)

    run_until_killed(monitor, plan, tmp_path, "machine gone", "work", credentials)
    poll_until(lambda: client.request("GET", f"{HOST_SECRETS_PATH}/master-2-bmc-secret")[0] == 404)
    assert sorted(list_locked_hosts(monitor)) == ["masternode1", "masternode2"]
    assert not is_quorum_guard_off(monitor) and not operations.list_guard_reminders()

    (interruption,) = operations.list_interrupted_runs(query_hosts=False)
    AutoAnsweredRun(monitor, operations.resume(interruption), journal).complete()
    entries = journal.read_run(plan.id).entries
    assert [e.facts["status"] for e in entries if (e.step, e.kind) == ("remove", "ended")] == [0]
    assert ("detach", "work") in {(entry.step, entry.kind) for entry in entries}
    assert_member_replaced(monitor, operations, target)
    assert not is_quorum_guard_off(monitor) and not list_locked_hosts(monitor)
    assert before <= read_key_revisions(monitor)

    phases = sorted(machine["status"]["phase"] for machine in client.get(MACHINES)["items"])
    assert phases == ["Provisioning", "Running", "Running", "Running"], "the worker is still waiting"
    histories = {
        name: server["history"] for name, server in yaml.safe_load(lab.run_action("servers")).items()
    }
    assert re.fullmatch(r"taken by \S+-master-3, installed", histories.pop(new_server))
    assert set(histories.values()) == {"none"}
    password = details["password"].encode()
    written = b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
    assert password not in written and base64.b64encode(password) not in written
