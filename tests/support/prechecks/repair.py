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
from tests.support.clusters.views import (
    MIB,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_member,
)
from tests.support.prechecks.scenario import Scenario, fail_second_member, make_read_only
from tests.support.procedures.fake_replacement import FakeApi
from tests.support.procedures.fakes import FakeContext, FakeRunner, make_plan_without_history

RUNNING = ContainerInfo("4f2a", "running", process_state="S", started=NOW - 9000)
EXITED = replace(RUNNING, state="exited", exit_code=0)
DISK = DiskSpace("/var", 100 * MIB, 50 * MIB)
HEALTHY = HostInspection("masternode3", "masternode3", 0.0, True, "/m", True, (RUNNING,), "active", disk=DISK)
STATE = "state\nkubelet active\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n"
USAGE = "state\nold 2048\t/var/lib/etcd-replaced-x\nend\n"
CHRONY = "Reference ID    : C0A83201 (ntp1)\nSystem time     : 90.5 seconds fast of NTP time\n"


def update_node(scenario: Repair) -> None:
    scenario.change_view(
        api=make_api_reading(nodes=(NodeFacts("masternode3", "", True, update=NodeUpdate.RUNNING),))
    )


def delete_node(scenario: Repair) -> None:
    scenario.change_view(api=make_api_reading(nodes=(NodeFacts("masternode3", "", True, deleting=True),)))


def swap_machine(scenario: Repair) -> None:
    scenario.set_endpoint(make_down_endpoint(3))
    scenario.inspection, scenario.expired = replace(scenario.inspection, hostname="worker7"), False


def heal_member(scenario: Repair) -> None:
    scenario.set_endpoint(make_endpoint(3))
    scenario.inspection, scenario.expired = HEALTHY, False


def lose_quorum(scenario: Repair) -> None:
    scenario.set_endpoint(make_leaderless_endpoint(1))
    scenario.set_endpoint(make_down_endpoint(2))


def start_rollout(scenario: Repair, version: str = "4.17.0") -> None:
    objects = scenario.context.get_api_client().objects
    objects[CLUSTER_VERSION_PATH]["status"]["desired"]["version"] = version
    nodes = [{"nodeName": "masternode2", "currentRevision": 7, "targetRevision": 8}]
    objects[ETCD_PATH]["status"] = {"latestAvailableRevision": 8, "nodeStatuses": nodes}


COMMON_FAULTS = (make_read_only, update_node, delete_node, swap_machine)
FAULTS = {
    "start": (*COMMON_FAULTS, heal_member),
    "end": (*COMMON_FAULTS, heal_member, fail_second_member),
    "manifest": (*COMMON_FAULTS, heal_member, lose_quorum),
    "guard off": (*COMMON_FAULTS, heal_member, fail_second_member, start_rollout),
    "secrets": (*COMMON_FAULTS, heal_member, fail_second_member, start_rollout),
    "clock": COMMON_FAULTS,
    "remove": (make_read_only, swap_machine, lose_quorum),
}


class Repair(Scenario):
    """A repair of masternode3, planned from the inspection of its host and the state of its endpoint."""

    faults = FAULTS
    inspection, failing_endpoint, expired = HEALTHY, make_down_endpoint(3), False

    def __init__(self) -> None:
        runner, objects = FakeRunner("masternode3"), FakeApi.openshift()
        runner.on("etcdtui-repair-state", out=STATE)
        runner.on("etcdtui-disk-usage", out=USAGE)
        runner.on("chronyc", "tracking", out=CHRONY)
        self.context = FakeContext(make_healthy_view(), runner)
        self.context.probe_member, self.context.get_api_client = self.probe_member, lambda: objects
        self.set_endpoint(self.failing_endpoint)
        self.steps = make_plan_without_history(RepairRequest(make_member(3).id), self.context).steps

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        problem = next(
            e.status.problem for e in self.context.current_view.endpoints if e.member_id == member_id
        )
        attempt = ConnectionAttempt(
            "",
            Port.CLIENT,
            "192.168.50.12:2379",
            connected=problem is None or problem.fault is Fault.SILENT,
            problem=problem,
        )
        if self.expired:
            certificate = ServerCertificate(
                "CN = masternode3", "CN = signer", NOW - 9000, NOW - 3600, ("masternode3",)
            )
            attempt = replace(attempt, connected=True, certificate=certificate, verify_code=10)
        attempts = tuple(replace(attempt, host=host) for host in ("masternode1", "masternode2"))
        return MemberProbeResult(NOW, attempts, self.inspection, duration=0.5)


class RepairKubelet(Repair):
    inspection = replace(HEALTHY, containers=(EXITED,), kubelet="inactive")


class RepairHungContainer(Repair):
    failing_endpoint = make_down_endpoint(3, Fault.SILENT)


class RepairManifest(Repair):
    inspection = replace(HEALTHY, containers=(EXITED,), has_manifest=False)


class RepairCertificate(Repair):
    failing_endpoint, expired = make_down_endpoint(3, Fault.TLS), True


class RepairClock(Repair):
    inspection, failing_endpoint = replace(HEALTHY, clock_offset=90.0), make_endpoint(3)


class RepairDisk(Repair):
    inspection = replace(HEALTHY, containers=(replace(EXITED, exit_code=1),), disk=replace(DISK, free=0))


SCENARIOS = (RepairKubelet, RepairHungContainer, RepairManifest, RepairCertificate, RepairClock, RepairDisk)
