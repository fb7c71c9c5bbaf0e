"""Everything that is known about one cluster at one instant. Each part has its own age and failure.

``members`` may be a provisional list from a configuration, whose IDs are placeholders. So that those are
never taken for facts, rules compare IDs and counts through ``member_list``, which is unknown in that case.
Output shows ``Member.listed_id``.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import lru_cache
from typing import TYPE_CHECKING

from etcdtui.guidance.hints import DASHBOARD_HINTS, HintStyle
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.copy_readings import CopyReading
from etcdtui.model.backups.grouping import apply_readings, group_copies_into_backups
from etcdtui.model.backups.host_files import BackupSet, ListedFile, group_files_into_sets, parse_stamp
from etcdtui.model.backups.listing import WRITE_IDLE_SECONDS
from etcdtui.model.backups.locations import Backup, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.time_taken import HostClock
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.api_needs import ApiNeeds, find_api_needs
from etcdtui.model.cluster.api_route import ApiRoute
from etcdtui.model.cluster.identity_key import IdentityKey, cache_per_view
from etcdtui.model.cluster.invariants.api_caches import CacheSurvey
from etcdtui.model.cluster.invariants.observations import MemberProgress, NetworkSurvey
from etcdtui.model.cluster.lock import Lock, get_first_run_id
from etcdtui.model.cluster.measurements.history import MetricHistory
from etcdtui.model.cluster.measurements.latency import SLOW_FSYNC_SECONDS, LatencySeries, ReadTimes
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.measurements.prometheus_data import PrometheusData
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import DiskMetrics, EndpointStatus, Member, MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.logins import PendingLogin
from etcdtui.model.sources.origin import Origin
from etcdtui.model.sources.pasted_output import PastedOutput
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason, get_seen

if TYPE_CHECKING:
    from etcdtui.model.cluster.measurements.profile import AuditSample, Profile
    from etcdtui.model.cluster.probes.probe import MemberProbeResult

READING_MAX_AGE_SECONDS = 3.5  # how long a reading from a 1 Hz source stays current
ETCDCTL_MAX_AGE_SECONDS = 16.0  # the same for endpoints that etcdctl queries every 5 s
API_MAX_AGE_SECONDS = 35.0
HOST_API_MAX_AGE_SECONDS = 65.0  # the API is read less often through a host
API_SUBJECT = "the API"
METRICS_MAX_AGE_SECONDS = 35.0
HOST_MAX_AGE_SECONDS = 50.0
DEFAULT_MAX_BACKUP_AGE_SECONDS = 24 * 3600.0  # After this long, the latest verified backup is too old.


class EndpointTransport(StrEnum):
    """How an endpoint is queried."""

    NONE = ""
    PIPE = "pipe"  # warm HTTP connection to the gRPC gateway through SSH
    # One etcdctl process per query, which is slower and puts more load on the host.
    ETCDCTL = "etcdctl"


@dataclass(frozen=True, slots=True)
class EndpointView:
    """A client URL with the status of the member behind it."""

    url: str
    member_id: int | None = None
    status: Reading[EndpointStatus] = field(default_factory=Reading)
    reads: Reading[ReadTimes] = field(default_factory=Reading)
    linearizable: LatencySeries = field(default_factory=LatencySeries)
    serializable: LatencySeries = field(default_factory=LatencySeries)
    metrics: Reading[DiskMetrics] = field(default_factory=Reading)
    transport: EndpointTransport = EndpointTransport.NONE
    port: int | None = None  # port of its HTTP gateway, if that is used
    query_host: str = ""  # the query host at the time of its latest response or failure
    gateway_host: str = ""  # its own host, if the gateway is used from there instead of from the query host
    # Recent raft indexes with their times, oldest first.
    raft_index_history: tuple[tuple[float, int], ...] = ()
    # measured only while the member seems slow
    diskless: LatencySeries = field(default_factory=LatencySeries)
    # The process's leader changes and the database sizes with their times, oldest first. Includes earlier
    # runs.
    leader_change_history: tuple[tuple[float, int], ...] = ()
    size_history: tuple[tuple[float, int], ...] = ()
    progress: MemberProgress = field(default_factory=MemberProgress)
    is_latency_paused: bool = False  # our own transfer fills the link, so reads are not sampled

    @property
    def max_age(self) -> float:
        """The number of seconds for which the endpoint's last response stays current."""
        return (
            ETCDCTL_MAX_AGE_SECONDS
            if self.transport is EndpointTransport.ETCDCTL
            else READING_MAX_AGE_SECONDS
        )

    @property
    def health_check_duration(self) -> float | None:
        """How long etcdctl's last health check took, in seconds. It includes TCP and TLS setup, so it is not
        a latency.
        """
        reads = self.reads.value
        return reads.linearizable if self.transport is EndpointTransport.ETCDCTL and reads else None


@dataclass(frozen=True, slots=True)
class HostView:
    """A control plane host. ``link`` is the round trip over the current access method, in seconds."""

    name: str
    address: str
    node: str = ""  # its node name, once known
    link: Reading[float] = field(default_factory=Reading)
    facts: Reading[HostFacts] = field(default_factory=Reading)
    # A message for each tool that this host lacks for querying etcd.
    missing_tools: tuple[str, ...] = ()
    access_method: AccessMethod = AccessMethod.SSH
    awaits_ssh: bool = False  # reached through the API while an SSH attempt is in progress
    # The used bytes of the data disk with their times, oldest first.
    disk_history: tuple[tuple[float, int], ...] = ()
    offers_api: bool | None = None  # whether it has oc and a kubeconfig; None until it is polled
    ssh_fault: Fault | None = None  # how SSH failed too, when ``link`` last failed through the API
    former_name: str = ""  # what was given to --ssh, once the host has its own name

    @property
    def failed_access_phrase(self) -> str:
        """The ways that were tried, to follow "not reachable"."""
        ssh_phrase = f"over SSH ({self.ssh_fault}) or " if self.ssh_fault else ""
        return ssh_phrase + self.access_method.via_phrase

    @property
    def can_serve_api(self) -> bool:
        return bool(self.offers_api) and self.access_method is AccessMethod.SSH and self.link.problem is None

    @property
    def is_api_offer_pending(self) -> bool:
        """Whether the host is about to say if it offers the API."""
        if self.offers_api is not None or self.link.problem is not None:
            return False
        return self.awaits_ssh or (self.access_method is AccessMethod.SSH and self.facts.problem is None)


@dataclass(frozen=True, slots=True)
class ClusterView:
    """The cluster at one instant. ``now`` is in epoch seconds."""

    name: str
    now: float
    # Whom to poll and show, which may be provisional. Rules read IDs and counts from ``member_list``.
    members: Reading[MemberList] = field(default_factory=Reading)
    endpoints: tuple[EndpointView, ...] = ()
    hosts: tuple[HostView, ...] = ()
    # Whether the API responds. Rules read its facts from ``platform`` or ``last_platform``.
    api: Reading[PlatformFacts] = field(default_factory=Reading)
    # Whether there is a login, or a host that offers its oc or may be about to. The API may still be down.
    api_configured: bool = False
    query_host: str = ""
    query_host_count: int = 0  # number of usable query hosts
    checked_from: tuple[str, ...] = ()  # The hosts from which the current problem was checked.
    pending_logins: tuple[PendingLogin, ...] = ()
    login_allowance: float = 0.0  # seconds that a login to the slowest host may add to a command
    started: float = 0.0
    read_only: bool = False
    hints: HintStyle = DASHBOARD_HINTS  # whether advice names keys or commands
    backups_in_progress: frozenset[tuple[str, str]] = frozenset()  # (host, stamp) pairs
    # This machine and the stores. For hosts, it holds only the backups that have a manifest.
    locations: tuple[LocationView, ...] = ()
    copy_readings: tuple[CopyReading, ...] = ()  # of the same files, the last one counts
    stored_member_ids: tuple[int, ...] = ()  # in this cluster's databases, if a survey has read them
    max_backup_age: float = DEFAULT_MAX_BACKUP_AGE_SECONDS
    stored_openshift: ClusterVersion = field(default_factory=ClusterVersion)
    # The probe results of unhealthy members, by member ID.
    probes: Mapping[int, MemberProbeResult] = field(default_factory=dict, hash=False)
    network: NetworkSurvey = field(default_factory=NetworkSurvey)
    api_caches: CacheSurvey | None = None
    profile: Profile | None = None  # the latest profile, however old
    audit: AuditSample | None = None  # fetched only on request
    history: MetricHistory = field(default_factory=MetricHistory, hash=False, repr=False)
    prometheus: PrometheusData = field(default_factory=PrometheusData, hash=False, repr=False)
    log_review: LogReview | None = None  # only where the whole logs were read
    origin: Origin | None = None  # None for a live cluster
    planned_voters: int = 0  # the size that an abandoned run in this machine's journal aimed at
    planned_successor: str = ""  # the node that such a run has added
    finished_successors: frozenset[str] = frozenset()  # the nodes that its finished runs have just added
    api_route: ApiRoute = field(default_factory=ApiRoute)
    former_name: str = ""  # derived from --ssh, once the cluster has its own name
    looping_ids: tuple[int, ...] = ()  # the members that this machine has last seen in a crash loop

    @property
    def storage_name(self) -> str:
        """The name in records and metrics. Unlike ``name``, no other cluster can claim it."""
        return self.former_name or self.name

    @property
    def host_gap(self) -> Unknown | None:
        """Why no host can be read at all, or None if each host has a state of its own."""
        if self.origin is None or self.origin.has_hosts:
            return None
        return Unknown("the hosts", UnknownReason.NOT_SAVED)

    @property
    def pasted(self) -> PastedOutput | None:
        """The pasted output that the view was built from, if any."""
        return self.origin.pasted if self.origin else None

    @property
    def member_list(self) -> MemberList | Unknown:
        """The list that etcd itself has reported, however old."""
        subject, members = "the member list", self.members
        if members.value is not None and not members.value.is_provisional:
            return members.value
        if members.problem is not None:
            return Unknown.from_problem(subject, members.problem)
        return Unknown(subject, UnknownReason.NOT_SAVED if self.origin else UnknownReason.PENDING)

    @property
    def origin_label(self) -> str:
        """A noun phrase such as "this must-gather"."""
        return self.origin.label if self.origin else "this cluster"

    @property
    def openshift(self) -> ClusterVersion:
        """The cluster ID and release from the API, or else from etcd. The ID may also come from an earlier
        run.
        """
        facts, stored = get_seen(self.last_platform.version, None), self.stored_openshift
        if facts is None:
            return stored
        return ClusterVersion(facts.cluster_id or stored.cluster_id, facts.version or stored.version)

    @property
    def required_voters(self) -> int:
        """How many voters the install-config or an unfinished replacement calls for, or 0 if unknown."""
        locks = (lock.main for lock in map(self.recall_lock, self.hosts) if lock)
        sizes = (x.progress.voters for x in locks if x.progress.voters and not self.has_run_ended(x))
        planned_count = max((self.planned_voters, *sizes))
        return max(self.last_platform.seen_etcd_operator.replicas, planned_count)

    @property
    def is_cluster_id_cached(self) -> bool:
        """Whether the cluster ID comes from an earlier run, so that the cluster may have been reinstalled
        since.

        An earlier run saves only the ID, not the release.
        """
        return bool(self.openshift.cluster_id) and not self.openshift.version

    @property
    def api_problem(self) -> SourceFailure | None:
        """Why the API fails, or else why the login does while a host stands in."""
        problem = self.api.problem or self.api_route.login_problem
        return problem if self.api_configured and problem and problem.fault is not Fault.NOT_SAVED else None

    @property
    def has_host_api(self) -> bool:
        """Whether a host offers its oc, and the setting allows it."""
        return self.api_route.allows_hosts and any(host.offers_api for host in self.hosts)

    @property
    def api_max_age(self) -> float:
        return HOST_API_MAX_AGE_SECONDS if self.api_route.host else API_MAX_AGE_SECONDS

    @property
    def api_gap(self) -> Unknown | None:
        """Why the API as a whole has no current answer, or None if it has one."""
        if not self.api_configured and self.api.read_at is None:
            return Unknown(API_SUBJECT, UnknownReason.NOT_CONFIGURED)
        return self.api.find_gap(API_SUBJECT, self.now, self.api_max_age)

    @property
    @cache_per_view
    def platform(self) -> PlatformFacts:
        """The parts of the API. One that is not current is unknown."""
        facts = self.last_platform
        if (gap := self.api_gap) is not None:
            return facts.without_parts({part: replace(gap, subject=part.subject) for part in ApiPart})
        gaps = {
            part: reading.find_gap(part.subject, self.now, self.api_max_age)
            for part, reading in facts.readings.items()
        }
        if facts.searched_nodes is not None or facts.are_csrs_sampled:
            for part in self.api_needs.list_unmet_parts(facts):
                if gaps.get(part) is None:
                    gaps[part] = Unknown(part.subject, UnknownReason.PENDING)
        return facts.without_parts({part: gap for part, gap in gaps.items() if gap is not None})

    @property
    def api_needs(self) -> ApiNeeds:
        names = [host.node for host in self.hosts]
        for lock in filter(None, map(self.recall_lock, self.hosts)):
            names += (*lock.progress.keep_off, *(lock.progress.changed_nodes or ()))
        members = self.members.value.members if self.members.value else ()
        return find_api_needs(
            self.last_platform, [member.name for member in members if member.listed], names, self.now
        )

    @property
    @cache_per_view
    def last_platform(self) -> PlatformFacts:
        """The parts of the API, however old. This is for display, and for what rarely changes."""
        if self.api.value is not None:
            return self.api.value
        gap = self.api_gap
        gap = Unknown(API_SUBJECT, UnknownReason.PENDING) if gap is None else gap
        return PlatformFacts.from_parts({part: replace(gap, subject=part.subject) for part in ApiPart})

    def observe_host(self, host: HostView) -> HostFacts | Unknown:
        """Return the current facts of the host, or of its etcd pod if only that can be read."""
        if host.link.problem is not None:
            return Unknown.from_problem(host.name, host.link.problem)
        return host.facts.observe(host.name, self.now, HOST_MAX_AGE_SECONDS)

    def observe_host_files(self, host: HostView) -> HostFacts | Unknown:
        """Return the host's current facts if they include its manifests, lock, jobs and backups."""
        facts = self.observe_host(host)
        if isinstance(facts, Unknown) or facts.has_host_access:
            return facts
        if host.awaits_ssh or host.access_method.has_host_access:
            return Unknown(host.name, UnknownReason.PENDING)
        return Unknown(host.name, UnknownReason.NOT_CONFIGURED, detail="no SSH, so only the etcd pod is read")

    def observe_lock(self, host: HostView) -> Lock | Unknown | None:
        """Return the lock on the host as it is now, or None if the host has none."""
        facts = self.observe_host_files(host)
        return facts if isinstance(facts, Unknown) else self.recall_lock(host)

    def recall_lock(self, host: HostView) -> Lock | None:
        """Return the lock that the host had when it was last read, as it would be now without a refresh."""
        lock = host.facts.value.lock if host.facts.value else None
        return lock and self.backdate_lock(lock.advance_by(host.facts.age(self.now) or 0.0))

    def backdate_lock(self, lock: Lock) -> Lock:
        """Return the lock with the age of its oldest copy, because a host that comes back is locked late."""
        ages = [lock.age]
        for host in self.hosts:
            other = host.facts.value.lock if host.facts.value else None
            if other is not None and other.run == lock.run != "":
                ages.append(other.age + (host.facts.age(self.now) or 0.0))
        return replace(lock, age=max(ages))

    def has_run_ended(self, lock: Lock) -> bool:
        """Return whether the lock is only left over, as on a host that was away when its run ended."""
        awaits_undo = lock.is_abandoned and lock.recovery_key is WriteKey.UNDO_RESTORE
        if lock.end_reason and not awaits_undo:
            return lock.recovery_key is not WriteKey.RESUME
        others = (self.observe_lock(host) for host in self.hosts if host.node in lock.progress.nodes)
        return any(
            other is None or get_first_run_id(other.main.run) != get_first_run_id(lock.run)
            for other in others
            if not isinstance(other, Unknown)
        )

    def add_probe(self, member_id: int, probe: MemberProbeResult) -> ClusterView:
        return replace(self, probes={**self.probes, member_id: probe})

    def find_endpoint(self, member: Member) -> EndpointView | None:
        """Return the member's endpoint, matched by member ID if that is known, and otherwise by URL."""
        by_id = next((endpoint for endpoint in self.endpoints if endpoint.member_id == member.id), None)
        return by_id or next(
            (endpoint for endpoint in self.endpoints if endpoint.url in member.client_urls), None
        )

    def choose_best_endpoint(self) -> EndpointView | None:
        """Return the best endpoint to read a member's local data from, or None if none responds.

        In order of importance, prefer a voter to a learner, a member with a leader to one that may be cut
        off, a working gateway (which a snapshot needs) to etcdctl, a fast disk to a slow one, a follower to
        the busier leader, and the highest applied index.
        """

        def rank(endpoint: EndpointView) -> tuple[int, ...]:
            status, metrics = endpoint.status.value, endpoint.metrics.value
            assert status is not None
            has_slow_disk = metrics is not None and metrics.fsync.median > SLOW_FSYNC_SECONDS
            lacks_gateway = endpoint.transport is EndpointTransport.ETCDCTL
            drawbacks = (status.learner, not status.leader_id, lacks_gateway, has_slow_disk, status.is_leader)
            return *drawbacks, -status.raft_applied

        responding = (
            endpoint
            for endpoint in self.endpoints
            if endpoint.status.get_if_fresh(self.now, endpoint.max_age) is not None
        )
        return min(responding, key=rank, default=None)

    def find_first_login(self, host: HostView) -> PendingLogin | None:
        """Return the login in progress, if the host has neither responded nor failed so far."""
        if host.link.read_at is not None or host.link.problem is not None:
            return None
        return next((login for login in self.pending_logins if login.host == host.name), None)

    def find_member_host(self, member: Member) -> HostView | None:
        """Return the member's host, matched by name because OpenShift names members after their nodes.

        A former member whose name has been reused has no host.
        """
        return self.find_host(member.name) if self.is_name_owner(member) else None

    def is_name_owner(self, member: Member) -> bool:
        """Return whether the host, node and pod with the member's name belong to this member."""
        owner = self.find_name_owner(member)
        return owner is not None and owner.id == member.id

    def find_name_owner(self, member: Member) -> Member | None:
        """Return the member that owns the host, node and pod with this name, which is usually ``member``
        itself.

        A host that was rebuilt under the same name may leave its former member in the list. The owner is then
        the member with the node's address, or else the one that responded last. Return None if neither
        settles it.
        """
        members = self.members.value.members if self.members.value else ()
        namesakes = [candidate for candidate in members if candidate.name and candidate.name == member.name]
        if len(namesakes) < 2:
            return member
        nodes = get_seen(self.last_platform.nodes, ())
        host = self.find_host(member.name)
        node_addresses = [node.address for node in nodes if node.name == member.name]
        if not node_addresses:
            node_addresses = [host.address if host else ""]
        at_node_address = [candidate for candidate in namesakes if candidate.host_address in node_addresses]
        if len(at_node_address) == 1:
            return at_node_address[0]
        last_to_respond = max(namesakes, key=self._get_last_response_time)
        return last_to_respond if self._get_last_response_time(last_to_respond) else None

    def find_host(self, name: str) -> HostView | None:
        return next((host for host in self.hosts if name and name in (host.node, host.name)), None)

    def resolve_host_name(self, name: str) -> str:
        """Return the name of the host that a user or a record means, or ``name`` if there is none."""
        matches = [host for host in self.hosts if name and host.former_name == name]
        matches = matches or [host for host in self.hosts if name and host.address == name]
        host = self.find_host(name) or (matches[0] if len(matches) == 1 else None)
        return host.name if host else name

    def _get_last_response_time(self, member: Member) -> float:
        endpoint = self.find_endpoint(member)
        status = endpoint.status if endpoint is not None else None
        if status is None or status.value is None or status.value.member_id != member.id:
            return 0.0
        return status.read_at or 0.0

    @property
    @cache_per_view
    def backups(self) -> tuple[BackupSet, ...]:
        """The backups on all hosts, newest first, including hosts that have stopped responding."""
        files = tuple(IdentityKey(host.facts.value.backups) for host in self.hosts if host.facts.value)
        clocks = tuple((host.name, host.facts.value.clock) for host in self.hosts if host.facts.value)
        in_progress = self.backups_in_progress | frozenset(self._find_backups_being_written())
        return _group_host_files(files, in_progress, clocks)

    @property
    @cache_per_view
    def known_backups(self) -> tuple[Backup, ...]:
        """The backups in all locations, newest first, including locations that cannot be listed right now."""
        copies_by_location = tuple(
            IdentityKey(location.copies.value)
            for location in self.locations
            if location.copies.value is not None
        )
        utc_offsets = {host.facts.value.utc_offset for host in self.hosts if host.facts.value}
        shared_utc_offset = utc_offsets.pop() if len(utc_offsets) == 1 else None
        clock = HostClock(shared_utc_offset)
        readings = IdentityKey(self.copy_readings)
        return _merge_backup_locations(IdentityKey(self.backups), copies_by_location, readings, clock)

    def _find_backups_being_written(self) -> Iterator[tuple[str, str]]:
        """Yield (host, stamp) for each backup that is being copied to a host or written by a running job.

        Files that are newer than the start of a running job are attributed to that job.
        """
        for host in self.hosts:
            facts = host.facts.value
            if facts is None:
                continue
            host_time = self.now + facts.clock.seconds_ahead
            for partial_file in _filter_partial_files(IdentityKey(facts.backups)):
                if abs(host_time - partial_file.modified) < WRITE_IDLE_SECONDS:
                    yield partial_file.host, parse_stamp(partial_file.name)
            if facts.writing_since is None:
                continue
            for file in facts.backups:
                if file.modified >= facts.writing_since - 1:  # with a second of tolerance
                    yield file.host, parse_stamp(file.name)


# Every redraw needs the backups, of which there may be thousands, so they are grouped only once per listing.


@lru_cache(maxsize=16)
def _filter_partial_files(files: IdentityKey[tuple[ListedFile, ...]]) -> tuple[ListedFile, ...]:
    return tuple(file for file in files.value if file.name.endswith(".part"))


@lru_cache(maxsize=16)
def _group_host_files(
    files: tuple[IdentityKey[tuple[ListedFile, ...]], ...],
    in_progress: frozenset[tuple[str, str]],
    clocks: tuple[tuple[str, HostClock], ...],
) -> tuple[BackupSet, ...]:
    return group_files_into_sets(
        (file for host_files in files for file in host_files.value), writing=in_progress, clocks=dict(clocks)
    )


@lru_cache(maxsize=16)
def _merge_backup_locations(
    host_backups: IdentityKey[tuple[BackupSet, ...]],
    copies_by_location: tuple[IdentityKey[tuple[BackupCopy, ...]], ...],
    readings: IdentityKey[tuple[CopyReading, ...]],
    clock: HostClock,
) -> tuple[Backup, ...]:
    """Merge the backups on the hosts with the copies in all other locations.

    ``clock`` carries the hosts' time zone if they all share one.
    """
    all_copies = [listed_copy for copies in copies_by_location for listed_copy in copies.value]
    other_copies = []
    for listed_copy in all_copies:
        if listed_copy.location.is_host or not listed_copy.file_set.files:
            continue
        if listed_copy.manifest:
            other_copies.append(listed_copy)
        else:  # without a manifest, its time stamp is read in the hosts' time zone
            other_copies.append(replace(listed_copy, file_set=replace(listed_copy.file_set, clock=clock)))
    host_copies_by_key = {
        _make_backup_key(listed_copy.file_set): listed_copy
        for listed_copy in all_copies
        if listed_copy.location.is_host
    }
    host_copies = []
    for backup in host_backups.value:
        copy = host_copies_by_key.get(_make_backup_key(backup))
        if copy is not None and copy.file_set.files == backup.files:
            host_copies.append(replace(copy, file_set=backup))
        else:  # the files have changed since the manifest was read
            host_copies.append(BackupCopy(Location(LocationKind.HOST, backup.host), backup))
    return group_copies_into_backups(apply_readings([*host_copies, *other_copies], readings.value))


def _make_backup_key(backup: BackupSet) -> tuple[str, str, str, bool]:
    return backup.host, backup.directory, backup.stamp, backup.dirty
