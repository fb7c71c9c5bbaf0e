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
from tests.live.replacement_runs import plan_on_fresh_data
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
    make_member_status,
)
from tests.support.procedures.fake_replacement import (
    FAILED_MEMBER_ID,
    NEW_MEMBER_ID,
    OPERATOR_REPORT,
    FakeApi,
    FakeReplacementCluster,
    make_confirming_user,
    make_connection_attempt,
    make_host_inspection,
    make_view_with_member_down,
)
from tests.support.procedures.fakes import FakeContext, FakeRunner, FakeUser, run_procedure
from tests.support.records import record_plan


def make_member_list(*members, at: float = NOW - 1, cluster: int = 0xC1) -> Reading[MemberList]:  # type: ignore[no-untyped-def]
    return Reading(MemberList(cluster, tuple(members), 0xA1), at)


THREE_MEMBERS = (make_member(1), make_member(2), make_member(3))


# -- during planning


@pytest.mark.parametrize(
    ("view", "target", "expected"),
    [
        (make_view_with_member_down(), 0xA1, "quorum would be lost"),
        (make_healthy_view(), 0xA3, "masternode3 is healthy: nothing to replace"),
        (
            make_view_with_member_down(
                members=make_member_list(make_member(3)), endpoints=(make_down_endpoint(3),)
            ),
            FAILED_MEMBER_ID,
            "the cluster has no quorum",
        ),
        (
            make_view_with_member_down(
                endpoints=(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
            ),
            FAILED_MEMBER_ID,
            "too few members are responding",
        ),
        (
            make_view_with_member_down(members=make_member_list(*THREE_MEMBERS, at=NOW - 9)),
            FAILED_MEMBER_ID,
            "9 s old; press r to refresh first",
        ),
        (make_view_with_member_down(read_only=True), FAILED_MEMBER_ID, "read-only"),
        (make_view_with_member_down(), 0xFF, "no known member ff"),
    ],
    ids=["healthy", "alive", "last", "no quorum", "stale", "read-only", "unknown"],
)
def test_unsafe_or_unnecessary_replacement_is_refused_during_planning(
    view: ClusterView, target: int, expected: str
) -> None:
    with pytest.raises(NotAllowed, match=expected):
        FakeReplacementCluster(view).plan(target)


def test_live_tests_retry_planning_on_stale_data_but_not_on_other_refusals() -> None:
    stale = make_view_with_member_down(members=make_member_list(*THREE_MEMBERS, at=NOW - 9))
    views = iter((stale, stale, make_healthy_view()))
    cluster = SimpleNamespace(refresh_view=lambda timeout: next(views))
    operations = SimpleNamespace(
        plan=lambda request, view: FakeReplacementCluster(view).plan(FAILED_MEMBER_ID)
    )
    with pytest.raises(NotAllowed) as refused:
        plan_on_fresh_data(cluster, operations, ReplaceRequest(FAILED_MEMBER_ID))
    assert refused.value.code is Refusal.NOTHING_TO_DO


def test_healthy_leader_is_not_removed_while_another_member_has_not_started() -> None:
    """With four voters, one of which never started, etcd itself would allow the removal."""
    newcomer = make_member(4, id=0xA4, name="", client_urls=())
    view = make_healthy_view(members=make_member_list(*THREE_MEMBERS, newcomer))
    with pytest.raises(
        NotAllowed, match=r"Cannot remove masternode1: remove the surplus member unstarted .* first"
    ):
        FakeReplacementCluster(view).plan(0xA1)


def test_second_of_two_selected_members_cannot_get_a_separate_replacement_plan() -> None:
    view = replace(
        make_view_with_member_down(),
        endpoints=(*(make_endpoint(n) for n in (1, 2, 4, 5)), make_down_endpoint(3)),
    )
    five = (*THREE_MEMBERS, make_member(4), make_member(5))
    view = replace(
        view,
        members=make_member_list(*five),
        endpoints=(*(make_endpoint(n) for n in (1, 2, 5)), make_down_endpoint(3), make_down_endpoint(4)),
    )
    context = FakeReplacementCluster(view)
    with pytest.raises(NotAllowed, match="masternode4 is removed right after masternode3 in the same"):
        context.plan(0xA4, marked=[FAILED_MEMBER_ID, 0xA4])


def make_unreported_failure(seconds: float, *, ready: bool = False) -> FakeReplacementCluster:
    """masternode3 has been down for ``seconds``, and the operator still counts it as available."""
    report = OperatorMemberReport(3, 3, "3 members are available", NOW - 9000)
    nodes = tuple(NodeFacts(n, "", ready or n != "masternode3") for n in NODE_NAMES)
    failed = replace(
        make_down_endpoint(3),
        status=replace(make_down_endpoint(3).status, read_at=NOW - seconds, failing_since=NOW - seconds),
    )
    return FakeReplacementCluster(
        make_view_with_member_down(
            api=make_api_reading(nodes=nodes, member_report=report),
            endpoints=(make_endpoint(1), make_endpoint(2), failed),
        )
    )


def test_removal_is_refused_while_the_operator_reports_the_member_as_available() -> None:
    with pytest.raises(NotAllowed) as refusal:
        make_unreported_failure(600).plan()
    message = str(refusal.value)
    assert refusal.value.code is Refusal.MEMBER_ALIVE
    assert "Cannot remove masternode3: the etcd operator says" in message
    assert "The sources disagree: its etcd is down" in message
    assert message.count("the etcd operator says") == 1, "said once"


@pytest.mark.parametrize(
    ("seconds", "ready", "code"),
    [(87, False, "operator-lagging"), (600, False, "member-alive"), (87, True, "member-alive")],
    ids=["recent failure", "old failure", "its pod is ready"],
)
def test_waiting_is_advised_only_if_the_operator_status_may_just_be_lagging(
    seconds: float, ready: bool, code: str
) -> None:
    cluster = make_unreported_failure(seconds, ready=ready)
    with pytest.raises(NotAllowed) as refusal:
        cluster.plan()
    assert refusal.value.code == code
    results = [check(cluster) for check in FakeReplacementCluster().plan().get_step("remove").prechecks]
    assert [result.code for result in results if not result.allowed] == [code]


def test_refusal_for_a_healthy_member_points_to_the_openshift_documentation() -> None:
    with pytest.raises(NotAllowed) as refusal:
        FakeReplacementCluster(make_healthy_view()).plan()
    assert "Replacing a healthy etcd member" in refusal.value.hint


def test_replacement_is_refused_if_only_the_certificate_is_bad() -> None:
    with pytest.raises(NotAllowed, match="renew the certificate instead"):
        FakeReplacementCluster(
            make_view_with_member_down(
                endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3, Fault.TLS))
            )
        ).plan()


def test_replacement_is_refused_if_another_cluster_responds_at_the_address() -> None:
    stranger = make_endpoint(
        3, member_id=None, status=Reading(make_member_status(3, cluster_id=0xDD, member_id=9), NOW - 0.5)
    )
    with pytest.raises(NotAllowed, match="belongs to cluster dd, not c1"):
        FakeReplacementCluster(
            make_view_with_member_down(endpoints=(make_endpoint(1), make_endpoint(2), stranger))
        ).plan()


def test_replacement_is_refused_while_the_api_is_unreachable() -> None:
    context = FakeReplacementCluster()
    context.fake_api.unanswered_calls = 9
    with pytest.raises(NotAllowed, match="Replacing masternode3 requires the API"):
        context.plan()


def test_replacement_on_a_ready_node_is_refused_without_ssh_access() -> None:
    off = Problem(Fault.SILENT, "masternode3: no answer on port 22.")
    third = make_host_view(3, link=Reading(0.001, NOW - 60, off, NOW - 50))
    context = FakeReplacementCluster(
        make_view_with_member_down(crashing=True, hosts=(make_host_view(1), make_host_view(2), third))
    )
    with pytest.raises(NotAllowed, match="cannot be reached by SSH: masternode3: no answer"):
        context.plan()


# -- during the run


def change_after(step: str, change: Callable[[], object]) -> FakeUser:
    """Return a user who changes the cluster once ``step`` is done."""
    user = make_confirming_user()
    user.reactions.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: change(),
        )
    )
    return user


def run_with_change_before_removal(
    tmp_path: Path, change: Callable[[FakeReplacementCluster], object]
) -> Finished:
    """Run a replacement, change the cluster just before the removal, and check that nothing was removed."""
    context = FakeReplacementCluster()
    user = change_after("guard off", lambda: change(context))
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert context.write_commands == [], "nothing may be removed"
    return finished


def make_view_change(**changes: object) -> Callable[[FakeReplacementCluster], None]:
    def change(context: FakeReplacementCluster) -> None:
        context.current_view = replace(context.current_view, **changes)  # type: ignore[arg-type]

    return change


def make_probe_change(*attempts: ConnectionAttempt) -> Callable[[FakeReplacementCluster], None]:
    def change(context: FakeReplacementCluster) -> None:
        context.probe_result = MemberProbeResult(attempts=attempts, duration=0.1)
        context.current_view = replace(
            context.current_view, api=Reading(), hosts=(make_host_view(1), make_host_view(2))
        )

    return change


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        (
            make_view_change(endpoints=(make_endpoint(1), make_endpoint(2), make_endpoint(3))),
            "but its etcd is healthy and answers",
        ),
        (
            make_view_change(endpoints=(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))),
            "no quorum",
        ),
        (
            make_view_change(members=make_member_list(*THREE_MEMBERS, at=NOW - 8)),
            "The member list is 8 s old",
        ),
        (make_view_change(members=make_member_list(*THREE_MEMBERS, cluster=0xDD)), "its ID is dd, not c1"),
        (
            make_view_change(members=make_member_list(*THREE_MEMBERS, make_member(4))),
            "has changed since the plan was made: masternode4 is new",
        ),
        (
            make_view_change(
                members=make_member_list(make_member(1), make_member(2), make_member(3, name="masternode9"))
            ),
            "is now called masternode9",
        ),
        (
            make_view_change(
                members=make_member_list(
                    make_member(1), make_member(2), make_member(3, peer_urls=("https://10.0.0.9:2380",))
                )
            ),
            "The addresses of masternode3 have changed",
        ),
        (
            make_view_change(
                members=make_member_list(
                    make_member(1),
                    make_member(2),
                    make_member(3, id=FAILED_MEMBER_ID, name="old"),
                    make_member(3, id=0xC9),
                )
            ),
            "now belongs to the member masternode3 .c9.",
        ),
        (make_view_change(read_only=True), "read-only"),
        (
            make_view_change(
                api=make_api_reading(member_report=OperatorMemberReport(3, 3, "3 members are available", NOW))
            ),
            "The sources disagree about masternode3",
        ),
        (make_probe_change(make_connection_attempt("masternode1")), "Only one source says so"),
        (
            make_probe_change(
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
def test_removal_is_refused_if_the_cluster_changed_after_planning(
    tmp_path: Path, change: Callable[[FakeReplacementCluster], object], expected: str
) -> None:
    finished = run_with_change_before_removal(tmp_path, change)
    assert finished.ending is Ending.STOPPED
    assert finished.message.startswith("Stopped before “Remove masternode3 from the member list”")
    assert re.search(expected, finished.message), finished.message
    risk = "would|could cost|could affect|must not|may have come back|old list|afterwards|Nothing is removed"
    assert re.search(risk, finished.message), "the message explains the risk"


@pytest.mark.parametrize(
    ("endpoints", "expected"),
    [
        ((make_endpoint(1), make_endpoint(2), make_endpoint(3)), "its etcd is healthy and answers"),
        ((make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3)), "no quorum"),
    ],
    ids=["member recovered", "another member failed"],
)
def test_removal_is_refused_if_the_cluster_changes_during_the_last_probe(
    endpoints: tuple[EndpointView, ...], expected: str
) -> None:
    """The last probe before the removal takes up to 25 s."""
    context = FakeReplacementCluster()
    checks = context.plan().get_step("remove").prechecks
    original_probe = context.probe_member

    def probe_and_change(
        member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        make_view_change(endpoints=endpoints)(context)
        return original_probe(member_id, on_progress)

    context.probe_member = probe_and_change  # type: ignore[method-assign]
    results = [check(cast(StepContext, context)) for check in checks]
    assert expected in " ".join(verdict.reason for verdict in results if not verdict.allowed)


def test_replacement_is_refused_while_another_user_holds_the_lock(tmp_path: Path) -> None:
    context = FakeReplacementCluster()
    context.lock_holders = {"masternode1": "restore-7"}
    finished, _ = run_procedure(
        context.plan(), Journal(tmp_path), context=context, user=make_confirming_user()
    )
    assert finished.ending is not Ending.DONE and context.write_commands == [] and not context.fake_api.writes
    assert "ann@desk is running “A restore” on prod" in finished.message
    assert "Two procedures at once can break quorum" in finished.message
    assert context.lock_holders == {"masternode1": "restore-7"}


def test_member_is_not_removed_if_a_different_name_is_typed(tmp_path: Path) -> None:
    context = FakeReplacementCluster()
    user = make_confirming_user()
    prompts: list[str] = []

    def typed(event: object) -> bool:
        return isinstance(event, StepChanged) and event.step == "remove" and bool(event.choices)

    def answer(engine) -> None:  # type: ignore[no-untyped-def]
        question = user.questions[-1]
        prompts.append(question.message)
        user.answers = [
            UserAnswer(UserChoice.PROCEED, "masternode2", "remove")
            if len(prompts) == 1
            else UserAnswer(UserChoice.STOP)
        ]

    user.reactions.append((typed, answer))
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.STOPPED and context.write_commands == []
    assert prompts[1].startswith("You typed “masternode2”, not “masternode3”. Nothing has run.")


def test_machine_is_not_deleted_while_the_member_list_is_unknown(tmp_path: Path) -> None:
    context = FakeReplacementCluster()
    user = change_after("secrets", lambda: make_view_change(members=Reading())(context))
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.STOPPED
    assert "The member list cannot be confirmed now." in finished.message
    assert ("delete", "prod-master-2") not in context.fake_api.writes


def test_other_members_do_not_count_as_healthy_when_their_state_is_unknown() -> None:
    context = FakeReplacementCluster()
    decision = context.plan().decision.members[0]
    assert check_others_healthy(decision)(cast(StepContext, context)).allowed
    make_view_change(members=Reading(), endpoints=(), api=Reading())(context)
    assert not check_others_healthy(decision)(cast(StepContext, context)).allowed


def test_removal_is_refused_if_the_etcdctl_host_becomes_unreachable(tmp_path: Path) -> None:
    context = FakeReplacementCluster()
    original_runner = context.runner

    class Silent:
        host = "masternode1"

        def run(self, argv, *, timeout, stdin=b""):  # type: ignore[no-untyped-def]
            raise Unreachable("masternode1: the connection was reset.")

    user = change_after(
        "guard off",
        lambda: setattr(
            context, "runner", lambda name: Silent() if name == "masternode1" else original_runner(name)
        ),
    )
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.STOPPED and context.write_commands == []
    assert "runs on masternode1, which does not answer" in finished.message


def test_nothing_is_moved_if_a_different_machine_has_the_members_address(tmp_path: Path) -> None:
    """The host at the address of masternode3 reports a different hostname."""
    facts = make_host_view(3).facts.value
    assert facts is not None
    other = make_host_view(
        3, node="", name="masternode3", facts=Reading(replace(facts, hostname="worker7"), NOW - 3)
    )
    hosts = (make_host_view(1), make_host_view(2), other)
    with pytest.raises(NotAllowed, match="at its address calls itself worker7, so it may be another machine"):
        FakeReplacementCluster(make_view_with_member_down(crashing=True, hosts=hosts)).plan()
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    user = change_after("right one", lambda: make_view_change(hosts=hosts)(context))
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert context.write_commands == [] and "is named worker7" in finished.message


@pytest.mark.parametrize("released", [False, True])
@pytest.mark.parametrize("node", ["masternode3", ""])
def test_different_hostname_is_accepted_only_if_the_api_identifies_the_node(node, released):
    def rename(number, hostname, **changes):
        facts = Reading(replace(make_host_view(number).facts.value, hostname=hostname), NOW - 3)
        return make_host_view(number, facts=facts, **changes)

    context = FakeReplacementCluster(
        make_view_with_member_down(
            crashing=True, hosts=(rename(1, "localhost"), make_host_view(2), rename(3, "worker7", node=node))
        )
    )
    record = record_plan(context.plan())
    if released:
        del record.parameters["members"][0]["hostname"]
    codes = [check(context).code for check in rebuild_procedure(record).get_step("stop").prechecks]
    assert (Refusal.OTHER_HOST in codes) is not bool(node)


def test_machine_counts_as_gone_if_another_machine_has_its_address() -> None:
    facts = make_host_view(3).facts.value
    assert facts is not None
    other = make_host_view(3, node="", facts=Reading(replace(facts, hostname="worker7"), NOW - 3))
    plan = FakeReplacementCluster(
        make_view_with_member_down(hosts=(make_host_view(1), make_host_view(2), other))
    ).plan()
    assert "stop" not in [step.key for step in plan.steps] and "node is not ready" in plan.reasons[0]


def test_data_is_not_moved_while_the_etcd_container_is_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    user = change_after("stop", lambda: context.host_state.add("running"))
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert [argv[-2] for argv in context.write_commands] == ["/etc/kubernetes/manifests/etcd-pod.yaml"]
    assert "container on masternode3 is still running" in finished.message


# -- evidence of failure


def test_ssh_timeout_is_evidence_that_the_member_is_down_only_if_other_hosts_respond() -> None:
    off = Problem(Fault.SILENT, "no answer")
    dark = tuple(make_host_view(n, link=Reading(0.001, NOW - 60, off, NOW - 50)) for n in (1, 2, 3))
    sources = {
        s.source for s in collect_view_evidence(make_view_with_member_down(hosts=dark), make_member(3))
    }
    assert "SSH" not in sources and "SSH" in {
        s.source for s in collect_view_evidence(make_view_with_member_down(), make_member(3))
    }


def test_failed_ssh_login_is_not_evidence_that_the_member_is_down() -> None:
    locked = Problem(Fault.LOGIN, "permission denied")
    view = make_view_with_member_down(
        hosts=(
            make_host_view(1),
            make_host_view(2),
            make_host_view(3, link=Reading(0.001, NOW - 60, locked, NOW - 50)),
        )
    )
    assert "SSH" not in {s.source for s in collect_view_evidence(view, make_member(3))}


def test_two_observations_from_the_same_host_count_as_a_single_source() -> None:
    view_evidence = (
        *collect_view_evidence(
            make_view_with_member_down(api=Reading(), hosts=(make_host_view(1),)), make_member(3)
        ),
    )
    probe = collect_probe_evidence(
        MemberProbeResult(attempts=(make_connection_attempt("masternode1"),)), "masternode3"
    )
    assert not weigh_evidence("masternode3", [*view_evidence, *probe]).allowed
    more = collect_probe_evidence(
        MemberProbeResult(
            attempts=(make_connection_attempt("masternode1"), make_connection_attempt("masternode2"))
        ),
        "masternode3",
    )
    assert weigh_evidence("masternode3", [*view_evidence, *more]).allowed


def test_failed_connection_from_the_members_own_host_is_not_evidence_that_it_is_down() -> None:
    assert (
        collect_probe_evidence(
            MemberProbeResult(attempts=(make_connection_attempt("masternode3"),)), "masternode3"
        )
        == ()
    )


def test_container_is_evidence_that_the_member_is_down_only_if_it_has_exited_or_is_missing() -> None:
    exited = make_host_inspection(containers=(ContainerInfo("a1", "exited", exit_code=2),))
    assert (
        "exited with code 2"
        in collect_probe_evidence(MemberProbeResult(own_host=exited), "masternode3")[0].description
    )
    running = make_host_inspection(containers=(ContainerInfo("a1", "running"),))
    assert collect_probe_evidence(MemberProbeResult(own_host=running), "masternode3") == ()
    assert (
        "no etcd container"
        in collect_probe_evidence(MemberProbeResult(own_host=make_host_inspection()), "masternode3")[
            0
        ].description
    )


def test_pod_status_on_an_unreachable_node_is_ignored() -> None:
    nodes = tuple(NodeFacts(n, "", n != "masternode3", "unreachable") for n in NODE_NAMES)
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NODE_NAMES)
    evidence = collect_view_evidence(
        make_view_with_member_down(
            api=make_api_reading(nodes=nodes, pods=pods, member_report=OPERATOR_REPORT)
        ),
        make_member(3),
    )
    assert all(item.is_down for item in evidence) and "the kubelet" not in {s.source for s in evidence}


@pytest.mark.parametrize("name", ["masternode", "masternode33", "other-masternode3"])
def test_operator_report_matches_a_member_only_by_its_exact_name(name: str) -> None:
    report = OperatorMemberReport(2, 3, f"2 of 3 members are available, {name} is unhealthy", NOW)
    evidence = [
        s
        for s in collect_view_evidence(
            make_view_with_member_down(api=make_api_reading(member_report=report)), make_member(3)
        )
        if s.source == "the etcd operator"
    ]
    assert [item.is_down for item in evidence] == [False]


def test_removal_needs_two_sources_of_evidence_that_the_member_is_down() -> None:
    verdict = weigh_evidence("m3", ())
    assert not verdict.allowed and "No source says so" in verdict.reason
    assert not weigh_evidence(
        "m3", [FailureEvidence("a", True, "one"), FailureEvidence("a", True, "two")]
    ).allowed


def test_other_hosts_confirm_that_the_member_is_down_when_there_is_no_api(tmp_path: Path) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(api=Reading()), FakeApi())
    user = make_confirming_user()
    user.reactions.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: engine.leave())
    )
    run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    message = next(
        e.message for e in user.events if isinstance(e, StepChanged) and "is down according to" in e.message
    )
    assert "from masternode2" in message and [argv[-1] for argv in context.write_commands] == ["a3"]


@pytest.mark.parametrize(("output", "status"), [("state\nmanifest-kept\n", 0), ("state\nend\n", 1)])
def test_truncated_or_failed_state_script_gives_no_host_state(output: str, status: int) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    runner = FakeRunner("masternode3")
    runner.on("etcdtui-state", out=output, status=status)
    decision = context.plan().decision.members[0]
    assert read_host_state(decision, cast(StepContext, FakeContext(context.current_view, runner))) is None


def test_machine_is_not_deleted_if_its_member_rejoined_during_an_api_outage() -> None:
    context = FakeReplacementCluster()
    work = context.plan().get_step("machine old").action.run
    context.set_members([*THREE_MEMBERS[:2], make_member(3, id=NEW_MEMBER_ID)])
    assert work is not None
    verdict = work(cast(StepContext, context), cast(Reporter, None))
    assert not verdict.allowed and "masternode3 is a member again" in verdict.reason
    assert context.fake_api.writes == []
