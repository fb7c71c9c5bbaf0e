"""A fake three-member cluster with any combination of faults, for driving the real planning code."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.model.advice.surviving_data import DataPosition
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.host_evidence import DataMounts, HostEvidence
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    DiskSpace,
    NodeFacts,
    NodeUpdate,
    OperatorFacts,
    OperatorMemberReport,
    PodFacts,
)
from etcdtui.model.cluster.probe import (
    ConnectionAttempt,
    ContainerInfo,
    DataDirectoryInfo,
    HealthResponse,
    HostInspection,
    MachineInfo,
    MemberProbeResult,
    Port,
    ServerCertificate,
)
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.remote.etcd_data import DatabaseOnDisk
from tests.support.clusters.host_evidence import SOUND_HOST_EVIDENCE
from tests.support.clusters.views import (
    MIB,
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
from tests.support.procedures.fakes import FakeContext, FakeRunner

RUNNING_CONTAINER = ContainerInfo("4f2a", "running", process_state="S", started=NOW - 9000)
HEALTHY_INSPECTION = HostInspection("", "", 0.0, True, "/m", True, (RUNNING_CONTAINER,), "active")
STOPPED_CONTAINER = replace(RUNNING_CONTAINER, state="exited", exit_code=0)
NO_ANSWER = Problem(Fault.SILENT, "No answer.")
HIGH_LATENCY = LatencySeries((0.3,) * 6)
UNSTARTED_LEARNER = make_member(9, name="", client_urls=(), learner=True)


@dataclass(frozen=True)
class MemberFault:
    """One kind of fault of a member, as seen from outside.

    ``fault`` is what a client gets from the member. ``inspection`` describes its host, and is None if the
    host is off. ``recoverable`` is whether the member can vote again with its current data, and is None if
    that cannot be known.
    """

    cause: Cause
    fault: Fault | None = Fault.REFUSED
    inspection: HostInspection | None = HEALTHY_INSPECTION
    recoverable: bool | None = True
    verify_code: int = 0  # openssl's verify code for its certificate
    machine: MachineInfo | None = None
    host_evidence: HostEvidence = SOUND_HOST_EVIDENCE

    @property
    def is_voting(self) -> bool:
        """Whether the member still votes. Its peers do not use the certificate that it shows to clients."""
        return self.fault in (None, Fault.TLS)


def make_crash_fault(cause: Cause, line: str, recoverable: bool | None = True) -> MemberFault:
    crashed = replace(STOPPED_CONTAINER, exit_code=2, attempt=5, last_lines=(line,))
    inspection = replace(
        HEALTHY_INSPECTION, containers=(replace(crashed, signatures=find_signatures([line], running=False)),)
    )
    return MemberFault(cause, inspection=inspection, recoverable=recoverable)


MEMBER_FAULTS = {
    "none": MemberFault(Cause.HEALTHY, None),
    "stopped": MemberFault(
        Cause.PROCESS_EXITED,
        inspection=replace(HEALTHY_INSPECTION, containers=(STOPPED_CONTAINER,), kubelet="inactive"),
    ),
    "manifest": MemberFault(
        Cause.MANIFEST_MISSING,
        inspection=replace(HEALTHY_INSPECTION, containers=(STOPPED_CONTAINER,), has_manifest=False),
    ),
    "frozen": MemberFault(
        Cause.FROZEN,
        Fault.SILENT,
        replace(HEALTHY_INSPECTION, containers=(replace(RUNNING_CONTAINER, process_state="T"),)),
    ),
    "hung": MemberFault(Cause.HUNG, Fault.SILENT),
    "starting": MemberFault(
        Cause.STARTING,
        inspection=replace(HEALTHY_INSPECTION, containers=(replace(RUNNING_CONTAINER, started=NOW - 5),)),
    ),
    "defragmenting": MemberFault(
        Cause.DEFRAGMENTING,
        Fault.SILENT,
        replace(HEALTHY_INSPECTION, data=DataDirectoryInfo("/d", True, MIB, 1, NOW - 2, NOW - 40)),
    ),
    "disk full": MemberFault(
        Cause.DISK_FULL,
        inspection=replace(
            HEALTHY_INSPECTION, containers=(STOPPED_CONTAINER,), disk=DiskSpace("/var", 100 * MIB, 0)
        ),
    ),
    "expired": MemberFault(Cause.CERTIFICATE_EXPIRED, Fault.TLS, verify_code=10),
    "untrusted": MemberFault(Cause.CERTIFICATE_UNTRUSTED, Fault.TLS, verify_code=20),
    "kubelet": MemberFault(Cause.KUBELET_STOPPED, None, replace(HEALTHY_INSPECTION, kubelet="inactive")),
    "clock": MemberFault(Cause.CLOCK_SKEW, None, replace(HEALTHY_INSPECTION, clock_offset=90.0)),
    "port": make_crash_fault(Cause.PORT_TAKEN, "listen tcp 0.0.0.0:2380: bind: address already in use"),
    "memory": make_crash_fault(Cause.OUT_OF_MEMORY, "fatal error: runtime: out of memory"),
    "file system": make_crash_fault(Cause.FILESYSTEM_ERROR, "read member/snap/db: input/output error", None),
    "panic": make_crash_fault(
        Cause.CRASH_LOOP, "panic: runtime error: invalid memory address or nil pointer", None
    ),
    "wal": make_crash_fault(Cause.DATA_DAMAGED, "walpb: crc mismatch", False),
    "wal missing": make_crash_fault(Cause.DATA_DAMAGED, "wal: file not found", False),
    "snap": make_crash_fault(Cause.DATA_DAMAGED, "failed to recover v3 backend from snapshot", False),
    "db": make_crash_fault(Cause.DATA_DAMAGED, "panic: freepages: failed to get all reachable pages", False),
    "wiped": make_crash_fault(Cause.DATA_WIPED, "member a3 has already been bootstrapped", False),
    "diverged": make_crash_fault(Cause.DIVERGED, "found data inconsistency with peers", False),
    "removed": make_crash_fault(
        Cause.REMOVED, "the member has been permanently removed from the cluster", False
    ),
    "off": MemberFault(Cause.NODE_DOWN, Fault.SILENT, None, None),
    "machine gone": MemberFault(
        Cause.MACHINE_GONE, Fault.SILENT, None, False, machine=MachineInfo("m", "Failed")
    ),
    "not mounted": replace(
        make_crash_fault(Cause.NOT_MOUNTED, "member a3 has already been bootstrapped", None),
        host_evidence=replace(SOUND_HOST_EVIDENCE, mounts=DataMounts("/", missing_path="/var/lib/etcd")),
    ),
}
ALARMS = {
    "none": (),
    "NOSPACE": ("memberID:161 alarm:NOSPACE ",),
    "CORRUPT": ("memberID:162 alarm:CORRUPT ",),
}
UPDATES = (
    "none",
    "rollout",
    NodeUpdate.RUNNING.value,
    NodeUpdate.FAILED.value,
)  # the last two apply to masternode3


@dataclass(frozen=True)
class FaultScenario:
    """A combination of faults, given as keys of the tables above.

    masternode1 is the leader, and is healthy unless it is in ``slow_members``. ``learner`` adds a learner
    that never started.
    """

    node2_fault: str = "none"
    node3_fault: str = "none"
    alarm: str = "none"
    update: str = "none"
    access_method: AccessMethod = AccessMethod.SSH
    learner: bool = False
    slow_members: tuple[int, ...] = ()  # numbers of the members with high latency

    @property
    def faults(self) -> dict[int, MemberFault]:
        return {
            1: MEMBER_FAULTS["none"],
            2: MEMBER_FAULTS[self.node2_fault],
            3: MEMBER_FAULTS[self.node3_fault],
        }

    @property
    def has_quorum(self) -> bool:
        return sum(member_fault.is_voting for member_fault in self.faults.values()) >= 2


class FakeFaultyCluster(FakeContext):
    """Without a quorum the API is down, so that only SSH reaches the hosts."""

    def __init__(self, scenario: FaultScenario) -> None:
        self.scenario = scenario
        self.access_method = scenario.access_method if scenario.has_quorum else AccessMethod.SSH
        super().__init__(self._build_view(), *(_make_runner(f"masternode{n}") for n in (1, 2, 3)))

    def _build_view(self) -> ClusterView:
        scenario, faults = self.scenario, self.scenario.faults
        members = (*(make_member(n) for n in faults), *([UNSTARTED_LEARNER] if scenario.learner else []))
        return make_healthy_view(
            members=Reading(MemberList(0xC1, members, 0xA1), NOW - 1),
            endpoints=tuple(self._build_endpoint(n, member_fault) for n, member_fault in faults.items()),
            hosts=tuple(self._build_host(n, member_fault) for n, member_fault in faults.items()),
            api=self._build_api() if scenario.has_quorum else Reading(problem=NO_ANSWER),
        )

    def _build_endpoint(self, number: int, member_fault: MemberFault) -> EndpointView:
        if member_fault.fault is not None:
            failed = make_down_endpoint(number, member_fault.fault)
            return replace(failed, status=replace(failed.status, failing_since=NOW - 600))
        if not self.scenario.has_quorum:
            return make_leaderless_endpoint(number)
        endpoint_view = make_endpoint(
            number, status=Reading(make_member_status(number, errors=ALARMS[self.scenario.alarm]), NOW - 0.5)
        )
        return (
            replace(endpoint_view, serializable=HIGH_LATENCY, diskless=HIGH_LATENCY)
            if number in self.scenario.slow_members
            else endpoint_view
        )

    def _build_host(self, number: int, member_fault: MemberFault) -> HostView:
        host_view = make_host_view(number, access_method=self.access_method)
        return (
            host_view
            if member_fault.inspection
            else replace(host_view, link=Reading(0.001, NOW - 600, NO_ANSWER, NOW - 600))
        )

    def _build_api(self) -> Any:
        update, faults_by_name = (
            self.scenario.update,
            {f"masternode{n}": member_fault for n, member_fault in self.scenario.faults.items()},
        )
        nodes = [
            NodeFacts(name, "192.168.50.1", member_fault.inspection is not None)
            for name, member_fault in faults_by_name.items()
        ]
        if update not in ("none", "rollout"):
            nodes[2] = replace(nodes[2], update=NodeUpdate(update), cordoned=True)
        complaints = [
            f"{name} is unhealthy" for name, member_fault in faults_by_name.items() if member_fault.fault
        ]
        complaints += ["NAME-PENDING-192.168.50.18 has not started"] * self.scenario.learner
        member_count = 3 + self.scenario.learner
        available = member_count - len(complaints)
        return make_api_reading(
            nodes=tuple(nodes),
            pods=tuple(
                PodFacts(f"etcd-{name}", name, 3 if member_fault.fault else 4, 4, "Running")
                for name, member_fault in faults_by_name.items()
            ),
            operators=tuple(
                OperatorFacts(name, True, update == "rollout", False) for name in CONTROL_PLANE_OPERATORS
            ),
            member_report=OperatorMemberReport(
                available,
                member_count,
                ", ".join([f"{available} of {member_count} members are available", *complaints]),
            ),
        )

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        faults = self.scenario.faults
        name, member_fault = f"masternode{member_id - 0xA0}", faults.get(member_id - 0xA0)
        if member_fault is None:
            return MemberProbeResult(NOW, duration=0.5)
        attempt = ConnectionAttempt(
            "", Port.CLIENT, f"{name}:2379", connected=True, health=HealthResponse(200)
        )
        if member_fault.fault is not None:
            connected = member_fault.inspection is not None and member_fault.fault is not Fault.REFUSED
            attempt = replace(
                attempt, connected=connected, health=None, problem=Problem(member_fault.fault, "Failed.")
            )
        if member_fault.verify_code:
            certificate = ServerCertificate(f"CN = {name}", "CN = somebody", NOW - 9000, NOW - 3600, (name,))
            attempt = replace(attempt, certificate=certificate, verify_code=member_fault.verify_code)
        attempts = tuple(
            replace(attempt, host=f"masternode{n}")
            for n, other_fault in faults.items()
            if other_fault.inspection
        )
        inspection = member_fault.inspection and replace(
            member_fault.inspection,
            name=name,
            hostname=name,
            has_host_access=self.access_method.has_host_access,
        )
        return MemberProbeResult(
            NOW,
            attempts,
            inspection,
            None if inspection else NO_ANSWER,
            duration=0.5,
            machine=member_fault.machine,
            host_evidence=member_fault.host_evidence if inspection else None,
        )

    def get_api_client(self) -> Any:
        return _FakeApi(self.scenario.has_quorum)

    def read_position(self, runner: FakeRunner, sudo: object, directory: str) -> DatabaseOnDisk:
        """The database is readable whatever else is damaged: the worst case for the advice on a restore."""
        member_fault = self.scenario.faults[int(runner.host[-1])]
        if member_fault.inspection is None:
            raise Unreachable(f"{runner.host} does not answer.")
        if member_fault.cause in (Cause.DATA_WIPED, Cause.NOT_MOUNTED):
            raise NotFound("There is no database.")
        return DatabaseOnDisk(DataPosition(1000, 900, 7, (0xA1, 0xA2, 0xA3)), MIB, NOW - 600)


@dataclass
class _FakeApi:
    """An API in which every object exists and has a UID, and every rollout has finished."""

    is_up: bool

    def get(self, path: str) -> dict[str, Any]:
        if not self.is_up:
            raise Unreachable("The API does not answer.")
        nodes = [{"nodeName": f"masternode{n}", "currentRevision": 8} for n in (1, 2, 3)]
        return {
            "metadata": {"uid": f"uid of {path}"},
            "spec": {},
            "status": {"latestAvailableRevision": 8, "nodeStatuses": nodes},
        }

    def get_list(self, path: str) -> list[dict[str, Any]]:
        return []

    def delete(self, path: str, *, dry_run: bool) -> dict[str, Any]:
        assert dry_run, "a plan changes nothing"
        return {}


def _make_runner(name: str) -> FakeRunner:
    runner = FakeRunner(name)
    runner.on("etcdtui-repair-state", out="state\nrevision 8 /r/etcd-pod-8/etcd-pod.yaml\nend\n")
    runner.on("etcdtui-disk-usage", out="end\n")
    runner.on(
        "chronyc", out="Reference ID    : C0A83201 (ntp1)\nSystem time     : 90 seconds fast of NTP time\n"
    )
    return runner
