"""Two of five machines are destroyed. Both members are removed, and then replaced in turn."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.lab_monitor import monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    AutoAnsweredRun,
    assert_member_replaced,
    is_reported_down,
    plan_replacement,
    plan_replacement_once_down,
    read_key_revisions,
)
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

FIRST, SECOND = "masternode4", "masternode5"


def test_two_failed_members_of_five_are_removed_together_and_replaced_in_turn(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(nodes=5, keys=100, pace=0.3) as lab, monitor_lab(lab, tmp_path, voters=5) as monitor:
        before = read_key_revisions(monitor)
        first, second = (monitor.observe().member(name).member.id for name in (FIRST, SECOND))
        for name in (FIRST, SECOND):
            lab.run_action("destroy-node", name)
        monitor.wait_until(
            lambda observed: is_reported_down(monitor, first) and is_reported_down(monitor, second)
        )
        operations = Operations(monitor.cluster, tmp_path)
        with pytest.raises(
            NotAllowed, match=f"{SECOND} is unhealthy too, and the etcd operator adds no member"
        ):
            plan_replacement(monitor, operations, first)
        with pytest.raises(NotAllowed, match=f"{SECOND} is removed right after {FIRST}"):
            operations.plan(
                ReplaceRequest(second, [first, second]), monitor.cluster.refresh_view(WAIT_TIMEOUT)
            )

        counts: list[int] = []

        def record_voter_count() -> None:
            counts.append(assess_cluster_health(monitor.cluster.refresh_view(WAIT_TIMEOUT)).quorum.voters)
            with pytest.raises(NotAllowed, match="Two replacements at once"):
                operations.plan(ReplaceRequest(second), monitor.observe().view)

        plan = plan_replacement_once_down(monitor, operations, FIRST, SECOND)
        hooks = {
            ("remove 2", StepState.DONE): record_voter_count,
            ("machine old 2", StepState.DONE): record_voter_count,
        }
        run = AutoAnsweredRun(monitor, plan, Journal(tmp_path / "journal"), hooks)
        finished = run.run()
        assert finished.ending is Ending.DONE, (finished.message, run.wait_reasons[-3:])
        assert counts == [3, 4], "the second comes only when the first votes"
        assert_member_replaced(monitor, operations, first, voters=5)
        assert {first, second}.isdisjoint(row.member.id for row in monitor.observe().health.members)
        assert "tolerates 2 failures" in run.get_done_message("whole")
        assert "identical keys" in run.get_done_message("hash")
        assert before <= read_key_revisions(monitor)
