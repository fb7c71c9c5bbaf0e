"""What the guide will not do, each with a sentence that says what would have happened."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.model.cluster.platform import NodeFacts, OperatorWord, PodFacts
from etcdtui.model.cluster.probe import ContainerSeen, Page, Port, Probe, Try
from etcdtui.model.cluster.view import ClusterView, EndpointView
from etcdtui.model.members import MemberList
from etcdtui.model.problems import Fault, Problem
from etcdtui.model.readings import Reading
from etcdtui.procedures.engine.events import Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild
from etcdtui.procedures.replace.checks import others_well
from etcdtui.procedures.replace.death_evidence import Sign, signs_of, signs_probed, weigh
from etcdtui.procedures.replace.plan import ReplaceRequest
from etcdtui.procedures.replace.stop_etcd import state_of
from etcdtui.procedures.states import Choice, Ending, StepState
from etcdtui.refusals import Refusal
from tests.live.guiding import plan_on_fresh_data
from tests.procedures import FakeRunner, FakeWorld, Human, run
from tests.replacing import DEAD, NEW, WORD, FakeApi, Situation, one_down, own, tried, willing
from tests.support.records import record_plan
from tests.views import NAMES, NOW, api, endpoint, gone, healthy, host, member, status


def listed(*members, at: float = NOW - 1, cluster: int = 0xC1) -> Reading[MemberList]:  # type: ignore[no-untyped-def]
    return Reading(MemberList(cluster, tuple(members), 0xA1), at)


THREE = (member(1), member(2), member(3))


# -- when it is planned


@pytest.mark.parametrize(
    ("view", "target", "words"),
    [
        (one_down(), 0xA1, "quorum would be lost"),
        (healthy(), 0xA3, "masternode3 is healthy: nothing to replace"),
        (one_down(members=listed(member(3)), endpoints=(gone(3),)), DEAD, "the cluster has no quorum"),
        (one_down(endpoints=(endpoint(1), gone(2), gone(3))), DEAD, "too few members respond"),
        (one_down(members=listed(*THREE, at=NOW - 9)), DEAD, "9 s old, refresh first"),
        (one_down(read_only=True), DEAD, "read-only"),
        (one_down(), 0xFF, "no member ff"),
    ],
    ids=["healthy", "alive", "last", "no quorum", "stale", "read-only", "unknown"],
)
def test_not_planned(view: ClusterView, target: int, words: str) -> None:
    with pytest.raises(NotAllowed, match=words):
        Situation(view).plan(target)


def test_live_tests_plan_again_after_stale_data_and_raise_other_refusals() -> None:
    stale = one_down(members=listed(*THREE, at=NOW - 9))
    views = iter((stale, stale, healthy()))
    cluster = SimpleNamespace(look_again=lambda timeout: next(views))
    operations = SimpleNamespace(plan=lambda request, view: Situation(view).plan(DEAD))
    with pytest.raises(NotAllowed) as refused:
        plan_on_fresh_data(cluster, operations, ReplaceRequest(DEAD))
    assert refused.value.code is Refusal.NOTHING_TO_DO


def test_not_the_wrong_one_although_etcd_would_allow_it() -> None:
    """Four voters, one never started: etcd lets go the leader that is well."""
    newcomer = member(4, id=0xA4, name="", client_urls=())
    view = healthy(members=listed(*THREE, newcomer))
    with pytest.raises(NotAllowed, match=r"Cannot remove masternode1: remove unstarted .* first"):
        Situation(view).plan(0xA1)


def test_two_are_never_begun_together() -> None:
    view = replace(one_down(), endpoints=(*(endpoint(n) for n in (1, 2, 4, 5)), gone(3)))
    five = (*THREE, member(4), member(5))
    view = replace(
        view, members=listed(*five), endpoints=(*(endpoint(n) for n in (1, 2, 5)), gone(3), gone(4))
    )
    world = Situation(view)
    with pytest.raises(NotAllowed, match="masternode4 is removed right after masternode3 in the same"):
        world.plan(0xA4, marked=[DEAD, 0xA4])


def make_unreported_failure(seconds: float, *, ready: bool = False) -> Situation:
    """masternode3 has been down for ``seconds``, and the operator still counts it as available."""
    word = OperatorWord(3, 3, "3 members are available", NOW - 9000)
    nodes = tuple(NodeFacts(n, "", ready or n != "masternode3") for n in NAMES)
    failed = replace(gone(3), status=replace(gone(3).status, at=NOW - seconds, since=NOW - seconds))
    return Situation(one_down(api=api(nodes=nodes, word=word), endpoints=(endpoint(1), endpoint(2), failed)))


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
    results = [check(cluster) for check in Situation().plan().step("remove").prechecks]
    assert [result.code for result in results if not result.allowed] == [code]


def test_refusal_for_a_healthy_member_names_the_documented_way() -> None:
    with pytest.raises(NotAllowed) as refusal:
        Situation(healthy()).plan()
    assert "Replacing a healthy etcd member" in refusal.value.hint


def test_not_while_only_the_certificate_is_bad() -> None:
    with pytest.raises(NotAllowed, match="renew that, do not replace"):
        Situation(one_down(endpoints=(endpoint(1), endpoint(2), gone(3, Fault.TLS)))).plan()


def test_not_while_somebody_else_answers_at_its_address() -> None:
    stranger = endpoint(3, member_id=None, status=Reading(status(3, cluster_id=0xDD, member_id=9), NOW - 0.5))
    with pytest.raises(NotAllowed, match="of cluster dd, not c1"):
        Situation(one_down(endpoints=(endpoint(1), endpoint(2), stranger))).plan()


def test_not_while_the_api_cannot_be_asked() -> None:
    world = Situation()
    world.api_.silent = 9
    with pytest.raises(NotAllowed, match="The API must be asked before masternode3 can be replaced"):
        world.plan()


def test_not_without_a_way_to_a_host_that_is_ready() -> None:
    off = Problem(Fault.SILENT, "masternode3: no answer on port 22.")
    third = host(3, link=Reading(0.001, NOW - 60, off, NOW - 50))
    world = Situation(one_down(crashing=True, hosts=(host(1), host(2), third)))
    with pytest.raises(NotAllowed, match="cannot be reached by SSH: masternode3: no answer"):
        world.plan()


# -- when it runs


def change_after(step: str, change: Callable[[], object]) -> Human:
    """The world is changed once ``step`` is done."""
    human = willing()
    human.on.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: change(),
        )
    )
    return human


def refused_at_removal(tmp_path: Path, change: Callable[[Situation], object]) -> Finished:
    """Everything is well until the step before the removal is done; then the world changes."""
    world = Situation()
    human = change_after("guard off", lambda: change(world))
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=human)
    assert world.ran == [], "nothing may be removed"
    return finished


def shown(**changes: object) -> Callable[[Situation], None]:
    def change(world: Situation) -> None:
        world.shown = replace(world.shown, **changes)  # type: ignore[arg-type]

    return change


def probed(*tries: Try) -> Callable[[Situation], None]:
    def change(world: Situation) -> None:
        world.seen = Probe(tries=tries, took=0.1)
        world.shown = replace(world.shown, api=Reading(), hosts=(host(1), host(2)))

    return change


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (shown(endpoints=(endpoint(1), endpoint(2), endpoint(3))), "but its etcd is healthy and answers"),
        (shown(endpoints=(endpoint(1), gone(2), gone(3))), "no quorum"),
        (shown(members=listed(*THREE, at=NOW - 8)), "The member list is 8 s old"),
        (shown(members=listed(*THREE, cluster=0xDD)), "another cluster"),
        (shown(members=listed(*THREE, member(4))), "has changed since the plan was made: masternode4 is new"),
        (
            shown(members=listed(member(1), member(2), member(3, name="masternode9"))),
            "is called masternode9 now",
        ),
        (
            shown(members=listed(member(1), member(2), member(3, peer_urls=("https://10.0.0.9:2380",)))),
            "has other addresses than when it was chosen",
        ),
        (
            shown(members=listed(member(1), member(2), member(3, id=DEAD, name="old"), member(3, id=0xC9))),
            "belongs to the member masternode3 .c9. now",
        ),
        (shown(read_only=True), "read-only"),
        (
            shown(api=api(word=OperatorWord(3, 3, "3 members are available", NOW))),
            "The sources disagree about masternode3",
        ),
        (probed(tried("masternode1")), "is down, only one source says so"),
        (probed(Try("masternode2", Port.CLIENT, "10.0.0.3:2379", True, health=Page(200))), "disagree"),
    ],
    ids=[
        "it answers after all",
        "quorum lost",
        "stale",
        "other cluster",
        "list changed",
        "name moved",
        "address moved",
        "address used again",
        "read-only",
        "operator disagrees",
        "one source",
        "healthy from another host",
    ],
)
def test_not_removed(tmp_path: Path, change: Callable[[Situation], object], words: str) -> None:
    finished = refused_at_removal(tmp_path, change)
    assert finished.ending is Ending.STOPPED
    assert finished.sentence.startswith("Stopped before “Remove masternode3 from the member list”")
    assert re.search(words, finished.sentence), finished.sentence
    assert re.search(r"would|could cost|could hit|must not|after it|Nothing is removed", finished.sentence), (
        "it says what would have happened"
    )


@pytest.mark.parametrize(
    ("endpoints", "words"),
    [
        ((endpoint(1), endpoint(2), endpoint(3)), "its etcd is healthy and answers"),
        ((endpoint(1), gone(2), gone(3)), "no quorum"),
    ],
    ids=["it returned", "another one failed"],
)
def test_what_changes_while_the_member_is_probed_counts(
    endpoints: tuple[EndpointView, ...], words: str
) -> None:
    """The last probe before the removal takes up to 25 s."""
    world = Situation()
    checks = world.plan().step("remove").prechecks
    examine = world.examine

    def slowly(member_id: int, hear: Callable[[Probe], None]) -> Probe:
        shown(endpoints=endpoints)(world)
        return examine(member_id, hear)

    world.examine = slowly  # type: ignore[method-assign]
    verdicts = [check(cast(StepContext, world)) for check in checks]
    assert words in " ".join(verdict.reason for verdict in verdicts if not verdict.allowed)


def test_not_while_somebody_else_is_at_work(tmp_path: Path) -> None:
    world = Situation()
    world.locked = {"masternode1": "restore-7"}
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=willing())
    assert finished.ending is not Ending.DONE and world.ran == [] and not world.api_.wrote
    assert "ann@desk is running “A restore” on prod" in finished.sentence
    assert "Two procedures at once can break quorum" in finished.sentence
    assert world.locked == {"masternode1": "restore-7"}


def test_not_by_another_name(tmp_path: Path) -> None:
    world = Situation()
    human = willing()
    asked: list[str] = []

    def typed(event: object) -> bool:
        return isinstance(event, StepChanged) and event.step == "remove" and bool(event.choices)

    def answer(engine) -> None:  # type: ignore[no-untyped-def]
        question = human.questions[-1]
        asked.append(question.sentence)
        human.answers = [
            UserAnswer(Choice.GO, "masternode2", "remove") if len(asked) == 1 else UserAnswer(Choice.STOP)
        ]

    human.on.append((typed, answer))
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=human)
    assert finished.ending is Ending.STOPPED and world.ran == []
    assert asked[1].startswith("“masternode2” was typed, not “masternode3”: nothing has run.")


def test_no_machine_is_deleted_while_the_members_are_not_known(tmp_path: Path) -> None:
    world = Situation()
    human = change_after("secrets", lambda: shown(members=Reading())(world))
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=human)
    assert finished.ending is Ending.STOPPED
    assert "The member list is not known for sure now." in finished.sentence
    assert ("delete", "prod-master-2") not in world.api_.wrote


def test_nobody_is_called_healthy_who_is_not_known() -> None:
    world = Situation()
    decided = world.plan().decided.members[0]
    assert others_well(decided)(cast(StepContext, world)).allowed
    shown(members=Reading(), endpoints=(), api=Reading())(world)
    assert not others_well(decided)(cast(StepContext, world)).allowed


def test_the_host_that_runs_the_removal_fell_silent(tmp_path: Path) -> None:
    world = Situation()
    plain = world.runner

    class Silent:
        host = "masternode1"

        def run(self, argv, *, timeout, stdin=b""):  # type: ignore[no-untyped-def]
            raise Unreachable("masternode1: the connection was reset.")

    human = change_after(
        "guard off",
        lambda: setattr(world, "runner", lambda name: Silent() if name == "masternode1" else plain(name)),
    )
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=human)
    assert finished.ending is Ending.STOPPED and world.ran == []
    assert "masternode1, on which this runs, does not answer" in finished.sentence


def test_nothing_is_moved_on_another_machine(tmp_path: Path) -> None:
    """What answers at the address of masternode3 calls itself otherwise."""
    facts = host(3).facts.value
    assert facts is not None
    other = host(3, node="", name="masternode3", facts=Reading(replace(facts, hostname="worker7"), NOW - 3))
    hosts = (host(1), host(2), other)
    with pytest.raises(NotAllowed, match="at its address calls itself worker7: it may be another machine"):
        Situation(one_down(crashing=True, hosts=hosts)).plan()
    world = Situation(one_down(crashing=True))
    human = change_after("right one", lambda: shown(hosts=hosts)(world))
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=human)
    assert world.ran == [] and "calls itself worker7" in finished.sentence


@pytest.mark.parametrize("released", [False, True])
@pytest.mark.parametrize("node", ["masternode3", ""])
def test_other_host_name_passes_only_if_the_api_names_the_node(node, released):
    def rename(number, hostname, **changes):
        facts = Reading(replace(host(number).facts.value, hostname=hostname), NOW - 3)
        return host(number, facts=facts, **changes)

    world = Situation(
        one_down(crashing=True, hosts=(rename(1, "localhost"), host(2), rename(3, "worker7", node=node)))
    )
    record = record_plan(world.plan())
    if released:
        del record.parameters["members"][0]["hostname"]
    codes = [check(world).code for check in rebuild(record).step("stop").prechecks]
    assert (Refusal.OTHER_HOST in codes) is not bool(node)


def test_a_machine_whose_address_another_has_is_gone() -> None:
    facts = host(3).facts.value
    assert facts is not None
    other = host(3, node="", facts=Reading(replace(facts, hostname="worker7"), NOW - 3))
    made = Situation(one_down(hosts=(host(1), host(2), other))).plan()
    assert "stop" not in [step.key for step in made.steps] and "node is not ready" in made.reasons[0]


def test_data_stays_while_a_container_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    world = Situation(one_down(crashing=True))
    human = change_after("stop", lambda: world.lying.add("running"))
    finished, _ = run(world.plan(), Journal(tmp_path), world=world, human=human)
    assert [argv[-2] for argv in world.ran] == ["/etc/kubernetes/manifests/etcd-pod.yaml"]
    assert "container on masternode3 still runs" in finished.sentence


# -- signs


def test_ssh_silence_counts_only_where_others_answer() -> None:
    off = Problem(Fault.SILENT, "no answer")
    dark = tuple(host(n, link=Reading(0.001, NOW - 60, off, NOW - 50)) for n in (1, 2, 3))
    sources = {s.source for s in signs_of(one_down(hosts=dark), member(3))}
    assert "SSH" not in sources and "SSH" in {s.source for s in signs_of(one_down(), member(3))}


def test_a_login_that_fails_says_nothing_about_the_member() -> None:
    locked = Problem(Fault.LOGIN, "permission denied")
    view = one_down(hosts=(host(1), host(2), host(3, link=Reading(0.001, NOW - 60, locked, NOW - 50))))
    assert "SSH" not in {s.source for s in signs_of(view, member(3))}


def test_two_looks_from_one_host_are_one_source() -> None:
    seen = (*signs_of(one_down(api=Reading(), hosts=(host(1),)), member(3)),)
    probe = signs_probed(Probe(tries=(tried("masternode1"),)), "masternode3")
    assert not weigh("masternode3", [*seen, *probe]).allowed
    more = signs_probed(Probe(tries=(tried("masternode1"), tried("masternode2"))), "masternode3")
    assert weigh("masternode3", [*seen, *more]).allowed


def test_that_it_does_not_reach_itself_is_no_second_source() -> None:
    assert signs_probed(Probe(tries=(tried("masternode3"),)), "masternode3") == ()


def test_its_container() -> None:
    ended = own(containers=(ContainerSeen("a1", "exited", exit_code=2),))
    assert "exit code 2" in signs_probed(Probe(own=ended), "masternode3")[0].sentence
    running = own(containers=(ContainerSeen("a1", "running"),))
    assert signs_probed(Probe(own=running), "masternode3") == ()
    assert "no etcd container" in signs_probed(Probe(own=own()), "masternode3")[0].sentence


def test_a_pod_on_a_dead_node_proves_nothing() -> None:
    nodes = tuple(NodeFacts(n, "", n != "masternode3", "unreachable") for n in NAMES)
    pods = tuple(PodFacts(f"etcd-{n}", n, 4, 4, "Running") for n in NAMES)
    found = signs_of(one_down(api=api(nodes=nodes, pods=pods, word=WORD)), member(3))
    assert all(sign.dead for sign in found) and "the kubelet" not in {s.source for s in found}


@pytest.mark.parametrize("name", ["masternode", "masternode33", "other-masternode3"])
def test_the_operator_names_it_by_its_whole_name(name: str) -> None:
    word = OperatorWord(2, 3, f"2 of 3 members are available, {name} is unhealthy", NOW)
    found = [s for s in signs_of(one_down(api=api(word=word)), member(3)) if s.source == "the etcd operator"]
    assert [sign.dead for sign in found] == [False]


def test_nothing_at_all_is_no_proof() -> None:
    verdict = weigh("m3", ())
    assert not verdict.allowed and "no source says so" in verdict.reason
    assert not weigh("m3", [Sign("a", True, "one"), Sign("a", True, "two")]).allowed


def test_without_an_api_the_hosts_are_the_sources(tmp_path: Path) -> None:
    world = Situation(one_down(api=Reading()), FakeApi())
    human = willing()
    human.on.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: engine.leave())
    )
    run(world.plan(), Journal(tmp_path), world=world, human=human)
    told = next(e.sentence for e in human.events if isinstance(e, StepChanged) and "is down by" in e.sentence)
    assert "from masternode2" in told and [argv[-1] for argv in world.ran] == ["a3"]


@pytest.mark.parametrize(("said", "status"), [("state\nmanifest-kept\n", 0), ("state\nend\n", 1)])
def test_a_look_at_the_host_that_is_cut_off_says_nothing(said: str, status: int) -> None:
    world = Situation(one_down(crashing=True))
    runner = FakeRunner("masternode3")
    runner.on("etcdtui-state", out=said, status=status)
    decided = world.plan().decided.members[0]
    assert state_of(decided, cast(StepContext, FakeWorld(world.shown, runner))) is None


def test_a_machine_whose_member_returned_while_the_api_was_away_stays() -> None:
    world = Situation()
    work = world.plan().step("machine old").action.run
    world.set_members([*THREE[:2], member(3, id=NEW)])
    assert work is not None
    verdict = work(cast(StepContext, world), cast(Reporter, None))
    assert not verdict.allowed and "masternode3 is a member again" in verdict.reason
    assert world.api_.wrote == []
