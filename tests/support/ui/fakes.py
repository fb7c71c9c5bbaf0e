"""Fake cluster and procedures for the user interface tests, with views of the real model."""

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import EtcdTuiError, HostKeyUnknown, NotAllowed
from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.invariants.observations import MemberProgress, RaftPosition
from etcdtui.model.cluster.measurements.latency import LatencySeries, ReadTimes
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.platform import (
    Certificate,
    DiskSpace,
    HostFacts,
    NodeFacts,
    OperatorMemberReport,
    PodFacts,
)
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.storage.database_usage import SpaceUsage
from etcdtui.model.cluster.storage.key_hashes import HashComparison, compare_key_hashes
from etcdtui.model.cluster.view import ClusterView, EndpointTransport, EndpointView, HostView
from etcdtui.model.membership.members import DiskMetrics, EndpointStatus, Member, MemberList, Timing
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.model.space.inventory import KeyInventory
from etcdtui.monitoring.command_log import CommandRecord
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.abandoning import AbandonedWork
from etcdtui.procedures.engine.events import Event, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Gate, HostCommand, HostJob, Procedure, Step
from etcdtui.procedures.gather.gather import SavedArchive
from etcdtui.procedures.interruptions import UnclearRun
from etcdtui.procedures.journal import report_files
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.replace.guard_reminder import GuardReminder
from etcdtui.procedures.reports import incident
from etcdtui.procedures.reports.history.entry import HistoryEntry
from etcdtui.procedures.reports.history.run_entries import list_run_entries
from etcdtui.procedures.reports.incident import Incident
from etcdtui.procedures.restore import plan, quorum_plan
from etcdtui.procedures.restore.options import RestoreOptions, build_restore_options
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.surveying.survey import Survey
from etcdtui.procedures.restore.surveying.survey_data import SurveyProgress, SurveyProgressCallback
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.support.clusters.api_facts import (
    change_facts,
    make_platform_facts,
    with_facts,
)
from tests.support.logs.fake_reader import FakeLogReader
from tests.support.procedures.fakes import FakeDecision
from tests.support.procedures.unchecked import UncheckedProcedure
from tests.support.waiting import HANG_SECONDS

NOW = 1_795_417_200.0  # 2026-11-23 07:00:00 UTC
MIB = 1024 * 1024
DAY = 86400
CLUSTER_ID = 0x5DC0FFEE


def make_latency_series(base: float, count: int = 60) -> LatencySeries:
    """Constant samples that vary slightly around ``base`` seconds."""
    return LatencySeries(tuple(base * (1 + ((n * 7) % 5 - 2) * 0.12) for n in range(count)))


def make_backup_files(
    host: str, days: Sequence[int], *, directory: str = "/home/core/assets/backup"
) -> list[ListedFile]:
    files = []
    for day in days:
        stamp = f"2026-11-{day:02d}_020000"
        for name, size in (
            (f"snapshot_{stamp}.db", 92 * MIB + 32),
            (f"static_kuberesources_{stamp}.tar.gz", 71_680),
        ):
            files.append(ListedFile(host, directory, name, size, NOW - (23 - day) * DAY - 5 * 3600))
    return files


def make_host_facts(name: str, days: Sequence[int] = ()) -> HostFacts:
    return HostFacts(
        hostname=name,
        clock_offset=0.004,
        data_disk=DiskSpace("/var/lib/etcd", 120 * 1024 * MIB, 80 * 1024 * MIB, 60_000_000),
        backup_disk=DiskSpace("/home/core", 120 * 1024 * MIB, 80 * 1024 * MIB, 60_000_000),
        manifests=("etcd-pod.yaml", "kube-apiserver-pod.yaml"),
        certificates=(
            Certificate("/etc/kubernetes/static-pod-resources/etcd-certs/peer.crt", NOW + 900 * DAY),
        ),
        backup_directory="/home/core/assets/backup",
        backups=tuple(make_backup_files(name, days)),
        has_backup_script=True,
        etcdctl="path",
        openssl=True,
    )


def make_status(
    member_id: int, *, leader: int = 0xA1, version: str = "3.5.14", applied: int = 18_442_107
) -> EndpointStatus:
    return EndpointStatus(
        CLUSTER_ID,
        member_id,
        version,
        92 * MIB,
        61 * MIB,
        leader,
        7,
        18_442_107,
        applied,
        18_003_551,
        quota=8192 * MIB,
    )


def make_healthy_view(
    names: Sequence[str] = ("masternode1", "masternode2", "masternode3"), *, now: float = NOW
) -> ClusterView:
    """All members are healthy; the first is the leader."""
    members = tuple(
        Member(0xA1 + n, name, (f"https://10.0.0.{n + 1}:2380",), (f"https://10.0.0.{n + 1}:2379",))
        for n, name in enumerate(names)
    )
    endpoints = tuple(
        EndpointView(
            member.client_urls[0],
            member.id,
            Reading(make_status(member.id), now - 0.4),
            Reading(ReadTimes(0.0019, 0.0008, 0.012), now - 0.4),
            make_latency_series(0.0019 + n * 0.0004),
            make_latency_series(0.0007),
            Reading(DiskMetrics(0.0041 - n * 0.0002, 0.007, 0.002, 3, 8192 * MIB, 600.0), now - 4),
            EndpointTransport.PIPE,
            progress=MemberProgress((RaftPosition(1, 1, 1), RaftPosition(2, 2, 2)), now - 3600),
        )
        for n, member in enumerate(members)
    )
    days = {0: (23, 22, 21), 1: (22,)}
    hosts = tuple(
        HostView(
            name,
            f"10.0.0.{n + 1}",
            name,
            Reading(0.012, now - 1),
            Reading(make_host_facts(name, days.get(n, ())), now - 6),
        )
        for n, name in enumerate(names)
    )
    return ClusterView(
        "prod",
        now,
        Reading(MemberList(CLUSTER_ID, members, members[0].id), now - 0.4),
        endpoints,
        hosts,
        Reading(make_api_facts(names), now - 3),
        True,
        query_host=names[0],
        query_host_count=len(names),
        started=now - 3600,
    )


def make_api_facts(names: Sequence[str]) -> PlatformFacts:
    return make_platform_facts(
        version="4.16.3",
        cluster_id="8f1c",
        nodes=tuple(NodeFacts(name, f"10.0.0.{n + 1}", True) for n, name in enumerate(names)),
        pods=tuple(PodFacts(f"etcd-{name}", name, 4, 4, "Running") for name in names),
        member_report=OperatorMemberReport(
            len(names), len(names), f"{len(names)} members are available", NOW - 4000
        ),
    )


def with_endpoint(view: ClusterView, index: int, **changes: object) -> ClusterView:
    endpoints = list(view.endpoints)
    endpoints[index] = replace(endpoints[index], **changes)  # type: ignore[arg-type]
    return replace(view, endpoints=tuple(endpoints))


def with_unresponsive_member(
    view: ClusterView, index: int, *, fault: Fault = Fault.SILENT, seconds: float = 12.0
) -> ClusterView:
    """One member has not responded for some seconds."""
    name = view.hosts[index].name
    problem = SourceFailure(
        fault,
        f"{name}: no answer on 10.0.0.{index + 1}:2379 within 3 s.",
        "The process may be frozen or starved: look at its pod and its disk.",
    )
    endpoint = view.endpoints[index]
    since = view.now - seconds
    lost = LatencySeries((*endpoint.linearizable.samples[:-12], *(None,) * 12))
    return with_endpoint(
        view,
        index,
        status=Reading(endpoint.status.value, since, problem, since),
        reads=Reading(endpoint.reads.value, since, problem, since),
        linearizable=lost,
        serializable=lost,
    )


def make_member_down_view() -> ClusterView:
    view = with_unresponsive_member(make_healthy_view(), 2, fault=Fault.REFUSED)
    api = view.api.value
    assert api is not None
    pods = (
        *api.pods[:2],
        PodFacts("etcd-masternode3", "masternode3", 2, 4, "Running", 5, "CrashLoopBackOff"),
    )
    return replace(view, api=Reading(change_facts(api, pods=pods), view.now - 3))


def make_reported_member_down_view() -> ClusterView:
    """The operator has noticed the failure too, so the member can be replaced."""
    view = make_member_down_view()
    report = OperatorMemberReport(2, 3, "2 of 3 members are available, masternode3 is unhealthy", NOW - 5)
    return with_facts(view, member_report=report)


def make_slow_disk_view() -> ClusterView:
    """The third member has a slow disk."""
    view = make_healthy_view()
    return with_endpoint(
        view,
        2,
        status=Reading(make_status(0xA3, applied=18_442_095), view.now - 0.4),
        linearizable=make_latency_series(0.18),
        serializable=make_latency_series(0.15),
        diskless=make_latency_series(0.001),
        metrics=Reading(
            DiskMetrics(0.812, 0.040, 0.002, 3, 8192 * MIB, 600.0, fsync=Timing(900, 0.3, 0.812)),
            view.now - 4,
        ),
    )


def make_no_quorum_view() -> ClusterView:
    """Two of three members are down; the third responds, but cannot confirm reads."""
    view = with_unresponsive_member(
        with_unresponsive_member(make_healthy_view(), 1, fault=Fault.REFUSED), 2, fault=Fault.REFUSED
    )
    leaderless = replace(make_status(0xA1, leader=0), errors=("etcdserver: no leader",))
    problem = SourceFailure(
        Fault.NO_QUORUM_READ, "masternode1 answers, but cannot confirm a read with the others."
    )
    failed_api = Reading(
        view.api.value, view.now - 40, SourceFailure(Fault.SILENT, "The API gives no answer."), view.now - 30
    )
    return replace(
        with_endpoint(
            view,
            0,
            status=Reading(leaderless, view.now - 0.4),
            reads=Reading(None, view.now - 9, problem, view.now - 9),
            linearizable=LatencySeries((*make_latency_series(0.0019).samples[:-9], *(None,) * 9)),
        ),
        api=failed_api,
    )


def make_etcdctl_view(indexes: Sequence[int] = (0, 1, 2)) -> ClusterView:
    """The query host has no openssl: etcdctl queries these members."""
    view = make_healthy_view()
    for index in indexes:
        view = with_endpoint(
            view,
            index,
            transport=EndpointTransport.ETCDCTL,
            reads=Reading(ReadTimes(0.0431, None), view.now - 2),
            linearizable=LatencySeries(),
            serializable=LatencySeries(),
            metrics=Reading(),
        )
    first = replace(view.hosts[0], missing_tools=("there is no openssl",))
    return replace(view, hosts=(first, *view.hosts[1:]))


def make_stale_view() -> ClusterView:
    """The API and the first host have not responded for some minutes; etcd
    is healthy as seen from the second."""
    view = make_healthy_view()
    api_problem = SourceFailure(Fault.SILENT, "The API gives no answer.")
    host_problem = SourceFailure(Fault.SILENT, "masternode1 does not answer: no echo within 1.2 s.")
    api = Reading(view.api.value, view.now - 240, api_problem, view.now - 230)
    hosts = list(view.hosts)
    hosts[0] = replace(
        hosts[0],
        link=Reading(0.012, view.now - 240, host_problem, view.now - 230),
        facts=Reading(hosts[0].facts.value, view.now - 240, host_problem, view.now - 230),
    )
    return replace(view, api=api, hosts=tuple(hosts), query_host="masternode2")


def make_unknown_key_view(key: HostKeyUnknown, index: int = 0) -> ClusterView:
    """One host has an SSH key that is not confirmed yet."""
    view = make_healthy_view()
    problem = SourceFailure(Fault.HOST_KEY, key.message, key.hint, host_key=key.fingerprint)
    hosts = list(view.hosts)
    hosts[index] = replace(hosts[index], link=Reading(None, None, problem, view.now - 20), facts=Reading())
    return replace(view, hosts=tuple(hosts), query_host=hosts[index - 1].name)


def make_api_only_view() -> ClusterView:
    """No host responds over SSH, but the API does."""
    view = make_healthy_view()
    problem = SourceFailure(
        Fault.LOGIN, "masternode1 does not let core in: Permission denied (publickey).", "Load the key."
    )
    hosts = tuple(
        replace(host, link=Reading(None, None, problem, view.now - 20), facts=Reading())
        for host in view.hosts
    )
    endpoints = tuple(EndpointView(endpoint.url, endpoint.member_id) for endpoint in view.endpoints)
    return replace(view, hosts=hosts, endpoints=endpoints, query_host="")


def make_startup_view() -> ClusterView:
    return ClusterView("prod", NOW, api_configured=True, started=NOW - 1)


HOSTILE_TEXTS = (
    "[/red]",
    "\x1b[2J\x1b[H",
    "https://[fd00::1]:2379",
    "x" * 4096,
    "主节点一號",
    "🦊🔥e\u0301",
    "\u202egnp.exe\u202c",
    "[link=file:///etc/passwd]click[/link]",
)


def make_hostile_view() -> ClusterView:
    """Return a view with hostile text in every possible field."""
    view = make_healthy_view(HOSTILE_TEXTS)
    endpoints = []
    for n, endpoint in enumerate(view.endpoints):
        hostile = HOSTILE_TEXTS[n]
        assert endpoint.status.value is not None
        hostile_status = replace(endpoint.status.value, version=hostile, errors=(hostile,))
        endpoints.append(
            replace(endpoint, status=Reading(hostile_status, view.now - 0.4))
            if n % 2
            else replace(
                endpoint,
                status=Reading(
                    hostile_status,
                    view.now - 9,
                    SourceFailure(Fault.UNEXPECTED_RESPONSE, hostile, hostile),
                    view.now - 9,
                ),
            )
        )
    hosts = tuple(
        replace(
            host,
            address=hostile,
            facts=Reading(
                replace(
                    make_host_facts(hostile),
                    manifests=HOSTILE_TEXTS,
                    backups=tuple(make_backup_files(hostile, (3 + n,), directory=f"/b/{hostile}")),
                ),
                view.now - 6,
            ),
        )
        for n, (host, hostile) in enumerate(zip(view.hosts, HOSTILE_TEXTS, strict=True))
    )
    api = view.api.value
    assert api is not None
    pods = tuple(
        replace(pod, name=hostile, phase=hostile, waiting=hostile)
        for pod, hostile in zip(api.pods, HOSTILE_TEXTS, strict=True)
    )
    return replace(
        view,
        name=HOSTILE_TEXTS[0],
        endpoints=tuple(endpoints),
        hosts=hosts,
        api=Reading(change_facts(api, version=HOSTILE_TEXTS[2], pods=pods), view.now - 3),
    )


@dataclass
class FakeCluster:
    """Returns the given view and records calls."""

    current_view: ClusterView
    colour: str = "red"
    read_only: bool = False
    # run_etcdctl_health, probe_member and close block until it is set
    hang: threading.Event | None = None
    inventory: KeyInventory | EtcdTuiError = field(
        default_factory=lambda: KeyInventory(SpaceUsage(0, 0, ()), {})
    )
    health: tuple[str, str, str] | EtcdTuiError = (
        "masternode1",
        "source /etc/kubernetes/static-pod-resources/etcd-certs/configmaps/etcd-scripts/etcd-common-tools\n"
        "source /etc/kubernetes/static-pod-resources/etcd-certs/configmaps/etcd-scripts/etcd.env\n"
        "etcdctl endpoint health",
        "https://10.0.0.1:2379 is healthy: successfully committed proposal: took = 9.1ms\n"
        "https://10.0.0.2:2379 is healthy: successfully committed proposal: took = 10.4ms\n"
        "https://10.0.0.3:2379 is unhealthy: failed to commit proposal: context deadline exceeded [/red]\n"
        "exit 1",
    )
    probe: MemberProbeResult = field(default_factory=lambda: MemberProbeResult(started_at=NOW, duration=0.4))
    partial_probe: MemberProbeResult | None = None
    log: list[CommandRecord] = field(default_factory=list)
    keys: list[HostKeyUnknown] = field(default_factory=list)
    log_reader: FakeLogReader = field(default_factory=FakeLogReader)
    calls: list[str] = field(default_factory=list)
    on_change: Callable[[], None] = lambda: None

    @property
    def name(self) -> str:
        return self.current_view.name

    def start(self, on_change: Callable[[], None]) -> None:
        self.calls.append("start")
        self.on_change = on_change

    def view(self) -> ClusterView:
        return replace(self.current_view, read_only=True) if self.read_only else self.current_view

    def refresh(self) -> None:
        self.calls.append("refresh")

    def set_history_span(self, seconds: float) -> None:
        self.calls.append(f"history {seconds:g}")

    def run_etcdctl_health(self) -> tuple[str, str, str]:
        self.calls.append("health")
        if self.hang is not None:
            self.hang.wait(HANG_SECONDS)
        if isinstance(self.health, EtcdTuiError):
            raise self.health
        return self.health

    def take_inventory(
        self, progress: Callable[[str, int, int], None], cancelled: Callable[[], bool]
    ) -> KeyInventory:
        self.calls.append("space")
        if isinstance(self.inventory, EtcdTuiError):
            raise self.inventory
        return self.inventory

    @property
    def config(self) -> ClusterConfig:
        return ClusterConfig(self.name, read_only=self.read_only)

    def make_log_reader(self) -> FakeLogReader:
        return self.log_reader

    def collect_profile(self) -> None:
        pass

    def read_audit(self) -> None:
        self.calls.append("audit")

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None]
    ) -> MemberProbeResult:
        self.calls.append(f"probe {member_id:x}")
        if self.partial_probe is not None:
            on_progress(self.partial_probe)
        if self.hang is not None:
            self.hang.wait(HANG_SECONDS)
        return self.probe

    def command_log(self) -> Sequence[CommandRecord]:
        return tuple(self.log)

    def unknown_host_keys(self) -> Sequence[HostKeyUnknown]:
        return tuple(self.keys)

    def trust(self, key: HostKeyUnknown) -> None:
        self.calls.append(f"trust {key.fingerprint}")
        self.keys.remove(key)

    def close(self) -> None:
        self.calls.append("close")
        if self.hang is not None:
            self.hang.wait(HANG_SECONDS)


def make_backup_plan(*, phrase: bool = False, **changes: object) -> Procedure:
    """``changes`` apply to the step that takes the backup."""
    gate = (
        Gate(GateKind.PHRASE, "prod", "This writes 92M to masternode2.")
        if phrase
        else Gate(GateKind.CONFIRM, prompt="Take the backup on masternode2 now?")
    )
    procedure = UncheckedProcedure(
        "backup",
        "backup-20261123-070000-abcd",
        "prod",
        "Backup of prod",
        FakeDecision(),
        (
            Step(
                "check",
                "Check that a backup makes sense now",
                "A backup of a cluster without a leader is worth nothing.",
            ),
            Step(
                "take",
                "Take the backup",
                "cluster-backup.sh saves the snapshot and the static pod resources that belong to it.",
                HostJob(
                    ("sudo", "-n", "/usr/local/bin/cluster-backup.sh", "/home/core/assets/backup"),
                    expected_bytes=92 * MIB,
                ),
                "masternode2",
                gate=gate,
                cancel_note="Stops the script on masternode2 and removes what it has written so far.",
            ),
            Step(
                "verify",
                "Verify both files",
                "A backup counts only once its files were looked at.",
                HostCommand(("sudo", "-n", "stat", "-c", "%n %s", "/home/core/assets/backup")),
                "masternode2",
            ),
        ),
        ("masternode2 is a follower, well, and has 80G free.", "The leader masternode1 is left alone."),
        (("From", "masternode2 (follower)"), ("To", "this machine and “nexus”"), ("Size", "about 92M")),
        action="Back up",
        noun="backup",
    )
    check, take, verify = procedure.steps
    return replace(procedure, steps=(check, replace(take, **changes), verify))


@dataclass
class FakeHandle:
    emit: Callable[[Event], None]
    answers: list[UserAnswer] = field(default_factory=list)
    cancelled: bool = False
    is_running: bool = True

    def answer(self, answer: UserAnswer) -> None:
        self.answers.append(answer)

    def cancel(self) -> None:
        self.cancelled = True

    def leave(self) -> None:
        self.emit(Finished(Ending.STOPPED, "Left the run."))


@dataclass
class FakeInterruptedRun:
    message: str = "A backup of prod was interrupted 14 minutes ago at step 2 of 3 (take the backup)."
    current_state: str = "The job has ended with exit code 0; both files are there."
    state_from_record: bool = False
    other_step: str = ""
    abandoned_work: AbandonedWork = field(default_factory=AbandonedWork)
    details: tuple[str, ...] = ("07:00:01 started", "07:00:02 step take: running")
    id: str = "backup-1"
    can_undo: bool = False
    holds_lock: bool = False
    takeover_phrase: str = ""


@dataclass
class FakeProcedures:
    """Plans one backup; the test simulates the engine through ``handle.emit``."""

    planned: Procedure = field(default_factory=make_backup_plan)
    refusal: NotAllowed | None = None
    interrupted_runs: list[FakeInterruptedRun] = field(default_factory=list)
    completed_steps: list[StepChanged] = field(default_factory=list)  # steps settled by an earlier run
    handle: FakeHandle | None = None
    started: list[Procedure] = field(default_factory=list)
    abandoned: list[tuple[str, str]] = field(default_factory=list)
    closed: bool = False
    requests: list[object] = field(default_factory=list)  # requests for plans, and other lookups
    guard_reminders: list[GuardReminder] = field(default_factory=list)
    hashes: HashComparison | EtcdTuiError = field(default_factory=lambda: compare_key_hashes(0, ()))
    hang: threading.Event | None = None  # compare_hashes blocks until it is set
    journal: list[RunRecord] | EtcdTuiError = field(default_factory=list)
    report_directory: Path | None = None
    survey_result: Survey | EtcdTuiError | None = None
    unfinished_restore: str = ""
    survey_progress: list[SurveyProgress] = field(default_factory=list)
    changes: list[str] = field(default_factory=list)
    restore_to_undo: RunRecord | None = None
    unattributed_runs: list[UnclearRun] = field(default_factory=list)

    def plan(self, request: PlanRequest) -> Procedure:
        self.requests.append(request)
        if self.refusal is not None:
            raise self.refusal
        stamp = "20260921-143000"
        if isinstance(request, RestoreRequest):
            survey, backup, host = request.survey, request.backup, request.host
            return plan.plan_restore(
                survey, lambda name: Layout(), procedure_id="restore-1", stamp=stamp, backup=backup, host=host
            )
        if isinstance(request, QuorumRequest):
            survey, host = request.survey, request.host
            return quorum_plan.plan_quorum_restore(
                survey, lambda name: Layout(), procedure_id="quorum-1", stamp=stamp, host=host
            )
        return self.planned

    def load_restore_options(self, on_progress: SurveyProgressCallback) -> RestoreOptions:
        self.requests.append("load restore options")
        for progress in self.survey_progress:
            on_progress(progress)
        if self.hang is not None:
            self.hang.wait(HANG_SECONDS)
        if isinstance(self.survey_result, EtcdTuiError):
            raise self.survey_result
        assert self.survey_result is not None
        return build_restore_options(self.survey_result, self.unfinished_restore)

    def save_restore_plan(self, cluster: str, text: str) -> Path:
        if self.report_directory is None:
            raise EtcdTuiError("The plan cannot be written into /state on this machine: full.")
        return report_files.save_report(
            self.report_directory, cluster, text, NOW, report_kind="plan", suffix="txt"
        )

    def find_restore_to_undo(self, run_id: str = "") -> RunRecord | None:
        self.requests.append(f"find restore to undo {run_id}".strip())
        return self.restore_to_undo

    def read_run_end(self, run_id: str) -> None:
        return None

    def describe_changes(self, run_id: str) -> Sequence[str]:
        return self.changes

    def list_guard_reminders(self) -> Sequence[GuardReminder]:
        return self.guard_reminders

    def compare_hashes(self) -> HashComparison:
        if self.hang is not None:
            self.hang.wait(HANG_SECONDS)
        if isinstance(self.hashes, EtcdTuiError):
            raise self.hashes
        return self.hashes

    def list_runs(self) -> Sequence[RunRecord]:
        if isinstance(self.journal, EtcdTuiError):
            raise self.journal
        return self.journal

    def list_run_entries(self, *, asks_hosts: bool) -> tuple[HistoryEntry, ...]:
        return list_run_entries(self.list_runs(), (), NOW)

    def save_incident(self, incident_data: Incident) -> Path:
        if self.report_directory is None:
            raise EtcdTuiError("The incident cannot be written into /state on this machine: full.")
        return report_files.save_report(
            self.report_directory,
            incident_data.view.name,
            incident.format_report(incident_data, LogReview(0.0), self.list_run_entries(asks_hosts=True)),
            incident_data.view.now,
        )

    def save_archive(self, incident_data: Incident) -> SavedArchive:
        return SavedArchive(Path("/state/case.tar.gz"), incident_data.view, ["the API (not configured)"])

    def run(self, procedure: Procedure, emit: Callable[[Event], None]) -> FakeHandle:
        self.started.append(procedure)
        self.handle = FakeHandle(emit)
        return self.handle

    def list_interrupted_runs(self) -> Sequence[FakeInterruptedRun]:
        return self.interrupted_runs

    def find_foreign_run(self) -> FakeInterruptedRun | None:
        return None

    def take_over(self, run: FakeInterruptedRun, phrase: str) -> FakeInterruptedRun:
        return FakeInterruptedRun()

    def list_unattributed_runs(self) -> Sequence[UnclearRun]:
        return self.unattributed_runs

    def resume(self, run: FakeInterruptedRun) -> Procedure:
        return self.planned

    def list_completed_steps(self, run: FakeInterruptedRun) -> Sequence[StepChanged]:
        return self.completed_steps

    def abandon(self, run: FakeInterruptedRun, reason: str) -> None:
        self.abandoned.append((run.message, reason))

    def close(self) -> None:
        self.closed = True


def make_events_until_gate() -> list[Event]:
    return [
        StepChanged("check", StepState.RUNNING),
        StepChanged("check", StepState.DONE, "3 of 3 voters are well; masternode1 leads."),
        StepChanged("take", StepState.WAITING, "", (UserChoice.PROCEED, UserChoice.STOP)),
    ]


def make_running_events() -> list[Event]:
    return [
        StepChanged("take", StepState.RUNNING, "The script runs on masternode2."),
        Output(
            "take", "Certificate /etc/kubernetes/x.crt is missing. Checking elsewhere\n[/red] \x1b[2Jfound"
        ),
        Output("take", " latest kube-apiserver: revision-7\n"),
        Progress("take", 12.0, 40 * MIB, "the snapshot"),
    ]


def make_failure_events() -> list[Event]:
    return [
        StepChanged(
            "verify",
            StepState.FAILED,
            "Waited 30 s for both files; saw only the snapshot.",
            (UserChoice.RETRY, UserChoice.WAIT, UserChoice.SKIP, UserChoice.STOP),
        )
    ]


def make_success_events() -> list[Event]:
    return [
        StepChanged("take", StepState.DONE, "Two files, 92M."),
        StepChanged("verify", StepState.DONE, "Both files are there."),
        Finished(Ending.DONE, "Backup 2026-11-23_070000 is on masternode2: 2 files, 92M."),
    ]
