"""The process of a replacement is killed with SIGKILL, and the run is resumed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.killed_runs import run_until_killed
from tests.live.lab_client import MACHINES, LabClient
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    AutoAnsweredRun,
    assert_member_replaced,
    plan_replacement_once_down,
    read_key_revisions,
)
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.waiting import WAIT_TIMEOUT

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


def test_replacement_of_a_destroyed_machine_that_is_killed_after_the_removal_is_resumed(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    before = read_key_revisions(monitor)
    target = monitor.observe().member(FAILED_NODE).member.id
    monitor.lab.run_action("destroy-node", FAILED_NODE)
    operations, journal = Operations(monitor.cluster, tmp_path), Journal(tmp_path / "journal")
    plan = plan_replacement_once_down(monitor, operations)
    run_until_killed(monitor, plan, tmp_path, "remove", "ended")
    assert sorted(list_locked_hosts(monitor)) == ["masternode1", "masternode2"]
    assert is_quorum_guard_off(monitor) and operations.list_guard_reminders()

    (interruption,) = operations.list_interrupted_runs(query_hosts=False)
    assert "was interrupted" in interruption.message
    run = AutoAnsweredRun(monitor, operations.resume(interruption), journal)
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.wait_reasons[-3:])
    assert finished.message.endswith("3/3 members healthy, tolerates 1 failure.")
    assert "Approved: csr-" in run.get_done_message("csr client")
    assert "masternode4" in run.get_done_message("node")
    removals = [e for e in journal.read_run(plan.id).entries if (e.step, e.kind) == ("remove", "ended")]
    assert [entry.facts["status"] for entry in removals] == [0]
    assert_member_replaced(monitor, operations, target)
    assert not is_quorum_guard_off(monitor) and len(LabClient(monitor.lab).get(MACHINES)["items"]) == 3
    assert not list_locked_hosts(monitor)
    assert before <= read_key_revisions(monitor)
