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
from tests.procedures import run
from tests.replacing import DEAD, FakeApi, Situation, Willing, one_down, reply, tried
from tests.views import NAMES, NOW, api, endpoint, gone, healthy, member

LEFT = 0xA9
BOOTSTRAP = member(9, name="etcd-bootstrap")
UNSTARTED = member(9, name="", client_urls=())
FORMER = member(9, name="masternode3")


def with_one_more(extra: Member) -> ClusterView:
    """Return a view of three nodes with a healthy member each, and a surplus member that is down."""
    called = extra.name or "NAME-PENDING-192.168.50.18"
    trouble = "is unhealthy" if extra.name else "has not started"
    told = OperatorMemberReport(3, 4, f"3 of 4 members are available, {called} {trouble}", NOW - 60)
    return healthy(
        members=Reading(MemberList(0xC1, (*(member(n) for n in (1, 2, 3)), extra), 0xA1), NOW - 1),
        endpoints=(*(endpoint(n) for n in (1, 2, 3)), *((gone(9),) if extra.name else ())),
        api=api(member_report=told, replicas=3),
    )


class Removing(Willing):
    """Types the phrase that the plan asks for."""

    def __init__(self, phrase: str) -> None:
        super().__init__()
        self.phrase = phrase

    def __call__(self, event: object) -> None:
        if getattr(event, "choices", ()) and self.engine is not None:
            self.events.append(event)  # type: ignore[arg-type]
            self.engine.answer(reply(event, {"remove": self.phrase}))
        else:
            super().__call__(event)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("extra", "phrase"),
    [(BOOTSTRAP, "etcd-bootstrap"), (UNSTARTED, "a9"), (FORMER, "a9")],
    ids=["bootstrap", "unstarted", "reused name"],
)
def test_a_member_that_no_node_needs_is_only_removed(tmp_path: Path, extra: Member, phrase: str) -> None:
    context = Situation(with_one_more(extra))
    marked = judge_removal(context.shown, LEFT, (LEFT,))
    assert marked.status is RemovalStatus.ALLOWED and marked.is_removal_only
    made = context.plan(LEFT)
    assert made.title.startswith("Remove ") and not made.warning
    keys = [step.key for step in made.steps]
    assert keys[0] == "state" and keys[-6:] == ["backup", "right one", "remove", "whole", "hash", "report"]
    finished, _ = run(made, Journal(tmp_path), context=context, human=Removing(phrase))
    assert finished.ending is Ending.DONE, finished.message
    assert [argv[-1] for argv in context.ran] == ["a9"], "nothing else is changed on any host"
    assert not context.api_.wrote, "neither guard nor secrets nor machines"
    assert "(a9) was removed. 3/3 members healthy" in finished.message
    again = rebuild_for_resume(Journal(tmp_path).list_runs("prod")[0])
    assert [step.key for step in again.steps] == [step.key for step in made.steps]


def test_a_member_that_the_operator_adds_again_is_not_one_too_many() -> None:
    context = Situation(with_one_more(UNSTARTED))
    whole = context.plan(LEFT).get_step("whole").goal
    names = (*NAMES, "masternode4")
    context.shown = healthy(
        members=Reading(MemberList(0xC1, tuple(member(n) for n in range(1, 5)), 0xA1), NOW - 1),
        endpoints=tuple(endpoint(n) for n in range(1, 5)),
        api=api(
            nodes=tuple(NodeFacts(name, "192.168.50.1", True) for name in names),
            pods=tuple(PodFacts(f"etcd-{name}", name, 4, 4, "Running") for name in names),
        ),
    )
    assert whole is not None
    *_, verdict = (whole.check(cast(StepContext, context)) for _ in range(STEADY_RENEWALS + 2))
    assert verdict.allowed and verdict.reason.startswith("4/4 members healthy"), verdict.reason


def test_it_stays_when_a_new_node_waits_for_it_meanwhile(tmp_path: Path) -> None:
    context = Situation(with_one_more(UNSTARTED))
    made = context.plan(LEFT)
    nodes = tuple(NodeFacts(name, "192.168.50.1", True) for name in (*NAMES, "masternode9"))
    facts = context.shown.api
    assert facts.value is not None
    context.shown = replace(context.shown, api=replace(facts, value=replace(facts.value, nodes=nodes)))
    finished, _ = run(made, Journal(tmp_path), context=context, human=Removing("a9"))
    assert finished.ending is Ending.REFUSED and context.ran == []
    assert "may need" in finished.message


def test_what_no_node_needs_goes_before_a_member_is_replaced() -> None:
    view = with_one_more(BOOTSTRAP)
    five = (*(member(n) for n in range(1, 6)), BOOTSTRAP)
    nodes = tuple(NodeFacts(f"masternode{n}", "192.168.50.1", n != 5) for n in range(1, 6))
    view = replace(
        view,
        members=Reading(MemberList(0xC1, five, 0xA1), NOW - 1),
        endpoints=(*(endpoint(n) for n in range(1, 5)), gone(5), gone(9)),
        api=api(member_report=None, replicas=5, nodes=nodes, pods=()),
    )
    assert "remove the surplus member etcd-bootstrap first" in judge_removal(view, 0xA5, (0xA5,)).message
    assert judge_removal(view, LEFT, (LEFT,)).is_removal_only


def test_the_host_of_a_living_namesake_is_not_asked_for_though_a_node_is_missing() -> None:
    view = with_one_more(FORMER)
    assert view.api.value is not None
    view = replace(view, api=replace(view.api, value=replace(view.api.value, replicas=5)))
    assert judge_removal(view, LEFT, (LEFT,)).status is RemovalStatus.DIAGNOSING
    asked = MemberProbeResult(started_at=NOW, attempts=(tried("masternode1"), tried("masternode2")))
    judged = judge_removal(view, LEFT, (LEFT,), probe=asked)
    assert judged.status is RemovalStatus.ALLOWED and judged.is_removal_only, judged
    untried = judge_removal(view, LEFT, (LEFT,), probe=MemberProbeResult(started_at=NOW, duration=1.0))
    assert untried.status is RemovalStatus.REFUSED and "could not be checked" in untried.message


def test_nothing_is_to_go_first_where_nothing_can_go() -> None:
    view = replace(with_one_more(BOOTSTRAP), endpoints=(endpoint(1), endpoint(2), gone(3), gone(9)))
    for one in (0xA3, LEFT):
        assert "too few members are responding for a quorum" in judge_removal(view, one, (one,)).message


def test_a_healthy_member_is_refused_by_both() -> None:
    marked = judge_removal(healthy(), 0xA1, (0xA1,))
    assert marked.status is RemovalStatus.UNNECESSARY
    with pytest.raises(NotAllowed, match="masternode1 is healthy: nothing to replace"):
        Situation(healthy()).plan(0xA1)


@pytest.mark.parametrize(
    ("topology", "why"), [("DualReplica", "pacemaker runs etcd"), ("External", "control plane is hosted")]
)
def test_a_control_plane_that_others_look_after(topology: str, why: str) -> None:
    view = one_down()
    assert view.api.value is not None
    view = replace(view, api=replace(view.api, value=replace(view.api.value, topology=topology)))
    assert why in judge_removal(view, DEAD, (DEAD,)).message
    with pytest.raises(NotAllowed, match=why):
        Situation(view).plan()


def bare_metal() -> FakeApi:
    objects = FakeApi.openshift()
    for path, machine in objects.objects.items():
        if path.startswith(MACHINES_PATH):
            machine["spec"]["providerSpec"]["value"]["kind"] = "BareMetalMachineProviderSpec"
    return objects


def test_a_bare_metal_machine_is_refused_before_anything_is_deleted() -> None:
    context = Situation(objects=bare_metal())
    with pytest.raises(NotAllowed, match="a new Machine gets no host until you register one"):
        context.plan()
    assert not context.api_.wrote and not context.ran
    seen = MemberProbeResult(
        duration=0.1, attempts=(tried("masternode1"),), machine=MachineInfo("prod-master-2", bare_metal=True)
    )
    assert judge_removal(context.shown, DEAD, (DEAD,), probe=seen).status is RemovalStatus.REFUSED


def test_etcd_on_bare_metal_that_answers_is_replaced_in_place() -> None:
    made = Situation(one_down(crashing=True), bare_metal()).plan()
    assert "stop" in [step.key for step in made.steps]


@pytest.mark.parametrize("ready", [True, False])
def test_a_node_without_a_control_plane_label_is_no_missing_node(ready: bool) -> None:
    other = NodeFacts("masternode3", "192.168.50.12", ready)
    view = one_down(
        api=api(nodes=tuple(NodeFacts(n, "", True) for n in NAMES[:2]), other_nodes=(other,), pods=())
    )
    said = [sign.description for sign in collect_view_evidence(view, member(3))]
    assert not any("has no node" in sentence for sentence in said)
    assert any("not Ready" in sentence for sentence in said) is not ready
