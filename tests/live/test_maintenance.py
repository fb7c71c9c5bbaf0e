"""Maintenance of a real member: the leader hands over, goes down and comes back."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest

from etcdtui.model.advice.node_maintenance import check_take_down, check_take_down_any
from etcdtui.model.advice.reasons import Weight
from etcdtui.model.backups.file_names import format_backup_directory_name
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.procedures.backup.manifests import encode_manifest
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, Finished, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.member.maintenance import MaintenanceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.labs import Lab
from tests.live.watched import Seen, Watched, watched
from tests.waiting import GIVE_UP

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=500) as running:
        yield running


@pytest.fixture
def cluster(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with watched(lab, tmp_path) as watch:
        yield watch
        watch.heal()


def backed_up(watch: Watched) -> None:
    """Write a verified backup of this cluster to the local backup directory."""
    view = watch.healthy().view
    assert view.members.value is not None
    taken = datetime.now(UTC)
    stamp = taken.strftime("%Y-%m-%d_%H%M%S")
    folder = watch.cluster.backup_locations.directory / format_backup_directory_name(stamp, "masternode2")
    # The previous test may have the same stamp
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    files = []
    for name, size in ((f"snapshot_{stamp}.db", 512 + 32), (f"static_kuberesources_{stamp}.tar.gz", 100)):
        (folder / name).write_bytes(bytes(size))
        files.append(ManifestFile(name, size, "ab" * 32))
    members = view.members.value.members
    checks = (Check("all", CheckOutcome.OK, "Good."),)
    told = Manifest("1", taken, taken, *files, view.name, members, 1, 1, 1, 1, checks)
    (folder / f"snapshot_{stamp}.manifest.json").write_bytes(encode_manifest(told))


def leader_of(seen: Seen) -> str:
    return seen.health.leader.member.name if seen.health.leader else ""


class Watch:
    """A run that calls an action on the lab when its trigger matches an event."""

    def __init__(self, watch: Watched, procedure: Procedure, journal: Journal) -> None:
        self.engine = Engine(procedure, watch.cluster, journal, self._emit)
        self._end = time.monotonic() + GIVE_UP
        self._failure: Exception | None = None
        self.events: list[Event] = []
        self.when: list[tuple[Callable[[Event], bool], Callable[[], object]]] = []

    def run(self) -> Finished:
        finished = self.engine.run()
        if self._failure:
            raise self._failure
        return finished

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        for happens, act in list(self.when):
            if happens(event):
                self.when.remove((happens, act))
                try:
                    act()
                except Exception as failure:  # the engine would only log it, and wait for ever
                    self._failure = failure
                    self.engine.leave()
        if isinstance(event, StepChanged) and UserChoice.PROCEED in event.choices:
            self.engine.answer(UserAnswer(UserChoice.PROCEED, step=event.step))
        elif (
            isinstance(event, StepChanged) and UserChoice.RETRY in event.choices
        ):  # a member was slow just then
            choice = UserChoice.RETRY if time.monotonic() < self._end else UserChoice.STOP
            self.engine.answer(UserAnswer(choice, step=event.step))

    def states(self, step: str) -> list[StepState]:
        return [e.state for e in self.events if isinstance(e, StepChanged) and e.step == step]

    @property
    def awaited(self) -> list[str]:
        return [e.awaiting for e in self.events if isinstance(e, Progress)]


@pytest.mark.long
def test_the_leader_hands_over_goes_and_comes_back(cluster: Watched, tmp_path: Path) -> None:
    leader = leader_of(cluster.healthy())
    member = cluster.healthy().member(leader).member.id
    bare = check_take_down(cluster.look().view, member)
    assert (
        not bare.allowed
        and "No verified backup is stored off the cluster" in bare.get_messages(Weight.BLOCKER)[0]
    )
    backed_up(cluster)
    seen = cluster.until(lambda seen: check_take_down(seen.view, member).allowed)

    made = Operations(cluster.cluster, tmp_path).plan(MaintenanceRequest(member), seen.view)
    assert made.get_step("move"), "the leadership is moved first"
    journal = Journal(tmp_path / "journal")
    run = Watch(cluster, made, journal)

    def waits(step: str) -> Callable[[Event], bool]:
        return lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.WAITING

    def take_down() -> None:
        # The leadership has moved before the member goes.
        assert leader_of(cluster.look()) not in {"", leader}
        cluster.lab.run_action("stop", leader)

    def bring_back() -> None:
        now = cluster.look()
        assert not check_take_down_any(now.view).allowed
        assert all(not check_take_down(now.view, row.member.id).allowed for row in now.health.members)
        cluster.lab.run_action("start", leader)

    run.when.append((waits("down"), take_down))
    run.when.append(
        (
            lambda e: isinstance(e, Progress) and e.step == "back" and "has been down since" in e.awaiting,
            bring_back,
        )
    )
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.awaited[-3:])
    assert run.when == [] and run.states("move")[-1] is StepState.DONE
    assert finished.message.startswith(f"{leader} is back after ")
    back = next(
        e for e in run.events if isinstance(e, StepChanged) and e.step == "back" and e.state is StepState.DONE
    )
    assert "pod 4/4" in back.message and "node Ready" in back.message and "It was down for" in back.message
    after = assess_cluster_health(cluster.look().view)
    assert after.leader is not None and after.leader.member.name != leader
    command = next(e for e in journal.read_run(made.id).entries if e.kind == "command")
    assert command.facts["argv"][-2] == "move-leader"


@pytest.mark.parametrize(
    ("taken", "ended"),
    [("cordon", "uncordon"), pytest.param("pool-rollout", "pool-updated", marks=pytest.mark.long)],
)
def test_no_other_may_go_while_one_is_being_taken_away(cluster: Watched, taken: str, ended: str) -> None:
    """The drained node still answers until it reboots."""
    backed_up(cluster)
    first, second = (row.member for row in cluster.healthy().health.members if row.role == "follower")
    cluster.until(lambda seen: check_take_down(seen.view, first.id).allowed)
    cluster.lab.run_action(taken, second.name)
    view = cluster.cluster.refresh_backup_listings(20)
    forbidden = check_take_down(view, first.id)
    assert forbidden.message.startswith(f"Do not take {first.name} down: {second.name} is ")
    assert check_take_down(view, second.id).allowed
    cluster.lab.run_action(ended, *([second.name] if ended == "uncordon" else []))
    assert check_take_down(cluster.cluster.refresh_backup_listings(20), first.id).allowed


@pytest.mark.long
def test_a_login_that_may_not_read_the_pools_still_gets_an_answer(cluster: Watched) -> None:
    backed_up(cluster)
    follower = next(row.member for row in cluster.healthy().health.members if row.role == "follower")
    cluster.until(lambda seen: check_take_down(seen.view, follower.id).allowed)
    cluster.lab.run_action("forbid-pools")
    try:
        answer = check_take_down(cluster.cluster.refresh_backup_listings(20), follower.id)
    finally:
        cluster.lab.run_action("allow-pools")
    assert answer.allowed and "unknown whether the machine-config operator" in " ".join(
        answer.get_messages(Weight.WARNING)
    )


@pytest.mark.long
def test_a_follower_must_not_go_while_another_is_down(cluster: Watched, tmp_path: Path) -> None:
    backed_up(cluster)
    seen = cluster.healthy()
    first, second = (row for row in seen.health.members if row.role == "follower")
    cluster.until(lambda seen: check_take_down(seen.view, first.member.id).allowed)
    cluster.lab.run_action("stop", second.member.name)
    cluster.until(lambda seen: not seen.member(second.member.name).is_healthy)
    view = cluster.look().view
    made = Operations(cluster.cluster, tmp_path).plan(MaintenanceRequest(first.member.id), view)
    finished = Watch(cluster, made, Journal(tmp_path / "journal")).run()
    assert finished.ending is Ending.REFUSED
    assert finished.message.startswith(f"Do not take {first.member.name} down: quorum would be lost: 1 of 3")
    assert second.member.name in finished.message
