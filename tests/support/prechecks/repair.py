"""The faults that must block each step of a repair of masternode3."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.platform import DiskSpace, NodeFacts, NodeUpdate
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HostInspection,
    MemberProbeResult,
    Port,
    ServerCertificate,
)
from etcdtui.model.sources.problems import Fault
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, ETCD_PATH
from etcdtui.procedures.repair.member_plan import RepairRequest
from tests.procedures import FakeRunner, FakeWorld, plan_of
from tests.replacing import FakeApi
from tests.support.prechecks.scene import Scene, fail_second_member, make_read_only
from tests.views import MIB, NOW, api, endpoint, gone, healthy, leaderless, member

RUNNING = ContainerInfo("4f2a", "running", process_state="S", started=NOW - 9000)
EXITED = replace(RUNNING, state="exited", exit_code=0)
DISK = DiskSpace("/var", 100 * MIB, 50 * MIB)
HEALTHY = HostInspection("masternode3", "masternode3", 0.0, True, "/m", True, (RUNNING,), "active", disk=DISK)
STATE = "state\nkubelet active\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n"
USAGE = "state\nold 2048\t/var/lib/etcd-replaced-x\nend\n"
CHRONY = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"


def update_node(scene: Repair) -> None:
    scene.change_view(api=api(nodes=(NodeFacts("masternode3", "", True, update=NodeUpdate.RUNNING),)))


def delete_node(scene: Repair) -> None:
    scene.change_view(api=api(nodes=(NodeFacts("masternode3", "", True, deleting=True),)))


def swap_machine(scene: Repair) -> None:
    scene.set_endpoint(gone(3))
    scene.own, scene.expired = replace(scene.own, hostname="worker7"), False


def heal_member(scene: Repair) -> None:
    scene.set_endpoint(endpoint(3))
    scene.own, scene.expired = HEALTHY, False


def lose_quorum(scene: Repair) -> None:
    scene.set_endpoint(leaderless(1))
    scene.set_endpoint(gone(2))


def begin_rollout(scene: Repair, version: str = "4.17.0") -> None:
    objects = scene.context.get_api_client().objects
    objects[CLUSTER_VERSION_PATH]["status"]["desired"]["version"] = version
    nodes = [{"nodeName": "masternode2", "currentRevision": 7, "targetRevision": 8}]
    objects[ETCD_PATH]["status"] = {"latestAvailableRevision": 8, "nodeStatuses": nodes}


EVERY_REPAIR = (make_read_only, update_node, delete_node, swap_machine)
FAULTS = {
    "start": (*EVERY_REPAIR, heal_member),
    "end": (*EVERY_REPAIR, heal_member, fail_second_member),
    "manifest": (*EVERY_REPAIR, heal_member, lose_quorum),
    "guard off": (*EVERY_REPAIR, heal_member, fail_second_member, begin_rollout),
    "secrets": (*EVERY_REPAIR, heal_member, fail_second_member, begin_rollout),
    "clock": EVERY_REPAIR,
    "remove": (make_read_only, swap_machine, lose_quorum),
}


class Repair(Scene):
    """A repair of masternode3, planned from the inspection of its host and the state of its endpoint."""

    faults = FAULTS
    own, third, expired = HEALTHY, gone(3), False

    def __init__(self) -> None:
        runner, objects = FakeRunner("masternode3"), FakeApi.openshift()
        runner.on("etcdtui-repair-state", out=STATE)
        runner.on("etcdtui-disk-usage", out=USAGE)
        runner.on("chronyc", "tracking", out=CHRONY)
        self.context = FakeWorld(healthy(), runner)
        self.context.probe_member, self.context.get_api_client = self.probe_member, lambda: objects
        self.set_endpoint(self.third)
        self.steps = plan_of(RepairRequest(member(3).id), self.context).steps

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        problem = next(e.status.problem for e in self.context.shown.endpoints if e.member_id == member_id)
        attempt = ConnectionAttempt(
            "", Port.CLIENT, "192.168.50.12:2379", connected=problem is None, problem=problem
        )
        if self.expired:
            shown = ServerCertificate(
                "CN = masternode3", "CN = signer", NOW - 9000, NOW - 3600, ("masternode3",)
            )
            attempt = replace(attempt, connected=True, certificate=shown, verify_code=10)
        tries = tuple(replace(attempt, host=host) for host in ("masternode1", "masternode2"))
        return MemberProbeResult(NOW, tries, self.own, duration=0.5)


class RepairKubelet(Repair):
    own = replace(HEALTHY, containers=(EXITED,), kubelet="inactive")


class RepairHungContainer(Repair):
    third = gone(3, Fault.SILENT)


class RepairManifest(Repair):
    own = replace(HEALTHY, containers=(EXITED,), has_manifest=False)


class RepairCertificate(Repair):
    third, expired = gone(3, Fault.TLS), True


class RepairClock(Repair):
    own, third = replace(HEALTHY, clock_offset=90.0), endpoint(3)


class RepairDisk(Repair):
    own = replace(HEALTHY, containers=(replace(EXITED, exit_code=1),), disk=replace(DISK, free=0))


SCENES = (RepairKubelet, RepairHungContainer, RepairManifest, RepairCertificate, RepairClock, RepairDisk)
