"""The verdict shown for a marked member agrees with what the plan does."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.platform import NodeFacts, OperatorMemberReport, PodFacts
from etcdtui.model.cluster.probe import MachineInfo, MemberProbeResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.operator.wait import STEADY_RENEWALS
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.replace.failure_evidence import collect_view_evidence
from etcdtui.procedures.replace.judgement import RemovalStatus
from etcdtui.procedures.replace.verdict import judge_removal
from etcdtui.procedures.states import Ending
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_member,
)
from tests.support.procedures.fake_replacement import (
    FAILED_MEMBER_ID,
    ConfirmingUser,
    FakeApi,
    FakeReplacementCluster,
    answer_question,
    make_connection_attempt,
    make_view_with_member_down,
)
from tests.support.procedures.fakes import run_procedure

SURPLUS_ID = 0xA9
BOOTSTRAP = make_member(9, name="etcd-bootstrap")
UNSTARTED = make_member(9, name="", client_urls=())
FORMER = make_member(9, name="masternode3")


def make_view_with_surplus(extra: Member) -> ClusterView:
    """Return a view of three nodes with a healthy member each, and a surplus member that is down."""
    called = extra.name or "NAME-PENDING-192.168.50.18"
    state = "is unhealthy" if extra.name else "has not started"
    report = OperatorMemberReport(3, 4, f"3 of 4 members are available, {called} {state}", NOW - 60)
    return make_healthy_view(
        members=Reading(MemberList(0xC1, (*(make_member(n) for n in (1, 2, 3)), extra), 0xA1), NOW - 1),
        endpoints=(*(make_endpoint(n) for n in (1, 2, 3)), *((make_down_endpoint(9),) if extra.name else ())),
        api=make_api_reading(member_report=report, replicas=3),
    )


class RemovalConfirmingUser(ConfirmingUser):
    """Types the phrase that the plan asks for."""

    def __init__(self, phrase: str) -> None:
        super().__init__()
        self.phrase = phrase

    def __call__(self, event: object) -> None:
        if getattr(event, "choices", ()) and self.engine is not None:
            self.events.append(event)  # type: ignore[arg-type]
            self.engine.answer(answer_question(event, {"remove": self.phrase}))
        else:
            super().__call__(event)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("extra", "phrase"),
    [(BOOTSTRAP, "etcd-bootstrap"), (UNSTARTED, "a9"), (FORMER, "a9")],
    ids=["bootstrap", "unstarted", "reused name"],
)
def test_surplus_member_is_removed_without_a_replacement(tmp_path: Path, extra: Member, phrase: str) -> None:
    context = FakeReplacementCluster(make_view_with_surplus(extra))
    marked = judge_removal(context.current_view, SURPLUS_ID, (SURPLUS_ID,))
    assert marked.status is RemovalStatus.ALLOWED and marked.is_removal_only
    plan = context.plan(SURPLUS_ID)
    assert plan.title.startswith("Remove ") and not plan.warning
    keys = [step.key for step in plan.steps]
    assert keys[0] == "state" and keys[-6:] == ["backup", "right one", "remove", "whole", "hash", "report"]
    finished, _ = run_procedure(plan, Journal(tmp_path), context=context, user=RemovalConfirmingUser(phrase))
    assert finished.ending is Ending.DONE, finished.message
    assert [argv[-1] for argv in context.write_commands] == ["a9"], "nothing else is changed on any host"
    assert not context.fake_api.writes, "neither guard nor secrets nor machines"
    assert "(a9) was removed. 3/3 members healthy" in finished.message
    again = rebuild_for_resume(Journal(tmp_path).list_runs("prod")[0])
    assert [step.key for step in again.steps] == [step.key for step in plan.steps]


def test_final_check_accepts_a_member_that_the_operator_added_again() -> None:
    context = FakeReplacementCluster(make_view_with_surplus(UNSTARTED))
    whole = context.plan(SURPLUS_ID).get_step("whole").goal
    names = (*NODE_NAMES, "masternode4")
    context.current_view = make_healthy_view(
        members=Reading(MemberList(0xC1, tuple(make_member(n) for n in range(1, 5)), 0xA1), NOW - 1),
        endpoints=tuple(make_endpoint(n) for n in range(1, 5)),
        api=make_api_reading(
            nodes=tuple(NodeFacts(name, "192.168.50.1", True) for name in names),
            pods=tuple(PodFacts(f"etcd-{name}", name, 4, 4, "Running") for name in names),
        ),
    )
    assert whole is not None
    *_, verdict = (whole.check(cast(StepContext, context)) for _ in range(STEADY_RENEWALS + 2))
    assert verdict.allowed and verdict.reason.startswith("4/4 members healthy"), verdict.reason


def test_surplus_member_is_kept_if_a_new_node_appears_after_planning(tmp_path: Path) -> None:
    context = FakeReplacementCluster(make_view_with_surplus(UNSTARTED))
    plan = context.plan(SURPLUS_ID)
    nodes = tuple(NodeFacts(name, "192.168.50.1", True) for name in (*NODE_NAMES, "masternode9"))
    facts = context.current_view.api
    assert facts.value is not None
    context.current_view = replace(
        context.current_view, api=replace(facts, value=replace(facts.value, nodes=nodes))
    )
    finished, _ = run_procedure(plan, Journal(tmp_path), context=context, user=RemovalConfirmingUser("a9"))
    assert finished.ending is Ending.REFUSED and context.write_commands == []
    assert "may need" in finished.message


def test_surplus_member_must_be_removed_before_another_is_replaced() -> None:
    view = make_view_with_surplus(BOOTSTRAP)
    five = (*(make_member(n) for n in range(1, 6)), BOOTSTRAP)
    nodes = tuple(NodeFacts(f"masternode{n}", "192.168.50.1", n != 5) for n in range(1, 6))
    view = replace(
        view,
        members=Reading(MemberList(0xC1, five, 0xA1), NOW - 1),
        endpoints=(*(make_endpoint(n) for n in range(1, 5)), make_down_endpoint(5), make_down_endpoint(9)),
        api=make_api_reading(member_report=None, replicas=5, nodes=nodes, pods=()),
    )
    assert "remove the surplus member etcd-bootstrap first" in judge_removal(view, 0xA5, (0xA5,)).message
    assert judge_removal(view, SURPLUS_ID, (SURPLUS_ID,)).is_removal_only


def test_former_member_with_a_reused_name_is_removable_only_after_a_probe() -> None:
    view = make_view_with_surplus(FORMER)
    assert view.api.value is not None
    view = replace(view, api=replace(view.api, value=replace(view.api.value, replicas=5)))
    assert judge_removal(view, SURPLUS_ID, (SURPLUS_ID,)).status is RemovalStatus.DIAGNOSING
    probe_result = MemberProbeResult(
        started_at=NOW,
        attempts=(make_connection_attempt("masternode1"), make_connection_attempt("masternode2")),
    )
    judged = judge_removal(view, SURPLUS_ID, (SURPLUS_ID,), probe=probe_result)
    assert judged.status is RemovalStatus.ALLOWED and judged.is_removal_only, judged
    untried = judge_removal(
        view, SURPLUS_ID, (SURPLUS_ID,), probe=MemberProbeResult(started_at=NOW, duration=1.0)
    )
    assert untried.status is RemovalStatus.REFUSED and "could not be checked" in untried.message


def test_every_removal_is_refused_when_quorum_is_lost() -> None:
    view = replace(
        make_view_with_surplus(BOOTSTRAP),
        endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3), make_down_endpoint(9)),
    )
    for member_id in (0xA3, SURPLUS_ID):
        assert (
            "too few members are responding for a quorum"
            in judge_removal(view, member_id, (member_id,)).message
        )


def test_removal_check_and_replacement_plan_both_refuse_a_healthy_member() -> None:
    marked = judge_removal(make_healthy_view(), 0xA1, (0xA1,))
    assert marked.status is RemovalStatus.UNNECESSARY
    with pytest.raises(NotAllowed, match="masternode1 is healthy: nothing to replace"):
        FakeReplacementCluster(make_healthy_view()).plan(0xA1)


@pytest.mark.parametrize(
    ("topology", "reason"), [("DualReplica", "pacemaker runs etcd"), ("External", "control plane is hosted")]
)
def test_replacement_is_refused_on_an_externally_managed_control_plane(topology: str, reason: str) -> None:
    view = make_view_with_member_down()
    assert view.api.value is not None
    view = replace(view, api=replace(view.api, value=replace(view.api.value, topology=topology)))
    assert reason in judge_removal(view, FAILED_MEMBER_ID, (FAILED_MEMBER_ID,)).message
    with pytest.raises(NotAllowed, match=reason):
        FakeReplacementCluster(view).plan()


def make_bare_metal_api() -> FakeApi:
    objects = FakeApi.openshift()
    for path, machine in objects.objects.items():
        if path.startswith(MACHINES_PATH):
            machine["spec"]["providerSpec"]["value"]["kind"] = "BareMetalMachineProviderSpec"
    return objects


def test_replacing_a_bare_metal_machine_is_refused_before_anything_is_deleted() -> None:
    context = FakeReplacementCluster(objects=make_bare_metal_api())
    with pytest.raises(NotAllowed, match="a new Machine gets no host until you register one"):
        context.plan()
    assert not context.fake_api.writes and not context.write_commands
    probe_result = MemberProbeResult(
        duration=0.1,
        attempts=(make_connection_attempt("masternode1"),),
        machine=MachineInfo("prod-master-2", bare_metal=True),
    )
    assert (
        judge_removal(context.current_view, FAILED_MEMBER_ID, (FAILED_MEMBER_ID,), probe=probe_result).status
        is RemovalStatus.REFUSED
    )


def test_member_on_a_reachable_bare_metal_host_is_replaced_in_place() -> None:
    plan = FakeReplacementCluster(make_view_with_member_down(crashing=True), make_bare_metal_api()).plan()
    assert "stop" in [step.key for step in plan.steps]


@pytest.mark.parametrize("ready", [True, False])
def test_node_without_a_control_plane_label_is_not_reported_as_missing(ready: bool) -> None:
    other = NodeFacts("masternode3", "192.168.50.12", ready)
    view = make_view_with_member_down(
        api=make_api_reading(
            nodes=tuple(NodeFacts(n, "", True) for n in NODE_NAMES[:2]), other_nodes=(other,), pods=()
        )
    )
    descriptions = [evidence.description for evidence in collect_view_evidence(view, make_member(3))]
    assert not any("has no node" in message for message in descriptions)
    assert any("not Ready" in message for message in descriptions) is not ready
