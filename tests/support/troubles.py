"""A fake three-member cluster with any combination of faults, for driving the real planning code."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from etcdtui.errors import NotFound, Unreachable
from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.model.advice.surviving_data import DataPosition
from etcdtui.model.cluster.access_method import AccessMethod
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
from tests.procedures import FakeRunner, FakeWorld
from tests.views import MIB, NOW, api, endpoint, gone, healthy, host, leaderless, member, status

RUNS = ContainerInfo("4f2a", "running", process_state="S", started=NOW - 9000)
FINE = HostInspection("", "", 0.0, True, "/m", True, (RUNS,), "active")
STOPPED = replace(RUNS, state="exited", exit_code=0)
SILENT = Problem(Fault.SILENT, "No answer.")
LATE = LatencySeries((0.3,) * 6)
LEARNER = member(9, name="", client_urls=(), learner=True)


@dataclass(frozen=True)
class Trouble:
    """One kind of fault of a member, as seen from outside.

    ``fault`` is what a client gets from the member. ``inspection`` describes its host, and is None if the
    host is off. ``recoverable`` is whether the member can vote again with its current data, and is None if
    that cannot be known.
    """

    cause: Cause
    fault: Fault | None = Fault.REFUSED
    own: HostInspection | None = FINE
    returns: bool | None = True
    verified: int = 0  # openssl's verify code for its certificate
    machine: MachineInfo | None = None

    @property
    def votes(self) -> bool:
        """Whether the member still votes. Its peers do not use the certificate that it shows to clients."""
        return self.fault in (None, Fault.TLS)


def crash(cause: Cause, line: str, returns: bool | None = True) -> Trouble:
    ended = replace(STOPPED, exit_code=2, attempt=5, last_lines=(line,))
    own = replace(FINE, containers=(replace(ended, signatures=find_signatures([line], running=False)),))
    return Trouble(cause, own=own, returns=returns)


TROUBLES = {
    "none": Trouble(Cause.HEALTHY, None),
    "stopped": Trouble(Cause.PROCESS_EXITED, own=replace(FINE, containers=(STOPPED,), kubelet="inactive")),
    "manifest": Trouble(Cause.MANIFEST_MISSING, own=replace(FINE, containers=(STOPPED,), has_manifest=False)),
    "frozen": Trouble(
        Cause.FROZEN, Fault.SILENT, replace(FINE, containers=(replace(RUNS, process_state="T"),))
    ),
    "hung": Trouble(Cause.HUNG, Fault.SILENT),
    "starting": Trouble(Cause.STARTING, own=replace(FINE, containers=(replace(RUNS, started=NOW - 5),))),
    "defragmenting": Trouble(
        Cause.DEFRAGMENTING,
        Fault.SILENT,
        replace(FINE, data=DataDirectoryInfo("/d", True, MIB, 1, NOW - 2, NOW - 40)),
    ),
    "disk full": Trouble(
        Cause.DISK_FULL, own=replace(FINE, containers=(STOPPED,), disk=DiskSpace("/var", 100 * MIB, 0))
    ),
    "expired": Trouble(Cause.CERTIFICATE_EXPIRED, Fault.TLS, verified=10),
    "untrusted": Trouble(Cause.CERTIFICATE_UNTRUSTED, Fault.TLS, verified=20),
    "kubelet": Trouble(Cause.KUBELET_STOPPED, None, replace(FINE, kubelet="inactive")),
    "clock": Trouble(Cause.CLOCK_SKEW, None, replace(FINE, clock_offset=90.0)),
    "port": crash(Cause.PORT_TAKEN, "listen tcp 0.0.0.0:2380: bind: address already in use"),
    "memory": crash(Cause.OUT_OF_MEMORY, "fatal error: runtime: out of memory"),
    "file system": crash(Cause.FILESYSTEM_ERROR, "read member/snap/db: input/output error", None),
    "panic": crash(Cause.CRASH_LOOP, "panic: runtime error: invalid memory address or nil pointer", None),
    "wal": crash(Cause.DATA_DAMAGED, "walpb: crc mismatch", False),
    "wal missing": crash(Cause.DATA_DAMAGED, "wal: file not found", False),
    "snap": crash(Cause.DATA_DAMAGED, "failed to recover v3 backend from snapshot", False),
    "db": crash(Cause.DATA_DAMAGED, "panic: freepages: failed to get all reachable pages", False),
    "wiped": crash(Cause.DATA_WIPED, "member a3 has already been bootstrapped", False),
    "diverged": crash(Cause.DIVERGED, "found data inconsistency with peers", False),
    "removed": crash(Cause.REMOVED, "the member has been permanently removed from the cluster", False),
    "off": Trouble(Cause.NODE_DOWN, Fault.SILENT, None, None),
    "machine gone": Trouble(
        Cause.MACHINE_GONE, Fault.SILENT, None, False, machine=MachineInfo("m", "Failed")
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
class Situation:
    """A combination of faults, given as keys of the tables above.

    masternode1 is the leader, and is healthy unless it is in ``slow_members``. ``learner`` adds a learner
    that never started.
    """

    second: str = "none"
    third: str = "none"
    alarm: str = "none"
    update: str = "none"
    reach: AccessMethod = AccessMethod.SSH
    learner: bool = False
    slow: tuple[int, ...] = ()  # numbers of the members with high latency

    @property
    def troubles(self) -> dict[int, Trouble]:
        return {1: TROUBLES["none"], 2: TROUBLES[self.second], 3: TROUBLES[self.third]}

    @property
    def quorum(self) -> bool:
        return sum(one.votes for one in self.troubles.values()) >= 2


class TroubledWorld(FakeWorld):
    """Without a quorum the API is down, so that only SSH reaches the hosts."""

    def __init__(self, situation: Situation) -> None:
        self.situation = situation
        self.reach = situation.reach if situation.quorum else AccessMethod.SSH
        super().__init__(self._build_view(), *(_make_runner(f"masternode{n}") for n in (1, 2, 3)))

    def _build_view(self) -> ClusterView:
        situation, troubles = self.situation, self.situation.troubles
        members = (*(member(n) for n in troubles), *([LEARNER] if situation.learner else []))
        return healthy(
            members=Reading(MemberList(0xC1, members, 0xA1), NOW - 1),
            endpoints=tuple(self._build_endpoint(n, one) for n, one in troubles.items()),
            hosts=tuple(self._build_host(n, one) for n, one in troubles.items()),
            api=self._build_api() if situation.quorum else Reading(problem=SILENT),
        )

    def _build_endpoint(self, number: int, trouble: Trouble) -> EndpointView:
        if trouble.fault is not None:
            failed = gone(number, trouble.fault)
            return replace(failed, status=replace(failed.status, failing_since=NOW - 600))
        if not self.situation.quorum:
            return leaderless(number)
        found = endpoint(
            number, status=Reading(status(number, errors=ALARMS[self.situation.alarm]), NOW - 0.5)
        )
        return replace(found, serializable=LATE, diskless=LATE) if number in self.situation.slow else found

    def _build_host(self, number: int, trouble: Trouble) -> HostView:
        found = host(number, access_method=self.reach)
        return found if trouble.own else replace(found, link=Reading(0.001, NOW - 600, SILENT, NOW - 600))

    def _build_api(self) -> Any:
        update, named = (
            self.situation.update,
            {f"masternode{n}": t for n, t in self.situation.troubles.items()},
        )
        nodes = [NodeFacts(name, "192.168.50.1", one.own is not None) for name, one in named.items()]
        if update not in ("none", "rollout"):
            nodes[2] = replace(nodes[2], update=NodeUpdate(update), cordoned=True)
        failed = [f"{name} is unhealthy" for name, one in named.items() if one.fault]
        failed += ["NAME-PENDING-192.168.50.18 has not started"] * self.situation.learner
        listed = 3 + self.situation.learner
        well = listed - len(failed)
        return api(
            nodes=tuple(nodes),
            pods=tuple(
                PodFacts(f"etcd-{name}", name, 3 if t.fault else 4, 4, "Running") for name, t in named.items()
            ),
            operators=tuple(
                OperatorFacts(name, True, update == "rollout", False) for name in CONTROL_PLANE_OPERATORS
            ),
            member_report=OperatorMemberReport(
                well, listed, ", ".join([f"{well} of {listed} members are available", *failed])
            ),
        )

    def probe_member(self, member_id: int, on_progress: object) -> MemberProbeResult:
        troubles = self.situation.troubles
        name, trouble = f"masternode{member_id - 0xA0}", troubles.get(member_id - 0xA0)
        if trouble is None:
            return MemberProbeResult(NOW, duration=0.5)
        tried = ConnectionAttempt("", Port.CLIENT, f"{name}:2379", connected=True, health=HealthResponse(200))
        if trouble.fault is not None:
            connected = trouble.own is not None and trouble.fault is not Fault.REFUSED
            tried = replace(
                tried, connected=connected, health=None, problem=Problem(trouble.fault, "Failed.")
            )
        if trouble.verified:
            shown = ServerCertificate(f"CN = {name}", "CN = somebody", NOW - 9000, NOW - 3600, (name,))
            tried = replace(tried, certificate=shown, verify_code=trouble.verified)
        tries = tuple(replace(tried, host=f"masternode{n}") for n, one in troubles.items() if one.own)
        own = trouble.own and replace(
            trouble.own, name=name, hostname=name, has_host_access=self.reach.has_host_access
        )
        return MemberProbeResult(
            NOW, tries, own, None if own else SILENT, duration=0.5, machine=trouble.machine
        )

    def get_api_client(self) -> Any:
        return _Api(self.situation.quorum)

    def read_position(self, runner: FakeRunner, sudo: object, folder: str) -> DatabaseOnDisk:
        """The database is readable whatever else is damaged: the worst case for the advice on a restore."""
        trouble = self.situation.troubles[int(runner.host[-1])]
        if trouble.own is None:
            raise Unreachable(f"{runner.host} does not answer.")
        if trouble.cause is Cause.DATA_WIPED:
            raise NotFound("There is no database.")
        return DatabaseOnDisk(DataPosition(1000, 900, 7, (0xA1, 0xA2, 0xA3)), MIB, NOW - 600)


@dataclass
class _Api:
    """An API in which every object exists and has a UID, and every rollout has finished."""

    up: bool

    def get(self, path: str) -> dict[str, Any]:
        if not self.up:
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
