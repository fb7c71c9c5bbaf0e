"""Whether a member can be taken down now, and the procedure that watches it go down and return."""

import subprocess
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationKind
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import NodeFacts, NodeUpdate, PodFacts, PoolFacts
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.probes.api_server import ApiServerInspection, Readiness
from etcdtui.model.cluster.topology import describe_fault_tolerance
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.diagnosis.slowness.next_leader import choose_next_leader
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.membership.members import MemberList
from etcdtui.model.planning import member_return
from etcdtui.model.planning.member_return import check_member_recovered, describe_other_unhealthy_members
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down, check_take_down_any
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.procedures import take_down
from etcdtui.procedures.engine.events import Event, Progress, UserAnswer
from etcdtui.procedures.engine.procedure import ManualTask, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.maintenance import one_node
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.support.clusters.maintenance_views import (
    list_messages,
    make_location_view,
    make_maintenance_ready_view,
    make_operators,
    make_verified_copy,
)
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_leaderless_endpoint,
    make_member,
    make_member_status,
)
from tests.support.ordering import assert_in_order
from tests.support.procedures.fakes import FakeContext, FakeRunner, FakeUser, run_procedure
from tests.support.records import rebuild_from_record
from tests.support.tiers import scale_examples

RUN_ID = "maintenance-20260921-101112-ab12"
NODE1_ID, NODE2_ID, NODE3_ID = 0xA1, 0xA2, 0xA3
NEXUS = Location(LocationKind.STORE, "nexus")
ACCESS = ClientAccess("/ca", "/cert", "/key", etcdctl="/usr/bin/etcdctl")
CONNECTION_REFUSED = SourceFailure(Fault.REFUSED, "connection refused")


def make_nodes(*unready: int) -> tuple[NodeFacts, ...]:
    return tuple(NodeFacts(f"masternode{n}", "192.168.50.1", n not in unready) for n in (1, 2, 3))


def make_pods(*unready: int) -> tuple[PodFacts, ...]:
    return tuple(make_pod(n, 3 if n in unready else 4) for n in (1, 2, 3))


def make_pod(number: int, ready: int = 4) -> PodFacts:
    return PodFacts(f"etcd-masternode{number}", f"masternode{number}", ready, 4, "Running")


def make_api_with_operators(**changes: object) -> Reading[PlatformFacts]:
    return make_api_reading(**({"operators": make_operators()} | changes))


def with_endpoint(number: int, changed: EndpointView, view: ClusterView | None = None) -> ClusterView:
    view = view or make_maintenance_ready_view()
    endpoints = tuple(changed if e.member_id == 0xA0 + number else e for e in view.endpoints)
    return replace(view, endpoints=endpoints)


def make_lagging_endpoint(number: int, by: int) -> EndpointView:
    return make_endpoint(
        number, status=Reading(make_member_status(number, raft_applied=1000 - by), NOW - 0.5)
    )


def make_view_with_leader(number: int) -> ClusterView:
    """Return a view in which every member reports this member as the leader."""
    endpoints = tuple(
        make_endpoint(n, status=Reading(make_member_status(n, leader_id=0xA0 + number), NOW - 0.5))
        for n in (1, 2, 3)
    )
    return make_maintenance_ready_view(endpoints=endpoints)


def make_host_with_job(number: int, job: str) -> HostView:
    facts = make_host_view(number).facts.value
    assert facts is not None
    return make_host_view(number, facts=Reading(replace(facts, running_jobs=(job,)), NOW - 3))


def make_hosts(*changed: HostView) -> tuple[HostView, ...]:
    by_name = {h.name: h for h in (*(make_host_view(n) for n in (1, 2, 3)), *changed)}
    return tuple(by_name.values())


def get_blocker_text(verdict: MaintenanceVerdict) -> str:
    assert not verdict.allowed
    return " ".join(list_messages(verdict.blockers))


class TestTakeDownCheck:
    def test_follower_of_a_healthy_cluster_can_go_down_and_every_check_is_listed(self):
        verdict = check_take_down(make_maintenance_ready_view(), NODE2_ID)
        assert verdict.allowed and verdict.message == "masternode2 can go down now."
        assert not verdict.obstacles
        text = " ".join(verdict.passed_checks)
        for expected in (
            "Quorum holds without it (2 of 3)",
            "masternode1 and masternode3 are healthy",
            "masternode1 is the leader, not masternode2",
            "No alarm is active",
            "No rollout is running",
            "nodes and etcd pods are ready",
            "The last verified backup off the cluster is 2 hours old (local)",
            "No backup is running",
        ):
            assert expected in text

    def test_leader_can_go_down_with_advice_to_move_the_leadership_first(self):
        verdict = check_take_down(make_maintenance_ready_view(), NODE1_ID)
        assert verdict.allowed
        assert verdict.message.startswith("masternode1 can go down now. Note: masternode1 is the leader")
        assert "Move leadership to masternode2 first" in verdict.message

    def test_unknown_member_id_is_refused(self):
        verdict = check_take_down(make_maintenance_ready_view(), 0xBEEF)
        assert verdict.message.startswith("Do not take beef down:") and not verdict.allowed

    @pytest.mark.parametrize("fault", [Fault.REFUSED, Fault.SILENT, Fault.UNREACHABLE])
    def test_no_member_can_go_down_while_a_member_is_already_down(self, fault):
        view = with_endpoint(2, make_down_endpoint(2, fault))
        verdict = check_take_down(view, NODE2_ID)
        assert not verdict.allowed and "Take no other node down until it is healthy" in verdict.message
        other = check_take_down(view, NODE3_ID)
        assert other.message.startswith("Do not take masternode3 down: quorum would be lost")
        (next_step,) = (
            reason.next_step for reason in other.blockers if reason.code is Refusal.MEMBER_UNHEALTHY
        )
        assert next_step is not None and (next_step.kind, next_step.member_id) == (
            NextStepKind.DIAGNOSE,
            0xA2,
        )

    def test_only_member_of_a_cluster_cannot_go_down(self):
        view = make_maintenance_ready_view(
            members=Reading(MemberList(0xC1, (make_member(1),), NODE1_ID), NOW - 1),
            endpoints=(make_endpoint(1),),
        )
        assert "is the only member: the whole cluster stops" in get_blocker_text(
            check_take_down(view, NODE1_ID)
        )

    @pytest.mark.parametrize(
        ("changes", "expected"),
        [
            (
                {"api": make_api_with_operators(operators=make_operators("kube-apiserver"))},
                "kube-apiserver operator is rolling out",
            ),
            (
                {"api": make_api_with_operators(operators=make_operators("machine-config"))},
                "machine-config operator is rolling out",
            ),
            (
                {"api": make_api_with_operators(operators=make_operators()[1:])},
                "rollout state of etcd could not be read",
            ),
            ({"api": make_api_with_operators(nodes=make_nodes(3))}, "node masternode3 is not Ready"),
            ({"api": make_api_with_operators(nodes=make_nodes()[:2])}, "has no node masternode3"),
            ({"api": make_api_with_operators(pods=make_pods(1))}, "etcd pod on masternode1 is 3/4 ready"),
            ({"api": make_api_with_operators(pods=())}, "etcd pod on masternode1 is missing"),
            (
                {"api": replace(make_api_with_operators(), problem=CONNECTION_REFUSED)},
                "the API is not responding: connection refused",
            ),
            ({"api": replace(make_api_with_operators(), read_at=NOW - 60)}, "the API is not responding"),
            ({"api": Reading()}, "the API has not responded yet"),
            ({"locations": ()}, "No verified backup is stored off the cluster. Take one first"),
            (
                {"locations": (make_location_view(make_verified_copy(30)),)},
                "30 hours old (local), but the limit is 24 hours",
            ),
            (
                {"locations": (make_location_view(replace(make_verified_copy(), manifest=None)),)},
                "No verified backup is stored off the cluster",
            ),
            (
                {
                    "locations": (
                        make_location_view(
                            make_verified_copy(location=NEXUS), location=NEXUS, problem=CONNECTION_REFUSED
                        ),
                    )
                },
                "only in “nexus”. nexus cannot be listed now",
            ),
            (
                {"backups_in_progress": frozenset({("masternode1", "2026-09-21_020000")})},
                "running on masternode1",
            ),
            ({"hosts": make_hosts(make_host_with_job(3, "backup-1"))}, "running on masternode3"),
            (
                {"hosts": make_hosts(make_host_with_job(2, "restore-1"))},
                "An etcdtui job is running on masternode2 (restore-1)",
            ),
            ({"hosts": make_hosts(make_host_view(2, facts=Reading()))}, "host of masternode2 is unreachable"),
            (
                {"members": Reading(MemberList(0xC1, tuple(make_member(n) for n in (1, 2, 3))), NOW - 60)},
                "The member list is 1 minute old",
            ),
        ],
    )
    def test_rollouts_unready_nodes_jobs_and_missing_backups_block_maintenance(self, changes, expected):
        verdict = check_take_down(make_maintenance_ready_view(**changes), NODE2_ID)
        assert expected in get_blocker_text(verdict)
        assert verdict.message.startswith("Do not take masternode2 down: ")

    @pytest.mark.parametrize(
        ("changed", "expected"),
        [
            (
                make_endpoint(3, status=Reading(make_member_status(3), NOW - 30)),
                "masternode3 has not responded yet",
            ),
            (make_endpoint(3, reads=Reading(None, NOW - 30)), "masternode3 has not responded yet"),
            (make_leaderless_endpoint(3), "masternode3 has no leader"),
            (make_lagging_endpoint(3, 1001), "masternode3 is 1,001 entries behind"),
            (
                make_endpoint(
                    3, status=Reading(make_member_status(3, errors=("memberID:1 alarm:NOSPACE ",)), NOW - 0.5)
                ),
                "NOSPACE alarm is active",
            ),
            (
                make_endpoint(3, status=Reading(make_member_status(3, leader_id=NODE3_ID), NOW - 0.5)),
                "report different leaders",
            ),
        ],
    )
    def test_problem_on_another_member_blocks_maintenance(self, changed, expected):
        assert expected in get_blocker_text(check_take_down(with_endpoint(3, changed), NODE2_ID))

    def test_problems_on_the_target_member_are_only_warnings(self):
        view = make_maintenance_ready_view(
            api=make_api_with_operators(
                nodes=make_nodes(2), pods=make_pods(2), operators=make_operators("dns")
            )
        )
        verdict = check_take_down(with_endpoint(2, make_lagging_endpoint(2, 9000), view), NODE2_ID)
        assert verdict.allowed
        warning = " ".join(list_messages(verdict.warnings))
        assert "node masternode2 is not Ready already" in warning and "3/4 ready already" in warning
        assert "dns" in warning and "(2 more reasons.)" in verdict.message

    def test_maintenance_is_allowed_with_a_warning_when_no_api_is_configured(self):
        verdict = check_take_down(make_maintenance_ready_view(api=Reading(), api_configured=False), NODE2_ID)
        assert verdict.allowed and "Note: rollouts and nodes" in verdict.message

    def test_slow_remaining_member_is_only_a_warning(self):
        slow = make_endpoint(3, serializable=LatencySeries((0.3,) * 10))
        verdict = check_take_down(with_endpoint(3, slow), NODE2_ID)
        assert verdict.allowed and "masternode3 is slow" in verdict.message

    def test_learner_can_go_down_but_keeps_the_voters_up(self):
        listed = MemberList(
            0xC1, (*(make_member(n) for n in (1, 2, 3)), make_member(4, learner=True)), NODE1_ID
        )
        ready = make_api_with_operators(
            nodes=(*make_nodes(), NodeFacts("masternode4", "", True)), pods=(*make_pods(), make_pod(4))
        )
        fourth = make_endpoint(4, status=Reading(make_member_status(4, learner=True), NOW - 0.5))
        view = make_maintenance_ready_view(
            members=Reading(listed, NOW - 1),
            endpoints=(*make_healthy_view().endpoints, fourth),
            hosts=make_hosts(make_host_view(4)),
            api=ready,
        )
        own = check_take_down(view, 0xA4)
        assert own.allowed and "the quorum does not change" in " ".join(own.passed_checks)
        other = check_take_down(view, NODE2_ID)
        assert not other.allowed and "masternode4 is a learner" in other.message

    def test_learner_next_to_a_single_voter_can_go_down_but_the_voter_cannot(self):
        """After a restore the others come back as learners."""
        listed = MemberList(0xC1, (make_member(1), make_member(2, learner=True)), NODE1_ID)
        second = make_endpoint(2, status=Reading(make_member_status(2, learner=True), NOW - 0.5))
        view = make_maintenance_ready_view(
            members=Reading(listed, NOW - 1), endpoints=(make_endpoint(1), second)
        )
        assert "the quorum does not change" in " ".join(check_take_down(view, NODE2_ID).passed_checks)
        assert "is the only member" in get_blocker_text(check_take_down(view, NODE1_ID))

    def test_unreachable_host_gives_a_warning_that_a_backup_may_be_running(self):
        verdict = check_take_down(
            make_maintenance_ready_view(hosts=make_hosts(make_host_view(3, facts=Reading()))), NODE2_ID
        )
        assert "masternode3 is unreachable, so it was not checked for running backups" in " ".join(
            list_messages(verdict.warnings)
        )
        assert not any("No backup is running" in message for message in verdict.passed_checks)

    def test_backup_dated_in_the_future_does_not_satisfy_the_backup_requirement(self):
        assert "dated in the future" in get_blocker_text(
            check_take_down(
                make_maintenance_ready_view(locations=(make_location_view(make_verified_copy(-48)),)),
                NODE2_ID,
            )
        )
        both = check_take_down(
            make_maintenance_ready_view(
                locations=(make_location_view(make_verified_copy(-48), make_verified_copy(30)),)
            ),
            NODE2_ID,
        )
        assert "30 hours old (local), but the limit is 24 hours" in get_blocker_text(both)

    def test_forced_backup_does_not_satisfy_the_backup_requirement(self):
        clean = make_verified_copy()
        names = ((f.name, f.name.replace(".", "__POSSIBLY_DIRTY__.", 1)) for f in clean.file_set.files)
        files = [ListedFile("here", "/b", new, 512 + 32, NOW) for _, new in names]
        manifest = clean.manifest
        assert manifest is not None and manifest.resources is not None
        manifest = replace(
            manifest,
            snapshot=replace(manifest.snapshot, name=files[0].name),
            resources=replace(manifest.resources, name=files[1].name),
        )
        (file_set,) = group_files_into_sets(files)
        dirty = BackupCopy(LOCAL_MACHINE, file_set, manifest)
        assert dirty.is_verified and file_set.dirty
        assert "No verified backup is stored off the cluster" in get_blocker_text(
            check_take_down(make_maintenance_ready_view(locations=(make_location_view(dirty),)), NODE2_ID)
        )

    def test_older_backup_satisfies_the_backup_requirement_when_the_age_limit_is_raised(self):
        assert check_take_down(
            make_maintenance_ready_view(
                locations=(make_location_view(make_verified_copy(30)),), max_backup_age=48 * 3600.0
            ),
            NODE2_ID,
        ).allowed


def change_node(number: int, **changes: object) -> dict[str, object]:
    """Return the API facts with one node changed."""
    changed_node = replace(make_nodes()[number - 1], **changes)
    return {"nodes": tuple(changed_node if n.name == changed_node.name else n for n in make_nodes())}


def make_pool(updated: int = 3, **changes: object) -> PoolFacts:
    return replace(PoolFacts("master", 3, updated), **changes)


class TestCordonedAndUpdatingNodes:
    """Nodes that still respond but are about to go down."""

    @pytest.mark.parametrize(
        ("facts", "expected"),
        [
            (
                change_node(3, cordoned=True),
                "masternode3 is cordoned. Finish its maintenance, then run: oc adm",
            ),
            (change_node(3, update=NodeUpdate.RUNNING), "masternode3 is being updated by the machine-config"),
            (change_node(3, update=NodeUpdate.FAILED), "masternode3 could not be updated and may be drained"),
            (change_node(3, deleting=True), "masternode3 is being deleted. Wait"),
            (
                {"pools": (make_pool(1),)},
                "The master machine config pool is updating (1 of 3 nodes done). Wait",
            ),
            ({"pools": (make_pool(updating=True),)}, "is about to update its nodes"),
            (change_node(2, cordoned=True) | {"pools": (make_pool(0),)}, "Uncordon masternode2, then wait"),
        ],
    )
    def test_other_node_being_cordoned_updated_or_deleted_blocks_maintenance(self, facts, expected):
        verdict = check_take_down(make_maintenance_ready_view(api=make_api_with_operators(**facts)), NODE2_ID)
        assert list_messages(verdict.blockers) == (
            next(message for message in list_messages(verdict.blockers) if expected in message),
        )
        assert verdict.message.startswith("Do not take masternode2 down: ")

    @pytest.mark.parametrize(
        ("facts", "warning"),
        [
            (change_node(2, cordoned=True), ""),
            # A pool also reports "updating" for a node that is only cordoned.
            (change_node(2, cordoned=True) | {"pools": (make_pool(updating=True),)}, ""),
            (change_node(2, deleting=True), "masternode2 is being deleted"),
            (
                change_node(2, cordoned=True, update=NodeUpdate.RUNNING) | {"pools": (make_pool(0),)},
                "masternode2 is being updated",
            ),
            (
                change_node(2, update=NodeUpdate.FAILED) | {"pools": (make_pool(2, degraded=True),)},
                "may be drained again",
            ),
            (
                {"pools": (make_pool(1, paused=True),)},
                "An update is pending in the paused master machine config pool",
            ),
            ({"pools": (make_pool(degraded=True),)}, "pool is degraded"),
            (
                {"pools": Unknown("the pools", UnknownReason.FORBIDDEN)},
                "unknown whether the machine-config operator is about to update",
            ),
            (change_node(2, update=NodeUpdate.FAILED) | {"updating": True}, "OpenShift is being updated"),
            (change_node(2, ready=False) | {"updating": True}, "OpenShift is being updated"),
            ({"updating": True, "is_failing": True}, "OpenShift is being updated"),
            ({"updating": True, "update_started_at": NOW - 4 * 3600}, "OpenShift is being updated"),
        ],
    )
    def test_cordon_or_update_of_the_target_node_is_at_most_a_warning(self, facts, warning):
        verdict = check_take_down(make_maintenance_ready_view(api=make_api_with_operators(**facts)), NODE2_ID)
        assert verdict.allowed, verdict.message
        assert warning in " ".join(list_messages(verdict.warnings)) and bool(warning) == (
            "Note: " in verdict.message
        )

    def test_no_node_goes_down_between_two_stages_of_an_openshift_update(self):
        view = make_maintenance_ready_view(
            api=make_api_with_operators(updating=True, update_started_at=NOW - 3600)
        )
        assert [blocker.code for blocker in check_take_down(view, NODE2_ID).blockers] == ["update-running"]

    def test_only_the_cordoned_node_can_go_down(self):
        verdict = check_take_down_any(
            make_maintenance_ready_view(api=make_api_with_operators(**change_node(3, cordoned=True)))
        )
        assert verdict.allowed and verdict.message == (
            "Do not take masternode1 down: masternode3 is cordoned. "
            "Finish its maintenance, then run: oc adm uncordon masternode3. The same applies to masternode2. "
            "One member can go down now: masternode3."
        )

    def test_no_member_can_go_down_until_the_previous_node_is_uncordoned(self):
        verdict = check_take_down_any(
            make_maintenance_ready_view(api=make_api_with_operators(**change_node(3, cordoned=True))),
            done=(NODE3_ID,),
        )
        assert verdict.message.startswith("No member can go down now: masternode3 is cordoned.")
        assert "oc adm uncordon masternode3" in verdict.message


class TestNextLeader:
    def test_fastest_member_that_is_not_lagging_is_chosen_as_the_next_leader(self):
        quick = make_endpoint(3, linearizable=LatencySeries((0.001,) * 10))
        candidate = choose_next_leader(with_endpoint(3, quick), NODE1_ID)
        assert candidate is not None and candidate.member.id == NODE3_ID
        candidate = choose_next_leader(
            with_endpoint(3, replace(make_lagging_endpoint(3, 5000), linearizable=quick.linearizable)),
            NODE1_ID,
        )
        assert candidate is not None and candidate.member.id == NODE2_ID

    def test_no_leader_is_chosen_when_no_other_member_is_healthy(self):
        view = make_maintenance_ready_view(
            endpoints=(make_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3))
        )
        assert choose_next_leader(view, NODE1_ID) is None


class TestTakeDownAnyMember:
    def test_maintenance_verdict_lists_the_members_that_can_go_down_with_the_leader_last(self):
        verdict = check_take_down_any(make_maintenance_ready_view())
        assert verdict.allowed
        assert (
            verdict.message
            == "One member can go down now: masternode2 or masternode3; masternode1 last (leader)."
        )

    def test_maintenance_verdict_names_the_members_that_must_stay_up(self):
        verdict = check_take_down_any(with_endpoint(3, make_lagging_endpoint(3, 5000)))
        assert verdict.allowed and verdict.message.endswith(" One member can go down now: masternode3.")
        assert "Do not take masternode1 down: masternode3" in verdict.message
        assert [member.allowed for member in verdict.member_verdicts] == [False, False, True]

    def test_maintenance_verdict_gives_the_reason_that_blocks_all_members(self):
        verdict = check_take_down_any(make_maintenance_ready_view(locations=()))
        assert verdict.message.startswith(
            "No member can go down now: no verified backup is stored off the cluster"
        )
        assert not verdict.allowed

    def test_maintenance_verdict_includes_a_warning_that_applies_to_all_members(self):
        verdict = check_take_down_any(make_maintenance_ready_view(api=Reading(), api_configured=False))
        assert verdict.allowed and "Note: rollouts and nodes" in verdict.message
        assert all(member.allowed and member.warnings for member in verdict.member_verdicts)

    def test_maintenance_verdict_names_the_member_that_is_already_down(self):
        verdict = check_take_down_any(with_member_down(3))
        assert not verdict.allowed
        assert verdict.message.startswith("No member can go down now: masternode3 is down")

    def test_members_that_finished_maintenance_are_not_suggested_again(self):
        verdict = check_take_down_any(make_maintenance_ready_view(), done=(NODE2_ID,))
        assert "masternode2" not in verdict.message and "masternode3" in verdict.message
        assert not check_take_down_any(
            make_maintenance_ready_view(), done=(NODE1_ID, NODE2_ID, NODE3_ID)
        ).allowed

    def test_no_member_can_go_down_before_any_data_has_arrived(self):
        assert not check_take_down_any(ClusterView("prod", NOW)).allowed


# -- every mix of states

MEMBER_STATES: dict[str, tuple[Callable[[int], EndpointView], bool]] = {
    "healthy": (make_endpoint, True),
    "slow": (lambda n: make_endpoint(n, serializable=LatencySeries((0.3,) * 10)), True),
    "lagging": (lambda n: make_lagging_endpoint(n, 2000), False),
    "refused": (make_down_endpoint, False),
    "silent": (lambda n: make_down_endpoint(n, Fault.SILENT), False),
    "tls": (lambda n: make_down_endpoint(n, Fault.TLS), False),
    "not queried": (lambda n: make_down_endpoint(n, Fault.NOT_QUERIED), False),
    "stale": (lambda n: make_endpoint(n, status=Reading(make_member_status(n), NOW - 20)), False),
    "no reads": (lambda n: make_endpoint(n, reads=Reading(None, NOW - 20)), False),
    "leaderless": (make_leaderless_endpoint, False),
    "never queried": (lambda n: EndpointView(make_endpoint(n).url), False),
    "alarm": (
        lambda n: make_endpoint(
            n, status=Reading(make_member_status(n, errors=("alarm:CORRUPT",)), NOW - 0.5)
        ),
        False,
    ),
    "foreign": (
        lambda n: make_endpoint(n, status=Reading(make_member_status(n, cluster_id=0xBAD), NOW - 0.5)),
        False,
    ),
}
STALE_SOURCES: dict[str, dict[str, object]] = {
    "": {},
    "members": {"members": "stale"},
    "api": {"api": Reading(None, None, CONNECTION_REFUSED)},
    "backup": {"locations": ()},
    "hosts": {"hosts": "stale"},
    "old backup": {"locations": (make_location_view(make_verified_copy(30)),)},
}


def make_locked_view(silent_seconds: float = 3.0, end_reason: str = "") -> ClusterView:
    host_view = make_host_view(2)
    assert host_view.facts.value is not None
    lock = Lock(
        "replace-x",
        "ann@laptop",
        "Replace masternode3 in prod",
        "prod",
        300.0,
        silent_seconds,
        end_reason=end_reason,
    )
    return make_maintenance_ready_view(
        hosts=make_hosts(
            replace(
                host_view, facts=Reading(replace(host_view.facts.value, lock=lock), host_view.facts.read_at)
            )
        )
    )


def test_no_member_can_go_down_while_a_procedure_holds_the_lock():
    verdict = check_take_down(make_locked_view(), 0xA1)
    assert not verdict.allowed
    assert (
        "A procedure is running: ann@laptop is running “Replace masternode3 in prod” on prod"
        in get_blocker_text(verdict)
    )


@pytest.mark.parametrize(("silent_seconds", "end_reason"), [(900.0, ""), (3.0, "it was stopped")])
def test_interrupted_procedure_is_only_a_warning(silent_seconds, end_reason):
    verdict = check_take_down(make_locked_view(silent_seconds, end_reason), 0xA1)
    assert verdict.allowed
    assert any(
        "A procedure was interrupted: ann@laptop" in message for message in list_messages(verdict.warnings)
    )


def test_maintenance_waits_while_nodes_lack_their_members():
    more = (*make_nodes(), NodeFacts("masternode4", "", True), NodeFacts("masternode5", "", True))
    verdict = check_take_down(make_maintenance_ready_view(api=make_api_with_operators(nodes=more)), 0xA1)
    assert [blocker.code for blocker in verdict.blockers] == ["member-missing"]
    assert "missing on masternode4 and masternode5." in verdict.message


def make_view_from_states(states: list[str], learners: int, stale: str) -> ClusterView:
    numbers = range(1, len(states) + 1)
    members = tuple(make_member(n, learner=n > len(states) - learners) for n in numbers)
    names = [f"masternode{n}" for n in numbers]
    base: dict[str, object] = {
        "members": Reading(MemberList(0xC1, members, NODE1_ID), NOW - 1),
        "endpoints": tuple(MEMBER_STATES[state][0](n) for n, state in zip(numbers, states, strict=True)),
        "hosts": tuple(make_host_view(n) for n in numbers),
        "api": make_api_with_operators(
            nodes=tuple(NodeFacts(name, "", True) for name in names), pods=tuple(make_pod(n) for n in numbers)
        ),
        "locations": (make_location_view(make_verified_copy()),),
    }
    changes = dict(STALE_SOURCES[stale])
    if changes.get("members"):
        changes["members"] = Reading(MemberList(0xC1, members, NODE1_ID), NOW - 20)
    if changes.get("hosts"):
        changes["hosts"] = tuple(
            make_host_view(n, facts=Reading(make_host_view(n).facts.value, NOW - 60)) for n in numbers
        )
    return make_healthy_view(**(base | changes))


@pytest.mark.tier("ci")
@scale_examples(3)
@given(
    st.lists(st.sampled_from([*MEMBER_STATES, *["healthy"] * 12]), min_size=1, max_size=9),
    st.integers(0, 2),
    st.sampled_from([*STALE_SOURCES, *[""] * 5]),
    st.data(),
)
def test_maintenance_is_allowed_only_if_the_other_members_surely_keep_quorum(states, learners, stale, data):
    learners = min(learners, len(states) - 1)
    target = data.draw(st.integers(0, len(states) - 1))
    view = make_view_from_states(states, learners, stale)
    verdict = check_take_down(view, 0xA1 + target)
    voters = len(states) - learners
    rest = [state for n, state in enumerate(states) if n < voters and n != target]
    surely_healthy = [state for state in rest if MEMBER_STATES[state][1]]
    assert verdict.message and all(reason.message for reason in verdict.obstacles)
    assert verdict.allowed == all(not reason.is_blocking for reason in verdict.obstacles)
    if verdict.allowed:
        assert len(surely_healthy) >= voters // 2 + 1
        assert surely_healthy == rest and not stale
    any_verdict = check_take_down_any(view)
    allowed_by_member = [check_take_down(view, 0xA1 + n).allowed for n in range(voters)]
    assert any_verdict.allowed == any(allowed_by_member)
    # Conversely, a healthy cluster is refused only beside a learner, whose rollout is still to come.
    if stale == "" and set(states) == {"healthy"} and voters >= 3:
        other_learners = learners - (target >= voters)
        assert verdict.allowed == (other_learners == 0)


# -- the procedure


@pytest.fixture(autouse=True, scope="module")
def ready_api_servers():
    """The inspections of a cancelled run can outlive their test."""

    def inspect(cluster, host):
        return ApiServerInspection(host.name, NOW, local_readiness=Readiness(True))

    with mock.patch.object(take_down, "_inspect_api_server", inspect):
        yield


def find_etcdctl() -> tuple[str, ClientAccess]:
    return "masternode2", ACCESS


def make_plan(number: int = 2, view: ClusterView | None = None) -> Procedure:
    return one_node.plan_maintenance(
        view or make_maintenance_ready_view(), 0xA0 + number, find_etcdctl, procedure_id=RUN_ID
    )


class FakeContextWithoutBackups(FakeContext):
    """A context whose backups have been deleted, which only a refreshed listing reveals."""

    def refresh_backup_listings(self, timeout: float) -> ClusterView:
        return replace(self.current_view, locations=(make_location_view(),))


def test_backups_are_listed_again_before_a_member_may_go_down():
    check = make_plan().steps[0].prechecks[0]
    assert check(FakeContext(make_maintenance_ready_view(), FakeRunner())).allowed
    verdict = check(FakeContextWithoutBackups(make_maintenance_ready_view(), FakeRunner()))
    assert not verdict.allowed and "no verified backup is stored off the cluster" in verdict.reason
    final_check = make_plan().steps[-1].prechecks[0]
    assert (
        "No member can go down now"
        in final_check(FakeContextWithoutBackups(make_maintenance_ready_view(), FakeRunner())).reason
    )


def advance_view(view: ClusterView, seconds: float) -> ClusterView:
    """Return the same view ``seconds`` later, with all readings as fresh as before."""

    def shift(reading: Reading[object]) -> Reading[object]:
        read_at = None if reading.read_at is None else reading.read_at + seconds
        return replace(reading, read_at=read_at)

    return replace(
        view,
        now=view.now + seconds,
        members=shift(view.members),
        endpoints=tuple(replace(e, status=shift(e.status), reads=shift(e.reads)) for e in view.endpoints),
        hosts=tuple(replace(h, link=shift(h.link), facts=shift(h.facts)) for h in view.hosts),
        api=shift(view.api),
        locations=tuple(replace(p, copies=shift(p.copies)) for p in view.locations),
    )


class FakeScriptedContext(FakeContext):
    """A context that shows the next view on each refresh, then repeats the last one as time advances."""

    def __init__(self, *views: ClusterView, runner: FakeRunner | None = None) -> None:
        super().__init__(views[0], runner or FakeRunner())
        self.script = list(views[1:])

    def refresh_view(self, timeout: float, scope=None) -> ClusterView:
        super().refresh_view(timeout)
        if self.script:
            self.current_view = self.script.pop(0)
        else:
            self.current_view = advance_view(self.current_view, 2.0)
        return self.current_view


def with_member_down(number: int = 2, view: ClusterView | None = None) -> ClusterView:
    return with_endpoint(number, make_down_endpoint(number), view)


class TestMaintenanceProcedure:
    def test_procedure_watches_a_follower_go_down_and_come_back(self, tmp_path):
        procedure = make_plan()
        keys = [step.key for step in procedure.steps]
        assert_in_order(keys, "check", "down", "back", "next")
        assert "move" not in keys
        assert procedure.reasons[0] == "masternode2 can go down now."
        down = procedure.get_step("down")
        assert isinstance(down.action, ManualTask) and not down.argv
        commands = [manual.command for manual in down.manual_commands]
        assert commands[1].startswith("oc adm drain masternode2") and commands[-1] == "sudo systemctl reboot"
        assert procedure.get_step("back").manual_commands[0].command == "oc adm uncordon masternode2"
        context = FakeScriptedContext(
            *[make_maintenance_ready_view()] * 6,
            advance_view(with_member_down(), 20),
            advance_view(make_maintenance_ready_view(), 46),
        )
        finished, user = run_procedure(procedure, Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE, finished.message
        # It went down 14 s before NOW and is healthy again 46 s after NOW.
        assert "masternode2 is back after 1 minute." in finished.message
        assert "One member can go down now: masternode3; masternode1 last (leader)." in finished.message
        back_event = next(e for e in user.events if getattr(e, "step", "") == "back" and "pod 4/4" in str(e))
        assert "node Ready" in str(back_event) and "It was down for 1 minute." in str(back_event)
        assert not context.runners["masternode2"].commands

    def test_member_counts_as_back_only_after_it_stays_healthy(self, tmp_path):
        flapping_views = (
            advance_view(make_maintenance_ready_view(), 30),
            advance_view(make_maintenance_ready_view(), 34),
            advance_view(with_member_down(), 35),
            advance_view(make_maintenance_ready_view(), 40),
        )
        context = FakeScriptedContext(
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            with_member_down(),
            with_member_down(),
            *flapping_views,
        )
        finished, _ = run_procedure(make_plan(), Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE
        assert "back after 54 seconds" in finished.message

    @pytest.mark.parametrize(
        ("changes", "expected"),
        [
            ({"api": make_api_with_operators(pods=make_pods(2))}, "its pod is not ready (3/4"),
            ({"api": make_api_with_operators(nodes=make_nodes(2))}, "its node is not Ready yet"),
        ],
    )
    def test_procedure_waits_for_the_pod_and_the_node_to_be_ready(self, tmp_path, changes, expected):
        context = FakeScriptedContext(
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            with_member_down(),
            make_maintenance_ready_view(**changes),
            make_maintenance_ready_view(**changes),
            make_maintenance_ready_view(),
        )
        finished, user = run_procedure(make_plan(), Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE
        assert any(expected in message for message in user.awaited + _read_verdict_reasons(tmp_path))

    def test_refused_procedure_lists_all_reasons_and_asks_no_question(self, tmp_path):
        view = make_maintenance_ready_view(
            locations=(), api=make_api_with_operators(operators=make_operators("etcd"))
        )
        procedure = make_plan(2, view)
        assert procedure.reasons[0].startswith("Do not take masternode2 down")
        assert (
            "operator is rolling out" in procedure.reasons[0] and "(1 more reason.)" in procedure.reasons[0]
        )
        assert procedure.reasons[1].startswith("No: No verified backup is stored off the cluster")
        finished, user = run_procedure(procedure, Journal(tmp_path), context=FakeContext(view))
        assert finished.ending is Ending.REFUSED
        assert "rolling out" in finished.message and "No verified backup" in finished.message
        assert user.questions == []

    def test_planning_for_an_unknown_member_is_refused(self):
        with pytest.raises(NotAllowed, match="no known member beef"):
            one_node.plan_maintenance(
                make_maintenance_ready_view(), 0xBEEF, find_etcdctl, procedure_id=RUN_ID
            )

    def test_leadership_is_moved_before_the_leader_goes_down(self, tmp_path):
        procedure = make_plan(1)
        move = procedure.get_step("move")
        assert_in_order([step.key for step in procedure.steps], "check", "move", "down")
        assert move.argv[-2:] == ("move-leader", "a2") and move.host == "masternode2"
        assert "--endpoints=https://192.168.50.10:2379" in move.argv
        context = FakeContext(make_maintenance_ready_view(), FakeRunner())
        runner = context.runners["masternode2"]

        def moved() -> None:
            context.current_view = make_view_with_leader(2)

        runner.on("move-leader", out="Leadership transferred from a1 to a2\n", side_effect=moved)
        user = FakeUser(UserAnswer(UserChoice.PROCEED))
        user.reactions.append((_is_progress_of("down"), lambda engine: engine.leave()))
        finished, _ = run_procedure(procedure, Journal(tmp_path), context=context, user=user)
        assert finished.ending is Ending.STOPPED
        assert runner.commands == [move.argv]
        assert ("move", StepState.DONE) in user.states

    def test_move_leader_in_a_container_passes_the_environment_as_flags(self):
        """Older versions of etcdctl report a conflict with their own environment in move-leader."""
        inside = ClientAccess(container="abc")
        procedure = one_node.plan_maintenance(
            make_maintenance_ready_view(), NODE1_ID, lambda: ("masternode3", inside), procedure_id=RUN_ID
        )
        argv = procedure.get_step("move").argv
        assert argv[:7] == ("sudo", "-n", "crictl", "--timeout=10s", "exec", "abc", "sh")
        output = subprocess.run(
            ["sh", "-c", argv[8].replace("exec env", "exec echo"), *argv[9:]],
            env={"ETCDCTL_CACERT": "/a b", "ETCDCTL_KEY": "/k", "PATH": "/usr/bin:/bin"},
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()
        assert " etcdctl --cacert=/a b --key=/k --endpoints=https://192.168.50.10:2379 " in output
        assert output.endswith(" move-leader a2")

    def test_leadership_move_counts_as_done_if_the_member_is_no_longer_the_leader(self, tmp_path):
        user = FakeUser()
        user.reactions.append((_is_progress_of("down"), lambda engine: engine.leave()))
        run_procedure(
            make_plan(1), Journal(tmp_path), context=FakeContext(make_view_with_leader(3)), user=user
        )
        assert ("move", StepState.DONE) in user.states

    def test_plan_has_no_leadership_move_without_etcdctl_or_in_read_only_mode(self):
        def find_no_etcdctl() -> tuple[str, ClientAccess]:
            raise Unreachable("No control plane host with etcdctl can be reached.")

        procedure = one_node.plan_maintenance(
            make_maintenance_ready_view(), NODE1_ID, find_no_etcdctl, procedure_id=RUN_ID
        )
        assert (
            "move" not in [s.key for s in procedure.steps]
            and "No control plane host" in procedure.reasons[-1]
        )
        procedure = make_plan(1, make_maintenance_ready_view(read_only=True))
        assert "move" not in [s.key for s in procedure.steps] and "read-only" in procedure.reasons[-1]

    def test_member_that_goes_down_during_the_precheck_is_still_watched(self, tmp_path):
        """It goes down between the poll that finds it healthy and the precheck of the step."""
        context = FakeScriptedContext(
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            with_member_down(),
            with_member_down(),
            advance_view(make_maintenance_ready_view(), 30),
        )
        finished, user = run_procedure(make_plan(), Journal(tmp_path), context=context)
        assert finished.ending is Ending.DONE and user.questions

    def test_user_is_warned_if_another_member_fails_before_the_target_goes_down(self, tmp_path):
        context = FakeScriptedContext(
            *[make_maintenance_ready_view()] * 6,
            with_member_down(3),
        )
        user = FakeUser()
        user.reactions.append(
            (_is_waiting_for("Do not take masternode2 down"), lambda engine: engine.cancel())
        )
        finished, _ = run_procedure(make_plan(), Journal(tmp_path), context=context, user=user)
        assert finished.ending is Ending.CANCELLED
        assert any("masternode3" in message or "quorum would be lost" in message for message in user.awaited)

    def test_user_is_warned_if_another_member_fails_while_the_target_is_down(self, tmp_path):
        both = with_member_down(3, with_member_down(2))
        context = FakeScriptedContext(
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            make_maintenance_ready_view(),
            with_member_down(),
            both,
        )
        user = FakeUser()
        user.reactions.append((_is_waiting_for("Start masternode2 now"), lambda engine: engine.leave()))
        finished, _ = run_procedure(make_plan(), Journal(tmp_path), context=context, user=user)
        assert finished.ending is Ending.STOPPED
        assert any("masternode3 is down" in message for message in user.awaited)

    def test_procedure_resumed_while_the_member_is_down_waits_for_its_return(self, tmp_path):
        user = FakeUser()
        user.reactions.append((_is_progress_of("back"), lambda engine: engine.leave()))
        journal = Journal(tmp_path)
        finished, _ = run_procedure(
            make_plan(),
            journal,
            context=FakeScriptedContext(
                make_maintenance_ready_view(),
                make_maintenance_ready_view(),
                make_maintenance_ready_view(),
                with_member_down(),
            ),
            user=user,
        )
        assert finished.ending is Ending.STOPPED
        again = rebuild_for_resume(journal.read_run(RUN_ID))
        context = FakeScriptedContext(
            advance_view(with_member_down(), 60),
            advance_view(with_member_down(), 61),
            advance_view(make_maintenance_ready_view(), 106),
        )
        finished, user = run_procedure(again, journal, context=context)
        assert finished.ending is Ending.DONE, finished.message
        assert "masternode2 is back after 2 minutes." in finished.message
        assert ("down", StepState.VERIFYING) not in user.states

    def test_procedure_resumed_after_the_member_is_back_finishes(self, tmp_path):
        user = FakeUser()
        user.reactions.append((_is_progress_of("back"), lambda engine: engine.leave()))
        journal = Journal(tmp_path)
        run_procedure(
            make_plan(1),
            journal,
            context=FakeScriptedContext(
                *[make_view_with_leader(3)] * 4, with_member_down(1, make_view_with_leader(3))
            ),
            user=user,
        )
        finished, user = run_procedure(
            rebuild_for_resume(journal.read_run(RUN_ID)),
            journal,
            context=FakeScriptedContext(make_maintenance_ready_view()),
        )
        assert finished.ending is Ending.DONE
        assert finished.message.startswith("masternode1 is back. One member can go")

    def test_plan_rebuilt_from_the_journal_has_the_same_steps(self):
        procedure = make_plan(1)
        again = rebuild_from_record(procedure)
        assert [(s.key, s.argv, s.host) for s in again.steps] == [
            (s.key, s.argv, s.host) for s in procedure.steps
        ]


def test_member_is_not_recovered_while_it_is_lagging_leaderless_or_stale():
    assert check_member_recovered(make_maintenance_ready_view(), NODE2_ID).allowed
    for endpoint_view in (
        make_lagging_endpoint(2, 2000),
        make_leaderless_endpoint(2),
        make_down_endpoint(2),
        make_endpoint(2, status=Reading(make_member_status(2), NOW - 20)),
    ):
        assert not check_member_recovered(with_endpoint(2, endpoint_view), NODE2_ID).allowed
    silent_api = make_maintenance_ready_view(api=Reading(None, None, CONNECTION_REFUSED))
    assert (
        "Not checked: the nodes and the etcd pods" in check_member_recovered(silent_api, NODE2_ID).reason
        and check_member_recovered(silent_api, NODE2_ID).allowed
    )


def test_advice_to_start_the_member_appears_only_if_another_member_is_down():
    assert describe_other_unhealthy_members(with_member_down(2), NODE2_ID) == ""
    assert "Start masternode2 now" in describe_other_unhealthy_members(
        with_member_down(3, with_member_down(2)), NODE2_ID
    )


def test_single_missed_response_does_not_count_as_going_down():
    """While a node is being drained, its etcd may miss a response."""
    silent = make_down_endpoint(2, Fault.SILENT)
    late = replace(silent, status=replace(silent.status, failing_since=NOW - 2))
    assert member_return.find_down_member(with_endpoint(2, silent), NODE2_ID) is not None
    assert member_return.find_down_member(with_endpoint(2, late), NODE2_ID) is None


def _is_progress_of(key: str) -> Callable[[Event], bool]:
    return lambda event: isinstance(event, Progress) and event.step == key


def _is_waiting_for(text: str) -> Callable[[Event], bool]:
    return lambda event: isinstance(event, Progress) and text in event.awaiting


def _read_verdict_reasons(directory: Path) -> list[str]:
    return [
        entry.get_text("reason")
        for entry in Journal(directory).read_run(RUN_ID).entries
        if entry.kind == "verdict"
    ]


def test_host_used_for_queries_also_runs_etcdctl_if_it_has_etcdctl():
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


def test_etcdctl_runs_on_a_host_with_a_healthy_member_if_possible(monkeypatch):
    state = ClusterState(ClusterSettings("prod", False, False), lambda: NOW)
    selector = QueryHostSelector(state, lambda: None)
    for name in ("masternode1", "masternode2"):
        selector.add_candidate(name, FakeRunner(), HostAccess(container="abc"), ())
    assert selector.find_etcdctl()[0] == selector.get_selected_host().host == "masternode1"
    degraded = make_healthy_view(endpoints=(make_down_endpoint(1), make_endpoint(2), make_endpoint(3)))
    monkeypatch.setattr(state, "view", lambda: degraded)
    assert selector.find_etcdctl()[0] == "masternode2", "its container is there to run it"
    assert selector.find_etcdctl("masternode2")[0] == "masternode1"


def test_maintenance_is_refused_on_a_control_plane_managed_by_pacemaker():
    view = make_maintenance_ready_view(api=make_api_with_operators(topology="DualReplica"))
    verdict = check_take_down(view, 0xA1)
    assert not verdict.allowed and "pacemaker" in verdict.message
    assert [o.code for o in verdict.obstacles] == [Refusal.MANAGED_ELSEWHERE] and not verdict.passed_checks
    quorum = assess_cluster_health(view).quorum
    assert describe_fault_tolerance(view, quorum) == "fencing handles a failure"
    assert describe_fault_tolerance(view, replace(quorum, healthy=1)) == "tolerates 0 failures"
    (all_clear,) = [
        finding for finding in collect_findings(view, assess_cluster_health(view)) if finding.key == "good"
    ]
    assert all_clear.evidence[0].value == "Fencing handles a failure."
