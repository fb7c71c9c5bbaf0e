"""Plans for defragmentation and for clearing NOSPACE: the order of the members, and the refusals."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed, NotFound
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.etcd_versions import find_defrag_defect
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.defragmentation import check_defragmentation
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.procedure import HostJob, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.repair import defragment_plan, nospace_plan
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member_status,
)
from tests.support.procedures.fakes import (
    FakeContext,
    FakeJobs,
    FakeRunner,
    FakeUser,
    answer_proceed,
    run_procedure,
    with_goal_timeout,
)

RUN_ID = "defragment-20260921-101112-ab12"
NOSPACE = ("memberID:161 alarm:NOSPACE ",)


def make_view_with_usage(*used_mib: int, **changes: object) -> ClusterView:
    """Return a cluster whose 100 MiB databases have the given number of MiB in use."""
    statuses = [
        make_member_status(n, db_size=100 * MIB, db_in_use=u * MIB, **changes)
        for n, u in enumerate(used_mib, 1)
    ]
    return make_healthy_view(
        endpoints=tuple(make_endpoint(n, status=Reading(s, NOW - 0.5)) for n, s in enumerate(statuses, 1))
    )


class FakeEtcdctlContext(FakeContext):
    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        return "masternode2", ClientAccess("/ca", "/cert", "/key", etcdctl="/usr/bin/etcdctl")


def make_view_with_member_down(number: int) -> ClusterView:
    view = make_view_with_usage(10, 10, 10)
    return replace(view, endpoints=(*view.endpoints[: number - 1], make_down_endpoint(number)))


def plan_defragmentation(view: ClusterView) -> Procedure:
    return defragment_plan.plan_defragmentation(view, FakeEtcdctlContext(view), procedure_id=RUN_ID)


def plan_nospace_repair(view: ClusterView) -> Procedure:
    return nospace_plan.plan_nospace_repair(view, FakeEtcdctlContext(view), procedure_id=RUN_ID, now=NOW)


def test_followers_are_defragmented_by_largest_gain_and_the_leader_last():
    plan = plan_defragmentation(make_view_with_usage(10, 60, 40))
    jobs = [step for step in plan.steps if isinstance(step.action, HostJob)]
    assert [step.title for step in jobs] == [f"Defragment masternode{n}" for n in (3, 2, 1)]
    assert jobs[0].argv[-1] == "defrag" and "--endpoints=https://192.168.50.12:2379" in jobs[0].argv
    assert dict(plan.summary)["masternode1"] == "90M of 100M"
    move_leader = plan.get_step("lead a1")
    assert move_leader.argv[-2:] == ("move-leader", "a3"), "to a member that is already defragmented"


def test_member_with_little_to_reclaim_is_not_defragmented():
    assert "defragment a2" not in {
        step.key for step in plan_defragmentation(make_view_with_usage(10, 97, 40)).steps
    }


def test_next_member_is_not_defragmented_until_the_previous_member_has_recovered(tmp_path):
    view = make_view_with_usage(95, 10, 10)
    context, jobs = FakeEtcdctlContext(view, FakeRunner()), FakeJobs()

    def take_member_down() -> None:
        context.current_view = replace(
            view, endpoints=(view.endpoints[0], make_down_endpoint(2), view.endpoints[2])
        )

    jobs.on_finish = take_member_down
    plan = plan_defragmentation(view)
    plan = replace(plan, lockless=True, steps=tuple(with_goal_timeout(step, 0.1) for step in plan.steps))
    stop = UserAnswer(UserChoice.STOP)
    finished, user = run_procedure(
        plan, Journal(tmp_path), answer_proceed(), stop, context=context, jobs=jobs
    )
    assert finished.ending is Ending.STOPPED and "masternode2" in finished.message
    assert len(jobs.started) == 1 and ("defragment a3", StepState.RUNNING) not in user.states


@pytest.mark.parametrize(
    ("view", "expected"),
    [
        (
            replace(make_view_with_usage(10, 10, 10), api=make_api_reading(topology="DualReplica")),
            "pacemaker runs etcd",
        ),
        (make_view_with_usage(95, 95, 95), "No member would free enough space"),
        (
            make_view_with_usage(10, 10, 10, version="3.5.4"),
            "a crash during defragmentation can corrupt data",
        ),
        (make_view_with_member_down(3), "masternode3 is down"),
        (make_view_with_usage(10, 10, 10, raft_index=90_000, raft_applied=10), "behind the leader"),
        (make_view_with_usage(10, 10, 10, errors=("memberID:162 alarm:CORRUPT ",)), "has an alarm"),
        (make_view_with_usage(99, 99, 99, quota=100 * MIB, errors=NOSPACE), "F on masternode2"),
    ],
)
def test_unsafe_or_pointless_defragmentation_is_refused_with_the_reason(view, expected):
    with pytest.raises(NotAllowed) as caught:
        plan_defragmentation(view)
    assert expected in str(caught.value)


def test_defragmentation_is_refused_without_disk_space_for_the_new_file():
    view = make_view_with_usage(80, 80, 80)
    facts = view.hosts[1].facts.value
    assert facts is not None and facts.data_disk is not None
    tight = replace(facts, data_disk=replace(facts.data_disk, total=200 * MIB, free=90 * MIB))
    view = replace(
        view, hosts=(make_host_view(1), make_host_view(2, facts=Reading(tight, NOW - 3)), make_host_view(3))
    )
    assert "only 90M is free" in check_defragmentation(view, 0xA2).reason
    assert check_defragmentation(view, 0xA3).allowed


def test_etcd_versions_with_a_defragmentation_defect_are_recognized():
    assert all(map(find_defrag_defect, ("3.4.3", "3.5.0", "3.5.5")))
    assert not any(map(find_defrag_defect, ("3.4.4", "3.4.9", "3.4.21", "3.5.6", "odd")))


def test_nospace_repair_compacts_defragments_disarms_and_then_tests_a_write():
    plan = plan_nospace_repair(make_view_with_usage(99, 99, 99, quota=100 * MIB, errors=NOSPACE))
    keys = [step.key for step in plan.steps]
    order = [keys.index(key) for key in ("compact", "defragment a2", "defragment a1", "disarm", "write")]
    assert order == sorted(order) and len(keys) == len(set(keys))
    compact = plan.get_step("compact")
    assert compact.argv[-3:] == ("compaction", "--physical", "900") and compact.gate.kind is GateKind.CONFIRM
    assert plan.steps[0].gate.optional or plan.steps[0].key != "take"


def test_nospace_repair_on_a_defective_etcd_version_requires_typing_the_cluster_name():
    plan = plan_nospace_repair(
        make_view_with_usage(99, 99, 99, quota=100 * MIB, errors=NOSPACE, version="3.5.4")
    )
    assert plan.get_step("risk").gate.phrase == "prod" and "corrupt" in dict(plan.summary)["Risk"]


def test_nospace_repair_is_refused_unless_nospace_is_the_only_alarm():
    with pytest.raises(NotAllowed, match="not raised"):
        plan_nospace_repair(make_healthy_view())
    with pytest.raises(NotAllowed, match="CORRUPT and NOSPACE"):
        plan_nospace_repair(make_view_with_usage(1, 1, 1, errors=(*NOSPACE, "memberID:162 alarm:CORRUPT ")))


def test_nospace_repair_is_refused_while_a_member_is_down():
    view = make_view_with_usage(99, 99, 99, quota=100 * MIB, errors=NOSPACE)
    with pytest.raises(NotAllowed, match="masternode3 is down"):
        plan_nospace_repair(replace(view, endpoints=(*view.endpoints[:2], make_down_endpoint(3))))


def test_interrupted_plans_are_rebuilt_unchanged_from_the_journal(tmp_path):
    for plan in (
        plan_defragmentation(make_view_with_usage(10, 60, 40)),
        plan_nospace_repair(make_view_with_usage(99, 99, 99, quota=100 * MIB, errors=NOSPACE)),
    ):
        plan = replace(plan, id=f"{plan.kind}-1", lockless=True)
        journal = Journal(tmp_path)
        user = FakeUser()
        user.reactions.append((lambda event: True, lambda engine: engine.leave()))
        runner = FakeRunner()
        runner.on("etcdtui-check")
        finished, _ = run_procedure(
            plan, journal, context=FakeEtcdctlContext(make_healthy_view(), runner), user=user
        )
        assert finished.ending is Ending.STOPPED, finished.message
        again = rebuild_for_resume(journal.read_run(plan.id))
        assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in plan.steps]


@pytest.mark.parametrize(
    ("switched_off", "expected"),
    [(False, "operator defragments automatically"), (True, "etcd-disable-defrag turns off")],
)
def test_plan_notes_whether_the_operator_defragments_automatically(switched_off, expected):
    class FakeApi:
        def get(self, path: str) -> dict[str, object]:
            assert path.endswith("/configmaps/etcd-disable-defrag")
            if switched_off:
                return {}
            raise NotFound("no such object")

    view = make_view_with_usage(10, 10, 10)
    context = FakeEtcdctlContext(view)
    context.get_api_client = FakeApi
    plan = defragment_plan.plan_defragmentation(view, context, procedure_id=RUN_ID)
    assert expected in plan.reasons[-1]
