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
from tests.live.guiding import Guided, keys_of, looks_dead, plan_of, planned, whole
from tests.live.labs import Lab
from tests.live.watched import watched
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.drill]

FIRST, SECOND = "masternode4", "masternode5"


def test_two_of_five(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(nodes=5, keys=100, pace=0.3) as lab, watched(lab, tmp_path, voters=5) as watch:
        before = keys_of(watch)
        first, second = (watch.look().member(name).member.id for name in (FIRST, SECOND))
        for name in (FIRST, SECOND):
            lab.run_action("destroy-node", name)
        watch.until(lambda seen: looks_dead(watch, first) and looks_dead(watch, second))
        operations = Operations(watch.cluster, tmp_path)
        with pytest.raises(
            NotAllowed, match=f"{SECOND} is unhealthy too, and the etcd operator adds no member"
        ):
            plan_of(watch, operations, first)
        with pytest.raises(NotAllowed, match=f"{SECOND} is removed right after {FIRST}"):
            operations.plan(ReplaceRequest(second, [first, second]), watch.cluster.refresh_view(GIVE_UP))

        counts: list[int] = []

        def count() -> None:
            counts.append(assess_cluster_health(watch.cluster.refresh_view(GIVE_UP)).quorum.voters)
            with pytest.raises(NotAllowed, match="Two replacements at once"):
                operations.plan(ReplaceRequest(second), watch.look().view)

        made = planned(watch, operations, FIRST, SECOND)
        deeds = {("remove 2", StepState.DONE): count, ("machine old 2", StepState.DONE): count}
        guided = Guided(watch, made, Journal(tmp_path / "journal"), deeds)
        finished = guided.run()
        assert finished.ending is Ending.DONE, (finished.message, guided.awaited[-3:])
        assert counts == [3, 4], "the second comes only when the first votes"
        whole(watch, operations, first, voters=5)
        assert {first, second}.isdisjoint(row.member.id for row in watch.look().health.members)
        assert "tolerates 2 failures" in guided.done("whole")
        assert "identical keys" in guided.done("hash")
        assert before <= keys_of(watch)
