"""Defragmentation and clearing the NOSPACE alarm on a real database, without losing a key."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.etcd.commands import make_etcdctl_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.etcd_versions import find_defrag_defect
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.planning.defragmentation import get_database_size
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.repair.nospace_gain import TOO_LARGE_LABEL
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.repair_runs import RepairRun, kill_at_first_command, resume_run
from tests.live.replacement_runs import read_key_revisions
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

SAFE_ETCD_DIRECTORIES = [
    directory for version, directory in ETCD_DIRECTORIES.items() if not find_defrag_defect(version)
]


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """The parameter is the lab's SSH server."""
    if not SAFE_ETCD_DIRECTORIES:
        pytest.skip("needs etcd 3.5.6 or newer: run .ci/newer-etcd DIR, and set ETCDTUI_ETCD_DIR")
    with Lab(etcd_dir=SAFE_ETCD_DIRECTORIES[-1], keys=300, ssh=request.param) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor


def plan_and_run(monitor: LabMonitor, request: PlanRequest, directory: Path) -> Finished:
    plan = Operations(monitor.cluster, directory).plan(request, monitor.cluster.refresh_view(WAIT_TIMEOUT))
    return RepairRun(monitor, plan, Journal(directory / "journal")).run()


def is_fragmented(row: MemberHealth) -> bool:
    database = get_database_size(row)
    return database is not None and database.is_worth_defragmenting


def test_nospace_repair_succeeds_only_after_the_oversized_keys_are_deleted(tmp_path: Path) -> None:
    """A rollout is in progress, and cannot finish while the alarm is raised."""
    with Lab(keys=300) as lab, monitor_lab(lab, tmp_path) as monitor:
        host, access = monitor.cluster.find_etcdctl()
        urls = [endpoint.url for endpoint in monitor.wait_until_healthy().view.endpoints]

        def run_etcdctl(*args: str, stdin: bytes = b"") -> bool:
            argv = make_etcdctl_command(access, *args, endpoints=urls)
            return monitor.cluster.runner(host).run(argv, timeout=WAIT_TIMEOUT, stdin=stdin).ok

        def repair() -> Finished:
            observed = monitor.wait_until(
                lambda observed: all(
                    r.is_current and r.has_only_nospace_alarm for r in observed.health.members
                )
            )
            return plan_and_run(monitor, RepairRequest(observed.health.members[0].member.id), tmp_path)

        for number in range(40):
            assert run_etcdctl("put", f"/kubernetes.io/events/{number}", stdin=b"x" * (1 << 20))
        lab.run_action("tight-quota")
        assert not run_etcdctl("put", "one more", "x")
        lab.run_action("progressing")
        assert repair().code is Refusal.DATABASE_FULL
        plan = Operations(monitor.cluster, tmp_path).plan(
            NospaceRequest(), monitor.cluster.refresh_view(WAIT_TIMEOUT)
        )
        assert plan.warning and dict(plan.summary)[TOO_LARGE_LABEL].startswith("events")
        assert run_etcdctl("del", "--prefix", "/kubernetes.io/events/")
        monitor.cluster.refresh_view(WAIT_TIMEOUT)
        finished = repair()
        assert finished.ending is Ending.DONE, finished.message


@pytest.mark.tier("ci")
@pytest.mark.parametrize("lab", ["auto"], indirect=True)
def test_defragmentation_shrinks_every_member_and_does_the_leader_last(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.lab.run_action("fragment")
    before = read_key_revisions(monitor)
    observed = monitor.wait_until_healthy(lambda observed: all(map(is_fragmented, observed.health.members)))
    old_leader = observed.health.leader.member
    plan = Operations(monitor.cluster, tmp_path).plan(DefragmentRequest(), observed.view)
    defragment_steps = [step.key for step in plan.steps if step.key.startswith("defragment ")]
    assert defragment_steps[-1] == f"defragment {old_leader.hex_id}" and len(defragment_steps) == 3
    run = RepairRun(monitor, plan, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, finished.message
    assert "All members are healthy and have caught up" in run.get_done_message("votes")
    after = monitor.wait_until_healthy()
    assert not any(map(is_fragmented, after.health.members))
    assert after.health.leader is not None and after.health.leader.member != old_leader
    assert read_key_revisions(monitor) == before


def test_full_database_accepts_writes_again_after_the_repair(tmp_path: Path) -> None:
    """On the oldest etcd. The rig repairs the newest, through the API."""
    with Lab(etcd_dir=ETCD_DIRECTORIES[VERSIONS[0]], keys=300) as lab, monitor_lab(lab, tmp_path) as monitor:
        lab.run_action("fill-database", timeout=300)
        lab.run_action("deny-pods")  # a genuine API cannot store one now
        observed = monitor.wait_until(
            lambda observed: all(
                r.is_current and r.status and r.status.alarms for r in observed.health.members
            )
        )
        before = read_key_revisions(monitor)
        plan = Operations(monitor.cluster, tmp_path).plan(
            RepairRequest(observed.member("masternode1").member.id), observed.view
        )
        space = monitor.cluster.measure_space(lambda *_: None, lambda: False)
        assert space.history > space.live and not plan.warning
        run = RepairRun(monitor, plan, Journal(tmp_path / "journal"))
        finished = run.run()
        assert finished.ending is Ending.DONE, finished.message
        assert run.get_done_message("write") == "The cluster is accepting writes."
        assert read_key_revisions(monitor) == before
        monitor.wait_until_healthy()


@pytest.mark.parametrize("lab", ["none"], indirect=True)
def test_killed_defragmentation_through_the_api_is_resumed(
    monitor: LabMonitor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monitor.lab.run_action("fragment")
    monitor.wait_until(lambda observed: all(is_fragmented(row) for row in observed.health.members))
    kill_at_first_command(monitor.lab, "defrag", "--yes")
    assert "was interrupted" in resume_run(monitor.lab)
    monitor.cluster.refresh_view(WAIT_TIMEOUT)  # another process did the work: the sizes may be from before
    after = monitor.wait_until_healthy()
    assert not any(is_fragmented(row) for row in after.health.members)
