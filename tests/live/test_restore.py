"""A restore on a running control plane, from the advice to the final check."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.model.advice.restore_advice import RestoreNeed, advise_restore
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.survey import survey_hosts
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.etcd_data import read_database_position
from tests.live.guiding import assert_settled
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.support.labs.restore import NUMBERS, Typing, backed_up, keys, on_etcd, planned
from tests.waiting import GIVE_UP, until

pytestmark = [pytest.mark.live, pytest.mark.long]
OLD = Path("/usr/bin")


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=300, pace=0.2) as running:
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with watched(lab, tmp_path) as watch:
        yield watch


def test_restore_brings_the_backup_back_and_its_undo_the_later_keys(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    on_etcd(cluster, "put", "/wanted/before", "1")
    backed_up(cluster, tmp_path)
    on_etcd(cluster, "put", "/wanted/after", "2")
    on_etcd(cluster, "del", "/wanted/before")
    made = planned(cluster)
    run = Typing(cluster, made, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.stuck, run.events[-3:])
    decision = made.decision
    assert decision.phrase in run.typed and "lab" in run.typed and "take lab back" in run.typed
    assert "keys of the backup" in run.sentence("etcd") and "match the backup" in run.sentence("keys")
    assert "checksum verified" in run.sentence("fresh")
    assert "written, read and deleted" in run.sentence("write")
    assert "check what was written" in " ".join(finished.next_steps) and list(
        (tmp_path / "state").rglob("restore-lab-*.md")
    )
    seen = cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert keys(cluster) == {"/wanted/before"}
    # What was there before is kept, on every host.
    layout = cluster.cluster.get_layout(decision.recovery.host)
    kept = read_database_position(
        cluster.cluster.runner(decision.recovery.host), layout.sudo, decision.safety_copy
    )
    assert kept.position.revision > decision.backup.revision
    for master in decision.others:
        words = (*master.layout.sudo, "test", "-d", decision.get_moved_data_path(master))
        assert cluster.cluster.runner(master.host).run(words, timeout=GIVE_UP).ok
    for name in (decision.recovery.host, *(m.host for m in decision.others)):
        data = cluster.cluster.get_layout(name)
        there = {path.name for path in Path(data.resolve(data.data)).iterdir()}
        assert there <= {"member", "revision.json"}, "leftovers would block the next restore"
    assert seen.view.members.value is not None
    assert finished.incomplete == ""
    assert_settled(cluster)

    undo = Operations(cluster.cluster, tmp_path).plan(undo_plan.UndoRequest(made.id))
    run = Typing(cluster, undo, Journal(tmp_path / "journal"))
    finished = run.run()
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), (finished.message, run.stuck)
    assert keys(cluster) == {"/wanted/after"}
    assert_settled(cluster)


@pytest.mark.parametrize("stop", ["safe", "kubelet masternode1"], ids=["before the script", "after it"])
def test_the_way_back_leads_to_what_was_before_the_restore(
    cluster: Watched, tmp_path: Path, stop: str
) -> None:
    cluster.healthy()
    backed_up(cluster, tmp_path)
    wanted = f"/wanted/before-it-was-stopped-at-{stop.partition(' ')[0]}"  # the cluster is the same for both
    on_etcd(cluster, "put", wanted, "1")
    before = keys(cluster)
    made, journal = planned(cluster), Journal(tmp_path / "journal")
    # Stop while nothing is running: before the script, or after it and before the remaining steps.
    run = Typing(cluster, made, journal, stop=stop)
    finished = run.run()
    assert finished.ending is Ending.STOPPED and "To undo it" in finished.message
    if stop != "safe":
        assert wanted not in keys(cluster)
    operations = Operations(cluster.cluster, tmp_path)
    operations.abandon(operations.get_interruption(made.id), "Everything is put back.")
    until(lambda: not any(h.facts.value.lock for h in cluster.cluster.refresh_view(GIVE_UP).hosts))
    back = undo_plan.plan_undo(
        journal.read_run(made.id), procedure_id=f"undo-{made.id}", stamp=f"undo-{next(NUMBERS)}"
    )
    undo = Typing(cluster, back, journal)
    finished = undo.run()
    assert finished.ending is Ending.DONE, (finished.message, undo.stuck)
    assert "put lab back" in undo.typed
    cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert keys(cluster) == before
    assert finished.incomplete == ""


@pytest.mark.drill
def test_a_script_that_fails_late_is_gone_on_with(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    on_etcd(cluster, "put", "/wanted/late", "1")
    backed_up(cluster, tmp_path)
    on_etcd(cluster, "put", "/wanted/too-late", "2")
    before = keys(cluster)
    made = planned(cluster)
    host = made.decision.recovery.host
    cluster.lab.run_action("fail-restore", host)
    try:
        run = Typing(cluster, made, Journal(tmp_path / "journal"), onward=True)
        finished = run.run()
    finally:
        cluster.lab.run_action("mend-restore", host)
    assert finished.ending is Ending.DONE, (finished.message, run.stuck)
    offered = [e for e in run.events if isinstance(e, StepChanged) and e.state is StepState.FAILED]
    assert [e.choices for e in offered] == [(UserChoice.PROCEED, UserChoice.STOP)], offered
    assert "does not exist in" in offered[0].message and "it started the restored etcd" in offered[0].message
    cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert keys(cluster) == before - {"/wanted/too-late"}


@pytest.mark.drill
def test_left_in_the_middle_of_every_step_it_comes_to_the_same_end(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    on_etcd(cluster, "put", "/wanted/again", "1")
    backed_up(cluster, tmp_path)
    on_etcd(cluster, "put", "/wanted/later", "2")
    before = keys(cluster)
    made = planned(cluster)
    journal, left = Journal(tmp_path / "journal"), set[str]()
    procedure = made
    for _ in range(2 * len(made.steps)):
        run = Typing(cluster, procedure, journal, left)
        finished = run.run()
        if finished.ending is not Ending.STOPPED:
            break
        assert not run.stuck, run.stuck
        procedure = rebuild_for_resume(journal.read_run(made.id))
    assert finished.ending is Ending.DONE, (finished.message, run.stuck)
    assert {"prove", "deliver", "safe", "restore", "redeploy etcd"} <= left
    started = [e.step for e in journal.read_run(made.id).entries if e.kind == "started"]
    assert sorted(started) == ["fresh", "restore", "safe", "take"], started  # each job ran once
    cluster.until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert keys(cluster) == before - {"/wanted/later"}


@pytest.mark.drill
def test_data_of_stopped_members_is_ranked_from_their_disks(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    backed_up(cluster, tmp_path)
    cluster.lab.run_action("stop", "masternode1")
    for number in range(20):
        on_etcd(cluster, "put", f"/newer/{number}", "x")
    for name in ("masternode2", "masternode3"):
        cluster.lab.run_action("stop", name)
    try:
        cluster.until(lambda s: all(e.status.problem is not None for e in s.view.endpoints))
        seen = survey_hosts(cluster.cluster)
        told = advise_restore(seen.view, seen.survivors, seen.view.known_backups)
        assert not any(s.running for s in told.ranked_survivors) and all(
            s.is_usable for s in told.ranked_survivors
        )
        assert told.newest_survivor is not None and told.newest_survivor.name in (
            "masternode2",
            "masternode3",
        )
        last = told.ranked_survivors[-1]
        assert last.name == "masternode1" and "revisions behind masternode" in told.survivor_descriptions[-1]
        assert told.need is RestoreNeed.NO and "without a restore or data loss" in told.reason
        assert told.alternatives[0].title.startswith("Start etcd on ")
    finally:
        for name in ("masternode1", "masternode2", "masternode3"):
            cluster.lab.run_action("start", name)


@pytest.mark.parametrize("folder", [None, OLD], ids=["new", "old"])
@pytest.mark.drill
def test_with_two_masters_off_the_third_is_restored_alone(
    folder: Path | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with Lab(keys=300, pace=0.2, etcd_dir=folder) as own, watched(own, tmp_path) as watch:
        two_masters_off(watch, tmp_path)


def two_masters_off(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    on_etcd(cluster, "put", "/wanted/last", "1")
    backed_up(cluster, tmp_path)
    before = keys(cluster)
    cluster.lab.run_action("quorum-loss")
    cluster.until(lambda s: s.health.level is HealthLevel.NO_QUORUM)
    cluster.until(lambda s: sum(h.link.problem is not None for h in s.view.hosts) == 2)
    made = planned(cluster)
    decision = made.decision
    assert (
        decision.recovery.host == "masternode1"
        and len(decision.powered_off_others) == 2
        and not decision.reachable_others
    )
    run = Typing(cluster, made, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.stuck)
    assert {"masternode2 is off", "masternode3 is off"} <= set(run.typed)
    assert any(step.startswith("Rebuild masternode2 and masternode3") for step in finished.next_steps)
    assert keys(cluster) == before
    assert len(cluster.look().health.members) == 1
