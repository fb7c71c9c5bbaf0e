"""Members of an etcd cluster and their own status."""

import re
from collections import Counter
from dataclasses import dataclass, field, replace

UNKNOWN_ID = -1  # of a cluster or a leader that exists, but that etcdctl's tables do not name
_ALARM_MEMBER_ID_PATTERN = re.compile(r"memberID:(\d+)")


@dataclass(frozen=True, slots=True)
class Member:
    """An entry of the member list. A member that has never started has no name and no client URLs.

    ``listed`` is False for a member that is only known from the host configuration, in which case its ``id``
    is a placeholder. ``apart`` is an address that distinguishes members with the same name.
    """

    id: int
    name: str
    peer_urls: tuple[str, ...] = ()
    client_urls: tuple[str, ...] = ()
    learner: bool = False
    listed: bool = True
    apart: str = field(default="", compare=False)

    @property
    def hex_id(self) -> str:
        """Hexadecimal without padding, as etcdctl prints and expects it."""
        return format(self.id, "x")

    @property
    def listed_id(self) -> str | None:
        """The ID to show, or to put in a command. It is None if ``id`` is a placeholder."""
        return self.hex_id if self.listed else None

    @property
    def started(self) -> bool:
        return bool(self.name) or not self.listed

    @property
    def address(self) -> str:
        """Peer address with port; empty without a URL."""
        return _parse_url_authority(self._first_url)

    @property
    def host_address(self) -> str:
        """Peer address without port and brackets."""
        return parse_url_host(self._first_url)

    @property
    def _first_url(self) -> str:
        """The first peer URL, or else the first client URL, or "" if it has neither."""
        urls = (*self.peer_urls, *self.client_urls)
        return urls[0] if urls else ""

    @property
    def label(self) -> str:
        """Display name, also for a member that never started."""
        if not self.name and not self.listed:
            return self.client_urls[0]
        if self.name and self.apart:
            return f"{self.name} ({self.apart})"
        if self.name:
            return self.name
        return f"unstarted {self.peer_urls[0] if self.peer_urls else self.hex_id}"

    @property
    def stored_label(self) -> str:
        """Display name of a member in a snapshot. One that joined recently may run without a stored name."""
        if self.name:
            return self.label
        return f"the member at {self.peer_urls[0]}" if self.peer_urls else "an unnamed member"


def parse_url_host(url: str) -> str:
    """Return the host name or address of a URL, without port and brackets."""
    host, _, _ = _parse_url_authority(url).rpartition(":")
    return host.strip("[]")


def _parse_url_authority(url: str) -> str:
    """Return the host and port of a URL."""
    # urlsplit lowers the case of a host, and raises for a masked address such as [x-ipv6-0000000001-x].
    _, _, after_scheme = url.partition("://")
    authority, _, _ = after_scheme.partition("/")
    return authority


@dataclass(frozen=True, slots=True)
class MemberList:
    """The member list as one member reports it, or a provisional one made from a host's files.

    Members with the same name are distinguished by address.
    """

    cluster_id: int  # 0 in a provisional list
    members: tuple[Member, ...]
    reported_by: int = 0  # member ID

    def __post_init__(self) -> None:
        object.__setattr__(self, "members", _disambiguate_names(self.members))

    @property
    def is_provisional(self) -> bool:
        """Whether the list did not come from a member, so that its member IDs are placeholders."""
        return self.cluster_id == 0

    @property
    def voters(self) -> tuple[Member, ...]:
        return tuple(member for member in self.members if not member.learner)

    def is_larger_cluster_than(self, other: MemberList) -> bool:
        """Return whether this is another cluster that lists all addresses of ``other``, and more.

        That is how the old cluster looks after a backup was restored on only one of its hosts.
        """
        own_urls = {url for member in self.members for url in member.client_urls}
        other_urls = {url for member in other.members for url in member.client_urls}
        return self.cluster_id != other.cluster_id and own_urls > other_urls


def _disambiguate_names(members: tuple[Member, ...]) -> tuple[Member, ...]:
    """Set ``apart`` on members that share a name: to the host, or to the host and port if they share that
    too.
    """
    name_counts = Counter(member.name for member in members)
    if all(count == 1 or not name for name, count in name_counts.items()):
        return members
    host_counts = Counter((member.name, member.host_address) for member in members)

    def get_distinguishing_address(member: Member) -> str:
        if not member.name or name_counts[member.name] == 1:
            return ""
        is_only_one_on_host = host_counts[member.name, member.host_address] == 1
        return member.host_address if is_only_one_on_host else member.address

    return tuple(
        replace(member, apart=get_distinguishing_address(member) or member.apart) for member in members
    )


@dataclass(frozen=True, slots=True)
class EndpointStatus:
    """The status that a member reports about itself. Sizes are in bytes, and leader 0 means no leader."""

    cluster_id: int
    member_id: int
    version: str
    db_size: int
    db_in_use: int
    leader_id: int
    raft_term: int
    raft_index: int
    raft_applied: int
    revision: int
    learner: bool = False
    errors: tuple[str, ...] = ()
    quota: int | None = None  # bytes; reported since etcd 3.6, older versions have it in their metrics

    @property
    def is_leader(self) -> bool:
        return self.leader_id != 0 and self.leader_id == self.member_id

    @property
    def alarms(self) -> tuple[str, ...]:
        """Kinds of active alarms: NOSPACE, CORRUPT. Every member reports those of all members."""
        return tuple(kind for kind in ("CORRUPT", "NOSPACE") if any(kind in error for error in self.errors))

    @property
    def own_alarms(self) -> tuple[str, ...]:
        """The alarms that concern this member.

        A full database stops writes on all members, but CORRUPT names the member that differs, if etcd knows
        it.
        """
        another_is_corrupt = bool(self.corrupt_members) and self.member_id not in self.corrupt_members
        return tuple(kind for kind in self.alarms if kind != "CORRUPT" or not another_is_corrupt)

    @property
    def corrupt_members(self) -> frozenset[int]:
        """IDs of the members that a CORRUPT alarm names."""
        matches = (_ALARM_MEMBER_ID_PATTERN.search(error) for error in self.errors if "CORRUPT" in error)
        return frozenset(int(match[1]) for match in matches if match)


@dataclass(frozen=True, slots=True)
class Timing:
    """A summary of a histogram, in seconds.

    ``tail`` is the p99, capped at the third slowest sample so that a single stall does not determine it. It
    is 0 with fewer than three samples. ``slow_count`` samples took long enough to delay a client, and the
    slowest of them took at least ``slowest``.
    """

    count: int = 0
    median: float = 0.0
    tail: float = 0.0
    mean: float = 0.0
    slow_count: int = 0
    slowest: float = 0.0


@dataclass(frozen=True, slots=True)
class PeerRoundTrip:
    """Round trips of etcd's probes to one peer, in seconds."""

    member_id: int
    p99: float
    timing: Timing = Timing()


@dataclass(frozen=True, slots=True)
class MethodCalls:
    """The finished calls of one gRPC method. ``failed`` counts server errors, not client errors."""

    method: str
    count: int
    failed: int


@dataclass(frozen=True, slots=True)
class Traffic:
    """Rates per second: bytes to and from clients, keys written in the cluster, time spent compacting.

    ``writes``, ``deletes`` and ``leases`` are the same on all members. The other rates are the member's own.
    """

    sent: float = 0.0
    received: float = 0.0
    writes: float = 0.0
    compacting: float = 0.0
    snapshot: bool = False  # ``sent`` includes a snapshot
    defragmenting: bool = False
    defragmented: bool = False  # a defragmentation has finished
    deletes: float = 0.0
    leases: float = 0.0  # granted or revoked
    ranges: float = 0.0  # reads of the database, including those inside transactions
    calls: float = 0.0  # finished gRPC calls of any method
    watch_events: float = 0.0
    cpu: float = 0.0  # cores that the process used


@dataclass(frozen=True, slots=True)
class ProposalCounters:
    """One member's counters of raft proposals at one moment.

    ``pending`` writes are waiting on this member, ``failed`` ones gave up since its process started, and
    ``committed`` is the index up to which it knows that the cluster has committed.
    """

    pending: int
    failed: int
    committed: int


@dataclass(frozen=True, slots=True)
class DiskMetrics:
    """Values from two scrapes of /metrics, in seconds. None means that there were too few samples."""

    fsync_p99: float | None = None
    commit_p99: float | None = None
    peer_rtt_p99: float | None = None
    leader_changes: int | None = None  # since the process started
    quota: int | None = None  # bytes
    window: float | None = None  # seconds between the scrapes; None: since the process started
    started: int | None = None  # start of the process, epoch seconds by its host's clock
    requests_per_second: float | None = None  # finished gRPC calls; None without a window
    peers: tuple[PeerRoundTrip, ...] = ()
    fsync: Timing = Timing()
    commit: Timing = Timing()
    reads: Timing = Timing()  # Range; etcd times requests only with --metrics=extensive
    writes: Timing = Timing()  # Txn
    requests: Timing = Timing()  # all calls that read or change keys or leases
    # The metrics between each two consecutive scrapes with the time of the second, oldest first.
    intervals: tuple[tuple[float, DiskMetrics], ...] = ()
    calls: tuple[MethodCalls, ...] = ()
    failed_proposals: int = 0
    traffic: Traffic = Traffic()
    proposals: ProposalCounters | None = None  # at the second scrape
