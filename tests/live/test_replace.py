"""Replacing a member of a running control plane, or only removing it if it belongs to no node."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    assert_no_old_data_left_behind,
    read_key_revisions,
    read_member_inode,
    replace_member,
)
from tests.live.simulated_twin import SimulatedTwin
from tests.sim.faults import inject
from tests.support.procedures import replacements

pytestmark = pytest.mark.live


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=300, pace=0.3) as lab, monitor_lab(lab, tmp_path) as monitor:
        yield monitor


@pytest.mark.tier("ci")
def test_member_with_damaged_data_is_replaced_and_its_old_data_is_kept(monitor, simulate, tmp_path):
    twin = SimulatedTwin(monitor, simulate)
    before = read_key_revisions(monitor)
    monitor.lab.run_action("damage-data", FAILED_NODE)
    old_inode = read_member_inode(monitor, FAILED_NODE)
    run = replace_member(monitor, tmp_path)
    message = run.get_done_message("aside")
    assert "/etcd-replaced-20" in message and Path(message.split(" ")[6]).is_dir()
    assert_no_old_data_left_behind(monitor, FAILED_NODE, old_inode)
    assert before <= read_key_revisions(monitor)

    inject(twin.cluster, "db", FAILED_NODE)
    twin.etcdtui.complete(twin.etcdtui.plan(replacements.REQUEST), replacements.make_user())
    twin.assert_same_state()


def test_leftover_member_without_a_node_is_removed_and_not_replaced(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    monitor.lab.run_action("leftover-member")
    monitor.wait_until(lambda observed: any(not row.member.started for row in observed.health.members))
    run = replace_member(monitor, tmp_path, name="", guard=False)
    assert run.plan.title.startswith("Remove unstarted https://127.0.0.1:9")
    assert not {"guard off", "secrets", "host"} & {step.key for step in run.plan.steps}
