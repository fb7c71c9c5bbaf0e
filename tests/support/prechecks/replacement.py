"""The faults that must block each step of replacing masternode3 or removing a surplus member."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.probe import HealthResponse, MemberProbeResult
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.procedures.engine.procedure import HostCommand, Step
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
)
from tests.support.prechecks.scenario import Scenario, fail_second_member, make_read_only
from tests.support.procedures.fake_replacement import (
    NEW_MEMBER_ID,
    FakeApi,
    FakeReplacementCluster,
    make_connection_attempt,
    make_view_with_member_down,
)

NEW_ETCD = "3.6.11"


def change_status(original: EndpointView, **changes: object) -> EndpointView:
    return replace(original, status=replace(original.status, value=replace(original.status.value, **changes)))


def fail_second_of_five(scenario: Scenario) -> None:
    scenario.set_endpoint(change_status(make_down_endpoint(2), version=NEW_ETCD))


def swap_cluster(scenario: Scenario) -> None:
    scenario.change_view(
        members=Reading(replace(scenario.context.current_view.members.value, cluster_id=0xC2), NOW)
    )
    for original in scenario.context.current_view.endpoints:
        scenario.set_endpoint(change_status(original, cluster_id=0xC2))


def answer_probe(scenario: Scenario) -> None:
    answered = replace(make_connection_attempt("masternode2", answered=True), health=HealthResponse(200))
    scenario.context.probe_result = MemberProbeResult(
        attempts=(make_connection_attempt("masternode1"), answered), duration=0.1
    )


def break_etcdctl_host(scenario: Scenario) -> None:
    scenario.context.command_errors["true"] = "fork: Cannot allocate memory"


def swap_machine(scenario: Scenario) -> None:
    scenario.change_view(
        hosts=(
            make_host_view(1),
            make_host_view(2),
            make_host_view(3, node="masternode7", facts=make_host_view(7).facts),
        )
    )


def swap_machine_unnoticed(scenario: Scenario) -> None:
    """Swap the machine while the view still shows the old node name."""
    scenario.change_view(
        hosts=(make_host_view(1), make_host_view(2), make_host_view(3, facts=make_host_view(7).facts))
    )


def restart_etcd(scenario: Scenario) -> None:
    scenario.context.host_state.add("running")


def restore_manifest(scenario: Scenario) -> None:
    scenario.context.host_state.add("manifest")


def silence_crictl(scenario: Scenario) -> None:
    scenario.context.host_state.add("no-runtime")


def mount_data_directory(scenario: Scenario) -> None:
    scenario.context.host_state.add("apart")


def reassign_machine(scenario: Scenario) -> None:
    scenario.context.fake_api.objects[f"{MACHINES_PATH}/prod-master-2"]["status"]["nodeRef"]["name"] = (
        "masternode2"
    )


def rejoin_member(scenario: Scenario) -> None:
    scenario.context.set_members([*scenario.context.members, make_member(3, id=NEW_MEMBER_ID)])


def add_other_learner(scenario: Scenario) -> None:
    scenario.context.set_members([*scenario.context.members, make_member(7, learner=True)])


def expect_more_nodes(scenario: Scenario) -> None:
    scenario.change_view(api=make_api_reading(member_report=None, replicas=5))


REMOVAL_BLOCKERS = (swap_cluster, answer_probe, make_read_only, fail_second_member)

REMOVAL = {
    "state": (make_read_only, fail_second_member),
    "right one": REMOVAL_BLOCKERS,
    "remove": (*REMOVAL_BLOCKERS, break_etcdctl_host),
}
OPERATOR = dict.fromkeys(("guard off", "secrets"), (fail_second_member,))
LOST_MACHINE = (
    REMOVAL
    | OPERATOR
    | {
        "old node": (swap_cluster, rejoin_member),
        "machine old": (swap_cluster, reassign_machine, rejoin_member),
    }
)
CRASHING = (
    REMOVAL
    | OPERATOR
    | {
        "redeploy": (fail_second_member,),
        "stop": (*REMOVAL_BLOCKERS, swap_machine, swap_machine_unnoticed),
        "aside": (
            swap_machine,
            swap_machine_unnoticed,
            restart_etcd,
            restore_manifest,
            silence_crictl,
            mount_data_directory,
        ),
    }
)
SURPLUS = REMOVAL | {key: (*REMOVAL[key], expect_more_nodes) for key in ("right one", "remove")}
WITHOUT_OPERATOR = {
    "state": (make_read_only,),
    "right one": (swap_cluster, answer_probe, make_read_only),
    "remove": (swap_cluster, answer_probe, make_read_only, break_etcdctl_host),
    "add": (swap_cluster, fail_second_of_five, add_other_learner),
    "promote": (fail_second_of_five,),
}


class Replacement(Scenario):
    def apply(self, step: Step) -> None:
        if isinstance(step.action, HostCommand):
            self.context.run(step.host, step.argv)


class ReplaceLostMachine(Replacement):
    faults = LOST_MACHINE

    def __init__(self) -> None:
        self.context = FakeReplacementCluster()
        self.steps = self.context.plan().steps


class ReplaceCrashingMember(Replacement):
    faults = CRASHING

    def __init__(self) -> None:
        self.context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
        self.steps = self.context.plan().steps


class RemoveSurplusMember(Replacement):
    faults = SURPLUS

    def __init__(self) -> None:
        self.context = FakeReplacementCluster(make_healthy_view(api=make_api_reading(member_report=None)))
        self.context.set_members([*self.context.members, make_member(4, name="etcd-bootstrap")])
        self.set_endpoint(make_down_endpoint(4))
        self.steps = self.context.plan(make_member(4).id).steps


class ReplaceWithoutOperator(Replacement):
    """Five members of an etcd that would add a learner although another member has failed."""

    faults = WITHOUT_OPERATOR

    def __init__(self) -> None:
        self.context = FakeReplacementCluster(
            make_view_with_member_down(api=Reading(), api_configured=False), FakeApi()
        )
        self.context.set_members([make_member(n) for n in range(1, 6)])
        for n in (1, 2, 4, 5):
            self.set_endpoint(change_status(make_endpoint(n), version=NEW_ETCD))
        self.steps = self.context.plan().steps


SCENARIOS = (ReplaceLostMachine, ReplaceCrashingMember, RemoveSurplusMember, ReplaceWithoutOperator)
