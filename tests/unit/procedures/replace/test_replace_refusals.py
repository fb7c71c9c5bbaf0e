"""The cases in which a replacement is refused, each with a message that explains the risk."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.platform import NodeFacts, OperatorMemberReport, PodFacts
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HealthResponse,
    MemberProbeResult,
    Port,
)
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.events import Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_procedure
from etcdtui.procedures.replace.checks import check_others_healthy
from etcdtui.procedures.replace.failure_evidence import (
    FailureEvidence,
    collect_probe_evidence,
    collect_view_evidence,
    weigh_evidence,
)
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.replace.stop_etcd import read_host_state
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.guiding import plan_on_fresh_data
from tests.procedures import FakeRunner, FakeWorld, Human, run
from tests.replacing import DEAD, NEW, WORD, FakeApi, Situation, one_down, own, tried, willing
from tests.support.records import record_plan
from tests.views import NAMES, NOW, api, endpoint, gone, healthy, host, member, status


def listed(*members, at: float = NOW - 1, cluster: int = 0xC1) -> Reading[MemberList]:  # type: ignore[no-untyped-def]
    return Reading(MemberList(cluster, tuple(members), 0xA1), at)


THREE = (member(1), member(2), member(3))


# -- during planning


@pytest.mark.parametrize(
    ("view", "target", "words"),
    [
        (one_down(), 0xA1, "quorum would be lost"),
        (healthy(), 0xA3, "masternode3 is healthy: nothing to replace"),
        (one_down(members=listed(member(3)), endpoints=(gone(3),)), DEAD, "the cluster has no quorum"),
        (one_down(endpoints=(endpoint(1), gone(2), gone(3))), DEAD, "too few members are responding"),
        (one_down(members=listed(*THREE, at=NOW - 9)), DEAD, "9 s old; press r to refresh first"),
        (one_down(read_only=True), DEAD, "read-only"),
        (one_down(), 0xFF, "no known member ff"),
    ],
    ids=["healthy", "alive", "last", "no quorum", "stale", "read-only", "unknown"],
)
def test_not_planned(view: ClusterView, target: int, words: str) -> None:
    with pytest.raises(NotAllowed, match=words):
        Situation(view).plan(target)


def test_live_tests_plan_again_after_stale_data_and_raise_other_refusals() -> None:
    stale = one_down(members=listed(*THREE, at=NOW - 9))
    views = iter((stale, stale, healthy()))
    cluster = SimpleNamespace(refresh_view=lambda timeout: next(views))
    operations = SimpleNamespace(plan=lambda request, view: Situation(view).plan(DEAD))
    with pytest.raises(NotAllowed) as refused:
        plan_on_fresh_data(cluster, operations, ReplaceRequest(DEAD))
    assert refused.value.code is Refusal.NOTHING_TO_DO


def test_not_the_wrong_one_although_etcd_would_allow_it() -> None:
    """With four voters, one of which never started, etcd itself would allow the removal."""
    newcomer = member(4, id=0xA4, name="", client_urls=())
    view = healthy(members=listed(*THREE, newcomer))
    with pytest.raises(
        NotAllowed, match=r"Cannot remove masternode1: remove the surplus member unstarted .* first"
    ):
        Situation(view).plan(0xA1)


def test_two_are_never_begun_together() -> None:
    view = replace(one_down(), endpoints=(*(endpoint(n) for n in (1, 2, 4, 5)), gone(3)))
    five = (*THREE, member(4), member(5))
    view = replace(
        view, members=listed(*five), endpoints=(*(endpoint(n) for n in (1, 2, 5)), gone(3), gone(4))
    )
    context = Situation(view)
    with pytest.raises(NotAllowed, match="masternode4 is removed right after masternode3 in the same"):
        context.plan(0xA4, marked=[DEAD, 0xA4])


def make_unreported_failure(seconds: float, *, ready: bool = False) -> Situation:
    """masternode3 has been down for ``seconds``, and the operator still counts it as available."""
    word = OperatorMemberReport(3, 3, "3 members are available", NOW - 9000)
    nodes = tuple(NodeFacts(n, "", ready or n != "masternode3") for n in NAMES)
    failed = replace(
        gone(3), status=replace(gone(3).status, read_at=NOW - seconds, failing_since=NOW - seconds)
    )
    return Situation(
        one_down(api=api(nodes=nodes, member_report=word), endpoints=(endpoint(1), endpoint(2), failed))
    )


def test_not_while_the_operator_counts_it_as_available() -> None:
    with pytest.raises(NotAllowed) as refusal:
        make_unreported_failure(600).plan()
    told = str(refusal.value)
    assert refusal.value.code is Refusal.MEMBER_ALIVE
    assert "Cannot remove masternode3: the etcd operator says" in told
    assert "The sources disagree: its etcd is down" in told
    assert told.count("the etcd operator says") == 1, "said once"


@pytest.mark.parametrize(
    ("seconds", "ready", "code"),
    [(87, False, "operator-lagging"), (600, False, "member-alive"), (87, True, "member-alive")],
    ids=["recent failure", "old failure", "its pod is ready"],
)
def test_waiting_is_advised_only_while_the_operator_alone_may_lag(
    seconds: float, ready: bool, code: str
) -> None:
    cluster = make_unreported_failure(seconds, ready=ready)
    with pytest.raises(NotAllowed) as refusal:
        cluster.plan()
    assert refusal.value.code == code
    results = [check(cluster) for check in Situation().plan().get_step("remove").prechecks]
    assert [result.code for result in results if not result.allowed] == [code]


def test_refusal_for_a_healthy_member_names_the_documented_way() -> None:
    with pytest.raises(NotAllowed) as refusal:
        Situation(healthy()).plan()
    assert "Replacing a healthy etcd member" in refusal.value.hint


def test_not_while_only_the_certificate_is_bad() -> None:
    with pytest.raises(NotAllowed, match="renew the certificate instead"):
        Situation(one_down(endpoints=(endpoint(1), endpoint(2), gone(3, Fault.TLS)))).plan()


def test_not_while_somebody_else_answers_at_its_address() -> None:
    stranger = endpoint(3, member_id=None, status=Reading(status(3, cluster_id=0xDD, member_id=9), NOW - 0.5))
    with pytest.raises(NotAllowed, match="belongs to cluster dd, not c1"):
        Situation(one_down(endpoints=(endpoint(1), endpoint(2), stranger))).plan()


def test_not_while_the_api_cannot_be_asked() -> None:
    context = Situation()
    context.api_.silent = 9
    with pytest.raises(NotAllowed, match="Replacing masternode3 requires the API"):
        context.plan()


def test_not_without_a_way_to_a_host_that_is_ready() -> None:
    off = Problem(Fault.SILENT, "masternode3: no answer on port 22.")
    third = host(3, link=Reading(0.001, NOW - 60, off, NOW - 50))
    context = Situation(one_down(crashing=True, hosts=(host(1), host(2), third)))
    with pytest.raises(NotAllowed, match="cannot be reached by SSH: masternode3: no answer"):
        context.plan()


# -- during the run


def change_after(step: str, change: Callable[[], object]) -> Human:
    """Return a user who changes the cluster once ``step`` is done."""
    human = willing()
    human.on.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: change(),
        )
    )
    return human


def refused_at_removal(tmp_path: Path, change: Callable[[Situation], object]) -> Finished:
    """Run a replacement, change the cluster just before the removal, and check that nothing was removed."""
    context = Situation()
    human = change_after("guard off", lambda: change(context))
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert context.ran == [], "nothing may be removed"
    return finished


def shown(**changes: object) -> Callable[[Situation], None]:
    def change(context: Situation) -> None:
        context.shown = replace(context.shown, **changes)  # type: ignore[arg-type]

    return change


def probed(*tries: ConnectionAttempt) -> Callable[[Situation], None]:
    def change(context: Situation) -> None:
        context.seen = MemberProbeResult(attempts=tries, duration=0.1)
        context.shown = replace(context.shown, api=Reading(), hosts=(host(1), host(2)))

    return change


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (shown(endpoints=(endpoint(1), endpoint(2), endpoint(3))), "but its etcd is healthy and answers"),
        (shown(endpoints=(endpoint(1), gone(2), gone(3))), "no quorum"),
        (shown(members=listed(*THREE, at=NOW - 8)), "The member list is 8 s old"),
        (shown(members=listed(*THREE, cluster=0xDD)), "its ID is dd, not c1"),
        (shown(members=listed(*THREE, member(4))), "has changed since the plan was made: masternode4 is new"),
        (
            shown(members=listed(member(1), member(2), member(3, name="masternode9"))),
            "is now called masternode9",
        ),
        (
            shown(members=listed(member(1), member(2), member(3, peer_urls=("https://10.0.0.9:2380",)))),
            "The addresses of masternode3 have changed",
        ),
        (
            shown(members=listed(member(1), member(2), member(3, id=DEAD, name="old"), member(3, id=0xC9))),
            "now belongs to the member masternode3 .c9.",
        ),
        (shown(read_only=True), "read-only"),
        (
            shown(api=api(member_report=OperatorMemberReport(3, 3, "3 members are available", NOW))),
            "The sources disagree about masternode3",
        ),
        (probed(tried("masternode1")), "Only one source says so"),
        (
            probed(
                ConnectionAttempt(
                    "masternode2", Port.CLIENT, "10.0.0.3:2379", True, health=HealthResponse(200)
                )
            ),
            "disagree",
        ),
    ],
    ids=[
        "member recovered",
        "quorum lost",
        "stale",
        "other cluster",
        "list changed",
        "name moved",
        "address moved",
        "address reused",
        "read-only",
        "operator disagrees",
        "one source",
        "healthy from another host",
    ],
)
def test_not_removed(tmp_path: Path, change: Callable[[Situation], object], words: str) -> None:
    finished = refused_at_removal(tmp_path, change)
    assert finished.ending is Ending.STOPPED
    assert finished.message.startswith("Stopped before “Remove masternode3 from the member list”")
    assert re.search(words, finished.message), finished.message
    risk = "would|could cost|could affect|must not|may have come back|old list|afterwards|Nothing is removed"
    assert re.search(risk, finished.message), "the message explains the risk"


@pytest.mark.parametrize(
    ("endpoints", "words"),
    [
        ((endpoint(1), endpoint(2), endpoint(3)), "its etcd is healthy and answers"),
        ((endpoint(1), gone(2), gone(3)), "no quorum"),
    ],
    ids=["member recovered", "another member failed"],
)
def test_what_changes_while_the_member_is_probed_counts(
    endpoints: tuple[EndpointView, ...], words: str
) -> None:
    """The last probe before the removal takes up to 25 s."""
    context = Situation()
    checks = context.plan().get_step("remove").prechecks
    examine = context.probe_member

    def slowly(member_id: int, on_progress: Callable[[MemberProbeResult], None]) -> MemberProbeResult:
        shown(endpoints=endpoints)(context)
        return examine(member_id, on_progress)

    context.probe_member = slowly  # type: ignore[method-assign]
    verdicts = [check(cast(StepContext, context)) for check in checks]
    assert words in " ".join(verdict.reason for verdict in verdicts if not verdict.allowed)


def test_not_while_somebody_else_is_at_work(tmp_path: Path) -> None:
    context = Situation()
    context.locked = {"masternode1": "restore-7"}
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=willing())
    assert finished.ending is not Ending.DONE and context.ran == [] and not context.api_.wrote
    assert "ann@desk is running “A restore” on prod" in finished.message
    assert "Two procedures at once can break quorum" in finished.message
    assert context.locked == {"masternode1": "restore-7"}


def test_not_by_another_name(tmp_path: Path) -> None:
    context = Situation()
    human = willing()
    asked: list[str] = []

    def typed(event: object) -> bool:
        return isinstance(event, StepChanged) and event.step == "remove" and bool(event.choices)

    def answer(engine) -> None:  # type: ignore[no-untyped-def]
        question = human.questions[-1]
        asked.append(question.message)
        human.answers = [
            UserAnswer(UserChoice.PROCEED, "masternode2", "remove")
            if len(asked) == 1
            else UserAnswer(UserChoice.STOP)
        ]

    human.on.append((typed, answer))
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.STOPPED and context.ran == []
    assert asked[1].startswith("You typed “masternode2”, not “masternode3”. Nothing has run.")


def test_no_machine_is_deleted_while_the_members_are_not_known(tmp_path: Path) -> None:
    context = Situation()
    human = change_after("secrets", lambda: shown(members=Reading())(context))
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.STOPPED
    assert "The member list cannot be confirmed now." in finished.message
    assert ("delete", "prod-master-2") not in context.api_.wrote


def test_nobody_is_called_healthy_who_is_not_known() -> None:
    context = Situation()
    decision = context.plan().decision.members[0]
    assert check_others_healthy(decision)(cast(StepContext, context)).allowed
    shown(members=Reading(), endpoints=(), api=Reading())(context)
    assert not check_others_healthy(decision)(cast(StepContext, context)).allowed


def test_the_host_that_runs_the_removal_fell_silent(tmp_path: Path) -> None:
    context = Situation()
    plain = context.runner

    class Silent:
        host = "masternode1"

        def run(self, argv, *, timeout, stdin=b""):  # type: ignore[no-untyped-def]
            raise Unreachable("masternode1: the connection was reset.")

    human = change_after(
        "guard off",
        lambda: setattr(context, "runner", lambda name: Silent() if name == "masternode1" else plain(name)),
    )
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.STOPPED and context.ran == []
    assert "runs on masternode1, which does not answer" in finished.message


def test_nothing_is_moved_on_another_machine(tmp_path: Path) -> None:
    """The host at the address of masternode3 reports a different hostname."""
    facts = host(3).facts.value
    assert facts is not None
    other = host(3, node="", name="masternode3", facts=Reading(replace(facts, hostname="worker7"), NOW - 3))
    hosts = (host(1), host(2), other)
    with pytest.raises(NotAllowed, match="at its address calls itself worker7, so it may be another machine"):
        Situation(one_down(crashing=True, hosts=hosts)).plan()
    context = Situation(one_down(crashing=True))
    human = change_after("right one", lambda: shown(hosts=hosts)(context))
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert context.ran == [] and "is named worker7" in finished.message


@pytest.mark.parametrize("released", [False, True])
@pytest.mark.parametrize("node", ["masternode3", ""])
def test_other_host_name_passes_only_if_the_api_names_the_node(node, released):
    def rename(number, hostname, **changes):
        facts = Reading(replace(host(number).facts.value, hostname=hostname), NOW - 3)
        return host(number, facts=facts, **changes)

    context = Situation(
        one_down(crashing=True, hosts=(rename(1, "localhost"), host(2), rename(3, "worker7", node=node)))
    )
    record = record_plan(context.plan())
    if released:
        del record.parameters["members"][0]["hostname"]
    codes = [check(context).code for check in rebuild_procedure(record).get_step("stop").prechecks]
    assert (Refusal.OTHER_HOST in codes) is not bool(node)


def test_a_machine_whose_address_another_has_is_gone() -> None:
    facts = host(3).facts.value
    assert facts is not None
    other = host(3, node="", facts=Reading(replace(facts, hostname="worker7"), NOW - 3))
    made = Situation(one_down(hosts=(host(1), host(2), other))).plan()
    assert "stop" not in [step.key for step in made.steps] and "node is not ready" in made.reasons[0]


def test_data_stays_while_a_container_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    context = Situation(one_down(crashing=True))
    human = change_after("stop", lambda: context.lying.add("running"))
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert [argv[-2] for argv in context.ran] == ["/etc/kubernetes/manifests/etcd-pod.yaml"]
    assert "container on masternode3 is still running" in finished.message


# -- evidence of failure


def test_ssh_silence_counts_only_where_others_answer() -> None:
    off = Problem(Fault.SILENT, "no answer")
    dark = tuple(host(n, link=Reading(0.001, NOW - 60, off, NOW - 50)) for n in (1, 2, 3))
    sources = {s.source for s in collect_view_evidence(one_down(hosts=dark), member(3))}
    assert "SSH" not in sources and "SSH" in {s.source for s in collect_view_evidence(one_down(), member(3))}


def test_a_login_that_fails_says_nothing_about_the_member() -> None:
    locked = Problem(Fault.LOGIN, "permission denied")
    view = one_down(hosts=(host(1), host(2), host(3, link=Reading(0.001, NOW - 60, locked, NOW - 50))))
    assert "SSH" not in {s.source for s in collect_view_evidence(view, member(3))}


def test_two_looks_from_one_host_are_one_source() -> None:
    seen = (*collect_view_evidence(one_down(api=Reading(), hosts=(host(1),)), member(3)),)
    probe = collect_probe_evidence(MemberProbeResult(attempts=(tried("masternode1"),)), "masternode3")
    assert not weigh_evidence("masternode3", [*seen, *probe]).allowed
    more = collect_probe_evidence(
        MemberProbeResult(attempts=(tried("masternode1"), tried("masternode2"))), "masternode3"
    )
    assert weigh_evidence("masternode3", [*seen, *more]).allowed


def test_that_it_does_not_reach_itself_is_no_second_source() -> None:
    assert collect_probe_evidence(MemberProbeResult(attempts=(tried("masternode3"),)), "masternode3") == ()


def test_its_container() -> None:
    ended = own(containers=(ContainerInfo("a1", "exited", exit_code=2),))
    assert (
        "exited with code 2"
        in collect_probe_evidence(MemberProbeResult(own_host=ended), "masternode3")[0].description
    )
    running = own(containers=(ContainerInfo("a1", "running"),))
    assert collect_probe_evidence(MemberProbeResult(own_host=running), "masternode3") == ()
    assert (
        "no etcd container"
        in collect_probe_evidence(MemberProbeResult(own_host=own()), "masternode3")[0].description
    )


def test_a_pod_on_a_dead_node_proves_nothing() -> None:
    nodes = tuple(NodeFacts(n, "", n != "masternode3", "unreachable") for n in NAMES)
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES)
    found = collect_view_evidence(one_down(api=api(nodes=nodes, pods=pods, member_report=WORD)), member(3))
    assert all(sign.is_down for sign in found) and "the kubelet" not in {s.source for s in found}


@pytest.mark.parametrize("name", ["masternode", "masternode33", "other-masternode3"])
def test_the_operator_names_it_by_its_whole_name(name: str) -> None:
    word = OperatorMemberReport(2, 3, f"2 of 3 members are available, {name} is unhealthy", NOW)
    found = [
        s
        for s in collect_view_evidence(one_down(api=api(member_report=word)), member(3))
        if s.source == "the etcd operator"
    ]
    assert [sign.is_down for sign in found] == [False]


def test_nothing_at_all_is_no_proof() -> None:
    verdict = weigh_evidence("m3", ())
    assert not verdict.allowed and "No source says so" in verdict.reason
    assert not weigh_evidence(
        "m3", [FailureEvidence("a", True, "one"), FailureEvidence("a", True, "two")]
    ).allowed


def test_without_an_api_the_hosts_are_the_sources(tmp_path: Path) -> None:
    context = Situation(one_down(api=Reading()), FakeApi())
    human = willing()
    human.on.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: engine.leave())
    )
    run(context.plan(), Journal(tmp_path), context=context, human=human)
    told = next(
        e.message for e in human.events if isinstance(e, StepChanged) and "is down according to" in e.message
    )
    assert "from masternode2" in told and [argv[-1] for argv in context.ran] == ["a3"]


@pytest.mark.parametrize(("said", "status"), [("state\nmanifest-kept\n", 0), ("state\nend\n", 1)])
def test_a_look_at_the_host_that_is_cut_off_says_nothing(said: str, status: int) -> None:
    context = Situation(one_down(crashing=True))
    runner = FakeRunner("masternode3")
    runner.on("etcdtui-state", out=said, status=status)
    decision = context.plan().decision.members[0]
    assert read_host_state(decision, cast(StepContext, FakeWorld(context.shown, runner))) is None


def test_a_machine_whose_member_returned_while_the_api_was_away_stays() -> None:
    context = Situation()
    work = context.plan().get_step("machine old").action.run
    context.set_members([*THREE[:2], member(3, id=NEW)])
    assert work is not None
    verdict = work(cast(StepContext, context), cast(Reporter, None))
    assert not verdict.allowed and "masternode3 is a member again" in verdict.reason
    assert context.api_.wrote == []
