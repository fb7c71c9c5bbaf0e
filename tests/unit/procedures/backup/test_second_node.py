"""Copying a backup to a second control plane node: when it happens, which node is used, and failures."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import Forbidden
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.prune_steps import remove_backup_copy
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.remote.local import LocalRunner
from tests.procedures import Human
from tests.support.backups.copies import HOST, NAMES, STAMP, Ground, digests
from tests.support.backups.copies import ground as ground  # a fixture
from tests.support.backups.plan import each, plan, with_facts
from tests.support.backups.second_node import asked
from tests.support.records import rebuild_from_record
from tests.views import MIB, NOW, endpoint, gone, healthy, host, member, with_endpoints

SECOND = "masternode3"
FULL = DiskSpace("/var", 1000 * MIB, 200 * MIB)


def keys(made: Procedure) -> list[str]:
    return [step.key for step in made.steps]


class TestPlan:
    def test_without_a_store_the_screen_plans_three_copies(self) -> None:
        made = asked(BackupRequest())
        assert keys(made) == [
            "check", "take", "verify", "bring", "prove", "second node", "manifest", "verdict",
        ]  # fmt: skip
        assert made.decision.host == "masternode2" and made.decision.second == SECOND
        assert made.get_step("second node").skippable
        assert ("To", "this machine and masternode3") in made.summary
        assert any(reason.startswith("masternode3 gets a copy: it has 50G free") for reason in made.reasons)

    @pytest.mark.parametrize(
        ("request_", "stores"),
        [
            (BackupRequest(), ("nexus",)),
            (BackupRequest(stores=["nexus"]), ("nexus",)),
            (BackupRequest(second_node=False), ()),
        ],
    )
    def test_with_a_store_or_unasked_no_node_is_filled(
        self, request_: BackupRequest, stores: tuple[str, ...]
    ) -> None:
        assert "second node" not in keys(asked(request_, *stores))

    def test_asked_for_it_comes_beside_a_store(self) -> None:
        made = asked(BackupRequest(second_node=True), "nexus")
        assert keys(made)[5:7] == ["second node", "store nexus"]
        assert ("To", "this machine, masternode3 and “nexus”") in made.summary

    def test_the_leader_only_if_no_follower_can(self) -> None:
        made = plan(with_endpoints(endpoint(1), endpoint(2), gone(3)), second_node=True)
        assert (made.decision.host, made.decision.second) == ("masternode2", "masternode1")

    def test_no_room_elsewhere_is_said_and_the_backup_is_planned(self) -> None:
        view = each(lambda n: host(n) if n == 2 else with_facts(n, backup_disk=FULL))
        made = plan(view, second_node=True)
        assert "second node" not in keys(made)
        (to,) = [words for label, words in made.summary if label == "To"]
        assert to.startswith("this machine only: masternode1 has only 200M free on /var")
        assert "masternode3 has only 200M free" in " ".join(made.reasons)

    def test_a_single_node_has_no_second(self) -> None:
        alone = healthy(
            members=Reading(MemberList(0xC1, (member(1),), 0xA1), NOW - 1),
            endpoints=(endpoint(1),),
            hosts=(host(1),),
        )
        made = plan(alone, second_node=True)
        assert ("To", "this machine only: no other control plane node of prod is known") in made.summary

    def test_each_node_that_only_the_api_reaches_gets_its_debug_pod(self) -> None:
        view = each(lambda n: replace(host(n), access_method=AccessMethod.API))
        made = asked(BackupRequest(), view=view)
        assert keys(made)[0] == "open masternode2"
        at = keys(made).index("open masternode3")
        assert keys(made)[at - 1 : at + 2] == ["prove", "open masternode3", "second node"]
        assert made.get_step("open masternode3").skippable and not made.get_step("open masternode2").skippable
        assert made.get_step("open masternode3").phase == made.get_step("second node").phase

    def test_a_plan_is_rebuilt_and_one_of_an_older_release_keeps_its_steps(self, tmp_path: Path) -> None:
        made = asked(BackupRequest(), view=each(lambda n: replace(host(n), access_method=AccessMethod.API)))
        journal = Journal(tmp_path)
        journal.open_run(made, NOW)[0].close()
        assert keys(rebuild_for_resume(journal.read_run(made.id))) == keys(made)
        assert (
            rebuild_from_record(plan(), without=("second", "second_pod", "no_second")).decision
            == plan().decision
        )


@pytest.fixture
def two(ground: Ground) -> Ground:
    """A backup environment with a second node and no store."""
    ground.stores, ground.second = {}, True
    return ground


def copied(ground: Ground) -> Path:
    """Return the backup's directory on the second node."""
    return ground.hosts[SECOND] / f"{STAMP}-{HOST}"


def test_three_verified_copies_all_the_same(two: Ground) -> None:
    finished, _ = two.take()
    assert finished.ending is Ending.DONE
    assert "stored on masternode2, on masternode3 and here: 3 copies." in finished.message
    assert digests(copied(two)) == digests(two.host) == digests(two.kept)
    assert set(digests(copied(two))) == {*NAMES, f"snapshot_{STAMP}{MANIFEST_SUFFIX}"}
    assert {path.stat().st_mode & 0o777 for path in copied(two).iterdir()} == {0o600}
    (known,) = two.context.refresh_backup_listings(0.0).known_backups
    assert known.location_labels == (HOST, SECOND, "here") and all(copy.is_verified for copy in known.copies)


@pytest.mark.parametrize(("old", "incomplete"), [(5.0, False), (500.0, True)])
def test_a_copy_on_its_way_is_not_called_incomplete(old: float, incomplete: bool) -> None:
    part = ListedFile(SECOND, f"/home/core/backup/{STAMP}-{HOST}", f"{NAMES[0]}.part", 4096, NOW - old)
    view = each(lambda n: with_facts(n, backups=(part,)) if n == 3 else host(n))
    assert (
        any(found.key.startswith("half-") for found in collect_findings(view, assess_cluster_health(view)))
        is incomplete
    )


class Refusing(LocalRunner):
    """A node that fails when the first file is sent."""

    def stream(self, argv, **more):  # type: ignore[no-untyped-def]
        raise Forbidden("masternode3 refused the file.")


def test_a_second_node_that_fails_is_skipped_and_the_answer_says_so(two: Ground) -> None:
    two.context.runners[SECOND] = Refusing(SECOND)  # type: ignore[assignment]
    finished, human = two.take(UserAnswer(UserChoice.SKIP, "its disk is old"))
    assert finished.ending is Ending.DONE
    assert human.questions[0].message == "masternode3 refused the file."
    assert "stored on masternode2 and here: 2 copies." in finished.message
    assert "There is no copy on masternode3. Skipped: its disk is old." in finished.message
    assert digests(two.host) == digests(two.kept)


def test_a_disk_that_filled_up_since_the_plan_gets_nothing(
    two: Ground, monkeypatch: pytest.MonkeyPatch
) -> None:
    from tests.support.backups import copies

    made = two.plan()
    full = DiskSpace("/var", 1000 * MIB, 50 * MIB)
    monkeypatch.setattr(
        copies,
        "host",
        lambda n, **more: replace(with_facts(n, backup_disk=full) if n == 3 else host(n), **more),
    )
    monkeypatch.setattr(two, "plan", lambda: made)
    finished, human = two.take(UserAnswer(UserChoice.SKIP, "full"))
    assert "masternode3 has only 50M free on /var" in human.questions[0].message
    assert finished.ending is Ending.DONE and not two.hosts[SECOND].exists()


def test_killed_while_it_copies_it_goes_on(two: Ground) -> None:
    human = Human()

    def begins(event: object) -> bool:
        return getattr(event, "step", "") == "second node" and str(getattr(event, "state", "")) == "running"

    human.on.append((begins, lambda engine: engine.leave()))
    assert two.take(human=human)[0].ending is Ending.STOPPED
    finished, _ = two.resume()
    assert finished.ending is Ending.DONE and "3 copies" in finished.message
    assert digests(copied(two)) == digests(two.kept)


def test_another_backup_of_the_same_second_on_that_node_stays(two: Ground) -> None:
    two.hosts[SECOND].mkdir()
    own = two.hosts[SECOND] / NAMES[0]
    own.write_bytes(b"its own")
    finished, _ = two.take()
    assert finished.ending is Ending.DONE and own.read_bytes() == b"its own"


def test_a_copy_is_removed_with_its_folder(two: Ground) -> None:
    two.take()
    (known,) = two.context.refresh_backup_listings(0.0).known_backups
    copy = next(copy for copy in known.copies if copy.location.name == SECOND)
    folder = str(copied(two))
    remove_backup_copy(two.context, replace(copy, file_set=replace(copy.file_set, directory=folder)))  # type: ignore[arg-type]
    assert list(two.hosts[SECOND].iterdir()) == []
    assert known.find_copy(LOCAL_MACHINE) is not None and digests(two.host) == digests(two.kept)
