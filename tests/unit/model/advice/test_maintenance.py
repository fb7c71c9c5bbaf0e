"""Whether a member can be taken down now, and the procedure that watches it go down and return."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice import member_return
from etcdtui.model.advice.member_return import check_member_recovered, describe_other_unhealthy_members
from etcdtui.model.advice.node_maintenance import MaintenanceVerdict, check_take_down, check_take_down_any
from etcdtui.model.advice.reasons import Weight
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import ApiFacts, NodeFacts, NodeUpdate, PodFacts, PoolFacts
from etcdtui.model.cluster.topology import describe_fault_tolerance
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.diagnosis.next_leader import choose_next_leader
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.procedures.engine.events import Event, Progress, UserAnswer
from etcdtui.procedures.engine.procedure import ManualTask, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.member import maintenance
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.procedures import FakeRunner, FakeWorld, Human, run
from tests.support.clusters.maintenance import good, operators, place, placed
from tests.support.records import rebuild_from_record
from tests.views import NOW, api, endpoint, gone, healthy, host, leaderless, member, status

ID = "maintenance-20260921-101112-ab12"
ONE, TWO, THREE = 0xA1, 0xA2, 0xA3
NEXUS = Location(LocationKind.STORE, "nexus")
ACCESS = ClientAccess("/ca", "/cert", "/key", etcdctl="/usr/bin/etcdctl")
DOWN = Problem(Fault.REFUSED, "connection refused")


def nodes(*unready: int) -> tuple[NodeFacts, ...]:
    return tuple(NodeFacts(f"masternode{n}", "192.168.50.1", n not in unready) for n in (1, 2, 3))


def pods(*unready: int) -> tuple[PodFacts, ...]:
    return tuple(pod(n, 3 if n in unready else 4) for n in (1, 2, 3))


def pod(number: int, ready: int = 4) -> PodFacts:
    return PodFacts(f"etcd-masternode{number}", f"masternode{number}", ready, 4, "Running")


def seen(**changes: object) -> Reading[ApiFacts]:
    return api(**({"operators": operators()} | changes))


def with_endpoint(number: int, changed: EndpointView, view: ClusterView | None = None) -> ClusterView:
    view = view or good()
    ends = tuple(changed if e.member_id == 0xA0 + number else e for e in view.endpoints)
    return replace(view, endpoints=ends)


def lagging(number: int, by: int) -> EndpointView:
    return endpoint(number, status=Reading(status(number, raft_applied=1000 - by), NOW - 0.5))


def leading(number: int) -> ClusterView:
    """Return a view in which every member reports this member as the leader."""
    ends = tuple(
        endpoint(n, status=Reading(status(n, leader_id=0xA0 + number), NOW - 0.5)) for n in (1, 2, 3)
    )
    return good(endpoints=ends)


def busy(number: int, job: str) -> HostView:
    facts = host(number).facts.value
    assert facts is not None
    return host(number, facts=Reading(replace(facts, running_jobs=(job,)), NOW - 3))


def hosts(*changed: HostView) -> tuple[HostView, ...]:
    by_name = {h.name: h for h in (*(host(n) for n in (1, 2, 3)), *changed)}
    return tuple(by_name.values())


def nos(answer: MaintenanceVerdict) -> str:
    assert not answer.allowed
    return " ".join(answer.get_messages(Weight.BLOCKER))


class TestMayTakeDown:
    def test_a_follower_of_a_healthy_cluster_with_every_reason(self) -> None:
        answer = check_take_down(good(), TWO)
        assert answer.allowed and answer.message == "masternode2 can go down now."
        assert {reason.weight for reason in answer.reasons} == {Weight.OK}
        told = " ".join(answer.get_messages(Weight.OK))
        for part in (
            "Quorum holds: 2 of 3 members healthy without masternode2, 2 needed",
            "masternode1 (0 entries behind) and masternode3 (0 entries behind) are healthy",
            "masternode1 is the leader, not masternode2",
            "No alarm is active",
            "No rollout is running",
            "nodes and etcd pods are ready",
            "The last verified backup off the cluster is 2 h old (here)",
            "No backup is running",
        ):
            assert part in told

    def test_the_leader_may_go_but_should_hand_over_first(self) -> None:
        answer = check_take_down(good(), ONE)
        assert answer.allowed
        assert answer.message.startswith("masternode1 can go down now. Note: masternode1 is the leader")
        assert "Move leadership to masternode2 first" in answer.message

    def test_nobody_of_that_id(self) -> None:
        answer = check_take_down(good(), 0xBEEF)
        assert answer.message.startswith("Do not take beef down:") and not answer.allowed

    @pytest.mark.parametrize("fault", [Fault.REFUSED, Fault.SILENT, Fault.UNREACHABLE])
    def test_one_that_is_down_already(self, fault: Fault) -> None:
        view = with_endpoint(2, gone(2, fault))
        answer = check_take_down(view, TWO)
        assert not answer.allowed and "Take no other node down until it is healthy" in answer.message
        other = check_take_down(view, THREE)
        assert other.message.startswith("Do not take masternode3 down: quorum would be lost")
        (way,) = (reason.next_step for reason in other.reasons if reason.code is Refusal.MEMBER_UNHEALTHY)
        assert way is not None and (way.kind, way.member_id) == (NextStepKind.DIAGNOSE, 0xA2)

    def test_a_single_member(self) -> None:
        view = good(members=Reading(MemberList(0xC1, (member(1),), ONE), NOW - 1), endpoints=(endpoint(1),))
        assert "is the only member: the whole cluster stops" in nos(check_take_down(view, ONE))

    @pytest.mark.parametrize(
        ("changes", "part"),
        [
            ({"api": seen(operators=operators("kube-apiserver"))}, "kube-apiserver operator is rolling out"),
            ({"api": seen(operators=operators("machine-config"))}, "machine-config operator is rolling out"),
            (
                {"api": seen(operators=operators()[1:])},
                "rollout state of etcd could not be read",
            ),
            ({"api": seen(nodes=nodes(3))}, "node masternode3 is not Ready"),
            ({"api": seen(nodes=nodes()[:2])}, "has no node masternode3"),
            ({"api": seen(pods=pods(1))}, "etcd pod on masternode1 is 3/4 ready"),
            ({"api": seen(pods=())}, "etcd pod on masternode1 is not known"),
            ({"api": replace(seen(), problem=DOWN)}, "the API is not responding: connection refused"),
            ({"api": replace(seen(), read_at=NOW - 60)}, "the API is not responding"),
            ({"api": Reading()}, "the API has not responded yet"),
            ({"locations": ()}, "No verified backup is stored off the cluster. Take one first"),
            ({"locations": (place(placed(30)),)}, "30 h old (here), but the limit is 24 h"),
            (
                {"locations": (place(replace(placed(), manifest=None)),)},
                "No verified backup is stored off the cluster",
            ),
            (
                {"locations": (place(placed(place=NEXUS), where=NEXUS, problem=DOWN),)},
                "only on nexus. nexus cannot be listed now",
            ),
            (
                {"backups_in_progress": frozenset({("masternode1", "2026-09-21_020000")})},
                "running on masternode1",
            ),
            ({"hosts": hosts(busy(3, "backup-1"))}, "running on masternode3"),
            ({"hosts": hosts(busy(2, "restore-1"))}, "An etcdtui job is running on masternode2 (restore-1)"),
            ({"hosts": hosts(host(2, facts=Reading()))}, "host of masternode2 is unreachable"),
            (
                {"members": Reading(MemberList(0xC1, tuple(member(n) for n in (1, 2, 3))), NOW - 60)},
                "The member list is 1 min old",
            ),
        ],
    )
    def test_what_forbids_it(self, changes: dict[str, object], part: str) -> None:
        answer = check_take_down(good(**changes), TWO)
        assert part in nos(answer)
        assert answer.message.startswith("Do not take masternode2 down: ")

    @pytest.mark.parametrize(
        ("changed", "part"),
        [
            (endpoint(3, status=Reading(status(3), NOW - 30)), "masternode3 has not responded yet"),
            (endpoint(3, reads=Reading(None, NOW - 30)), "masternode3 cannot reach the quorum"),
            (leaderless(3), "masternode3 has no leader"),
            (lagging(3, 1001), "masternode3 is 1,001 entries behind"),
            (
                endpoint(3, status=Reading(status(3, errors=("memberID:1 alarm:NOSPACE ",)), NOW - 0.5)),
                "NOSPACE alarm is active",
            ),
            (
                endpoint(3, status=Reading(status(3, leader_id=THREE), NOW - 0.5)),
                "report different leaders",
            ),
        ],
    )
    def test_what_another_member_forbids(self, changed: EndpointView, part: str) -> None:
        assert part in nos(check_take_down(with_endpoint(3, changed), TWO))

    def test_its_own_trouble_is_only_minded(self) -> None:
        view = good(api=seen(nodes=nodes(2), pods=pods(2), operators=operators("dns")))
        answer = check_take_down(with_endpoint(2, lagging(2, 9000), view), TWO)
        assert answer.allowed
        minded = " ".join(answer.get_messages(Weight.WARNING))
        assert "node masternode2 is not Ready already" in minded and "3/4 ready already" in minded
        assert "dns" in minded and "(2 more reasons.)" in answer.message

    def test_without_an_api_it_is_never_all_green(self) -> None:
        answer = check_take_down(good(api=Reading(), api_configured=False), TWO)
        assert answer.allowed and "Note: rollouts and nodes" in answer.message

    def test_a_slow_one_beside_it_is_minded(self) -> None:
        slow = endpoint(3, serializable=LatencySeries((0.3,) * 10))
        answer = check_take_down(with_endpoint(3, slow), TWO)
        assert answer.allowed and "masternode3 is slow" in answer.message

    def test_a_learner_may_go_and_is_minded_beside_others(self) -> None:
        listed = MemberList(0xC1, (*(member(n) for n in (1, 2, 3)), member(4, learner=True)), ONE)
        ready = seen(
            nodes=(*nodes(), NodeFacts("masternode4", "", True)),
            pods=(*pods(), pod(4)),
        )
        fourth = endpoint(4, status=Reading(status(4, learner=True), NOW - 0.5))
        view = good(
            members=Reading(listed, NOW - 1),
            endpoints=(*healthy().endpoints, fourth),
            hosts=hosts(host(4)),
            api=ready,
        )
        own = check_take_down(view, 0xA4)
        assert own.allowed and "the quorum does not change" in " ".join(own.get_messages(Weight.OK))
        other = check_take_down(view, TWO)
        assert other.allowed and "masternode4 is a learner" in other.message

    def test_a_learner_beside_a_single_member_is_not_called_the_only_one(self) -> None:
        """After a restore the others come back as learners."""
        listed = MemberList(0xC1, (member(1), member(2, learner=True)), ONE)
        second = endpoint(2, status=Reading(status(2, learner=True), NOW - 0.5))
        view = good(members=Reading(listed, NOW - 1), endpoints=(endpoint(1), second))
        assert "the quorum does not change" in " ".join(check_take_down(view, TWO).get_messages(Weight.OK))
        assert "is the only member" in nos(check_take_down(view, ONE))

    def test_no_backup_is_ruled_out_on_a_host_that_was_not_seen(self) -> None:
        answer = check_take_down(good(hosts=hosts(host(3, facts=Reading()))), TWO)
        assert "masternode3 is unreachable, so it was not checked for running backups" in " ".join(
            answer.get_messages(Weight.WARNING)
        )
        assert not any("No backup is running" in said for said in answer.get_messages(Weight.OK))

    def test_a_backup_from_the_future_will_not_do(self) -> None:
        assert "dated in the future" in nos(check_take_down(good(locations=(place(placed(-48)),)), TWO))
        both = check_take_down(good(locations=(place(placed(-48), placed(30)),)), TWO)
        assert "30 h old (here), but the limit is 24 h" in nos(both)

    def test_a_backup_taken_by_force_will_not_do(self) -> None:
        clean = placed()
        names = ((f.name, f.name.replace(".", "__POSSIBLY_DIRTY__.", 1)) for f in clean.file_set.files)
        files = [ListedFile("here", "/b", new, 512 + 32, NOW) for _, new in names]
        told = clean.manifest
        assert told is not None and told.resources is not None
        told = replace(
            told,
            snapshot=replace(told.snapshot, name=files[0].name),
            resources=replace(told.resources, name=files[1].name),
        )
        (found,) = group_files_into_sets(files)
        dirty = BackupCopy(LOCAL_MACHINE, found, told)
        assert dirty.is_verified and found.dirty
        assert "No verified backup is stored off the cluster" in nos(
            check_take_down(good(locations=(place(dirty),)), TWO)
        )

    def test_an_older_backup_will_do_where_that_is_allowed(self) -> None:
        assert check_take_down(good(locations=(place(placed(30)),), max_backup_age=48 * 3600.0), TWO).allowed


def changed(number: int, **changes: object) -> dict[str, object]:
    """Return the API facts with one node changed."""
    one = replace(nodes()[number - 1], **changes)  # type: ignore[arg-type]
    return {"nodes": tuple(one if n.name == one.name else n for n in nodes())}


def pool(updated: int = 3, **changes: object) -> PoolFacts:
    return replace(PoolFacts("master", 3, updated), **changes)  # type: ignore[arg-type]


class TestOnTheWayDown:
    """Nodes that still respond but are about to go down."""

    @pytest.mark.parametrize(
        ("facts", "part"),
        [
            (changed(3, cordoned=True), "masternode3 is cordoned. Finish its maintenance, then run `oc adm"),
            (changed(3, update=NodeUpdate.RUNNING), "masternode3 is being updated by the machine-config"),
            (changed(3, update=NodeUpdate.FAILED), "masternode3 could not be updated and may be drained"),
            (changed(3, deleting=True), "masternode3 is being deleted. Wait"),
            ({"pools": (pool(1),)}, "The master machine config pool is updating (1 of 3 nodes done). Wait"),
            ({"pools": (pool(updating=True),)}, "is about to update its nodes"),
            (changed(2, cordoned=True) | {"pools": (pool(0),)}, "Uncordon masternode2, then wait"),
        ],
    )
    def test_another_one_forbids(self, facts: dict[str, object], part: str) -> None:
        answer = check_take_down(good(api=seen(**facts)), TWO)
        assert answer.get_messages(Weight.BLOCKER) == (
            next(said for said in answer.get_messages(Weight.BLOCKER) if part in said),
        )
        assert answer.message.startswith("Do not take masternode2 down: ")

    @pytest.mark.parametrize(
        ("facts", "minded"),
        [
            (changed(2, cordoned=True), ""),
            # A pool also reports "updating" for a node that is only cordoned.
            (changed(2, cordoned=True) | {"pools": (pool(updating=True),)}, ""),
            (changed(2, deleting=True), "masternode2 is being deleted"),
            (
                changed(2, cordoned=True, update=NodeUpdate.RUNNING) | {"pools": (pool(0),)},
                "will reboot it",
            ),
            (changed(2, update=NodeUpdate.FAILED) | {"pools": (pool(2, degraded=True),)}, "will try again"),
            (
                {"pools": (pool(1, paused=True),)},
                "An update is pending in the paused master machine config pool",
            ),
            ({"pools": (pool(degraded=True),)}, "pool is degraded"),
            ({"pools": None}, "unknown whether the machine-config operator is about to update"),
            # Between the last rollout of an operator and the first node that is drained.
            ({"updating": True}, "OpenShift is being updated to 4.16.3"),
        ],
    )
    def test_the_one_itself_may_go(self, facts: dict[str, object], minded: str) -> None:
        answer = check_take_down(good(api=seen(**facts)), TWO)
        assert answer.allowed, answer.message
        assert minded in " ".join(answer.get_messages(Weight.WARNING)) and bool(minded) == (
            "Note: " in answer.message
        )

    def test_of_all_only_the_cordoned_one_may_go(self) -> None:
        answer = check_take_down_any(good(api=seen(**changed(3, cordoned=True))))
        assert answer.allowed and answer.message == (
            "One member can go down now: masternode3. Do not take masternode1 down: masternode3 is cordoned. "
            "Finish its maintenance, then run `oc adm uncordon masternode3`. The same applies to masternode2."
        )

    def test_no_one_may_follow_before_the_last_one_is_uncordoned(self) -> None:
        answer = check_take_down_any(good(api=seen(**changed(3, cordoned=True))), done=(THREE,))
        assert answer.message.startswith("No member can go down now: masternode3 is cordoned.")
        assert "oc adm uncordon masternode3" in answer.message


class TestHeir:
    def test_the_quickest_that_is_not_behind(self) -> None:
        quick = endpoint(3, linearizable=LatencySeries((0.001,) * 10))
        found = choose_next_leader(with_endpoint(3, quick), ONE)
        assert found is not None and found.member.id == THREE
        found = choose_next_leader(
            with_endpoint(3, replace(lagging(3, 5000), linearizable=quick.linearizable)), ONE
        )
        assert found is not None and found.member.id == TWO

    def test_nobody_when_none_is_well(self) -> None:
        view = good(endpoints=(endpoint(1), gone(2), leaderless(3)))
        assert choose_next_leader(view, ONE) is None


class TestOneOfAll:
    def test_names_who_may_and_the_leader_last(self) -> None:
        answer = check_take_down_any(good())
        assert answer.allowed
        assert (
            answer.message
            == "One member can go down now: masternode2 or masternode3; masternode1 last (leader)."
        )

    def test_names_who_may_not(self) -> None:
        answer = check_take_down_any(with_endpoint(3, lagging(3, 5000)))
        assert answer.allowed and answer.message.startswith("One member can go down now: masternode3. ")
        assert "Do not take masternode1 down: masternode3" in answer.message
        assert [reason.weight for reason in answer.reasons] == [Weight.BLOCKER, Weight.BLOCKER, Weight.OK]

    def test_says_what_forbids_all(self) -> None:
        answer = check_take_down_any(good(locations=()))
        assert answer.message.startswith(
            "No member can go down now: no verified backup is stored off the cluster"
        )
        assert not answer.allowed

    def test_what_must_be_minded_with_each(self) -> None:
        answer = check_take_down_any(good(api=Reading(), api_configured=False))
        assert answer.allowed and "Note: rollouts and nodes" in answer.message
        assert {reason.weight for reason in answer.reasons} == {Weight.WARNING}

    def test_says_who_is_down_already(self) -> None:
        answer = check_take_down_any(away(3))
        assert not answer.allowed
        assert answer.message.startswith("No member can go down now: masternode3 is down")

    def test_those_that_had_their_turn_are_left_out(self) -> None:
        answer = check_take_down_any(good(), done=(TWO,))
        assert "masternode2" not in answer.message and "masternode3" in answer.message
        assert not check_take_down_any(good(), done=(ONE, TWO, THREE)).allowed

    def test_nothing_known(self) -> None:
        assert not check_take_down_any(ClusterView("prod", NOW)).allowed


# -- every mix of states

STATES: dict[str, tuple[Callable[[int], EndpointView], bool]] = {
    "healthy": (endpoint, True),
    "slow": (lambda n: endpoint(n, serializable=LatencySeries((0.3,) * 10)), True),
    "lagging": (lambda n: lagging(n, 2000), False),
    "refused": (gone, False),
    "silent": (lambda n: gone(n, Fault.SILENT), False),
    "tls": (lambda n: gone(n, Fault.TLS), False),
    "not queried": (lambda n: gone(n, Fault.NOT_QUERIED), False),
    "stale": (lambda n: endpoint(n, status=Reading(status(n), NOW - 20)), False),
    "no reads": (lambda n: endpoint(n, reads=Reading(None, NOW - 20)), False),
    "leaderless": (leaderless, False),
    "never queried": (lambda n: EndpointView(endpoint(n).url), False),
    "alarm": (
        lambda n: endpoint(n, status=Reading(status(n, errors=("alarm:CORRUPT",)), NOW - 0.5)),
        False,
    ),
    "foreign": (lambda n: endpoint(n, status=Reading(status(n, cluster_id=0xBAD), NOW - 0.5)), False),
}
STALE: dict[str, dict[str, object]] = {
    "": {},
    "members": {"members": "stale"},
    "api": {"api": Reading(None, None, DOWN)},
    "backup": {"locations": ()},
    "hosts": {"hosts": "stale"},
    "old backup": {"locations": (place(placed(30)),)},
}


def locked(silent: float = 3.0, over: str = "") -> ClusterView:
    seen = host(2)
    assert seen.facts.value is not None
    lock = Lock(
        "replace-x", "ann@laptop", "Replace masternode3 in prod", "prod", 300.0, silent, end_reason=over
    )
    return good(
        hosts=hosts(replace(seen, facts=Reading(replace(seen.facts.value, lock=lock), seen.facts.read_at)))
    )


def test_nobody_goes_while_the_cluster_is_being_changed() -> None:
    answer = check_take_down(locked(), 0xA1)
    assert not answer.allowed
    assert "A procedure is running: ann@laptop is running “Replace masternode3 in prod” on prod" in nos(
        answer
    )


@pytest.mark.parametrize(("silent", "over"), [(900.0, ""), (3.0, "it was stopped")])
def test_what_may_be_half_done_is_minded(silent: float, over: str) -> None:
    answer = check_take_down(locked(silent, over), 0xA1)
    assert answer.allowed
    assert any(
        "A procedure was interrupted: ann@laptop" in words for words in answer.get_messages(Weight.WARNING)
    )


def test_a_node_without_a_member_is_minded() -> None:
    more = (*nodes(), NodeFacts("masternode4", "", True), NodeFacts("masternode5", "", True))
    answer = check_take_down(good(api=seen(nodes=more)), 0xA1)
    assert answer.allowed
    assert "No etcd member runs on masternode4 and masternode5." in answer.get_messages(Weight.WARNING)
    assert not any("etcd pods are ready" in words for words in answer.get_messages(Weight.OK))


def everyone(states: list[str], learners: int, stale: str) -> ClusterView:
    numbers = range(1, len(states) + 1)
    members = tuple(member(n, learner=n > len(states) - learners) for n in numbers)
    names = [f"masternode{n}" for n in numbers]
    base: dict[str, object] = {
        "members": Reading(MemberList(0xC1, members, ONE), NOW - 1),
        "endpoints": tuple(STATES[state][0](n) for n, state in zip(numbers, states, strict=True)),
        "hosts": tuple(host(n) for n in numbers),
        "api": seen(
            nodes=tuple(NodeFacts(name, "", True) for name in names),
            pods=tuple(pod(n) for n in numbers),
        ),
        "locations": (place(placed()),),
    }
    changes = dict(STALE[stale])
    if changes.get("members"):
        changes["members"] = Reading(MemberList(0xC1, members, ONE), NOW - 20)
    if changes.get("hosts"):
        changes["hosts"] = tuple(host(n, facts=Reading(host(n).facts.value, NOW - 60)) for n in numbers)
    return healthy(**(base | changes))


@settings(max_examples=300)
@given(
    st.lists(st.sampled_from([*STATES, *["healthy"] * 12]), min_size=1, max_size=9),
    st.integers(0, 2),
    st.sampled_from([*STALE, *[""] * 5]),
    st.data(),
)
def test_never_allowed_without_a_sure_quorum_of_the_rest(
    states: list[str], learners: int, stale: str, data: st.DataObject
) -> None:
    learners = min(learners, len(states) - 1)
    target = data.draw(st.integers(0, len(states) - 1))
    view = everyone(states, learners, stale)
    answer = check_take_down(view, 0xA1 + target)
    voters = len(states) - learners
    rest = [state for n, state in enumerate(states) if n < voters and n != target]
    sure = [state for state in rest if STATES[state][1]]
    assert answer.message and all(reason.message for reason in answer.reasons)
    assert answer.allowed == all(reason.weight is not Weight.BLOCKER for reason in answer.reasons)
    if answer.allowed:
        assert len(sure) >= voters // 2 + 1
        assert sure == rest and not stale
    one = check_take_down_any(view)
    each = [check_take_down(view, 0xA1 + n).allowed for n in range(voters)]
    assert one.allowed == any(each)
    # Conversely, a healthy cluster must not be refused.
    if stale == "" and set(states) == {"healthy"} and voters >= 3:
        assert answer.allowed


# -- the procedure


def etcdctl() -> tuple[str, ClientAccess]:
    return "masternode2", ACCESS


def plan(number: int = 2, view: ClusterView | None = None) -> Procedure:
    return maintenance.plan_maintenance(view or good(), 0xA0 + number, etcdctl, procedure_id=ID)


class Emptied(FakeWorld):
    """A context whose backups have been deleted, which only a refreshed listing reveals."""

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return replace(self.shown, locations=(place(),))


def test_backups_are_looked_for_anew_before_anybody_may_go() -> None:
    check = plan().steps[0].prechecks[0]
    assert check(FakeWorld(good(), FakeRunner())).allowed  # type: ignore[arg-type]
    seen = check(Emptied(good(), FakeRunner()))  # type: ignore[arg-type]
    assert not seen.allowed and "no verified backup is stored off the cluster" in seen.reason
    next_one = plan().steps[-1].prechecks[0]
    assert "No member can go down now" in next_one(Emptied(good(), FakeRunner())).reason  # type: ignore[arg-type]


def later(view: ClusterView, seconds: float) -> ClusterView:
    """Return the same view ``seconds`` later, with all readings as fresh as before."""

    def shift(reading: Reading[object]) -> Reading[object]:
        at = None if reading.read_at is None else reading.read_at + seconds
        return replace(reading, read_at=at)

    return replace(
        view,
        now=view.now + seconds,
        members=shift(view.members),
        endpoints=tuple(replace(e, status=shift(e.status), reads=shift(e.reads)) for e in view.endpoints),
        hosts=tuple(replace(h, link=shift(h.link), facts=shift(h.facts)) for h in view.hosts),
        api=shift(view.api),
        locations=tuple(replace(p, copies=shift(p.copies)) for p in view.locations),
    )


class Scripted(FakeWorld):
    """A context that shows the next view on each refresh, then repeats the last one as time advances."""

    def __init__(self, *views: ClusterView, runner: FakeRunner | None = None) -> None:
        super().__init__(views[0], runner or FakeRunner())
        self.script = list(views[1:])

    def refresh_view(self, timeout: float) -> ClusterView:
        super().refresh_view(timeout)
        if self.script:
            self.shown = self.script.pop(0)
        else:
            self.shown = later(self.shown, 2.0)
        return self.shown


def away(number: int = 2, view: ClusterView | None = None) -> ClusterView:
    return with_endpoint(number, gone(number), view)


class TestProcedure:
    def test_a_follower_goes_and_comes_back(self, tmp_path: Path) -> None:
        made = plan()
        assert [step.key for step in made.steps] == ["check", "down", "back", "next"]
        assert made.reasons[0] == "masternode2 can go down now."
        down = made.get_step("down")
        assert isinstance(down.action, ManualTask) and not down.argv
        typed = [one.command for one in down.manual_commands]
        assert typed[1].startswith("oc adm drain masternode2") and typed[-1] == "sudo systemctl reboot"
        assert made.get_step("back").manual_commands[0].command == "oc adm uncordon masternode2"
        context = Scripted(good(), good(), good(), good(), later(away(), 20), later(good(), 46))
        finished, human = run(made, Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE, finished.message
        # It went down 14 s before NOW and is healthy again 46 s after NOW.
        assert "masternode2 is back after 1 min." in finished.message
        assert "One member can go down now: masternode3; masternode1 last (leader)." in finished.message
        back_in = next(e for e in human.events if getattr(e, "step", "") == "back" and "pod 4/4" in str(e))
        assert "node Ready" in str(back_in) and "It was down for 1 min." in str(back_in)
        assert not context.runners["masternode2"].ran  # type: ignore[attr-defined]

    def test_it_is_not_back_before_it_stays_well(self, tmp_path: Path) -> None:
        back_then = (later(good(), 30), later(good(), 34), later(away(), 35), later(good(), 40))
        context = Scripted(good(), good(), good(), away(), away(), *back_then)
        finished, _ = run(plan(), Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE
        assert "back after 54 s" in finished.message

    @pytest.mark.parametrize(
        ("changes", "said"),
        [
            ({"api": seen(pods=pods(2))}, "its pod is not ready (3/4"),
            ({"api": seen(nodes=nodes(2))}, "its node is not Ready yet"),
        ],
    )
    def test_pod_and_node_are_waited_for(self, tmp_path: Path, changes: dict[str, object], said: str) -> None:
        context = Scripted(good(), good(), good(), away(), good(**changes), good(**changes), good())
        finished, human = run(plan(), Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE
        assert any(said in words for words in human.awaited + _verdicts(tmp_path))

    def test_refused_with_all_reasons(self, tmp_path: Path) -> None:
        view = good(locations=(), api=seen(operators=operators("etcd")))
        made = plan(2, view)
        assert made.reasons[0].startswith("Do not take masternode2 down")
        assert "operator is rolling out" in made.reasons[0] and "(1 more reason.)" in made.reasons[0]
        assert made.reasons[1].startswith("No: No verified backup is stored off the cluster")
        finished, human = run(made, Journal(tmp_path), context=FakeWorld(view))
        assert finished.ending is Ending.REFUSED
        assert "rolling out" in finished.message and "No verified backup" in finished.message
        assert human.questions == []

    def test_a_member_nobody_knows(self) -> None:
        with pytest.raises(NotAllowed, match="no known member beef"):
            maintenance.plan_maintenance(good(), 0xBEEF, etcdctl, procedure_id=ID)

    def test_the_leadership_is_moved_first(self, tmp_path: Path) -> None:
        made = plan(1)
        move = made.get_step("move")
        assert [step.key for step in made.steps][:3] == ["check", "move", "down"]
        assert move.argv[-2:] == ("move-leader", "a2") and move.host == "masternode2"
        assert "--endpoints=https://192.168.50.10:2379" in move.argv
        context = FakeWorld(good(), FakeRunner())
        runner = context.runners["masternode2"]

        def moved() -> None:
            context.shown = leading(2)

        runner.on("move-leader", out="Leadership transferred from a1 to a2\n", does=moved)
        human = Human(UserAnswer(UserChoice.PROCEED))
        human.on.append((_at("down"), lambda engine: engine.leave()))
        finished, _ = run(made, Journal(tmp_path), context=context, human=human)
        assert finished.ending is Ending.STOPPED
        assert runner.ran == [move.argv]
        assert ("move", StepState.DONE) in human.states

    def test_in_a_container_etcdctl_is_given_its_environment_as_flags(self) -> None:
        """Older versions of etcdctl report a conflict with their own environment in move-leader."""
        inside = ClientAccess(container="abc")
        made = maintenance.plan_maintenance(good(), ONE, lambda: ("masternode3", inside), procedure_id=ID)
        argv = made.get_step("move").argv
        assert argv[:6] == ("sudo", "-n", "crictl", "exec", "abc", "sh")
        said = subprocess.run(
            ["sh", "-c", argv[7].replace("exec env", "exec echo"), *argv[8:]],
            env={"ETCDCTL_CACERT": "/a b", "ETCDCTL_KEY": "/k", "PATH": "/usr/bin:/bin"},
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()
        assert " etcdctl --cacert=/a b --key=/k --endpoints=https://192.168.50.10:2379 " in said
        assert said.endswith(" move-leader a2")

    def test_no_is_an_answer_and_nothing_is_moved(self, tmp_path: Path) -> None:
        context = FakeWorld(good(), FakeRunner())
        human = Human(UserAnswer(UserChoice.NO))
        human.on.append((_at("down"), lambda engine: engine.cancel()))
        finished, _ = run(plan(1), Journal(tmp_path), context=context, human=human)
        assert ("move", StepState.SKIPPED) in human.states
        assert finished.ending is Ending.CANCELLED and context.runners["masternode2"].ran == []  # type: ignore[attr-defined]

    def test_one_that_leads_no_more_needs_no_move(self, tmp_path: Path) -> None:
        human = Human()
        human.on.append((_at("down"), lambda engine: engine.leave()))
        run(plan(1), Journal(tmp_path), context=FakeWorld(leading(3)), human=human)
        assert ("move", StepState.DONE) in human.states

    def test_no_move_without_etcdctl_or_when_read_only(self) -> None:
        def nowhere() -> tuple[str, ClientAccess]:
            raise Unreachable("No control plane host with etcdctl can be reached.")

        made = maintenance.plan_maintenance(good(), ONE, nowhere, procedure_id=ID)
        assert "move" not in [s.key for s in made.steps] and "No control plane host" in made.reasons[-1]
        made = plan(1, good(read_only=True))
        assert "move" not in [s.key for s in made.steps] and "read-only" in made.reasons[-1]

    def test_one_that_goes_while_it_is_being_checked_is_watched(self, tmp_path: Path) -> None:
        """It goes down between the poll that finds it healthy and the precheck of the step."""
        context = Scripted(good(), good(), good(), away(), away(), later(good(), 30))
        finished, human = run(plan(), Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE and human.questions

    def test_another_one_failing_is_said_before_it_goes(self, tmp_path: Path) -> None:
        context = Scripted(good(), good(), good(), good(), away(3))
        human = Human()
        human.on.append((_says("Do not take masternode2 down"), lambda engine: engine.cancel()))
        finished, _ = run(plan(), Journal(tmp_path), context=context, human=human)
        assert finished.ending is Ending.CANCELLED
        assert any("masternode3" in words or "quorum would be lost" in words for words in human.awaited)

    def test_another_one_failing_is_said_while_it_is_away(self, tmp_path: Path) -> None:
        both = away(3, away(2))
        context = Scripted(good(), good(), good(), away(), both)
        human = Human()
        human.on.append((_says("Start masternode2 now"), lambda engine: engine.leave()))
        finished, _ = run(plan(), Journal(tmp_path), context=context, human=human)
        assert finished.ending is Ending.STOPPED
        assert any("masternode3 is down" in words for words in human.awaited)

    def test_resumed_while_it_is_away(self, tmp_path: Path) -> None:
        human = Human()
        human.on.append((_at("back"), lambda engine: engine.leave()))
        journal = Journal(tmp_path)
        finished, _ = run(plan(), journal, context=Scripted(good(), good(), good(), away()), human=human)
        assert finished.ending is Ending.STOPPED
        again = rebuild_for_resume(journal.read_run(ID))
        context = Scripted(later(away(), 60), later(away(), 61), later(good(), 106))
        finished, human = run(again, journal, context=context)
        assert finished.ending is Ending.DONE, finished.message
        assert "masternode2 is back after 2 min." in finished.message
        assert ("down", StepState.VERIFYING) not in human.states

    def test_resumed_when_it_is_back_already(self, tmp_path: Path) -> None:
        human = Human()
        human.on.append((_at("back"), lambda engine: engine.leave()))
        journal = Journal(tmp_path)
        run(plan(1), journal, context=Scripted(*[leading(3)] * 4, away(1, leading(3))), human=human)
        finished, human = run(rebuild_for_resume(journal.read_run(ID)), journal, context=Scripted(good()))
        assert finished.ending is Ending.DONE
        assert finished.message.startswith("masternode1 is back. One member can go")

    def test_plan_is_rebuilt_from_its_record(self) -> None:
        made = plan(1)
        again = rebuild_from_record(made)
        assert [(s.key, s.argv, s.host) for s in again.steps] == [(s.key, s.argv, s.host) for s in made.steps]


def test_back_needs_more_than_an_answer() -> None:
    assert check_member_recovered(good(), TWO).allowed
    for changed in (
        lagging(2, 2000),
        leaderless(2),
        gone(2),
        endpoint(2, status=Reading(status(2), NOW - 20)),
    ):
        assert not check_member_recovered(with_endpoint(2, changed), TWO).allowed
    silent_api = good(api=Reading(None, None, DOWN))
    assert (
        "the API is not responding" in check_member_recovered(silent_api, TWO).reason
        and check_member_recovered(silent_api, TWO).allowed
    )


def test_what_is_said_of_the_others() -> None:
    assert describe_other_unhealthy_members(away(2), TWO) == ""
    assert "Start masternode2 now" in describe_other_unhealthy_members(away(3, away(2)), TWO)


def test_a_single_late_answer_is_no_reboot() -> None:
    """While a node is being drained, its etcd may miss a response."""
    silent = gone(2, Fault.SILENT)
    late = replace(silent, status=replace(silent.status, failing_since=NOW - 2))
    assert member_return.find_down_member(with_endpoint(2, silent), TWO) is not None
    assert member_return.find_down_member(with_endpoint(2, late), TWO) is None


def _at(key: str) -> Callable[[Event], bool]:
    return lambda event: isinstance(event, Progress) and event.step == key


def _says(words: str) -> Callable[[Event], bool]:
    return lambda event: isinstance(event, Progress) and words in event.awaiting


def _verdicts(directory: Path) -> list[str]:
    return [
        entry.get_text("reason")
        for entry in Journal(directory).read_run(ID).entries
        if entry.kind == "verdict"
    ]


def test_etcdctl_is_run_where_it_is_on_the_chosen_host_if_it_can_be() -> None:
    selector = QueryHostSelector(
        ClusterState(ClusterSettings("prod", False, False), lambda: NOW), lambda: None
    )
    runner, sudo = FakeRunner(), ("sudo", "-n")
    identity = {"ca": "/ca", "certificate": "/c", "key": "/k"}
    selector.add_candidate("a", runner, HostAccess(**identity, openssl="openssl"), sudo)
    with pytest.raises(Unreachable, match="with etcdctl"):
        selector.find_etcdctl()
    selector.add_candidate("c", runner, HostAccess(container="abc"), sudo)
    host_name, access = selector.find_etcdctl()
    assert host_name == "c" and access.container == "abc"
    assert access.find_container_by_name, "a rollout may end that container before the command runs"
    selector.add_candidate(
        "a", runner, HostAccess(**identity, openssl="openssl", etcdctl="/bin/etcdctl"), sudo
    )
    assert selector.find_etcdctl()[0] == selector.get_selected_host().host == "a"


def test_etcdctl_is_run_where_the_member_is_well_if_it_can_be(monkeypatch: pytest.MonkeyPatch) -> None:
    board = ClusterState(ClusterSettings("prod", False, False), lambda: NOW)
    selector = QueryHostSelector(board, lambda: None)
    for name in ("masternode1", "masternode2"):
        selector.add_candidate(name, FakeRunner(), HostAccess(container="abc"), ())
    assert selector.find_etcdctl()[0] == selector.get_selected_host().host == "masternode1"
    sick = healthy(endpoints=(gone(1), endpoint(2), endpoint(3)))
    monkeypatch.setattr(board, "view", lambda: sick)
    assert selector.find_etcdctl()[0] == "masternode2", "its container is there to run it"
    assert selector.find_etcdctl("masternode2")[0] == "masternode1"


def test_a_control_plane_that_pacemaker_keeps_is_not_judged_by_quorum() -> None:
    view = good(api=seen(topology="DualReplica"))
    answer = check_take_down(view, 0xA1)
    assert not answer.allowed and "pacemaker" in answer.message
    assert [reason for reason in answer.reasons if "uorum" in reason.message] == []
    quorum = assess_cluster_health(view).quorum
    assert describe_fault_tolerance(view, quorum) == "fencing handles a failure"
    assert describe_fault_tolerance(view, replace(quorum, healthy=1)) == "tolerates 0 failures"
    (calm,) = [found for found in collect_findings(view, assess_cluster_health(view)) if found.key == "good"]
    assert calm.evidence == "Fencing handles a failure."
