"""Everything known about one cluster at one instant; each part has its own age and problem."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import lru_cache

from etcdtui.model.backups.grouping import join_places
from etcdtui.model.backups.host_files import BackupSet, FoundFile, join, stamp_of
from etcdtui.model.backups.listing import ARRIVING
from etcdtui.model.backups.locations import Backup, BackupCopy, Location, LocationKind, LocationView
from etcdtui.model.backups.time_taken import HostClock
from etcdtui.model.cluster.measurements.history import History
from etcdtui.model.cluster.measurements.latency import SLOW_FLUSH, LatencySeries, ReadTimes
from etcdtui.model.cluster.measurements.profile import Audit, Profile
from etcdtui.model.cluster.measurements.recorded import Recorded
from etcdtui.model.cluster.platform import ApiFacts, HostFacts
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.model.identity_key import IdentityKey
from etcdtui.model.members import DiskMetrics, EndpointStatus, Member, MemberList
from etcdtui.model.readings import Reading

FRESH = 3.5  # seconds for which a reading of a fast source (1 Hz) is current
FRESH_ETCDCTL = 16.0  # the same for endpoints queried by etcdctl every 5 s
FRESH_API = 35.0
FRESH_METRICS = 35.0
FRESH_HOST = 50.0
BACKUP_AGE = 24 * 3600.0  # default for the seconds after which the last verified backup is too old


class Transport(StrEnum):
    """How an endpoint is queried."""

    NONE = ""
    PIPE = "pipe"  # warm HTTP connection to the gRPC gateway through SSH
    ETCDCTL = "etcdctl"  # one etcdctl process for each query: slower, with more load for the host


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
    way: Transport = Transport.NONE
    port: int | None = None  # port of its HTTP gateway, if that is used
    asked_through: str = ""  # the query host of its last answer or failure
    indexes: tuple[tuple[float, int], ...] = ()  # its last raft indexes with their times, oldest first
    diskless: LatencySeries = field(default_factory=LatencySeries)  # only while it seems slow
    # With their times, oldest first, also from earlier runs: leader changes of this process, database sizes.
    change_history: tuple[tuple[float, int], ...] = ()
    size_history: tuple[tuple[float, int], ...] = ()

    @property
    def fresh(self) -> float:
        """Seconds for which its last response is current."""
        return FRESH_ETCDCTL if self.way is Transport.ETCDCTL else FRESH

    @property
    def took(self) -> float | None:
        """Duration of etcdctl's last health check in seconds, including TCP and TLS set-up: not a latency."""
        reads = self.reads.value
        return reads.linearizable if self.way is Transport.ETCDCTL and reads else None


@dataclass(frozen=True, slots=True)
class HostView:
    """A control plane host. ``link``: round trip over the present access path, in seconds."""

    name: str
    address: str
    node: str = ""  # its node name, once known
    link: Reading[float] = field(default_factory=Reading)
    facts: Reading[HostFacts] = field(default_factory=Reading)
    missing: tuple[str, ...] = ()  # sentences about tools missing on this host for queries to etcd
    reach: Reach = Reach.SSH
    awaits_ssh: bool = False  # reached through the API, while an attempt over SSH is under way
    disk_history: tuple[tuple[float, int], ...] = ()  # when its data disk held how many bytes, oldest first


@dataclass(frozen=True, slots=True)
class ClusterView:
    """The cluster at one instant. ``now``: epoch seconds, ``speaking``: the query host."""

    name: str
    now: float
    members: Reading[MemberList] = field(default_factory=Reading)
    endpoints: tuple[EndpointView, ...] = ()
    hosts: tuple[HostView, ...] = ()
    api: Reading[ApiFacts] = field(default_factory=Reading)
    api_configured: bool = False
    speaking: str = ""
    voices: int = 0  # number of usable query hosts
    seen_from: tuple[str, ...] = ()  # hosts from which the present problem was checked
    started: float = 0.0
    read_only: bool = False
    writing: frozenset[tuple[str, str]] = frozenset()  # (host, stamp) of backups being written
    places: tuple[LocationView, ...] = ()  # this machine and stores; of hosts only backups with a manifest
    max_backup_age: float = BACKUP_AGE
    stored_openshift: ClusterVersion = field(default_factory=ClusterVersion)
    probes: Mapping[int, Probe] = field(default_factory=dict, hash=False)  # of unhealthy members, by ID
    profile: Profile | None = None  # the last one, however old
    audit: Audit | None = None  # read only on request
    history: History = field(default_factory=History, hash=False, repr=False)
    recorded: Recorded = field(default_factory=Recorded, hash=False, repr=False)

    @property
    def openshift(self) -> ClusterVersion:
        """Cluster ID and release from the API, or else from etcd; the ID also from an earlier run."""
        facts, stored = self.api.value, self.stored_openshift
        if facts is None:
            return stored
        return ClusterVersion(facts.cluster_id or stored.cluster_id, facts.version or stored.version)

    @property
    def openshift_remembered(self) -> bool:
        """Whether the ID is from an earlier run, which keeps no release: the
        cluster may have been reinstalled since."""
        return bool(self.openshift.cluster_id) and not self.openshift.version

    def endpoint_of(self, member: Member) -> EndpointView | None:
        """The member's endpoint, by member ID if known, otherwise by URL."""
        by_id = next((e for e in self.endpoints if e.member_id == member.id), None)
        return by_id or next((e for e in self.endpoints if e.url in member.client_urls), None)

    def best_endpoint(self) -> EndpointView | None:
        """The best member for reading its own data: a voter rather than a learner, one with a quick disk, a
        follower rather than the busier leader, then the highest applied index. None if none answers."""

        def rank(endpoint: EndpointView) -> tuple[bool, bool, bool, int]:
            status, metrics = endpoint.status.value, endpoint.metrics.value
            assert status is not None
            slow = metrics is not None and metrics.fsync.median > SLOW_FLUSH
            return status.learner, slow, status.is_leader, -status.raft_applied

        answering = (e for e in self.endpoints if e.status.current(self.now, e.fresh) is not None)
        return min(answering, key=rank, default=None)

    def host_of(self, member: Member) -> HostView | None:
        """The member's host: OpenShift names members after their nodes. A former
        member with a reused name has none."""
        return self._host_called(member.name) if self.holds_name(member) else None

    def holds_name(self, member: Member) -> bool:
        """Whether host, node and pod of this name belong to the member."""
        holder = self.holder_of_name(member)
        return holder is not None and holder.id == member.id

    def holder_of_name(self, member: Member) -> Member | None:
        """The member that owns the host, node and pod of this name: usually ``member`` itself.

        A host rebuilt with the same name may leave its former member in the list. The owner has the node's
        address, or else responded last; None if neither decides.
        """
        listed = self.members.value.members if self.members.value else ()
        alike = [m for m in listed if m.name and m.name == member.name]
        if len(alike) < 2:
            return member
        nodes = self.api.value.nodes if self.api.value else ()
        host = self._host_called(member.name)
        places = [node.address for node in nodes if node.name == member.name] or [
            host.address if host else ""
        ]
        there = [m for m in alike if m.host_address in places]
        if len(there) == 1:
            return there[0]
        last = max(alike, key=self._last_answer)
        return last if self._last_answer(last) else None

    def _host_called(self, name: str) -> HostView | None:
        return next((h for h in self.hosts if name and name in (h.node, h.name)), None)

    def _last_answer(self, member: Member) -> float:
        endpoint = self.endpoint_of(member)
        status = endpoint.status if endpoint is not None else None
        if status is None or status.value is None or status.value.member_id != member.id:
            return 0.0
        return status.at or 0.0

    @property
    def backups(self) -> tuple[BackupSet, ...]:
        """Backups on all hosts, newest first, including hosts that stopped responding."""
        files = tuple(IdentityKey(h.facts.value.backups) for h in self.hosts if h.facts.value)
        clocks = tuple((h.name, h.facts.value.clock) for h in self.hosts if h.facts.value)
        return _joined(files, self.writing | frozenset(self._being_written()), clocks)

    @property
    def known_backups(self) -> tuple[Backup, ...]:
        """Backups in all locations, newest first, including locations that cannot be listed now."""
        placed = tuple(IdentityKey(p.sets.value) for p in self.places if p.sets.value is not None)
        zones = {h.facts.value.utc_offset for h in self.hosts if h.facts.value}
        return _known(IdentityKey(self.backups), placed, HostClock(zones.pop() if len(zones) == 1 else None))

    def _being_written(self) -> Iterator[tuple[str, str]]:
        """(host, stamp) of backups that are being copied to a host, or written by a running job: files newer
        than its start."""
        for host in self.hosts:
            facts = host.facts.value
            if facts is None:
                continue
            for part in _partial(IdentityKey(facts.backups)):
                if abs(self.now + facts.clock.ahead - part.modified) < ARRIVING:
                    yield part.host, stamp_of(part.name)
            if facts.writing_since is None:
                continue
            for found in facts.backups:
                if found.modified >= facts.writing_since - 1:
                    yield found.host, stamp_of(found.name)


# Cached: each redraw needs the backups, which may be thousands. They are joined once for each listing.


@lru_cache(maxsize=16)
def _partial(files: IdentityKey[tuple[FoundFile, ...]]) -> tuple[FoundFile, ...]:
    return tuple(file for file in files.value if file.name.endswith(".part"))


@lru_cache(maxsize=16)
def _joined(
    files: tuple[IdentityKey[tuple[FoundFile, ...]], ...],
    writing: frozenset[tuple[str, str]],
    clocks: tuple[tuple[str, HostClock], ...],
) -> tuple[BackupSet, ...]:
    return join((file for listed in files for file in listed.value), writing=writing, clocks=dict(clocks))


@lru_cache(maxsize=16)
def _known(
    on_hosts: IdentityKey[tuple[BackupSet, ...]],
    placed: tuple[IdentityKey[tuple[BackupCopy, ...]], ...],
    clock: HostClock,
) -> tuple[Backup, ...]:
    """``clock``: has the time zone of the hosts if all share one."""
    everywhere = [one for sets in placed for one in sets.value]
    off_hosts = [
        one if one.manifest else replace(one, set=replace(one.set, clock=clock))
        for one in everywhere
        if not one.place.is_host and one.set.files
    ]
    listed_copies = {_at(one.set): one for one in everywhere if one.place.is_host}
    wrapped = []
    for backup in on_hosts.value:
        copy = listed_copies.get(_at(backup))
        if copy is not None and copy.set.files == backup.files:
            wrapped.append(replace(copy, set=backup))
        else:  # the files have changed since the manifest was read
            wrapped.append(BackupCopy(Location(LocationKind.HOST, backup.host), backup))
    return join_places([*wrapped, *off_hosts])


def _at(backup: BackupSet) -> tuple[str, str, str, bool]:
    return backup.host, backup.directory, backup.stamp, backup.dirty
