"""What monitoring records in order to check the invariants. Times are in epoch seconds."""

from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property

from etcdtui.model.membership.members import EndpointStatus, MemberList, ProposalCounters

MAX_POSITION_SAMPLES = 5


@dataclass(frozen=True, slots=True)
class RaftPosition:
    """How far a member had got in the raft log and in the key space, according to one status response."""

    committed: int
    applied: int
    revision: int


@dataclass(frozen=True, slots=True)
class CommitWait:
    """The time during which a member's commit index has stood still, as seen in its metrics.

    ``counters`` are those of the first scrape at this index. ``waiting_since`` is set while writes are
    waiting or have failed there, and ``checked_at`` is the time of the latest scrape.
    """

    counters: ProposalCounters
    checked_at: float
    waiting_since: float | None = None

    @property
    def waited_seconds(self) -> float:
        return 0.0 if self.waiting_since is None else self.checked_at - self.waiting_since


@dataclass(frozen=True, slots=True)
class MemberProgress:
    """A member's latest positions, oldest first, since it last failed to respond."""

    positions: tuple[RaftPosition, ...] = ()
    responding_since: float | None = None
    commit_wait: CommitWait | None = None

    @property
    def has_committed(self) -> bool:
        """Whether the commit index rose within the recorded positions."""
        return bool(self.positions) and self.positions[-1].committed > self.positions[0].committed

    def with_status(
        self, previous: EndpointStatus | None, status: EndpointStatus, now: float
    ) -> MemberProgress:
        """Return the progress after a status response. ``previous`` is the response before it."""
        progress = self if previous is not None and _continues(previous, status) else MemberProgress()
        position = RaftPosition(status.raft_index, status.raft_applied, status.revision)
        wait = progress.commit_wait
        return MemberProgress(
            (*progress.positions, position)[-MAX_POSITION_SAMPLES:],
            now if progress.responding_since is None else progress.responding_since,
            wait if wait is not None and status.raft_index <= wait.counters.committed else None,
        )

    def with_counters(self, counters: ProposalCounters, now: float) -> MemberProgress:
        """Return the progress after a scrape of the member's metrics."""
        wait = self.commit_wait
        if wait is None or wait.counters.committed != counters.committed:
            return replace(self, commit_wait=CommitWait(counters, now, now if counters.pending else None))
        waiting_since = None
        # A client may pause between two attempts, so a write that has failed counts like one that waits.
        if counters.pending or counters.failed > wait.counters.failed:
            waiting_since = now if wait.waiting_since is None else wait.waiting_since
        return replace(self, commit_wait=CommitWait(wait.counters, now, waiting_since))


def _continues(previous: EndpointStatus, status: EndpointStatus) -> bool:
    """Return whether both responses describe the same raft log. A restore starts a new one."""
    is_same_member = (previous.cluster_id, previous.member_id) == (status.cluster_id, status.member_id)
    return is_same_member and status.raft_index >= previous.raft_index


class PortState(StrEnum):
    """The result of connecting to a port. The value completes "the connection …"."""

    OPEN = "is accepted"
    REFUSED = "is refused"
    TIMED_OUT = "times out"
    NO_ROUTE = "finds no route"
    NOT_CHECKED = "could not be tried"

    @property
    def is_blocked(self) -> bool:
        return self not in (PortState.OPEN, PortState.NOT_CHECKED)


@dataclass(frozen=True, slots=True)
class PeerPortCheck:
    """The latest attempt to connect from one member's host to the peer port of another member.

    ``blocked_before_at`` is the start of the attempt before it, if that one was blocked too.
    """

    source_id: int
    target_id: int
    state: PortState
    started_at: float
    blocked_before_at: float | None = None


@dataclass(frozen=True, slots=True)
class UnlistedEndpoint:
    """The result of querying an address that a host knows, but that is not in the member list.

    ``status`` is None if no etcd responded there. ``query_failed`` means that one may still be running.
    """

    url: str
    checked_at: float
    status: EndpointStatus | None = None
    members: MemberList | None = None
    has_quorum: bool = False
    query_failed: bool = False


@dataclass(frozen=True)
class NetworkSurvey:
    """The checks that go beyond polling the listed members.

    ``candidate_urls`` are the client URLs that the hosts' own configuration lists.
    """

    peer_ports: tuple[PeerPortCheck, ...] = ()
    candidate_urls: tuple[str, ...] = ()
    unlisted: tuple[UnlistedEndpoint, ...] = ()

    @cached_property
    def checks_by_link(self) -> dict[tuple[int, int], PeerPortCheck]:
        return {(check.source_id, check.target_id): check for check in self.peer_ports}
