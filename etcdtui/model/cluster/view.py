"""Everything that is known about one cluster at one instant. Each part has its own age and problem."""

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

FRESH = 3.5  # how long a reading from a 1 Hz source stays current
FRESH_ETCDCTL = 16.0  # the same for endpoints that etcdctl queries every 5 s
FRESH_API = 35.0
FRESH_METRICS = 35.0
FRESH_HOST = 50.0
BACKUP_AGE = 24 * 3600.0  # After this long, the latest verified backup is too old.


class Transport(StrEnum):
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
    way: Transport = Transport.NONE
    port: int | None = None  # port of its HTTP gateway, if that is used
    asked_through: str = ""  # where its latest response or failure came from
    # Recent raft indexes with their times, oldest first.
    indexes: tuple[tuple[float, int], ...] = ()
    # measured only while the member seems slow
    diskless: LatencySeries = field(default_factory=LatencySeries)
    # The process's leader changes and the database sizes with their times, oldest first. Includes earlier
    # runs.
    change_history: tuple[tuple[float, int], ...] = ()
    size_history: tuple[tuple[float, int], ...] = ()

    @property
    def fresh(self) -> float:
        """The number of seconds for which the endpoint's last response stays current."""
        return FRESH_ETCDCTL if self.way is Transport.ETCDCTL else FRESH

    @property
    def took(self) -> float | None:
        """How long etcdctl's last health check took, in seconds. It includes TCP and TLS setup, so it is not
        a latency.
        """
        reads = self.reads.value
        return reads.linearizable if self.way is Transport.ETCDCTL and reads else None


@dataclass(frozen=True, slots=True)
class HostView:
    """A control plane host. ``link`` is the round trip over the current access method, in seconds."""

    name: str
    address: str
    node: str = ""  # its node name, once known
    link: Reading[float] = field(default_factory=Reading)
    facts: Reading[HostFacts] = field(default_factory=Reading)
    # A message for each tool that this host lacks for querying etcd.
    missing: tuple[str, ...] = ()
    reach: Reach = Reach.SSH
    awaits_ssh: bool = False  # reached through the API while an SSH attempt is in progress
    # The used bytes of the data disk with their times, oldest first.
    disk_history: tuple[tuple[float, int], ...] = ()


@dataclass(frozen=True, slots=True)
class ClusterView:
    """The cluster at one instant. ``now`` is in epoch seconds."""

    name: str
    now: float
    members: Reading[MemberList] = field(default_factory=Reading)
    endpoints: tuple[EndpointView, ...] = ()
    hosts: tuple[HostView, ...] = ()
    api: Reading[ApiFacts] = field(default_factory=Reading)
    api_configured: bool = False
    speaking: str = ""
    voices: int = 0  # number of usable query hosts
    seen_from: tuple[str, ...] = ()  # The hosts from which the current problem was checked.
    started: float = 0.0
    read_only: bool = False
    writing: frozenset[tuple[str, str]] = frozenset()  # (host, stamp) pairs
    # This machine and the stores. For hosts, it holds only the backups that have a manifest.
    places: tuple[LocationView, ...] = ()
    max_backup_age: float = BACKUP_AGE
    stored_openshift: ClusterVersion = field(default_factory=ClusterVersion)
    probes: Mapping[int, Probe] = field(default_factory=dict, hash=False)  # of unhealthy members, by ID
    profile: Profile | None = None  # the latest profile, however old
    audit: Audit | None = None  # fetched only on request
    history: History = field(default_factory=History, hash=False, repr=False)
    recorded: Recorded = field(default_factory=Recorded, hash=False, repr=False)

    @property
    def openshift(self) -> ClusterVersion:
        """The cluster ID and release from the API, or else from etcd. The ID may also come from an earlier
        run.
        """
        facts, stored = self.api.value, self.stored_openshift
        if facts is None:
            return stored
        return ClusterVersion(facts.cluster_id or stored.cluster_id, facts.version or stored.version)

    @property
    def openshift_remembered(self) -> bool:
        """Whether the cluster ID comes from an earlier run, so that the cluster may have been reinstalled
        since.

        An earlier run saves only the ID, not the release.
        """
        return bool(self.openshift.cluster_id) and not self.openshift.version

    def endpoint_of(self, member: Member) -> EndpointView | None:
        """Return the member's endpoint, matched by member ID if that is known, and otherwise by URL."""
        by_id = next((e for e in self.endpoints if e.member_id == member.id), None)
        return by_id or next((e for e in self.endpoints if e.url in member.client_urls), None)

    def best_endpoint(self) -> EndpointView | None:
        """Return the best endpoint to read a member's local data from, or None if none responds.

        In order of importance, prefer a voter to a learner, a fast disk to a slow one, a follower to the
        busier leader, and the highest applied index.
        """

        def rank(endpoint: EndpointView) -> tuple[bool, bool, bool, int]:
            status, metrics = endpoint.status.value, endpoint.metrics.value
            assert status is not None
            slow = metrics is not None and metrics.fsync.median > SLOW_FLUSH
            return status.learner, slow, status.is_leader, -status.raft_applied

        answering = (e for e in self.endpoints if e.status.current(self.now, e.fresh) is not None)
        return min(answering, key=rank, default=None)

    def host_of(self, member: Member) -> HostView | None:
        """Return the member's host, matched by name because OpenShift names members after their nodes.

        A former member whose name has been reused has no host.
        """
        return self._host_called(member.name) if self.holds_name(member) else None

    def holds_name(self, member: Member) -> bool:
        """Return whether the host, node and pod with the member's name belong to this member."""
        holder = self.holder_of_name(member)
        return holder is not None and holder.id == member.id

    def holder_of_name(self, member: Member) -> Member | None:
        """Return the member that owns the host, node and pod with this name, which is usually ``member``
        itself.

        A host that was rebuilt under the same name may leave its former member in the list. The owner is then
        the member with the node's address, or else the one that responded last. Return None if neither
        settles it.
        """
        listed = self.members.value.members if self.members.value else ()
        alike = [m for m in listed if m.name and m.name == member.name]
        if len(alike) < 2:
            return member
        nodes = self.api.value.nodes if self.api.value else ()
        host = self._host_called(member.name)
        places = [node.address for node in nodes if node.name == member.name]
        if not places:
            places = [host.address if host else ""]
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
        """The backups on all hosts, newest first, including hosts that have stopped responding."""
        files = tuple(IdentityKey(h.facts.value.backups) for h in self.hosts if h.facts.value)
        clocks = tuple((h.name, h.facts.value.clock) for h in self.hosts if h.facts.value)
        return _joined(files, self.writing | frozenset(self._being_written()), clocks)

    @property
    def known_backups(self) -> tuple[Backup, ...]:
        """The backups in all locations, newest first, including locations that cannot be listed right now."""
        placed = tuple(IdentityKey(p.sets.value) for p in self.places if p.sets.value is not None)
        zones = {h.facts.value.utc_offset for h in self.hosts if h.facts.value}
        clock = HostClock(zones.pop() if len(zones) == 1 else None)
        return _known(IdentityKey(self.backups), placed, clock)

    def _being_written(self) -> Iterator[tuple[str, str]]:
        """Yield (host, stamp) for each backup that is being copied to a host or written by a running job.

        Files that are newer than the start of a running job are attributed to that job.
        """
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


# Every redraw needs the backups, of which there may be thousands, so they are grouped only once per listing.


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
    """Merge the backups on the hosts with the copies in all other locations.

    ``clock`` carries the hosts' time zone if they all share one.
    """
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
