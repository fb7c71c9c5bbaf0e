"""The process of a replacement is killed with SIGKILL at every step, and the next process resumes it."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.openshift import quorum_guard
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.replace.guard_reminder import GuardRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.guiding import GONE, Guided, keys_of, looks_dead, plan_of, whole
from tests.live.killing import BEGUN, ENDED, Victim
from tests.live.lab_client import MACHINES, LabClient
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.drill]

OLD = Path("/usr/bin")
LIVES = 90  # more than there are kill points


@pytest.fixture
def cluster(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Watched]:
    folder: Path | None = getattr(request, "param", None)
    if folder is not None and not (folder / "etcdctl").exists():
        pytest.skip("Debian's etcd 3.4 is not installed (etcd-server, etcd-client)")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=200, pace=0.3, etcd_dir=folder) as lab, watched(lab, tmp_path / "watch") as watch:
        yield watch


def guard_off(watch: Watched) -> bool:
    return quorum_guard.is_disabled(LabClient(watch.lab).get(ETCD_PATH))


@pytest.mark.parametrize("cluster", [None, OLD], indirect=True, ids=["etcd 3.5", "etcd 3.4"])
@pytest.mark.parametrize("hurt", ["destroy-node", "damage-data"])
@pytest.mark.parametrize("mortal", [BEGUN, ENDED], ids=["started", "finished"])
def test_killed_after_every_single_step(
    cluster: Watched, tmp_path: Path, hurt: str, mortal: frozenset[str]
) -> None:
    cluster.healthy()
    before = keys_of(cluster)
    ids = {row.member.name: row.member.id for row in cluster.look().health.members}
    cluster.lab.run_action(hurt, GONE)
    cluster.until(lambda seen: looks_dead(cluster, ids[GONE]))
    victim = Victim(cluster, tmp_path / "ours", mortal)
    lives = 0
    while victim.life(victim.at_every_step):
        lives += 1
        assert lives < LIVES, victim.killed
        assert victim.run.is_resumable
        if guard_off(cluster):
            assert guard_reminder.find_guard_reminders([victim.run]), "the disabled guard was forgotten"
    assert victim.ending.startswith(Ending.DONE.value), (victim.ending, victim.killed[-3:])
    assert victim.ending.endswith("3/3 members healthy, tolerates 1 failure.")

    run, steps = victim.run, {step for step, _ in victim.killed}
    reached = {e.step for e in run.entries if e.kind == "state" and e.get_text("state") in mortal}
    assert steps == reached and "remove" in steps, "it was killed at every step"
    assert mortal != ENDED or steps == {step.key for step in run.steps}, "every step ends"
    assert len(victim.resumed) == lives and all("was interrupted" in told for told in victim.resumed)
    assert run.ending is Ending.DONE
    removals = [e for e in run.entries if e.kind == "ended" and e.step == "remove"]
    assert [e.facts.get("status") for e in removals] in ([0], []), "removed once, possibly unrecorded"
    asked = {" ".join(e.facts["argv"]) for e in run.entries if e.kind == "command" and e.step == "remove"}
    assert all(argv.endswith(f"member remove {ids[GONE]:x}") for argv in asked)

    whole(cluster, Operations(cluster.cluster, victim.ours), ids[GONE])
    now = {row.member.id for row in cluster.look().health.members}
    assert now > {ids["masternode1"], ids["masternode2"]} and ids[GONE] not in now
    client = LabClient(cluster.lab)
    assert not guard_off(cluster) and len(client.get(MACHINES)["items"]) == 3
    assert not locked(cluster), "no lock is left on any host"
    assert before <= keys_of(cluster)


def locked(watch: Watched) -> list[str]:
    found = []
    for host in watch.cluster.view().hosts:
        if host.link.problem is not None:
            continue
        folder = watch.cluster.get_layout(host.name)
        said = watch.cluster.runner(host.name).run(
            ("test", "-e", f"{folder.resolve(folder.jobs)}/lock"), timeout=GIVE_UP
        )
        found += [host.name] if said.ok else []
    return found


def test_a_lock_that_was_left_is_seen_and_lifted(cluster: Watched, tmp_path: Path) -> None:
    """The run is killed with the quorum guard off. Abandoning it keeps the reminder to enable the guard."""
    cluster.healthy()
    target = cluster.look().member(GONE).member.id
    cluster.lab.run_action("destroy-node", GONE)
    victim = Victim(cluster, tmp_path / "ours")
    assert victim.life(lambda step, state: (step, state) == ("guard off", "done"))
    assert sorted(locked(cluster)) == ["masternode1", "masternode2"]

    second = Operations(cluster.cluster, tmp_path / "second")
    made = plan_of(cluster, second, target)
    finished = Guided(cluster, made, Journal(tmp_path / "second" / "journal")).run()
    assert finished.ending is not Ending.DONE
    assert "“Replace masternode3 in lab” on lab" in finished.message
    assert "Two procedures at once can break quorum" in finished.message
    assert any(row.member.id == target for row in cluster.look().health.members), "nothing was removed"

    ours = Operations(cluster.cluster, victim.ours)
    (left,) = ours.list_interrupted_runs(query_hosts=False)
    with pytest.raises(NotAllowed, match="Give a reason"):
        ours.abandon(left, " ")
    (debt,) = ours.list_guard_reminders()
    ours.abandon(left, "it comes back by itself")
    cluster.until(lambda seen: not locked(cluster))
    assert ours.list_guard_reminders() == (debt,), "abandoning must keep the reminder"
    paid = Guided(cluster, ours.plan(GuardRequest(debt)), Journal(victim.ours / "journal"))
    assert paid.run().ending is Ending.DONE and paid.done("guard on")
    assert not guard_off(cluster) and ours.list_guard_reminders() == ()
