"""Faults during a replacement: the API goes down, the leader changes, or the query host is lost."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from etcdtui.etcd.commands import make_move_leader_command
from etcdtui.procedures.engine.events import Output
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.guiding import GONE, Guided, keys_of, planned, whole
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.waiting import GIVE_UP, until

pytestmark = [pytest.mark.live, pytest.mark.drill]

AWAY = 8.0
LONG = 30.0  # longer than a frozen host is waited for silently


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=200, pace=0.3) as lab, watched(lab, tmp_path) as watch:
        yield watch


class Fault:
    """An outage that ends by itself after some seconds."""

    def __init__(self, begin: Callable[[], object], end: Callable[[], object], seconds: float = AWAY) -> None:
        self._begin, self._end, self._seconds = begin, end, seconds
        self._timer: threading.Timer | None = None

    def __call__(self) -> None:
        self._begin()
        self._timer = threading.Timer(self._seconds, self._end)
        self._timer.start()

    def over(self) -> None:
        assert self._timer is not None, "it never happened"
        self._timer.join()


Deeds = dict[tuple[str, StepState], Callable[[], object]]


def walked(cluster: Watched, state: Path, deeds_of: Deeds | Callable[[Procedure], Deeds]) -> Guided:
    """Destroy and replace masternode3 while the hooks are called, and check that no key is lost."""
    cluster.healthy()
    before = keys_of(cluster)
    target = cluster.look().member(GONE).member.id
    cluster.lab.run_action("destroy-node", GONE)
    operations = Operations(cluster.cluster, state)
    made = planned(cluster, operations)
    deeds = deeds_of(made) if callable(deeds_of) else deeds_of
    guided = Guided(cluster, made, Journal(state / "journal"), deeds)
    finished = guided.run()
    assert finished.ending is Ending.DONE, (finished.message, guided.told, guided.awaited[-3:])
    assert not guided.left, "a hook was never called"
    for deed in deeds.values():
        if isinstance(deed, Fault):
            deed.over()
    whole(cluster, operations, target)
    removals = [e for e in Journal(state / "journal").read_run(made.id).entries if e.kind == "ended"]
    assert [e.facts["status"] for e in removals if e.step == "remove"] == [0]
    assert before <= keys_of(cluster)
    return guided


def test_the_api_is_down_in_the_middle(cluster: Watched, tmp_path: Path) -> None:
    """It goes down before a write and again during a wait. Both steps report what they wait for."""
    writing, watching = (
        Fault(lambda: cluster.lab.run_action("api-down"), lambda: cluster.lab.run_action("api-up"))
        for _ in range(2)
    )
    deeds = {("remove", StepState.DONE): writing, ("scale", StepState.VERIFYING): watching}
    guided = walked(cluster, tmp_path, deeds)
    said = [e.text for e in guided.events if isinstance(e, Output) and e.step == "old node"]
    assert any("Waiting for the API; no progress is lost." in line for line in said), said
    assert any("The API does not answer; waiting for it." in why for why in guided.awaited)


def test_the_leader_changes_in_the_middle(cluster: Watched, tmp_path: Path) -> None:
    """It hands over just before the removal, and is killed while the new member catches up."""
    led: list[str] = []

    def hand_over() -> None:
        leader, other = sides(cluster)
        led.append(leader)
        member = cluster.look().member(other).member
        url = cluster.look().member(leader).member.client_urls[0]
        host, access = cluster.cluster.find_etcdctl(GONE)
        done = cluster.cluster.runner(host).run(
            make_move_leader_command(access, member.id, url), timeout=GIVE_UP
        )
        assert done.ok, done.stderr_text()
        led.append(other)

    def kill_it() -> None:
        leader, _ = sides(cluster)
        led.append(leader)
        cluster.lab.run_action("crash", leader)

    deeds = {("guard off", StepState.DONE): hand_over, ("scale", StepState.VERIFYING): kill_it}
    guided = walked(cluster, tmp_path, deeds)
    assert len(led) == 3 and led[0] != led[1] and led[2] in led[:2]
    assert f"No member lists {GONE} any more" in guided.done("remove")


def sides(cluster: Watched) -> tuple[str, str]:
    """Return the names of the leader and of a healthy follower."""

    def found() -> tuple[str, str] | None:
        rows = [row for row in cluster.look().health.members if row.is_healthy and not row.member.learner]
        leaders = [row.member.name for row in rows if row.role == "leader"]
        others = [row.member.name for row in rows if row.role == "follower"]
        return (leaders[0], others[0]) if leaders and others else None

    both = until(found, "no member leads")
    assert both is not None
    return both


def test_the_host_that_is_spoken_through_dies_for_good(cluster: Watched, tmp_path: Path) -> None:
    """The host is lost right after the removal."""
    spoken: list[str] = []

    def die() -> None:
        spoken.append(cluster.cluster.view().query_host)
        cluster.lab.run_action("stop-ssh", spoken[0])

    def back() -> None:
        spoken.append(cluster.cluster.view().query_host)
        cluster.lab.run_action("start-ssh", spoken[0])
        cluster.cluster.refresh()

    walked(cluster, tmp_path, {("remove", StepState.DONE): die, ("report", StepState.DONE): back})
    assert spoken[0] and spoken[1] and spoken[0] != spoken[1]


@pytest.mark.parametrize(("away", "back"), [("stop-ssh", "start-ssh"), ("freeze-ssh", "thaw-ssh")])
def test_the_host_of_the_removal_dies_just_before_it(
    cluster: Watched, tmp_path: Path, away: str, back: str
) -> None:
    host: list[str] = []

    def deeds(made: Procedure) -> Deeds:
        host.append(made.get_step("remove").host)
        return {
            ("guard off", StepState.DONE): Fault(
                lambda: cluster.lab.run_action(away, host[0]),
                lambda: (cluster.lab.run_action(back, host[0]), cluster.cluster.refresh()),
                LONG,
            )
        }

    guided = walked(cluster, tmp_path, deeds)
    assert f"This step runs on {host[0]}, which does not answer" in guided.told, guided.told
