"""Operations on one cluster: listing runs, saving an incident, and planning a leadership transfer."""

import stat
from pathlib import Path
from typing import Any, cast

from etcdtui.config.clusters import ClusterConfig
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.member.leadership import LeadershipRequest
from etcdtui.procedures.reports.incident import make_incident
from etcdtui.procedures.service import Operations
from tests.support.clusters.views import NOW, make_healthy_view
from tests.support.logs.fake_reader import FakeLogReader
from tests.support.logs.sample_lines import make_slow_read
from tests.support.procedures.fakes import FakeContext, FakeDecision, run_procedure


class FakeOpenedCluster(FakeContext):
    name = "prod"
    config = ClusterConfig(name)

    def make_log_reader(self) -> FakeLogReader:
        return FakeLogReader({"masternode1": [make_slow_read(NOW - 5, "1.5s")]}, failed_host="masternode2")


def record_finished_run(directory: Path, number: int, cluster: str) -> None:
    step = Step("look", "Look at it", "To know.")
    plan = Procedure(
        "maintenance", f"maintenance-{number}", cluster, f"Look at {cluster}", FakeDecision(), (step,)
    )
    run_procedure(plan, Journal(directory / "journal"), context=FakeContext(make_healthy_view()))


def test_run_list_and_incident_report_include_only_this_clusters_runs(tmp_path: Path) -> None:
    record_finished_run(tmp_path, 1, "prod")
    record_finished_run(tmp_path, 2, "test")
    view = make_healthy_view()
    operations = Operations(cast(Any, FakeOpenedCluster(view)), tmp_path)
    assert [record.cluster for record in operations.list_runs()] == ["prod"]
    path = operations.save_incident(make_incident(view))
    text = path.read_text()
    assert path.parent == tmp_path / "incidents"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert "Look at prod: done, by" in text
    assert "Look at test" not in text
    assert "Incomplete: Cannot read the log of masternode2." in text


def test_run_id_of_a_leadership_transfer_starts_with_leadership(tmp_path: Path) -> None:
    operations = Operations(cast(Any, FakeOpenedCluster(make_healthy_view())), tmp_path)
    plan = operations.plan(LeadershipRequest(0xA3))
    assert plan.id.startswith("leadership-")
    assert plan.steps[0].argv[-2:] == ("move-leader", "a3")
