"""Select the host for a backup, and explain what prevents a backup in general or on a particular host."""

from dataclasses import dataclass
from enum import IntEnum, auto

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.health import (
    HealthLevel,
    MemberHealth,
    MemberState,
    advise_on_api_access,
    is_local_clock_wrong,
)
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.cluster.invariants.revisions import compare_revisions
from etcdtui.model.cluster.member_state import MAX_LAG_ENTRIES
from etcdtui.model.cluster.operators.open_items import format_redeployment_command, list_hosts_without_pod
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, DiskSpace, HostFacts
from etcdtui.model.cluster.storage.disk_forecast import MIN_FREE_FRACTION
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import HOST_MAX_AGE_SECONDS, ClusterView, HostView
from etcdtui.model.diagnosis.slowness.next_leader import is_slow_or_overloaded
from etcdtui.model.sources.failures import ACCESS_FAULTS, Fault
from etcdtui.model.sources.unknown import Unknown, UnknownReason, get_seen
from etcdtui.openshift.host.job_directory import JOB_DIRECTORY_REMEDY
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.backup.forced_backup import format_force_command
from etcdtui.text import format_duration, format_milliseconds, format_size, join_with_and, sanitize

RESERVE_BYTES = 100 * 1024 * 1024  # must stay free, in addition to twice the database size
MIN_FREE_INODES = 16
_KUBELET_MOUNT_POINTS = ("/", "/sysroot", "/var")
MAX_CLOCK_OFFSET_SECONDS = 300.0
STABLE_UPTIME_SECONDS = 120.0  # a member counts as stable after this uptime
# This many failures among the recent reads count as an outage. A single read may fail by chance.
OUTAGE_FAILED_READS = 3
RECENT_READ_SAMPLES = 60


@dataclass(frozen=True, slots=True)
class BackupCandidate:
    """A host that can take the backup. ``instability`` is a reason to prefer another host, or empty."""

    host: HostView
    health: MemberHealth
    disk: DiskSpace
    instability: str = ""
    is_arbiter: bool = False
    is_slow: bool = False  # now or from time to time

    @property
    def rank(self) -> tuple[bool, bool, bool, bool, bool, float, int, str]:
        """The sort key; the best candidate sorts first.

        In order of importance: not the arbiter, no alarm, stable, not the leader, not slow, low latency,
        small lag.
        """
        median_latency = _get_median_latency(self)
        # Differences below a millisecond do not count. An unknown latency counts as one second.
        latency_seconds = round(median_latency, 3) if median_latency is not None else 1.0
        lag = self.health.lag or 0
        return (
            self.is_arbiter,
            self.health.state is MemberState.ALARM,
            bool(self.instability),
            self.health.role == "leader",
            self.is_slow,
            latency_seconds,
            lag,
            self.host.name,
        )


def compute_required_bytes(view: ClusterView) -> int:
    """Return the bytes that must be free: twice the largest known database, plus a reserve."""
    sizes = [
        endpoint.status.value.db_size for endpoint in view.endpoints if endpoint.status.value is not None
    ]
    return 2 * max(sizes, default=0) + RESERVE_BYTES


def compute_protected_bytes(facts: HostFacts) -> int:
    """Return the free space that no backup may take, because the kubelet would evict pods.

    A disk that the user has set aside for backups has no such limit.
    """
    disk = _get_backup_disk(facts)
    data_path = facts.data_disk.path if facts.data_disk else ""
    if disk is None or disk.path not in (*_KUBELET_MOUNT_POINTS, data_path):
        return 0
    return int(disk.total * MIN_FREE_FRACTION)


def _get_backup_disk(facts: HostFacts) -> DiskSpace | None:
    """etcd's own pod shows only the data disk, which usually holds the backups, too."""
    return facts.backup_disk if facts.has_host_access else facts.data_disk


def is_member_silent(view: ClusterView, host: str) -> bool:
    rows = (row for row in assess_cluster(view).health.members if row.host and row.host.name == host)
    return any(row.problem and row.problem.fault is Fault.SILENT for row in rows)


def require_backup_possible(view: ClusterView, *, forced: bool = False) -> None:
    """Raise NotAllowed if no host can take a backup now."""
    external_manager = find_external_manager(view)
    if external_manager is not None and external_manager.is_hosted:
        message = f"No backup of {view.name} can be taken from here: {external_manager.reason}."
        raise NotAllowed(message, external_manager.hint, code=Refusal.MANAGED_ELSEWHERE)
    health = assess_cluster(view).health
    if health.level is HealthLevel.NO_QUORUM:
        raise NotAllowed(
            f"{view.name} has no quorum: {health.summary} cluster-backup.sh needs a working cluster.",
            "Before you try anything else, save a copy of /var/lib/etcd/member from every host.",
            code=Refusal.NO_QUORUM,
        )
    if not view.query_host and (advice := advise_on_api_access(view)):
        message = f"Cannot back up {view.name}: this login has no access to etcd."
        raise NotAllowed(message, advice, code=Refusal.NO_ACCESS)
    if health.level is HealthLevel.UNKNOWN or health.is_electing:
        raise NotAllowed(
            f"It is unknown whether {view.name} is healthy: {health.summary}",
            advise_on_connection(view, "Wait until its members are shown, then try again."),
            code=Refusal.STALE_DATA,
        )
    progressing = get_seen(view.platform.progressing_operators, ())  # if unknown, the plan says so
    if progressing and not forced:
        subject = (
            f"operator {progressing[0]} is"
            if len(progressing) == 1
            else f"operators {join_with_and(progressing)} are"
        )
        raise NotAllowed(
            f"The {subject} rolling out a change (Progressing), so a backup taken now may be inconsistent.",
            Advice("Wait for the rollout to finish. If it is stuck, force a backup:", format_force_command()),
            code=Refusal.ROLLOUT_RUNNING,
        )
    if busy_hosts := _list_hosts_taking_backup(view):
        message = (
            f"A backup is already running on {join_with_and(busy_hosts)}. "
            "A second one would only slow etcd down."
        )
        raise NotAllowed(message, "Wait for it to finish.", code=Refusal.BUSY)


def is_rollout_known(view: ClusterView) -> bool:
    return not _list_unreported_operators(view)


def describe_rollout_check(view: ClusterView) -> str:
    """Describe the operators' rollout state in full sentences. Assumes that nothing prevents the backup."""
    operators = view.platform.operators
    of_operators = reason = ""
    if not isinstance(operators, Unknown):
        unreported = _list_unreported_operators(view)
        if not unreported:
            return f"The operators {join_with_and(CONTROL_PLANE_OPERATORS)} are not rolling out anything."
        of_operators = f" of {join_with_and(unreported)}"
    elif operators.reason is UnknownReason.NOT_CONFIGURED:
        reason = " (no API is configured)"
    else:
        reason = f" ({operators.explanation})"
    return (
        f"Could not check whether a rollout{of_operators} is in progress{reason}. Since OpenShift 4.6, "
        "cluster-backup.sh queries the API itself and refuses to run if it gets no answer."
    )


def summarise_rollout_state(view: ClusterView) -> str:
    """Describe the operators' rollout state in a few words."""
    if view.api_gap is not None:
        if view.api_configured:
            return "not checked: the API does not answer"
        return "not checked: no API configured"
    if progressing := get_seen(view.platform.progressing_operators, ()):
        return f"running for {join_with_and(progressing)}"
    missing = _list_unreported_operators(view)
    return f"not checked for {join_with_and(missing)}" if missing else "none running"


def list_unhealthy_members(view: ClusterView) -> list[str]:
    """Return the members that are known not to vote. An alarm or different data is reported separately."""
    rows = assess_cluster(view).health.members
    return [row.member.label for row in rows if not row.is_voting and row.state is not MemberState.UNKNOWN]


def find_installation_time(view: ClusterView) -> float | None:
    """Return when the cluster was installed, or None if the API has not reported it."""
    version = get_seen(view.last_platform.version, None)
    return version.installed if version else None


def describe_skipped_checks(view: ClusterView, host: HostView) -> str:
    """Say if the cluster's age or the host's clock could not be checked. Neither prevents a backup."""
    host_facts = host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS)
    messages = []
    if find_installation_time(view) is None:
        messages.append(f"Could not check whether {view.name} is more than 24 hours old.")
    if host_facts is None or host_facts.clock_offset is None:
        messages.append(f"Could not check whether the clock of {host.name} is correct.")
    return Advice(*messages)


def describe_unhealthy_members(view: ClusterView) -> str:
    """Return a sentence that names the unhealthy members, or "" if there are none.

    Unhealthy members do not prevent a backup, because that is when a backup matters most.
    """
    unhealthy_members = list_unhealthy_members(view)
    if not unhealthy_members:
        return ""
    verb = "is" if len(unhealthy_members) == 1 else "are"
    return f"{join_with_and(unhealthy_members)} {verb} unhealthy."


class HostObstacle(IntEnum):
    """Obstacles that the user can remove, ordered so that the one with the most useful hint comes first."""

    DIFFERENT_DATA = auto()
    PRUNED_REVISION = auto()
    DISK_SPACE = auto()
    ROOT_ACCESS = auto()
    SSH = auto()
    SCRIPT = auto()
    OTHER = auto()


@dataclass(frozen=True, slots=True)
class UnsuitableHost:
    """The reason why a host cannot take the backup."""

    reason: str
    obstacle: HostObstacle = HostObstacle.OTHER
    is_unknown: bool = False  # current data is missing, so the host may well be suitable
    remedy: str = ""  # set if it depends on the host


def assess_backup_source(
    view: ClusterView, host: HostView, layout: Layout, required_bytes: int
) -> BackupCandidate | UnsuitableHost:
    """Assess the host like ``assess_host``, and check that the script can run and has its files."""
    assessment = assess_host(view, host, layout, required_bytes)
    facts = host.facts.value
    if isinstance(assessment, UnsuitableHost) or facts is None:
        return assessment
    if facts.job_directory_fault:
        reason = f"on {host.name}, {facts.job_directory_fault}"
        return UnsuitableHost(reason, HostObstacle.DISK_SPACE, remedy=JOB_DIRECTORY_REMEDY)
    if not facts.pods_without_resources:
        return assessment
    pod = sanitize(facts.pods_without_resources[0])
    return UnsuitableHost(
        f"the revision directory of the static pod {pod} on {host.name} is missing or empty",
        HostObstacle.PRUNED_REVISION,
        remedy=Advice(
            "Force a redeployment, and back up when it has finished:",
            ShellCommand(format_redeployment_command(pod)),
        ),
    )


def assess_host(
    view: ClusterView, host: HostView, layout: Layout, required_bytes: int
) -> BackupCandidate | UnsuitableHost:
    """Return the host as a candidate, or the reason why it is unsuitable."""
    if host.link.problem is not None:
        uses_ssh = host.access_method is AccessMethod.SSH
        transport = "by SSH" if uses_ssh else "through the API"
        reason = f"{host.name} cannot be reached {transport}: {host.link.problem.message.rstrip('.')}"
        return UnsuitableHost(
            reason,
            HostObstacle.SSH if uses_ssh else HostObstacle.OTHER,
            is_unknown=host.link.problem.fault not in ACCESS_FAULTS,
            remedy=advise_on_connection(view, ""),
        )
    if host.link.read_at is None:
        return UnsuitableHost(f"{host.name} has not answered yet", is_unknown=True)
    health = find_member_on_host(view, host)
    if health is None:
        return UnsuitableHost(f"no etcd member is known to run on {host.name}")
    if _has_different_data(view, health):
        reason = f"the member on {host.name} holds different data than the other members"
        return UnsuitableHost(reason, HostObstacle.DIFFERENT_DATA)
    if health.state is MemberState.UNKNOWN:
        return UnsuitableHost(f"the state of the member on {host.name} is unknown", is_unknown=True)
    # An alarm stops writes, not snapshots, and a backup is most important before the repair.
    if not health.is_healthy and health.state is not MemberState.ALARM:
        detail = f": {health.problem.message.rstrip('.')}" if health.problem else ""
        return UnsuitableHost(f"the member on {host.name} is unhealthy ({health.state.value}{detail})")
    if not health.is_current:
        return UnsuitableHost(
            f"the status of the member on {host.name} is {format_duration(health.age)} old", is_unknown=True
        )
    problem = host.facts.problem
    if problem is not None and problem.fault is Fault.LOGIN:
        reason = f"commands cannot be run as root on {host.name}: {problem.message.rstrip('.')}"
        return UnsuitableHost(reason, HostObstacle.ROOT_ACCESS)
    facts = host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS)
    if facts is None:
        detail = f": {problem.message.rstrip('.')}" if problem else ""
        return UnsuitableHost(
            f"there is no current information about the files on {host.name}{detail}", is_unknown=True
        )
    offset = facts.clock_offset  # positive if the host's clock is ahead of the local one
    if offset is not None and abs(offset) > MAX_CLOCK_OFFSET_SECONDS:
        if is_local_clock_wrong(view, facts):
            direction = "behind" if offset > 0 else "ahead"
            return UnsuitableHost(
                f"this machine's clock is {format_duration(abs(offset))} {direction}, "
                "and backup ages depend on it"
            )
        direction = "ahead" if offset > 0 else "behind"
        return UnsuitableHost(
            f"the clock of {host.name} is {format_duration(abs(offset))} {direction}, "
            "and backup names are based on it"
        )
    if facts.has_host_access and not facts.has_backup_script:
        return UnsuitableHost(
            f"{layout.resolve(layout.backup_script)} is not on {host.name}", HostObstacle.SCRIPT
        )
    disk = find_backup_disk(facts, host, layout, required_bytes)
    if isinstance(disk, UnsuitableHost):
        return disk
    instability = _describe_instability(view, health, offset or 0.0)
    if any(host.name in list_hosts_without_pod(view, pod) for pod in CONTROL_PLANE_OPERATORS):
        instability = "it lacks a static pod whose files cluster-backup.sh saves"
    is_slow = is_slow_or_overloaded(view, health)
    return BackupCandidate(host, health, disk, instability, facts.is_arbiter, is_slow)


def _has_different_data(view: ClusterView, health: MemberHealth) -> bool:
    """Return whether the member's revision contradicts the majority, or else a CORRUPT alarm names it."""
    if minority_ids := compare_revisions(view).minority_ids:
        return health.member.id in minority_ids
    return health.status is not None and health.member.id in health.status.corrupt_members


def list_data_warnings(view: ClusterView) -> list[str]:
    """Return a sentence for each invariant that casts doubt on what a backup contains."""
    doubtful = (Invariant.ONE_CLUSTER, Invariant.SAME_REVISION)
    return [
        f"{check.summary}."
        for check in assess_cluster(view).health.invariants
        if check.invariant in doubtful and check.state in (InvariantState.VIOLATED, InvariantState.PENDING)
    ]


def _describe_instability(view: ClusterView, health: MemberHealth, offset: float) -> str:
    """Explain why a member is, or soon will be, less stable than the others. Return "" if it is stable.

    ``offset`` is the clock of its host minus the local clock, in seconds.
    """
    name = health.member.name
    platform = view.platform
    if any(departure.node == name for departure in find_departures(get_seen(platform.nodes, ()))):
        return "its node is about to go down"
    if (pod := get_seen(platform.find_pod_on_node(name), None)) and not pod.is_ready:
        return "its etcd pod is not ready yet"
    lag = health.lag or 0
    if lag > MAX_LAG_ENTRIES:
        return f"it is {lag} entries behind the leader"
    if health.endpoint is None:
        return ""
    metrics = health.endpoint.metrics.value
    if metrics and metrics.started:
        uptime = view.now + offset - metrics.started
        if uptime < STABLE_UPTIME_SECONDS:
            return f"its etcd started only {format_duration(max(0.0, uptime))} ago"
    recent_samples = health.endpoint.serializable.samples[-RECENT_READ_SAMPLES:]
    failed_reads = recent_samples.count(None)  # a failed read has no latency
    return "it was unreachable a moment ago" if failed_reads >= OUTAGE_FAILED_READS else ""


def find_member_on_host(view: ClusterView, host: HostView) -> MemberHealth | None:
    """Return the member that runs on a host. OpenShift names each member after its node."""
    hostname = host.facts.value.hostname if host.facts.value else ""
    names = {name for name in (host.node, host.name, hostname) if name}
    rows = (row for row in assess_cluster(view).health.members if view.is_name_owner(row.member))
    return next((row for row in rows if row.member.name in names), None)


def explain_host_choice(
    best: BackupCandidate, others: list[BackupCandidate], required_bytes: int, directory: str
) -> list[str]:
    """Return one sentence about the chosen host, and one about each other suitable host."""
    role = best.health.role or "member"
    condition = "healthy"
    if best.is_slow:
        condition = "slow" if best.health.state is MemberState.SLOW else "recently slow or overloaded"
    space_text = (
        f"{format_size(best.disk.free)} free on {best.disk.path} for {directory}, "
        f"{format_size(required_bytes)} needed"
    )
    ranked = sorted(others, key=lambda candidate: candidate.rank)
    return [
        f"{best.host.name} is chosen: a {condition} {role} that is responding; {space_text}.",
        *(
            f"{other.host.name} would also work, but {_describe_disadvantage(other, best)}."
            for other in ranked
        ),
    ]


def _describe_disadvantage(other: BackupCandidate, best: BackupCandidate) -> str:
    """Return a clause that says why ``other`` was not chosen instead of ``best``."""
    if other.is_arbiter and not best.is_arbiter:
        return "it is the arbiter, which has no API server resources for cluster-backup.sh to save"
    if other.instability and not best.instability:
        return other.instability
    if other.health.role == "leader" and best.health.role != "leader":
        return "it is the leader, which is the busiest member"
    if other.is_slow and not best.is_slow:
        is_slow_now = other.health.state is MemberState.SLOW
        return "it is slow" if is_slow_now else "it has been slow or overloaded recently"
    other_latency = _get_median_latency(other)
    best_latency = _get_median_latency(best)
    if (
        other_latency is not None
        and best_latency is not None
        and round(other_latency, 3) > round(best_latency, 3)
    ):
        return (
            f"it answers more slowly ({format_milliseconds(other_latency)} ms, "
            f"{best.host.name} {format_milliseconds(best_latency)} ms)"
        )
    return f"{best.host.name} is just as good"


def _get_median_latency(candidate: BackupCandidate) -> float | None:
    endpoint = candidate.health.endpoint
    return endpoint.linearizable.percentile(0.5) if endpoint else None


def find_backup_disk(
    facts: HostFacts, host: HostView, layout: Layout, required_bytes: int
) -> DiskSpace | UnsuitableHost:
    """Return the disk for the backup if it has enough space, or the reason why the host is unsuitable."""
    directory = layout.resolve(layout.backups)
    disk = _get_backup_disk(facts)
    if disk is None:
        return UnsuitableHost(f"the free disk space for {directory} on {host.name} is unknown")
    shortage = f"{host.name} has only {format_size(disk.free)} free on {disk.path} for {directory}"
    if disk.free < required_bytes:
        reason = f"{shortage}, but {format_size(required_bytes)} is needed"
        return UnsuitableHost(reason, HostObstacle.DISK_SPACE)
    # The backup itself takes half of what is required.
    if disk.free < (needed_bytes := compute_protected_bytes(facts) + required_bytes // 2):
        reason = f"{shortage}, but {format_size(needed_bytes)} is needed so that the kubelet evicts no pods"
        return UnsuitableHost(reason, HostObstacle.DISK_SPACE)
    if disk.inodes_free is not None and disk.inodes_free < MIN_FREE_INODES:
        reason = f"the filesystem {disk.path} on {host.name} has run out of inodes"
        return UnsuitableHost(reason, HostObstacle.DISK_SPACE)
    return disk


def _list_hosts_taking_backup(view: ClusterView) -> list[str]:
    """List the hosts on which a backup is being taken, each with its job ID if there is one."""
    label_by_host = {host: host for host, _ in view.backups_in_progress}
    for host in view.hosts:
        facts = host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS)
        jobs = [job for job in facts.running_jobs if job.startswith("backup-")] if facts is not None else []
        if jobs:
            label_by_host[host.name] = f"{host.name} (as the job {sanitize(jobs[0], 100)})"
    return [label_by_host[name] for name in sorted(label_by_host)]


def _list_unreported_operators(view: ClusterView) -> tuple[str, ...]:
    reported = {operator.name for operator in get_seen(view.platform.operators, ())}
    return tuple(name for name in CONTROL_PLANE_OPERATORS if name not in reported)
