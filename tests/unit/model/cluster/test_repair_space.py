"""Plans for defragmentation and for clearing NOSPACE: the order of the members, and the refusals."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import NotAllowed, NotFound
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.advice.defragmentation import check_defragmentation
from etcdtui.model.cluster.etcd_versions import find_defrag_defect
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import HostJob, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.repair import defragment_plan, nospace_plan
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.procedures import FakeJobs, FakeRunner, FakeWorld, Human, go, limit_patience, run
from tests.views import MIB, NOW, api, endpoint, gone, healthy, host, status

ID = "defragment-20260921-101112-ab12"
NOSPACE = ("memberID:161 alarm:NOSPACE ",)


def sized(*used: int, **changes: object) -> ClusterView:
    """Return a cluster whose 100 MiB databases have the given number of MiB in use."""
    told = [status(n, db_size=100 * MIB, db_in_use=u * MIB, **changes) for n, u in enumerate(used, 1)]
    return healthy(endpoints=tuple(endpoint(n, status=Reading(s, NOW - 0.5)) for n, s in enumerate(told, 1)))


class World(FakeWorld):
    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode2", ClientAccess("/ca", "/cert", "/key", etcdctl="/usr/bin/etcdctl")


def without(number: int) -> ClusterView:
    view = sized(10, 10, 10)
    return replace(view, endpoints=(*view.endpoints[: number - 1], gone(number)))


def planned(view: ClusterView) -> Procedure:
    return defragment_plan.plan_defragmentation(view, World(view), procedure_id=ID)


def full(view: ClusterView) -> Procedure:
    return nospace_plan.plan_nospace_repair(view, World(view), procedure_id=ID, now=NOW)


def test_followers_go_first_by_their_gain_and_the_leader_last() -> None:
    made = planned(sized(10, 60, 40))
    jobs = [step for step in made.steps if isinstance(step.action, HostJob)]
    assert [step.title for step in jobs] == [f"Defragment masternode{n}" for n in (3, 2, 1)]
    assert jobs[0].argv[-1] == "defrag" and "--endpoints=https://192.168.50.12:2379" in jobs[0].argv
    assert dict(made.summary)["masternode1"] == "90M of 100M"
    lead = made.get_step("lead a1")
    assert lead.argv[-2:] == ("move-leader", "a3"), "to a member that is already defragmented"


def test_who_would_gain_little_is_left_alone() -> None:
    assert "defragment a2" not in {step.key for step in planned(sized(10, 97, 40)).steps}


def test_the_next_does_not_begin_before_the_last_follows_again(tmp_path: Path) -> None:
    view = sized(95, 10, 10)
    context, jobs = World(view, FakeRunner()), FakeJobs()

    def away() -> None:
        context.shown = replace(view, endpoints=(view.endpoints[0], gone(2), view.endpoints[2]))

    jobs.on_end = away
    made = planned(view)
    made = replace(made, lockless=True, steps=tuple(limit_patience(step, 0.1) for step in made.steps))
    stop = UserAnswer(UserChoice.STOP)
    finished, human = run(made, Journal(tmp_path), go(), stop, context=context, jobs=jobs)
    assert finished.ending is Ending.STOPPED and "masternode2" in finished.message
    assert len(jobs.begun) == 1 and ("defragment a3", StepState.RUNNING) not in human.states


@pytest.mark.parametrize(
    ("view", "words"),
    [
        (replace(sized(10, 10, 10), api=api(topology="DualReplica")), "pacemaker runs etcd"),
        (sized(95, 95, 95), "No member would free enough space"),
        (sized(10, 10, 10, version="3.5.4"), "a crash during defragmentation can corrupt data"),
        (without(3), "masternode3 is down"),
        (sized(10, 10, 10, raft_index=90_000, raft_applied=10), "behind the leader"),
        (sized(10, 10, 10, errors=("memberID:162 alarm:CORRUPT ",)), "has an alarm"),
        (sized(99, 99, 99, errors=NOSPACE), "F on masternode2"),
    ],
)
def test_refusals_name_their_reason(view: ClusterView, words: str) -> None:
    with pytest.raises(NotAllowed) as told:
        planned(view)
    assert words in str(told.value)


def test_a_disk_without_room_for_the_new_file_is_seen() -> None:
    view = sized(80, 80, 80)
    facts = view.hosts[1].facts.value
    assert facts is not None and facts.data_disk is not None
    tight = replace(facts, data_disk=replace(facts.data_disk, free=90 * MIB))
    view = replace(view, hosts=(host(1), host(2, facts=Reading(tight, NOW - 3)), host(3)))
    assert "only 90M is free" in check_defragmentation(view, 0xA2).reason
    assert check_defragmentation(view, 0xA3).allowed


def test_the_leader_is_not_defragmented_while_it_leads() -> None:
    assert "it is the leader" in check_defragmentation(sized(1, 1, 1), 0xA1).reason


def test_versions_that_lose_data_by_it_are_known() -> None:
    assert all(map(find_defrag_defect, ("3.4.3", "3.5.0", "3.5.5")))
    assert not any(map(find_defrag_defect, ("3.4.4", "3.4.9", "3.4.21", "3.5.6", "odd")))


def test_the_alarm_is_disarmed_after_every_member_and_before_a_write() -> None:
    made = full(sized(99, 99, 99, errors=NOSPACE))
    keys = [step.key for step in made.steps]
    order = [keys.index(key) for key in ("compact", "defragment a2", "defragment a1", "disarm", "write")]
    assert order == sorted(order) and len(keys) == len(set(keys))
    compact = made.get_step("compact")
    assert compact.argv[-3:] == ("compaction", "--physical", "900") and compact.gate.kind is GateKind.CONFIRM
    assert made.steps[0].gate.optional or made.steps[0].key != "take"


def test_a_version_that_may_lose_data_wants_the_clusters_name_typed() -> None:
    made = full(sized(99, 99, 99, errors=NOSPACE, version="3.5.4"))
    assert made.get_step("risk").gate.phrase == "prod" and "corrupt" in dict(made.summary)["Risk"]


def test_only_nospace_is_ended_so() -> None:
    with pytest.raises(NotAllowed, match="not raised"):
        full(healthy())
    with pytest.raises(NotAllowed, match="CORRUPT and NOSPACE"):
        full(sized(1, 1, 1, errors=(*NOSPACE, "memberID:162 alarm:CORRUPT ")))


def test_the_alarm_stays_while_another_member_is_down() -> None:
    view = sized(99, 99, 99, errors=NOSPACE)
    with pytest.raises(NotAllowed, match="masternode3 is down"):
        full(replace(view, endpoints=(*view.endpoints[:2], gone(3))))


def test_interrupted_ones_are_made_again_from_their_records(tmp_path: Path) -> None:
    for made in (planned(sized(10, 60, 40)), full(sized(99, 99, 99, errors=NOSPACE))):
        made = replace(made, id=f"{made.kind}-1", lockless=True)
        journal = Journal(tmp_path)
        human = Human()
        human.on.append((lambda event: True, lambda engine: engine.leave()))
        runner = FakeRunner()
        runner.on("test", "-x")
        finished, _ = run(made, journal, context=World(healthy(), runner), human=human)
        assert finished.ending is Ending.STOPPED, finished.message
        again = rebuild_for_resume(journal.read_run(made.id))
        assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in made.steps]


@pytest.mark.parametrize(
    ("switched_off", "words"),
    [(False, "operator defragments automatically"), (True, "etcd-disable-defrag turns off")],
)
def test_it_is_said_where_the_operator_does_it_anyway(switched_off: bool, words: str) -> None:
    class Api:
        def get(self, path: str) -> dict[str, object]:
            assert path.endswith("/configmaps/etcd-disable-defrag")
            if switched_off:
                return {}
            raise NotFound("no such object")

    view = sized(10, 10, 10)
    context = World(view)
    context.get_api_client = Api  # type: ignore[assignment, method-assign]
    made = defragment_plan.plan_defragmentation(view, context, procedure_id=ID)
    assert words in made.reasons[-1]
