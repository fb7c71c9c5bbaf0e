"""Operations on one cluster: listing runs, saving an incident, and planning a leadership transfer."""

from __future__ import annotations

import stat
from pathlib import Path
from typing import Any, cast

from etcdtui.config.clusters import ClusterConfig
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.reports.incident import Incident
from etcdtui.procedures.service import Operations
from tests.procedures import Decision, FakeWorld, run
from tests.views import NOW, healthy


class Opened(FakeWorld):
    name = "prod"
    config = ClusterConfig(name)


def done(folder: Path, number: int, cluster: str) -> None:
    step = Step("look", "Look at it", "To know.")
    made = Procedure(
        "maintenance", f"maintenance-{number}", cluster, f"Look at {cluster}", Decision(), (step,)
    )
    run(made, Journal(folder / "journal"), context=FakeWorld(healthy()))


def test_runs_of_this_cluster_alone_are_told_and_written_down(tmp_path: Path) -> None:
    done(tmp_path, 1, "prod")
    done(tmp_path, 2, "test")
    view = healthy()
    operations = Operations(cast(Any, Opened(view)), tmp_path)
    assert [told.cluster for told in operations.list_runs()] == ["prod"]
    path = operations.save_incident(Incident(view, assess_cluster_health(view), (), (), (), NOW))
    text = path.read_text()
    assert path.parent == tmp_path / "incidents"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert "### Look at prod" in text
    assert "Look at test" not in text


def test_the_leadership_is_planned_under_a_name_of_its_own(tmp_path: Path) -> None:
    operations = Operations(cast(Any, Opened(healthy())), tmp_path)
    made = operations.plan(LeadershipRequest(0xA3))
    assert made.id.startswith("leadership-")
    assert made.steps[0].argv[-2:] == ("move-leader", "a3")
