"""The faults that must block each step of replacing masternode3 or removing a surplus member."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.probe import HealthResponse, MemberProbeResult
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.machine_api import MACHINES_PATH
from etcdtui.procedures.engine.procedure import HostCommand, Step
from tests.replacing import NEW, FakeApi, Situation, one_down, tried
from tests.support.prechecks.scene import Scene, fail_second_member, make_read_only
from tests.views import NOW, api, endpoint, gone, healthy, host, member

NEW_ETCD = "3.6.11"


def change_status(one: EndpointView, **changes: object) -> EndpointView:
    return replace(one, status=replace(one.status, value=replace(one.status.value, **changes)))


def fail_second_of_five(scene: Scene) -> None:
    scene.set_endpoint(change_status(gone(2), version=NEW_ETCD))


def swap_cluster(scene: Scene) -> None:
    scene.change_view(members=Reading(replace(scene.context.shown.members.value, cluster_id=0xC2), NOW))
    for one in scene.context.shown.endpoints:
        scene.set_endpoint(change_status(one, cluster_id=0xC2))


def answer_probe(scene: Scene) -> None:
    answered = replace(tried("masternode2", answered=True), health=HealthResponse(200))
    scene.context.seen = MemberProbeResult(attempts=(tried("masternode1"), answered), duration=0.1)


def break_etcdctl_host(scene: Scene) -> None:
    scene.context.refuses["true"] = "fork: Cannot allocate memory"


def swap_machine(scene: Scene) -> None:
    scene.change_view(hosts=(host(1), host(2), host(3, node="masternode7", facts=host(7).facts)))


def swap_machine_unnoticed(scene: Scene) -> None:
    """Swap the machine while the view still shows the old node name."""
    scene.change_view(hosts=(host(1), host(2), host(3, facts=host(7).facts)))


def restart_etcd(scene: Scene) -> None:
    scene.context.lying.add("running")


def put_manifest_back(scene: Scene) -> None:
    scene.context.lying.add("manifest")


def silence_crictl(scene: Scene) -> None:
    scene.context.lying.add("no-runtime")


def mount_data_folder(scene: Scene) -> None:
    scene.context.lying.add("apart")


def reassign_machine(scene: Scene) -> None:
    scene.context.api_.objects[f"{MACHINES_PATH}/prod-master-2"]["status"]["nodeRef"]["name"] = "masternode2"


def rejoin_member(scene: Scene) -> None:
    scene.context.set_members([*scene.context.members, member(3, id=NEW)])


def add_other_learner(scene: Scene) -> None:
    scene.context.set_members([*scene.context.members, member(7, learner=True)])


def expect_more_nodes(scene: Scene) -> None:
    scene.change_view(api=api(member_report=None, replicas=5))


MAY_GO = (swap_cluster, answer_probe, make_read_only, fail_second_member)

REMOVAL = {
    "state": (make_read_only, fail_second_member),
    "right one": MAY_GO,
    "remove": (*MAY_GO, break_etcdctl_host),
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
        "stop": (*MAY_GO, swap_machine, swap_machine_unnoticed),
        "aside": (
            swap_machine,
            swap_machine_unnoticed,
            restart_etcd,
            put_manifest_back,
            silence_crictl,
            mount_data_folder,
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


class Replacement(Scene):
    def apply(self, step: Step) -> None:
        if isinstance(step.action, HostCommand):
            self.context.run(step.host, step.argv)


class ReplaceLostMachine(Replacement):
    faults = LOST_MACHINE

    def __init__(self) -> None:
        self.context = Situation()
        self.steps = self.context.plan().steps


class ReplaceCrashingMember(Replacement):
    faults = CRASHING

    def __init__(self) -> None:
        self.context = Situation(one_down(crashing=True))
        self.steps = self.context.plan().steps


class RemoveSurplusMember(Replacement):
    faults = SURPLUS

    def __init__(self) -> None:
        self.context = Situation(healthy(api=api(member_report=None)))
        self.context.set_members([*self.context.members, member(4, name="etcd-bootstrap")])
        self.set_endpoint(gone(4))
        self.steps = self.context.plan(member(4).id).steps


class ReplaceWithoutOperator(Replacement):
    """Five members of an etcd that would add a learner although another member has failed."""

    faults = WITHOUT_OPERATOR

    def __init__(self) -> None:
        self.context = Situation(one_down(api=Reading(), api_configured=False), FakeApi())
        self.context.set_members([member(n) for n in range(1, 6)])
        for n in (1, 2, 4, 5):
            self.set_endpoint(change_status(endpoint(n), version=NEW_ETCD))
        self.steps = self.context.plan().steps


SCENES = (ReplaceLostMachine, ReplaceCrashingMember, RemoveSurplusMember, ReplaceWithoutOperator)
