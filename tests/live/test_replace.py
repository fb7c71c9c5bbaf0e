"""Replacing a member of a running control plane, or only removing it if it belongs to no node."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.procedures.service import Operations
from tests.live.lab_client import list_debug_pod_namespaces
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    assert_no_old_data_left_behind,
    plan_replacement_once_down,
    read_key_revisions,
    read_member_inode,
    replace_member,
)

pytestmark = pytest.mark.live

KEY_COUNT = 300


@pytest.fixture
def monitor(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[LabMonitor]:
    """A separate control plane for each test, with the etcd from the directory in the parameter."""
    directory: Path | None = getattr(request, "param", None)
    if directory is not None and not (directory / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=KEY_COUNT, pace=0.3, etcd_dir=directory) as lab, monitor_lab(lab, tmp_path) as monitor:
        yield monitor


@pytest.mark.parametrize("monitor", [Path("/usr/bin")], indirect=True, ids=["etcd 3.4"])
def test_member_of_a_destroyed_machine_is_replaced_on_a_new_node(monitor: LabMonitor, tmp_path: Path) -> None:
    monitor.wait_until_healthy()
    before = read_key_revisions(monitor)
    monitor.lab.run_action("destroy-node", FAILED_NODE)
    run = replace_member(monitor, tmp_path)
    assert "Approved: csr-" in run.get_done_message("csr client")
    assert "masternode4" in run.get_done_message("node")
    assert before <= read_key_revisions(monitor)


@pytest.mark.tier("ci")
def test_member_with_damaged_data_is_replaced_and_its_old_data_is_kept(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    before = read_key_revisions(monitor)
    monitor.lab.run_action("damage-data", FAILED_NODE)
    old_inode = read_member_inode(monitor, FAILED_NODE)
    run = replace_member(monitor, tmp_path)
    message = run.get_done_message("aside")
    assert "/etcd-replaced-20" in message and Path(message.split(" ")[6]).is_dir()
    assert_no_old_data_left_behind(monitor, FAILED_NODE, old_inode)
    assert {row.member.name for row in monitor.observe().health.members} == {
        f"masternode{n}" for n in (1, 2, 3)
    }
    assert before <= read_key_revisions(monitor)


@pytest.mark.parametrize("fault", ["destroy-node", "damage-data"])
def test_member_is_replaced_without_ssh_and_no_debug_pod_remains(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(ssh="none", keys=KEY_COUNT, pace=0.3) as lab, monitor_lab(lab, tmp_path) as monitor:
        before = read_key_revisions(monitor)
        lab.run_action(fault, FAILED_NODE)
        replace_member(monitor, tmp_path)
        assert before <= read_key_revisions(monitor)
        monitor.cluster.delete_debug_pods()
        assert list_debug_pod_namespaces(lab) == []


def test_leftover_member_without_a_node_is_removed_and_not_replaced(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    monitor.lab.run_action("leftover-member")
    monitor.wait_until(lambda observed: any(not row.member.started for row in observed.health.members))
    run = replace_member(monitor, tmp_path, name="", guard=False)
    assert run.plan.title.startswith("Remove unstarted https://127.0.0.1:9")
    assert not {"guard off", "secrets", "host"} & {step.key for step in run.plan.steps}


def test_bare_metal_replacement_is_refused_before_anything_is_deleted(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    monitor.lab.run_action("bare-metal")
    monitor.lab.run_action("destroy-node", FAILED_NODE)
    with pytest.raises(NotAllowed, match="a new Machine gets no host until you register one"):
        plan_replacement_once_down(monitor, Operations(monitor.cluster, tmp_path))
    assert len(monitor.cluster.get_api_client().get_list(MACHINES_PATH)) == 3
    assert FAILED_NODE in {row.member.name for row in monitor.observe().health.members}
