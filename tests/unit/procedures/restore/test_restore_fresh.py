"""The fresh backup before a restore: where it is taken, when it is skipped, and how it is verified."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import CommandFailed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import HostJob, Step, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore.decision import FreshBackup
from etcdtui.procedures.restore.steps import safety_backup
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.procedures import FakeRunner, FakeWorld, Human, procedure, run
from tests.snapshotfiles import REAL
from tests.support.restore.back import decided
from tests.support.restore.plan import GIB, looked, lost, placed, plan, report, survivors
from tests.support.restore.steps import Place, place
from tests.views import endpoint, gone, healthy, host

__all__ = ["place"]


def test_it_is_taken_from_the_living_member_with_the_newest_data() -> None:
    seen = looked(placed(), found=survivors(900, 950, 990, running=frozenset({1, 2})))
    assert safety_backup.choose_fresh_backup_host(seen).host == "masternode2"
    made = plan(seen)
    step = made.get_step("fresh")
    assert isinstance(step.action, HostJob) and step.host == "masternode2" and step.skippable
    folder = "/home/core/backup/before-restore-20260921-143000"
    assert step.argv[-2:] == ("/usr/local/bin/cluster-backup.sh", folder)
    keys = [s.key for s in made.steps]
    assert keys.index("fresh") < keys.index("begin")
    assert made.decision.fresh.host == "masternode2"


def test_where_nothing_lives_or_its_host_is_not_reached_that_is_said_and_goes_on() -> None:
    dead = looked(placed(), found=survivors(900, 900, 900, running=frozenset()))
    step = plan(dead).get_step("fresh")
    assert step.action is None and step.skip_if is not None
    assert "without" not in [s.key for s in plan(dead).steps]  # the plan already mentions it
    found = step.skip_if(None)  # type: ignore[arg-type]
    assert found.allowed and "no snapshot can be taken" in found.reason
    silent = replace(host(2), link=Reading(None, None, Problem(Fault.SILENT, "No answer."), 1.0))
    away = looked(
        placed(),
        view=lost(hosts=(host(1), silent, host(3))),
        found=survivors(900, 990, 900, running=frozenset({2})),
    )
    assert safety_backup.choose_fresh_backup_host(away).host == ""


# -- on a host


SCRIPT = """#!/bin/sh
[ "$1" = --force ] && shift && echo forced
mkdir -p "$1" && cp {snapshot} "$1/snapshot_2026-09-21_143000__POSSIBLY_DIRTY__.db"
tar -czf "$1/static_kuberesources_2026-09-21_143000__POSSIBLY_DIRTY__.tar.gz" -C / etc/hostname
"""


@pytest.fixture
def taking(place: Place, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Place, Step]:
    (tmp_path / "real.db").write_bytes(REAL["3.5.1"])
    script = place.one.at("/usr/local/bin/cluster-backup.sh")
    script.write_text(SCRIPT.format(snapshot=tmp_path / "real.db"))
    script.chmod(0o755)
    url = healthy().endpoints[0].url
    recovery = replace(place.decided.recovery, client_url=url)
    place.decided = replace(place.decided, recovery=recovery, fresh=FreshBackup("masternode1", 10))
    monkeypatch.setattr(safety_backup, "fetch_host_report", lambda context, host: report(1))
    return place, safety_backup.make_fresh_backup_steps(place.decided)[0]


def test_the_hosts_own_script_takes_it_and_it_is_read_afterwards(taking: tuple[Place, Step]) -> None:
    place, step = taking
    assert step.goal is not None and step.skip_if is not None
    assert not step.skip_if(place.context).allowed
    with pytest.raises(CommandFailed):
        step.goal.check(place.context)
    subprocess.run(step.argv, check=True, capture_output=True)
    found = step.goal.check(place.context)
    assert found.allowed and "checksum verified" in found.reason
    (snapshot,) = Path(place.decided.fresh_backup_directory).glob("snapshot_*")
    assert snapshot.stat().st_mode & 0o077 == 0  # it holds every secret of the cluster
    whole = snapshot.read_bytes()
    snapshot.write_bytes(whole[:4096] + bytes([whole[4096] ^ 1]) + whole[4097:])
    found = step.goal.check(place.context)
    assert not found.allowed and "is damaged" in found.reason


def test_files_of_an_attempt_that_was_stopped_do_not_count(taking: tuple[Place, Step]) -> None:
    place, step = taking
    subprocess.run(step.argv, check=True, capture_output=True)
    Path(
        place.decided.fresh_backup_directory, "snapshot_2026-09-21_142900__POSSIBLY_DIRTY__.db.part"
    ).write_text("half")
    assert step.goal is not None and step.goal.check(place.context).allowed


def test_an_old_script_that_knows_no_force_is_not_given_it(taking: tuple[Place, Step]) -> None:
    place, step = taking
    script = place.one.at("/usr/local/bin/cluster-backup.sh")
    code = script.read_text().replace('[ "$1" = --force ] && shift && echo forced', "")
    script.write_text(code.replace("#!/bin/sh\n", "#!/bin/sh\n# Others take --force, too.\n"))
    subprocess.run(step.argv, check=True, capture_output=True)
    assert [*Path(place.decided.fresh_backup_directory).glob("snapshot_*")]


def test_a_member_that_died_meanwhile_and_too_little_room_are_reasons_not_to_take_it(
    taking: tuple[Place, Step], monkeypatch: pytest.MonkeyPatch
) -> None:
    place, step = taking
    assert step.skip_if is not None
    full = report(1, disks={"folder": (GIB >> 10, "/dev/sda4")})
    monkeypatch.setattr(safety_backup, "fetch_host_report", lambda context, host: full)
    found = step.skip_if(place.context)
    assert found.allowed and "only 1.0M is free" in found.reason and "on every host is kept" in found.reason
    place.world.shown = healthy(endpoints=(gone(1), endpoint(2), endpoint(3)))
    found = step.skip_if(place.context)
    assert found.allowed and "has stopped responding" in found.reason


@pytest.mark.parametrize("room", [True, False])
def test_one_that_is_passed_over_is_shown_so_and_asked_about_before_the_cluster_goes_down(
    tmp_path: Path, room: bool
) -> None:
    fresh, without = safety_backup.make_fresh_backup_steps(
        replace(decided(), fresh=FreshBackup("masternode1", 10))
    )

    def full(context: StepContext) -> CheckResult:
        return CheckResult(not room, "/backup needs 80M, but only 1.0M is free. No fresh backup is taken.")

    job = replace(
        fresh, skip_if=full, prechecks=(), goal=None, action=replace(fresh.action, progress_files=None)
    )
    human = Human(UserAnswer(UserChoice.STOP))
    context = FakeWorld(healthy(), FakeRunner("masternode1"))
    finished, _ = run(procedure(job, without), Journal(tmp_path), context=context, human=human)
    states = dict(human.states)
    if room:
        assert finished.ending is Ending.DONE and not human.questions
        assert states == {"fresh": StepState.DONE, "without": StepState.SKIPPED}
        return
    assert states["fresh"] is StepState.SKIPPED and finished.ending is Ending.CANCELLED
    (asked,) = human.questions
    assert asked.step == "without" and "needs 80M" in asked.message
    assert asked.message.endswith("Continue without a fresh backup?")


def test_what_the_script_said_is_the_reason_why_there_is_none() -> None:
    seen = looked(placed(), found=survivors(900, 900, 900, running=frozenset({1})))
    explain = plan(seen).get_step("fresh").action.explain
    assert explain is not None
    assert "did not finish within 15 min" in explain(124, "")
    said = explain(1, "required dependencies not found\n")
    assert "required dependencies not found" in said and "Nothing has been stopped" in said
