"""Defragmentation and clearing the NOSPACE alarm on a real database, without losing a key."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.etcd.commands import make_etcdctl_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.defragmentation import get_database_size, has_only_nospace_alarm
from etcdtui.model.cluster.etcd_versions import find_defrag_defect
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.repair.nospace_gain import TOO_LARGE_LABEL
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.guiding import keys_of
from tests.live.labs import Lab
from tests.live.repairing import Repairing, killed, resumed
from tests.live.versions import FOUND, VERSIONS
from tests.live.watched import Watched, watched
from tests.waiting import GIVE_UP

pytestmark = pytest.mark.live

DEFECTIVE = [folder for version, folder in FOUND.items() if find_defrag_defect(version)]
SOUND = [folder for folder in FOUND.values() if folder not in DEFECTIVE]
WAYS = [pytest.param({}, id="ssh"), pytest.param({"ssh": "none"}, id="api", marks=pytest.mark.long)]


@pytest.fixture(params=WAYS)
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    if not SOUND:
        pytest.skip("needs etcd 3.5.6 or newer: run .ci/newer-etcd DIR, and set ETCDTUI_ETCD_DIR")
    with Lab(etcd_dir=SOUND[-1], keys=300, **request.param) as running:
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with watched(lab, tmp_path) as watch:
        yield watch


def carry_out(watch: Watched, request: PlanRequest, folder: Path) -> Finished:
    made = Operations(watch.cluster, folder).plan(request, watch.cluster.refresh_view(GIVE_UP))
    return Repairing(watch, made, Journal(folder / "journal")).run()


def free(row: MemberHealth) -> bool:
    database = get_database_size(row)
    return database is not None and database.is_worth_defragmenting


@pytest.mark.skipif(not DEFECTIVE, reason="needs an etcd that a defragmentation can corrupt, such as 3.5.1")
def test_defective_etcd_is_defragmented_after_a_backup_and_a_phrase(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(etcd_dir=DEFECTIVE[-1], keys=300) as lab, watched(lab, tmp_path) as watch:
        lab.run_action("fragment")
        watch.until(lambda s: all(map(free, s.health.members)))
        with pytest.raises(NotAllowed) as refusal:
            carry_out(watch, DefragmentRequest(), tmp_path)
        assert refusal.value.code is Refusal.NO_BACKUP
        assert carry_out(watch, BackupRequest(), tmp_path).ending is Ending.DONE
        assert carry_out(watch, DefragmentRequest(), tmp_path).ending is Ending.DONE
        assert not any(map(free, watch.healthy().health.members))


@pytest.mark.long
def test_keys_that_fill_the_quota_are_deleted_and_the_second_repair_ends_the_alarm(tmp_path: Path) -> None:
    """A rollout is in progress, and cannot finish while the alarm is raised."""
    with Lab(keys=300) as lab, watched(lab, tmp_path) as watch:
        host, access = watch.cluster.find_etcdctl()
        urls = [endpoint.url for endpoint in watch.healthy().view.endpoints]

        def run_etcdctl(*words: str, stdin: bytes = b"") -> bool:
            argv = make_etcdctl_command(access, *words, endpoints=urls)
            return watch.cluster.runner(host).run(argv, timeout=GIVE_UP, stdin=stdin).ok

        def repair() -> Finished:
            seen = watch.until(
                lambda s: all(r.is_current and has_only_nospace_alarm(r) for r in s.health.members)
            )
            return carry_out(watch, RepairRequest(seen.health.members[0].member.id), tmp_path)

        for number in range(40):
            assert run_etcdctl("put", f"/kubernetes.io/events/{number}", stdin=b"x" * (1 << 20))
        lab.run_action("tight-quota")
        assert not run_etcdctl("put", "one more", "x")
        lab.run_action("progressing")
        assert repair().code is Refusal.DATABASE_FULL
        made = Operations(watch.cluster, tmp_path).plan(NospaceRequest(), watch.cluster.refresh_view(GIVE_UP))
        assert made.warning and dict(made.summary)[TOO_LARGE_LABEL].startswith("events")
        assert run_etcdctl("del", "--prefix", "/kubernetes.io/events/")
        watch.cluster.refresh_view(GIVE_UP)
        finished = repair()
        assert finished.ending is Ending.DONE, finished.message


def test_free_pages_are_given_back_the_leader_last(cluster: Watched, tmp_path: Path) -> None:
    cluster.lab.run_action("fragment")
    before = keys_of(cluster)
    seen = cluster.until(lambda s: all(map(free, s.health.members)))
    assert seen.health.leader is not None
    led = seen.health.leader.member
    made = Operations(cluster.cluster, tmp_path).plan(DefragmentRequest(), seen.view)
    turns = [step.key for step in made.steps if step.key.startswith("defragment ")]
    assert turns[-1] == f"defragment {led.hex_id}" and len(turns) == 3
    run = Repairing(cluster, made, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, finished.message
    assert "All members are healthy and have caught up" in run.done("votes")
    after = cluster.healthy()
    assert not any(map(free, after.health.members))
    assert after.health.leader is not None and after.health.leader.member != led
    assert keys_of(cluster) == before


@pytest.mark.long
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("way", WAYS)
def test_a_full_database_takes_writes_again(version: str, way: dict[str, str], tmp_path: Path) -> None:
    with Lab(etcd_dir=FOUND[version], keys=300, **way) as lab, watched(lab, tmp_path) as watch:
        lab.run_action("fill-database", timeout=300)
        lab.run_action("deny-pods")  # a genuine API cannot store one now
        seen = watch.until(lambda s: all(r.status and r.status.alarms for r in s.health.members))
        before = keys_of(watch)
        made = Operations(watch.cluster, tmp_path).plan(
            RepairRequest(seen.member("masternode1").member.id), seen.view
        )
        space = watch.cluster.measure_space(lambda *_: None, lambda: False)
        assert space.history > space.live and not made.warning
        run = Repairing(watch, made, Journal(tmp_path / "journal"))
        finished = run.run()
        assert finished.ending is Ending.DONE, finished.message
        assert run.done("write") == "The cluster is accepting writes."
        assert keys_of(watch) == before
        watch.healthy()


@pytest.mark.long
def test_a_killed_defragmentation_is_gone_on_with(
    cluster: Watched, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    cluster.lab.run_action("fragment")
    cluster.until(lambda s: all(free(row) for row in s.health.members))
    killed(cluster.lab, "defrag", "--yes")
    assert "was interrupted" in resumed(cluster.lab)
    cluster.cluster.refresh_view(GIVE_UP)  # another process did the work: the sizes may be from before
    after = cluster.healthy()
    assert not any(free(row) for row in after.health.members)


@pytest.mark.long
def test_a_killed_end_of_the_alarm_is_gone_on_with(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It runs on the command line, including its backup."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with watched(lab, tmp_path) as watch:
        lab.run_action("fill-database", timeout=300)
        watch.until(lambda s: all(r.status and r.status.alarms for r in s.health.members))
        before = keys_of(watch)
        killed(lab, "fix", "masternode1", "--yes")
        assert "was interrupted" in resumed(lab)
        watch.healthy()
        assert keys_of(watch) == before
